/*
 * Worker `@old-logs DIRECTORY`: deletes the logs of removed sites (src/log/store.h). They take
 * memory, and the next owner of a site's name could read its PHP errors.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "services/php/limits/feature.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/worker/worker.h"

#define QUIET_S 60 /* a new site can write before this worker has the cluster file */

static bool cut_ending(char *name, const char *ending)
{
	char *dot = strrchr(name, '.');

	if (!dot || strcmp(dot, ending) != 0)
		return false;
	*dot = '\0';
	return true;
}

static bool is_of_removed_site(const struct cluster *cluster, const char *file)
{
	static const char *const services[] = {"php-cgi@", "cron@",	 "command@", "transfer@",
					       "warm-up@", "keep-warm@", "share@",   "apache@"};
	char name[NAME_MAX + 1];

	snprintf(name, sizeof(name), "%s", file);
	cut_ending(name, ".1");
	for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++)
		if (strncmp(name, services[i], strlen(services[i])) == 0 &&
		    cut_ending(name, ".log")) {
			name[strcspn(name, ":")] = '\0'; /* the number of a pool's member */
			return !cluster_find_share(cluster, name + strlen(services[i]));
		}
	return false;
}

static int delete_if_old(void *owner, int directory, const char *file, int depth)
{
	const struct worker_context *context = owner;
	struct stat st;

	(void)depth;
	if (is_of_removed_site(context->cluster, file) &&
	    fstatat(directory, file, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    st.st_mtime < time(NULL) - QUIET_S && unlinkat(directory, file, 0) < 0)
		log_warn("delete %s", file);
	return 0;
}

int old_logs_worker(int argc, char **argv)
{
	struct worker_context context;

	if (argc != 2)
		return worker_usage("expected DIRECTORY");
	const int signals = worker_signals();
	if (signals < 0)
		return 1;
	worker_load(&context);
	worker_ready();
	while (worker_wait(&context, signals, QUIET_S * 1000) != WORKER_STOP)
		if (tree_walk_below(AT_FDCWD, argv[1], 0, &context, delete_if_old) < 0)
			log_warn("read %s", argv[1]);
	return 0;
}
