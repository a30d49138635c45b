#include "src/site/served.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/str.h"

bool served_is_kept(const char *name)
{
#define NAME(name) name,
	static const char *const kept[] = {SHARE_PRESENT(NAME) SHARE_PAST(NAME)};

	return STR_IS_IN(name, kept);
}

int served_open(int fd, const char *name, int flags)
{
	return openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | flags);
}

size_t served_read(int fd, const char *name, char *text, size_t bytes)
{
	struct stat st;
	int file = served_open(fd, name, 0);
	ssize_t n = file < 0 || fstat(file, &st) < 0 || !S_ISREG(st.st_mode)
			    ? 0
			    : read(file, text, bytes);

	if (file >= 0)
		close(file);
	return n < 0 ? 0 : (size_t)n;
}

int served_set_aside(int fd, const char *name, const struct stat *found)
{
	char aside[NAME_MAX + 1];

	snprintf(aside, sizeof(aside), "%s.moved-%llu", name, (unsigned long long)found->st_ino);
	return renameat(fd, name, fd, aside);
}
