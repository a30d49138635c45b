/*
 * Worker `@quota`: holds each site to the `quota` of its share in cluster.conf, and raises an alarm for a site that is near it, or that fills the disk. Either data node does, since the limits lie on the filesystem that both have
 * mounted; each tells the other every 10 s what was written by it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/quota/feature.h"
#include "services/storage/quota/table.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/service/notify_message.h"
#include "src/site/owners.h"
#include "src/site/serving.h"
#include "src/site/staging.h"
#include "src/site/carry.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"
#include "src/worker/metrics.h"
#include "src/site/visits.h"

#define LOOK_MS		10000
#define NEAR_PERCENT	90
#define FULL_PERCENT	99
#define WELL_PERCENT	85 /* a site that was nearly full is well again below this */
#define SHORT_PERCENT	20 /* of the disk: twice what data-health calls nearly full */
#define SHORT_BYTES_MAX (UINT64_C(40) << 30)
#define OLD_OWNER_LOOKS 3 /* a change of user that takes longer is an alarm */
#define UNSEEN		3 /* resting sites in each look: the kernel writes to the disk for each */
#define AWAKE_LOOKS	6 /* and so a site that is awake is read once in so many */
#define DATA		"/data"

enum fill { FILL_WELL, FILL_NEAR, FILL_FULL };

struct site {
	struct usage usage;
	bool known, limited;
	enum fill fill;
	bool crowds_out;
	unsigned old_owner_looks;
};

struct disk {
	uint64_t free_bytes, all_bytes; /* both 0: not known */
};

static const char *const words[] = {"", "nearly full", "full"};

static bool has_used(uint64_t part, uint64_t whole, unsigned percent)
{
	return part * 100 >= whole * percent;
}

static bool is_above(const struct usage *usage, unsigned percent)
{
	return usage->bytes_limit > 0 && (has_used(usage->bytes, usage->bytes_limit, percent) ||
					  has_used(usage->files, usage->files_limit, percent));
}

static enum fill fill_of(const struct usage *usage)
{
	if (is_above(usage, FULL_PERCENT))
		return FILL_FULL;
	return is_above(usage, NEAR_PERCENT) ? FILL_NEAR : FILL_WELL;
}

/* Also where it is set already: a node that has counted for a user without limits goes on without,
 * until it is told itself. */
static void set_limit(const struct cluster_share *share)
{
	const struct usage wanted = {.bytes_limit = quota_site(share)->bytes,
				     .files_limit = limits_files(quota_site(share)->bytes)};
	struct usage found;

	if (limits_read(DRBD_DEVICE, share->user, &found) < 0)
		log_warn("%s: read what user %u has", share->name, share->user);
	else if (limits_set(DRBD_DEVICE, share->user, &wanted) < 0)
		log_warn("%s: limit user %u", share->name, share->user);
	else if (quota_site(share)->bytes > 0 &&
		 limits_set(DRBD_DEVICE, staging_user(share->user), &wanted) < 0)
		log_warn("%s: limit its staging user", share->name);
	else if (found.bytes_limit != wanted.bytes_limit)
		log_info("%s: may fill %llu MiB", share->name,
			 (unsigned long long)(wanted.bytes_limit >> 20));
}

/* A site that stays near the threshold does not raise the alarm again and again. */
static enum fill judge(const struct usage *usage, enum fill before)
{
	const enum fill now = fill_of(usage);

	return now == FILL_WELL && before != FILL_WELL && is_above(usage, WELL_PERCENT) ? FILL_NEAR
											: now;
}

/* Whether the disk is short of space, the site has much of it, and no quota keeps it from the rest. */
static bool crowds_out(const struct usage *usage, const struct disk *disk)
{
	const uint64_t short_bytes = MIN(disk->all_bytes / 100 * SHORT_PERCENT, SHORT_BYTES_MAX);

	return disk->free_bytes < short_bytes && limits_footprint(usage) >= short_bytes / 2 &&
	       (usage->bytes_limit == 0 || usage->bytes_limit > usage->bytes + disk->free_bytes);
}

/* Only the node that serves the site looks: on the other one it would cost locks of the cluster. */
static bool has_old_owner(const struct cluster_share *share)
{
	char path[sizeof(DATA "/") + sizeof(share->name)];
	struct owners owners;

	snprintf(path, sizeof(path), DATA "/%s", share->name);
	const int fd = serving_is(share->address->name, NULL) ? tree_open(AT_FDCWD, path) : -1;
	return fd >= 0 && tree_close(fd, owners_read(fd, &owners)) == 0 &&
	       owners_pending(&owners, share->user);
}

/* The text has no usage in it: each change of an alarm is logged. */
static void add_alarms(const struct cluster_share *share, const struct site *site)
{
	if (site->fill != FILL_WELL)
		alarm_add(site->fill == FILL_FULL ? "quota/full" : "quota/nearly-full", share->name,
			  "%s is %s", share->name, words[site->fill]);
	else if (site->crowds_out)
		alarm_add("quota/none", share->name,
			  "%s (user %u) is filling the disk, and no quota stops it", share->name,
			  share->user);
	if (site->old_owner_looks > OLD_OWNER_LOOKS)
		alarm_add("quota/user", share->name,
			  "%s has files of its earlier user: see `supervisor log share-owner%s%s`",
			  share->name, site_can_rest(share) ? "s" : "@",
			  site_can_rest(share) ? "" : share->name);
}

