/*
 * Which sites a periodic job of a data node has to look at. A resting site changes nothing, so
 * these are:
 *
 *   - sites that never rest;
 *   - sites that a php node reports as awake, now or in the last minutes (services/php/wake);
 *   - each site for a minute of each day, in case a report was lost;
 *   - a few that the job has not seen yet, the newest first.
 *
 * If the reports cannot be read, it is all sites.
 */
#ifndef SUPERVISOR_SITE_VISITS_H
#define SUPERVISOR_SITE_VISITS_H

#include "src/site/site.h"

#define REPORTS		"/run/collector" /* NODE, and NODE~before of its previous boot */
#define REPORT_BYTES	(1 << 20)
#define VISITS_GRACE_MS 180000 /* a site is reported for so long after it came to rest */

/* All zero at first. By the site's place in the cluster file. */
struct visits {
	bool due[CLUSTER_SHARES_MAX], seen[CLUSTER_SHARES_MAX];
};

/* Sets `due`, with at most `unseen` of the last kind. Call it at least once a minute. */
void visits_plan(struct visits *visits, const struct cluster *cluster, size_t unseen);

#endif
