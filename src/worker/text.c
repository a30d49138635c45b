#include "src/worker/text.h"

#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/utf8.h"
#include "src/site/served.h"

const char *text_read(struct arena *arena, size_t most, time_t *changed, const char *path_format,
		      ...)
{
	char path[PATH_MAX], *text = NULL;
	va_list arguments;
	struct stat st = {0};

	va_start(arguments, path_format);
	vsnprintf(path, sizeof(path), path_format, arguments);
	va_end(arguments);
	const int fd = served_open(AT_FDCWD, path, 0);
	if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) {
		const size_t bytes = MIN((size_t)st.st_size, most);
		text = allocated(arena_alloc(arena, bytes + 1));
		if (small_file_fill(fd, text, bytes) < 0)
			text = nullptr;
	}
	if (fd >= 0)
		close(fd);
	if (changed)
		*changed = st.st_mtime;
	return text ? text : "";
}

bool text_next(const char **at, const char *prefix, char line[TEXT_LINE_BYTES])
{
	const size_t skip = strlen(prefix);

	for (const char *end = NULL; (end = strchr(*at, '\n'));) {
		const char *start = *at;
		*at = end + 1;
		if (strncmp(start, prefix, skip) != 0)
			continue;
		const size_t length = MIN((size_t)(end - start) - skip, TEXT_LINE_BYTES - 1);
		memcpy(line, start + skip, length);
		line[length] = '\0';
		utf8_make_printable(line);
		return true;
	}
	return false;
}

char *text_split(char *line)
{
	char *rest = line + strcspn(line, " ");

	if (*rest)
		*rest++ = '\0';
	return rest;
}

void text_format(char *text, size_t bytes, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, bytes, format, arguments);
	va_end(arguments);
	utf8_make_printable(text);
}
