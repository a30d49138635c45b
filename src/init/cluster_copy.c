#include "src/init/cluster_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"

static int write_file(const char *path, const struct config *config)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	const size_t size = config->cluster_size;

	if (fd < 0)
		return -1;
	const ssize_t n = write(fd, config->cluster_text, size);
	const int saved = n >= 0 ? ENOSPC : errno;
	close(fd);
	errno = saved;
	return n == (ssize_t)size ? 0 : -1;
}

void cluster_copy_write(const struct supervisor *sv)
{
	char draft[PATH_MAX], path[PATH_MAX];

	if (!sv->config->cluster)
		return;
	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY, sv->run_dir);
	if (mkdir(path, 0755) < 0 && errno != EEXIST) {
		log_warn("make %s", path);
		return;
	}
	snprintf(draft, sizeof(draft), "%s/" CLUSTER_COPY "/new", sv->run_dir);
	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY "/cluster.conf", sv->run_dir);
	if (write_file(draft, sv->config) < 0 || rename(draft, path) < 0)
		log_warn("write %s", path);
}
