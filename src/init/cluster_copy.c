#include "src/init/cluster_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "src/base/replace.h"

int cluster_copy_write(const char *run_dir, const struct config *config)
{
	char draft[PATH_MAX], path[PATH_MAX];

	if (!config->cluster)
		return 0;
	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY, run_dir);
	if (mkdir(path, 0755) < 0 && errno != EEXIST)
		return -1;
	snprintf(draft, sizeof(draft), "%s/" CLUSTER_COPY "/new", run_dir);
	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY "/cluster.conf", run_dir);
	return replace_file(AT_FDCWD, path, config->cluster_text, config->cluster_size,
			    &(struct replace_options){.draft = draft, .mode = 0644});
}
