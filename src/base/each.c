#include "src/base/each.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/descriptor.h"

DIR *directory_of(int fd)
{
	DIR *directory = fd < 0 ? nullptr : fdopendir(fd);

	if (!directory)
		fd_drop(&fd);
	return directory;
}

bool each_entry_next(struct each_entry *entry)
{
	for (const struct dirent *next = nullptr; entry->in && (next = readdir(entry->in));)
		if (strcmp(next->d_name, ".") != 0 && strcmp(next->d_name, "..") != 0) {
			*entry = (struct each_entry){entry->in, dirfd(entry->in), next->d_name,
						     next->d_type};
			return true;
		}
	return false;
}

void each_entry_end(struct each_entry *entry)
{
	const int saved = errno;

	if (entry->in)
		closedir(entry->in);
	errno = saved;
}

bool each_line_next(struct each_line *line)
{
	return line->in && getline(&line->text, &line->room, line->in) >= 0;
}

void each_line_end(struct each_line *line)
{
	const int saved = errno;

	free(line->text);
	if (line->in)
		fclose(line->in);
	errno = saved;
}