static void update(const struct cluster_share *share, struct site *site, const struct usage *usage,
		   const struct disk *disk)
{
	const enum fill before = site->fill;

	site->fill = judge(usage, before);
	if (site->fill > before)
		log_warnx("%s: %s: %llu of %llu MiB, %llu of %llu files", share->name,
			  words[site->fill], (unsigned long long)(usage->bytes >> 20),
			  (unsigned long long)(usage->bytes_limit >> 20),
			  (unsigned long long)usage->files, (unsigned long long)usage->files_limit);
	site->crowds_out = crowds_out(usage, disk);
}

static void visit(const struct cluster_share *share, struct site *site)
{
	if (!site->limited)
		set_limit(share);
	site->limited = true;
	site->known = limits_read(DRBD_DEVICE, share->user, &site->usage) == 0;
	site->old_owner_looks = has_old_owner(share) ? site->old_owner_looks + 1 : 0;
}

/* What the last look found. A resting site whose quota has changed since is visited at once. */
static void recall(const struct cluster *cluster, struct site *site, struct visits *visits)
{
	FILE *table = fopen(TABLE_FILE, "re");
	char name[NAME_BYTES];
	struct usage usage;

	if (!table)
		return;
	while (table_get(table, name, &usage)) {
		const struct cluster_share *share = cluster_find_share(cluster, name);
		if (!share || !site_can_rest(share) || site[share - cluster->share].known)
			continue;
		site[share - cluster->share] = (struct site){.usage = usage, .known = true};
		visits->seen[share - cluster->share] = true;
		if (usage.bytes_limit != quota_site(share)->bytes)
			visit(share, &site[share - cluster->share]);
	}
	fclose(table);
}

static struct disk read_disk(void)
{
	struct statvfs space;

	if (statvfs(DATA, &space) < 0)
		return (struct disk){0};
	return (struct disk){(uint64_t)space.f_bavail * space.f_frsize,
			     (uint64_t)space.f_blocks * space.f_frsize};
}

static void look(const struct cluster *cluster, struct site *site, struct visits *visits)
{
	static size_t looks;
	FILE *table = fopen(TABLE_FILE ".new", "we");
	const struct disk disk = read_disk();
	char status[256] = "";
	FILE *metrics = metrics_begin();

	looks++;
	visits_plan(visits, cluster, UNSEEN);
	metrics_put("disk_free_bytes", disk.free_bytes);
	metrics_put("disk_size_bytes", disk.all_bytes);
	fprintf(metrics, "# _free %lu\n", disk.free_bytes >> 20); /* MiB, for the status page */
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		if (visits->due[i] &&
		    (!site_can_rest(share) || !site[i].limited || (looks + i) % AWAKE_LOOKS == 0))
			visit(share, &site[i]);
		if (!site[i].known)
			continue;
		const struct usage usage = site[i].usage;
		if (table)
			table_put(table, share->name, &usage);
		metrics_put_site("disk_bytes", share->name, usage.bytes);
		metrics_put_site("quota_bytes", share->name, usage.bytes_limit);
		fprintf(metrics, "# %s %lu\n", share->name, usage.bytes >> 20);
		update(share, &site[i], &usage, &disk);
		const size_t used = strlen(status);
		if (site[i].fill != FILL_WELL)
			snprintf(status + used, sizeof(status) - used, "%s%s: %s", used ? ", " : "",
				 share->name, words[site[i].fill]);
		add_alarms(share, &site[i]);
	}
	if (!table || fclose(table) != 0 || rename(TABLE_FILE ".new", TABLE_FILE) < 0)
		log_warn("write %s", TABLE_FILE);
	metrics_publish();
	worker_status("%s", status);
	alarms_raise(false);
}

static bool has_quotas(const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->share_count; i++)
		if (quota_site(&cluster->share[i])->bytes > 0)
			return true;
	return false;
}

/* A filesystem of an earlier release goes on as it was, until the first data node is the first to
 * have it mounted (services/storage/ocfs2/upgrade.h). */
static void wait_without(struct worker_context *context, int reload)
{
	const struct cluster_node *self = context->self, *peer = context->peer;
	const bool is_first = peer && self->id < peer->id;
	char way[256] = "restart this node", text[320];

	if (peer) {
		const char *first = is_first ? self->name : peer->name;
		const char *second = is_first ? peer->name : self->name;
		snprintf(way, sizeof(way),
			 "power off %s, then %s; start %s, and %s when the sites are back", second,
			 first, first, second);
	}
	snprintf(text, sizeof(text), "quota: the filesystem does not count yet what sites fill: %s",
		 way);
	for (;; worker_pause(context, reload, -1)) {
		worker_alarm(has_quotas(context->cluster) ? text : "", false);
		worker_ready();
	}
}

int quota_worker(int argc, char **argv)
{
	static struct site site[CLUSTER_SHARES_MAX];
	static struct visits visits;
	struct worker_context context;

	(void)argv;
	if (argc != 1) {
		log_warnx("expected no arguments");
		return 2;
	}
	const int reload = worker_reload_signal();
	worker_load(&context);
	if (limits_turn_on(DRBD_DEVICE) < 0) {
		if (errno == ESRCH)
			wait_without(&context, reload);
		log_warn("turn quotas on");
		return 1;
	}
	recall(context.cluster, site, &visits);
	look(context.cluster, site, &visits);
	worker_ready();
	for (;;) {
		const struct cluster *before = worker_pause(&context, reload, LOOK_MS);
		if (before) {
			SITES_CARRY(before, context.cluster, site);
			SITES_CARRY(before, context.cluster, visits.seen);
			recall(context.cluster, site, &visits);
		}
		look(context.cluster, site, &visits);
	}
}
