#include "src/kernel/meminfo.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/small_file.h"

static bool read_value(const char *text, const char *label, uint64_t *bytes)
{
	const char *at = strstr(text, label);

	*bytes = at ? strtoull(at + strlen(label), NULL, 10) << 10 : 0;
	return at;
}

bool meminfo_read(const char *path, uint64_t *total_bytes, uint64_t *available_bytes)
{
	char text[256]; /* both are in the first three lines */

	small_file_read(AT_FDCWD, path, text, sizeof(text));
	return read_value(text, "MemTotal:", total_bytes) &&
	       read_value(text, "MemAvailable:", available_bytes);
}
