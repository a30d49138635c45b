/* Tells a person of each problem and of its end, by mail or webhook (docs/operate/monitor.md). */
#ifndef SUPERVISOR_SERVICES_NOTIFY_FEATURE_H
#define SUPERVISOR_SERVICES_NOTIFY_FEATURE_H

#include "src/site/site.h"

#define NOTIFY_TARGETS_MAX 8

extern const struct feature notify_feature;

struct notify_settings {
	struct words targets;
	const char *from, *heartbeat;
	int mail_line; /* of a target that is an e-mail address; 0: none is */
	bool enabled;
	bool declined; /* `notify = none` */
};

static inline struct notify_settings *notify_settings(const struct cluster *cluster)
{
	return feature_settings(&notify_feature, KEYS_TOP, cluster->settings);
}

bool notify_is_url(const char *target);

int notify_worker(int argc, char **argv);
int cmd_notify(int argc, char **argv);

#endif
