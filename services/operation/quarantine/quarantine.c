/*
 * Worker `@quarantine`: acts on the record of faults (services/nfs/nfsd/faults.h), on both data
 * nodes.
 *
 * A starting NFS server refuses a convicted site without this worker. That ends the crashes, but
 * leaves the site with broken mounts. So it is suspended in the cluster file, which nodes of every
 * release obey. It is in quarantine until an operator ends that suspension.
 *
 * It also resumes a site whose `site move` was killed during the pause.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "services/nfs/nfsd/exports.h"
#include "services/nfs/nfsd/faults_disk.h"
#include "services/operation/quarantine/feature.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/site/quarantine.h"
#include "src/worker/alarms.h"

#define LOOK_MS	  10000
#define SETTLED_S 60 /* by then this node has the settings that its peer has applied */

struct quarantine {
	struct worker_context context;
	struct faults faults;
	int64_t now;
	bool alarmed;
	bool marked; /* the marks of an earlier process were replaced */
};

static bool is_convicted(const struct quarantine *q, const struct cluster_share *site)
{
	return faults_convict(&q->faults, exports_share_id(site->name), q->now);
}

static const struct fault *suspension_of(const struct quarantine *q,
					 const struct cluster_share *site)
{
	return faults_suspension(&q->faults, exports_share_id(site->name), q->now);
}

static bool is_quarantined(const struct quarantine *q, const struct cluster_share *site)
{
	return is_convicted(q, site) ||
	       (site->suspended == SITE_SUSPENDED && suspension_of(q, site));
}

/* Returns whether there are any. */
static bool raise_alarms(const struct quarantine *q)
{
	const struct cluster *cluster = q->context.cluster;
	const unsigned unexplained = faults_unexplained(&q->faults, q->now);

	if (unexplained >= FAULTS_REPEATED)
		alarm_add("crashes", NULL,
			  "the data nodes have crashed or hung %u times within an hour, and no "
			  "site is known as the cause. Look for nfsd/NUMBER in `supervisor log "
			  "last-crash` and on their consoles, and run `supervisor suspend "
			  "nfsd/NUMBER`",
			  unexplained);
	for (const struct cluster_share *site = cluster->share;
	     site < cluster->share + cluster->share_count; site++)
		if (is_quarantined(q, site))
			alarm_add("quarantine", site->name,
				  "%s: offline, because a request has twice crashed or hung a data "
				  "node. Examine the site, or run `supervisor restore %s`. Then "
				  "run `supervisor resume %s`%s",
				  site->name, site->name, site->name,
				  is_convicted(q, site) ? ". It is not suspended yet: see "
							  "`supervisor log quarantine`"
							: "");
	return alarms_raise(false);
}

static void publish(struct quarantine *q)
{
	const struct cluster *cluster = q->context.cluster;
	const bool was_alarmed = q->alarmed;

	q->alarmed = raise_alarms(q);
	/* Without an alarm no site is in quarantine, and there are no marks to change. */
	if (!q->alarmed && !was_alarmed && q->marked)
		return;
	q->marked = true;
	for (size_t i = 0; i < cluster->share_count; i++)
		quarantine_mark(cluster->share[i].name, is_quarantined(q, &cluster->share[i]));
}

static int apply_suspension(const void *site)
{
	const struct client_options options = {.run_dir = getenv("SUPERVISOR_RUN"),
					       .yes = true,
					       .arguments = 1,
					       .argument = {site}};
	const int code = quarantine_suspend(&options);

	fflush(stdout);
	return code;
}

static void record(struct quarantine *q, enum fault_kind kind, uint32_t export)
{
	const int page = faults_own_page(&q->context);
	const struct fault next = faults_next(&q->faults, kind, export, q->now);

	if (faults_record(page, next))
		faults_add(&q->faults.page[page], next);
}

/* Follows the cluster file. */
static void record_changes(struct quarantine *q)
{
	const struct cluster *cluster = q->context.cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		const uint32_t export = exports_share_id(site->name);
		const struct fault *suspension = suspension_of(q, site);
		if (site->suspended == SITE_SUSPENDED && is_convicted(q, site))
			record(q, FAULT_SUSPENDED, export);
		else if (!site->suspended && suspension && suspension->time < q->now - SETTLED_S)
			record(q, FAULT_RESUMED, export);
	}
}

/* One site a round, so that the record is read anew before each. A failure is tried again. */
static void suspend_next(const struct quarantine *q)
{
	const struct cluster *cluster = q->context.cluster;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		if (site->suspended || !is_convicted(q, site))
			continue;
		log_warnx("suspending %s (nfsd/%u)", site->name, exports_share_id(site->name));
		subprocess_wait(subprocess_call(apply_suspension, site->name));
		return;
	}
}

int quarantine_worker(int argc, char **argv)
{
	static struct quarantine q;
	const int reload = worker_reload_signal();

	(void)argc;
	(void)argv;
	worker_load(&q.context);
	for (bool first = true;; first = false) {
		const bool read = faults_read(&q.faults);
		q.now = time(NULL);
		if (read) {
			record_changes(&q);
			publish(&q);
		}
		if (first)
			worker_ready();
		suspend_next(&q);
		worker_pause(&q.context, reload, LOOK_MS);
	}
}
