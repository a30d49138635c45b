/*
 * Worker `@quota`: holds each site to its `quota`, and to its part of a disk that runs low
 * (shortage.h). It raises an alarm for a site that is near a limit.
 *
 * The limits are stored on the filesystem, and the data nodes exchange the usage every 10 s. Both
 * set a site's quota once. Only a node that serves the site adjusts the limits afterwards.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/quota/feature.h"
#include "services/storage/quota/shortage.h"
#include "services/storage/quota/table.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/str.h"
#include "src/base/tree.h"
#include "src/site/budget.h"
#include "src/site/owners.h"
#include "src/site/quarantine.h"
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
#define KIB		UINT64_C(1024)
#define NO_LIMIT	(UINT64_C(1) << 60) /* for a user who may get one later: see set_limit() */
#define DATA		"/data"

enum fill { FILL_WELL, FILL_NEAR, FILL_FULL };

struct site {
	struct usage usage; /* of its user, with the limits that the kernel has */
	bool known, limited;
	enum fill fill;
	bool crowds_out, stopped;
	unsigned old_owner_looks;
	struct baseline baseline;
	/* Logs and dumps that it has moved out of their folders, at the last two readings. */
	uint64_t moved_bytes[2];
	uint64_t budget_limit; /* of its budget user */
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
	else if (limits_set(DRBD_DEVICE, budget_user(share->user),
			    &(struct usage){.bytes_limit = NO_LIMIT}) < 0)
		log_warn("%s: limit its budget user", share->name);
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
static int open_served(const struct cluster_share *share)
{
	char path[sizeof(DATA "/") + sizeof(share->name)];

	snprintf(path, sizeof(path), DATA "/%s", share->name);
	return serving_is(share->address->name, NULL) ? tree_open(AT_FDCWD, path) : -1;
}

static bool has_old_owner(const struct cluster_share *share)
{
	struct owners owners;
	const int fd = open_served(share);

	return fd >= 0 && fd_close(fd, owners_read(fd, &owners)) == 0 &&
	       owners_pending(&owners, share->user);
}

/* Rule 4 of src/site/budget.h. Sites that share a user also share its budget user. */
static void measure_moved(const struct cluster *cluster, const struct cluster_share *share,
			  struct site *site)
{
	const int fd = site_has_own_user(cluster, share) && !quarantine_has(share->name)
			       ? open_served(share)
			       : -1;
	struct usage all;

	site->moved_bytes[1] = site->moved_bytes[0];
	site->moved_bytes[0] = 0;
	if (fd < 0)
		return;
	if (limits_read(DRBD_DEVICE, budget_user(share->user), &all) == 0) {
		const uint64_t in_folders = budget_measure(fd, share->user);
		site->moved_bytes[0] = all.bytes - MIN(all.bytes, in_folders);
		site->budget_limit = all.bytes_limit;
	}
	close(fd);
}

/* One reading may still count a dump that the other node has deleted. */
static uint64_t moved_bytes(const struct site *site)
{
	return MIN(site->moved_bytes[0], site->moved_bytes[1]);
}

/* All that counts against the site's quota, and that quota. */
static struct usage charged(const struct cluster_share *share, const struct site *site)
{
	const uint64_t quota = quota_site(share)->bytes;

	return (struct usage){site->usage.bytes + moved_bytes(site), quota, site->usage.files,
			      limits_files(quota)};
}

/* What the kernel allows the site's own user. Its unit is a KiB, and 0 is no limit. */
static uint64_t without_moved(uint64_t limit, uint64_t moved)
{
	return limit == 0 ? 0 : MAX((limit - MIN(limit, moved)) / KIB, 1) * KIB;
}

/* A site that rests cannot grow, so its limit is only raised. */
static void adjust_limits(const struct cluster_share *share, struct site *site,
			  struct shortage shortage, bool awake)
{
	struct usage wanted = shortage_limit(shortage, charged(share, site), &site->baseline);
	/* Else a site could collect dumps without end. */
	const uint64_t budget_limit =
		wanted.bytes_limit > 0 && moved_bytes(site) > wanted.bytes_limit ? KIB : NO_LIMIT;
	const uint64_t now = site->usage.bytes_limit;

