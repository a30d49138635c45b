/*
 * Corrects the kernel's record of what each site uses, by counting the files (correction.h).
 *
 *   supervisor worker quota-recount now DIRECTORY      once
 *   supervisor worker quota-recount watch DIRECTORY    whenever a site's usage stays negative
 *
 * OCFS2 only adds changes to that record, so an error in it stays for ever.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sys/quota.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/quota/correction.h"
#include "services/storage/quota/feature.h"
#include "src/base/log.h"
#include "src/site/carry.h"
#include "src/worker/worker.h"
#include "src/site/visits.h"

/* The data nodes exchange their changes every 10 s. Until then a usage may well be negative. */
#define EXCHANGE_MS 25000
#define REST_MS	    600000 /* after a recount, which reads every inode twice */

static int read_usage(uint32_t user, struct amount *usage)
{
	struct dqblk found;

	if (quotactl(QCMD(Q_GETQUOTA, USRQUOTA), DRBD_DEVICE, (int)user, (char *)&found) < 0)
		return -1;
	*usage = (struct amount){(int64_t)found.dqb_curspace, (int64_t)found.dqb_curinodes};
	return 0;
}

static int write_usage(uint32_t user, struct amount usage)
{
	struct dqblk wanted = {.dqb_curspace = (uint64_t)usage.bytes,
			       .dqb_curinodes = (uint64_t)usage.files,
			       .dqb_valid = QIF_USAGE};

	return quotactl(QCMD(Q_SETQUOTA, USRQUOTA), DRBD_DEVICE, (int)user, (char *)&wanted);
}

static int count_sites(const struct cluster *cluster, const char *directory, struct count *counts)
{
	for (size_t i = 0; i < cluster->share_count; i++)
		counts[i] = (struct count){.user = cluster->share[i].user};
	if (count_tree(directory, counts, cluster->share_count) == 0)
		return 0;
	log_warn("count the files in %s", directory);
	return -1;
}

/* -1: the usage may still be wrong, which is logged. */
static int correct(const struct cluster_share *site, struct recount *recount, bool on_request)
{
	if (read_usage(site->user, &recount->after) < 0) {
		log_warn("%s: read the usage of user %u", site->name, site->user);
		return -1;
	}
	const struct amount was = recount->after, now = correction_of(recount, on_request);
	if (now.bytes != was.bytes || now.files != was.files) {
		if (write_usage(site->user, now) < 0) {
			log_warn("%s: set the usage of user %u", site->name, site->user);
			return -1;
		}
		log_info("%s: usage corrected from %" PRId64 " bytes in %" PRId64
			 " files to %" PRId64 " bytes in %" PRId64 " files",
			 site->name, was.bytes, was.files, now.bytes, now.files);
	}
	if (!on_request || correction_is_exact(recount))
		return 0;
	log_warnx("%s: no exact count (about %.0f bytes in %.0f files): %s", site->name,
		  recount->second.bytes, recount->second.files,
		  recount->second.incomplete ? "a directory is too deep or cannot be read"
					     : "its files changed. Try again when it is idle");
	return -1;
}

static int recount_sites(const struct cluster *cluster, const char *directory, bool on_request)
{
	static struct count first[CLUSTER_SHARES_MAX], second[CLUSTER_SHARES_MAX];
	static struct amount between[CLUSTER_SHARES_MAX];
	int result = 0;

	if (count_sites(cluster, directory, first) < 0)
		return -1;
	poll(NULL, 0, EXCHANGE_MS);
	for (size_t i = 0; i < cluster->share_count; i++) {
		if (read_usage(cluster->share[i].user, &between[i]) < 0) {
			log_warn("read the usage of user %u%s", cluster->share[i].user,
				 errno == ESRCH ? " (the filesystem has no quotas yet)" : "");
			return -1;
		}
	}
	if (count_sites(cluster, directory, second) < 0)
		return -1;
	for (size_t i = 0; i < cluster->share_count; i++) {
		struct recount recount = {
			.first = first[i], .second = second[i], .between = between[i]};
		if (correct(&cluster->share[i], &recount, on_request) < 0)
			result = -1;
	}
	return result;
}

/* A usage that cannot be read is the business of the service `quota`. */
static bool is_negative(uint32_t user)
{
	struct amount usage;

	return read_usage(user, &usage) == 0 && (usage.bytes < 0 || usage.files < 0);
}

[[noreturn]] static void watch(struct worker_context *context, const char *directory)
{
	static struct visits visits;
	static bool was_negative[CLUSTER_SHARES_MAX];
	const int reload = worker_reload_signal();

	worker_ready();
	for (;;) {
		bool stays_negative = false;
		poll(NULL, 0, EXCHANGE_MS);
		const struct cluster *before = worker_pause(context, reload, 0);
		const struct cluster *cluster = context->cluster;
		if (before)
			SITES_CARRY(before, cluster, was_negative);
		visits_plan(&visits, cluster, 0);
		for (size_t i = 0; i < cluster->share_count; i++) {
			const bool negative = (visits.due[i] || was_negative[i]) &&
					      is_negative(cluster->share[i].user);
			stays_negative |= negative && was_negative[i];
			was_negative[i] = negative;
		}
		if (!stays_negative)
			continue;
		log_info("a site's usage is negative: counting all files");
		const bool failed = recount_sites(cluster, directory, false) < 0;
		worker_alarm(failed ? "quota: a site's usage is negative, and the recount failed. "
				      "See `supervisor log quota-watch`"
				    : "",
			     false);
		poll(NULL, 0, REST_MS);
	}
}

int quota_recount_worker(int argc, char **argv)
{
	struct worker_context context;

	if (argc != 3 || (strcmp(argv[1], "now") != 0 && strcmp(argv[1], "watch") != 0))
		return worker_usage("usage: quota-recount now|watch DIRECTORY");
	worker_load(&context);
	if (strcmp(argv[1], "watch") == 0)
		watch(&context, argv[2]);
	if (recount_sites(context.cluster, argv[2], true) < 0)
		return 1;
	log_info("the usage of all sites is exact");
	return 0;
}
