#include "src/site/quarantine.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/run_directory.h"
#include "src/config/config.h"

/* In the one directory that every worker may read. */
static const char *path_of(const char *site, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/" CLUSTER_COPY "/quarantined@%s", run_directory(), site);
	return path;
}

void quarantine_mark(const char *site, bool quarantined)
{
	char path[PATH_MAX];

	path_of(site, path);
	const int fd = quarantined ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644) : -1;
	if (quarantined ? fd < 0 : unlink(path) < 0 && errno != ENOENT)
		log_warn("%s %s", quarantined ? "create" : "remove", path);
	if (fd >= 0)
		close(fd);
}

bool quarantine_has(const char *site)
{
	char path[PATH_MAX];

	return access(path_of(site, path), F_OK) == 0;
}
