#include "src/base/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"

static int fill(int fd, const char *data, size_t size, const struct replace_options *options)
{
	if (!fd_write_all(fd, data, size))
		return -1;
	if (options->group != 0 && fchown(fd, (uid_t)-1, options->group) < 0)
		return -1;
	if (options->ignore_umask && fchmod(fd, options->mode) < 0)
		return -1;
	return options->sync ? fsync(fd) : 0;
}

static int discard(int directory, const char *draft)
{
	const int error = errno;

	unlinkat(directory, draft, 0);
	errno = error;
	return -1;
}

int replace_write_draft(int directory, const void *data, size_t size,
			const struct replace_options *options)
{
	unlinkat(directory, options->draft, 0);
	const int fd = openat(directory, options->draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
			      options->ignore_umask ? 0600 : options->mode);
	if (fd < 0)
		return -1;
	const int result = fill(fd, data, size, options);
	return close(fd) < 0 || result < 0 ? discard(directory, options->draft) : 0;
}

int replace_file(int directory, const char *path, const void *data, size_t size,
		 const struct replace_options *options)
{
	struct replace_options named = *options;
	char draft[PATH_MAX];

	if (!named.draft) {
		if ((size_t)snprintf(draft, sizeof(draft), "%s.new", path) >= sizeof(draft)) {
			errno = ENAMETOOLONG;
			return -1;
		}
		named.draft = draft;
	}
	if (replace_write_draft(directory, data, size, &named) < 0)
		return -1;
	if (renameat(directory, named.draft, directory, path) < 0)
		return discard(directory, named.draft);
	return 0;
}

int replace_sync_directory(const char *path)
{
	const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return -1;
	const int result = fsync(fd);
	close(fd);
	return result;
}

bool replace_or_warn(const char *path, const void *data, size_t size,
		     const struct replace_options *options)
{
	if (replace_file(AT_FDCWD, path, data, size, options) == 0)
		return true;
	log_warn("write %s", path);
	return false;
}