	if (site->budget_limit != 0 && site->budget_limit != budget_limit &&
	    limits_set(DRBD_DEVICE, budget_user(share->user),
		       &(struct usage){.bytes_limit = budget_limit}) == 0)
		site->budget_limit = budget_limit;
	wanted.bytes_limit = without_moved(wanted.bytes_limit, moved_bytes(site));
	const bool raises = now > 0 && (wanted.bytes_limit == 0 || wanted.bytes_limit > now);
	if ((wanted.bytes_limit == now && wanted.files_limit == site->usage.files_limit) ||
	    (!awake && !raises))
		return;
	if (limits_set(DRBD_DEVICE, share->user, &wanted) < 0) {
		log_warn("%s: limit user %u", share->name, share->user);
		return;
	}
	site->usage.bytes_limit = wanted.bytes_limit;
	site->usage.files_limit = wanted.files_limit;
}

/* The text has no usage in it: each change of an alarm is logged. */
static void add_alarms(const struct cluster_share *share, const struct site *site)
{
	if (site->fill != FILL_WELL)
		alarm_add(site->fill == FILL_FULL ? "quota/full" : "quota/nearly-full", share->name,
			  "%s is %s", share->name, words[site->fill]);
	if (site->stopped)
		alarm_add("quota/stopped", share->name,
			  "%s cannot write: the disk is low, and the site has grown most. Delete "
			  "files, or enlarge the disk",
			  share->name);
	else if (site->fill == FILL_WELL && site->crowds_out)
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

/* One look at all sites. */
struct round {
	const struct cluster *cluster;
	size_t number;
	struct disk disk;
	struct shortage shortage;
	bool shortage_changed;
};

static void hold(const struct round *round, size_t i, struct site *site, bool awake)
{
	const struct cluster_share *share = &round->cluster->share[i];
	const bool its_turn = !site->limited || (round->number + i) % AWAKE_LOOKS == 0;
	const bool was_stopped = site->stopped;

	if (awake && (its_turn || !site_can_rest(share) || round->shortage_changed))
		visit(share, site);
	if (awake && (its_turn || site->moved_bytes[0] != site->moved_bytes[1]))
		measure_moved(round->cluster, share, site);
	site->stopped = false;
	if (!site->known || !site->limited)
		return;
	const struct usage usage = charged(share, site);
	shortage_note(round->shortage, &usage, &site->baseline);
	if (!share->nearest && !serving_is(share->address->name, NULL))
		return;
	adjust_limits(share, site, round->shortage, awake);
	site->stopped = shortage_stops(round->shortage, &usage, &site->baseline);
	if (site->stopped && !was_stopped)
		log_warnx("%s: stopped: it has grown by %llu MiB, and %llu MiB are free",
			  share->name,
			  (unsigned long long)(usage.bytes -
					       MIN(usage.bytes, site->baseline.bytes)) >>
				  20,
			  (unsigned long long)round->disk.free_bytes >> 20);
}

static void look(const struct cluster *cluster, struct site *site, struct visits *visits)
{
	static struct round round;
	const struct shortage before = round.shortage;
	FILE *table = fopen(TABLE_FILE ".new", "we");
	char status[256] = "";
	FILE *metrics = metrics_begin();

	round = (struct round){cluster, round.number + 1, .disk = read_disk()};
	round.shortage = shortage_judge(before, &round.disk);
	round.shortage_changed = round.shortage.growth_bytes != before.growth_bytes;
	visits_plan(visits, cluster, UNSEEN);
	metrics_put("disk_free_bytes", round.disk.free_bytes);
	metrics_put("disk_size_bytes", round.disk.all_bytes);
	/* MiB, for the status page */
	fprintf(metrics, "# _free %lu\n", round.disk.free_bytes >> 20);
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		hold(&round, i, &site[i], visits->due[i]);
		if (!site[i].known)
			continue;
		const struct usage usage = charged(share, &site[i]);
		if (table)
			table_put(table, share->name, &usage);
		metrics_put_site("disk_bytes", share->name, usage.bytes);
		metrics_put_site("quota_bytes", share->name, usage.bytes_limit);
		fprintf(metrics, "# %s %lu\n", share->name, usage.bytes >> 20);
		update(share, &site[i], &usage, &round.disk);
		if (site[i].fill != FILL_WELL)
			str_append(status, sizeof(status), "%s%s: %s", *status ? ", " : "",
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
	if (argc != 1)
		return worker_usage("expected no arguments");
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
