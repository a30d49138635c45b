#include "src/kernel/meminfo.h"

#include <fcntl.h>

#include "src/base/small_file.h"
#include "src/base/str.h"

bool meminfo_read(const char *path, uint64_t *total_bytes, uint64_t *available_bytes)
{
	char text[256]; /* both are in the first three lines */

	small_file_read(AT_FDCWD, path, text, sizeof(text));
	*total_bytes = str_number_after(text, "MemTotal:") << 10;
	*available_bytes = str_number_after(text, "MemAvailable:") << 10;
	return *total_bytes > 0 && str_line_after(text, "MemAvailable:");
}
