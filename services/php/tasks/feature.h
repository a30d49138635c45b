/* A site's PHP outside its pages: scheduled tasks, and the commands of its owner. */
#ifndef SUPERVISOR_SERVICES_TASKS_FEATURE_H
#define SUPERVISOR_SERVICES_TASKS_FEATURE_H

#include "src/feature/feature.h"
#include "src/site/site.h"

extern const struct feature tasks_feature;

struct tasks_site {
	struct words cron; /* scheduled tasks, each a line of crontab.h */
	int *cron_line;	   /* of each, in cluster.conf */
};

static inline struct tasks_site *tasks_site(const struct cluster_share *site)
{
	return feature_settings(&tasks_feature, KEYS_SITE, &site->settings);
}

int cron_worker(int argc, char **argv);
int command_worker(int argc, char **argv);
int task_results_worker(int argc, char **argv);
int cmd_tasks(int argc, char **argv);
int cmd_run(int argc, char **argv);

#endif
