#include "services/sites/database/dumps/load_input.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"

static bool is_foreign(int directory)
{
	struct stat st;

	return fstat(directory, &st) < 0 || (st.st_uid != 0 && st.st_uid != geteuid());
}

/* `foreign`: whether the path leads through a directory of another user. -1 with errno. */
static int open_path(const char *path, bool *foreign)
{
	char parts[PATH_MAX], *rest = NULL;

	if (snprintf(parts, sizeof(parts), "%s", path) >= (int)sizeof(parts)) {
		errno = ENAMETOOLONG;
		return -1;
	}
	int fd = open(*path == '/' ? "/" : ".", O_RDONLY | O_CLOEXEC);
	for (char *part = strtok_r(parts, "/", &rest); part && fd >= 0;
	     part = strtok_r(NULL, "/", &rest)) {
		*foreign |= is_foreign(fd);
		const int guards = *foreign ? O_NOFOLLOW | O_NONBLOCK : 0;
		fd = fd_close(fd, openat(fd, part, O_RDONLY | O_CLOEXEC | guards));
	}
	return fd;
}

static bool copy(int from, int to)
{
	static char bytes[64 * 1024];
	ssize_t got;

	while ((got = read(from, bytes, sizeof(bytes))) > 0)
		if (!fd_write_all(to, bytes, (size_t)got))
			return false;
	return got == 0;
}

static int spool_from(int from, const char *spool)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/input-XXXXXX", spool);
	const int fd = mkostemp(path, O_CLOEXEC);
	if (fd >= 0 && unlink(path) == 0 && copy(from, fd) && lseek(fd, 0, SEEK_SET) == 0)
		return fd;
	log_warn("copy the input to %s", spool);
	return fd_close(fd, -1);
}

int load_input_open(const char *path, const char *spool)
{
	struct stat st;
	bool foreign = false;
	const int fd = path ? open_path(path, &foreign) : fcntl(0, F_DUPFD_CLOEXEC, 3);
	const char *name = path ? path : "standard input";
	int result = -1;

	if (fd < 0 && foreign && errno == ELOOP)
		log_warnx("%s: found a symbolic link in another user's directory, expected the "
			  "file's own path",
			  name);
	else if (fd < 0 || fstat(fd, &st) < 0)
		log_warn("read %s", name);
	else if (S_ISREG(st.st_mode) && lseek(fd, 0, SEEK_CUR) == 0)
		return fd;
	else if (foreign || S_ISDIR(st.st_mode))
		log_warnx("%s: found a directory or a special file, expected a regular file", name);
	else
		result = spool_from(fd, spool);
	return fd_close(fd, result);
}
