#include "src/init/cluster_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "src/base/log.h"
#include "src/base/replace.h"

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
	if (replace_file(AT_FDCWD, path, sv->config->cluster_text, sv->config->cluster_size,
			 &(struct replace_options){.draft = draft, .mode = 0644}) < 0)
		log_warn("write %s", path);
}
