/* `supervisor site`: lists the sites, and edits their sections of the cluster file. */
#ifndef SUPERVISOR_SERVICES_SITE_FEATURE_H
#define SUPERVISOR_SERVICES_SITE_FEATURE_H

#include "src/site/site.h"

extern const struct feature site_feature;

struct site_settings {
	struct words new_site; /* KEY=VALUE */
	/*
	 * NULL, or "FILE:LINE: …" about a key in `new_site`. It is no error of the file: a node must
	 * boot with the file that it has.
	 */
	const char *mistake;
};

static inline struct site_settings *site_settings(const struct cluster *cluster)
{
	return feature_settings(&site_feature, KEYS_TOP, cluster->settings);
}

int cmd_site(int argc, char **argv);
int cmd_site_name(int argc, char **argv);
int arrivals_worker(int argc, char **argv);

#endif
