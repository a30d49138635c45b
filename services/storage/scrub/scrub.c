/*
 * Walks the directories that this node serves (walk.h), and raises the alarm `damaged`.
 *
 *   supervisor worker scrub DIRECTORY OWNERS
 *
 * OWNERS is the kernel's list of the uids whose files have had errors. A directory is walked
 *
 * 1. each week,
 * 2. on an operator's request,
 * 3. when the kernel names its user, unless it is known to be damaged,
 * 4. when its first damaged file is gone or repaired.
 *
 * The directories that belong to no site go with the first site's address.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/quota/feature.h"
#include "services/storage/scrub/feature.h"
#include "services/storage/scrub/walk.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/site/carry.h"
#include "src/site/quarantine.h"
#include "src/site/serving.h"
#include "src/syntax/values.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define TICK_MS	       5000
#define RECHECK_MS     30000
#define BATCH_PAUSE_MS 50
#define FIRST_ROUND_MS 600000 /* a node that has just started has better things to do */
#define HOUR_MS	       UINT64_C(3600000)
#define ROUND_MS       (6 * HOUR_MS)
#define WEEK_S	       ((time_t)7 * 86400)
#define OWNERS_BYTES   4096
#define REPLACED       ".restore" /* what a restore has replaced may well be damaged */

static struct worker_context context;
/* When the kernel last caused a walk: of a site, and of the other directories. 0: never. */
static uint64_t site_walked_ms[CLUSTER_SHARES_MAX], others_walked_ms;
static bool cannot_record;

static const struct cluster_share *site_of(const char *name)
{
	const struct cluster_share *site = cluster_find_share(context.cluster, name);

	return site && name[0] != '.' && strcmp(site->name, name) == 0 ? site : NULL;
}

static bool is_ours(const char *name)
{
	const struct cluster_share *site = site_of(name);

	if (!site && context.cluster->share_count > 0)
		site = &context.cluster->share[0];
	return site && serving_is(site->address->name, NULL);
}

/* Only an operator may have a site in quarantine checked. */
static bool may_check(const char *name)
{
	return is_ours(name) && !quarantine_has(name);
}

/* After a move, each further lock would be taken from the new server. */
static bool proceed(const char *name)
{
	poll(NULL, 0, BATCH_PAUSE_MS);
	return is_ours(name);
}

static void record_unknown(const char *name)
{
	static struct damage unknown;

	unknown.count = unknown.bytes = 0;
	damage_add(&unknown, SCRUB_UNKNOWN);
	cannot_record = !findings_write(name, &unknown);
}

/* False: it was interrupted. */
static bool check(const char *name, bool removes)
{
	static struct walk walk;
	const struct cluster_share *site = site_of(name);

	walk = (struct walk){.top = name,
			     .removes = removes,
			     .proceed = proceed,
			     .quota_bytes = site ? quota_site(site)->bytes : 0};
	if (!findings_begin(name)) {
		log_warnx("%s: its last walks have not ended; `scrub now` tries again", name);
		record_unknown(name);
		return true;
	}
	const bool complete = walk_tree(&walk);
	findings_end(name);
	if (!complete)
		return false;
	if (walk.removed)
		log_info("%s: %lu damaged files removed", name, walk.removed);
	if (walk.unshared || walk.still_shared)
		log_info("%s: reflinks removed from %lu files, and left in %lu", name,
			 walk.unshared, walk.still_shared);
	if (walk.damage.count)
		log_warnx("%s: %lu of %lu files are damaged", name, walk.damage.count, walk.files);
	if (strcmp(name, REPLACED) == 0)
		walk.damage.count = walk.damage.bytes = 0;
	cannot_record = !findings_write(name, &walk.damage);
	return true;
}

static void each_name(const char *folder, tree_each *each, void *owner)
{
	if (tree_walk_below(AT_FDCWD, folder, 0, owner, each) < 0 && errno != ENOENT)
		log_warn("read %s", folder);
}

static int serve_request(void *owner, int fd, const char *name, int depth)
{
	char request[16];

	(void)owner;
	(void)depth;
	if (is_ours(name) && small_file_read(fd, name, request, sizeof(request)) >= 0 &&
	    check(name, strcmp(request, SCRUB_REMOVE) == 0))
		unlinkat(fd, name, 0);
	return 0;
}

static int recheck(void *owner, int fd, const char *name, int depth)
{
	static struct damage damage;

	(void)owner;
	(void)fd;
	(void)depth;
	if (may_check(name) && findings_read(name, &damage) && damage.paths[0] == '/' &&
	    !walk_path_is_damaged(name, damage.paths))
		check(name, false);
	return 0;
}

static int check_other(void *owner, int fd, const char *name, int depth)
{
	(void)owner;
	(void)fd;
	(void)depth;
	if (!site_of(name) && is_ours(name))
		check(name, false);
	return 0;
}

static bool is_recent(uint64_t ms)
{
	return ms && loop_now_ms() - ms < HOUR_MS;
}

static bool has_damage(uint32_t user)
{
	for (size_t i = 0; i < context.cluster->share_count; i++)
		if (context.cluster->share[i].user == user &&
		    tree_has(AT_FDCWD,
			     findings_path(SCRUB_DAMAGED, context.cluster->share[i].name)))
			return true;
	return false;
}

/* Some errors show only when a file is written. If a second walk finds nothing either, a person must look. */
static void suspect_user(uint32_t user)
{
	const struct cluster_share *repeated = NULL;
	bool is_site = false;

	if (has_damage(user))
		return;
	for (size_t i = 0; i < context.cluster->share_count; i++) {
		const struct cluster_share *site = &context.cluster->share[i];
		is_site |= site->user == user;
		if (site->user != user || !may_check(site->name) || !check(site->name, false))
			continue;
		repeated = is_recent(site_walked_ms[i]) ? site : repeated;
		site_walked_ms[i] = has_damage(user) ? 0 : loop_now_ms();
	}
	if (repeated && !has_damage(user))
		record_unknown(repeated->name);
	/* Every walker has uid 0, this one too. */
	if (!is_site && user != 0 && !is_recent(others_walked_ms)) {
		others_walked_ms = loop_now_ms();
		each_name(".", check_other, NULL);
	}
}

/* Debian's own module has no such file. */
static void follow_kernel(const char *owners)
{
	char text[OWNERS_BYTES];

	small_file_read(AT_FDCWD, owners, text, sizeof(text));
	for (char *rest = text, *line; (line = strsep(&rest, "\n")) && *line;)
		suspect_user((uint32_t)strtoul(line, NULL, 10));
}

static int add_alarm(void *owner, int fd, const char *name, int depth)
{
	static struct damage damage;

	(void)owner;
	(void)fd;
	(void)depth;
	if (is_ours(name) && findings_read(name, &damage) && damage.count > 0)
		alarm_add("damaged", is_name(name) ? name : NULL,
			  "%lu %s cannot be read; `supervisor scrub` says what to do: %s %.100s",
			  damage.count, damage.count == 1 ? "file" : "files", name, damage.paths);
	return 0;
}

static void raise_alarm(void)
{
	each_name(SCRUB_DAMAGED, add_alarm, NULL);
	if (cannot_record)
		alarm_add("damaged/record", NULL,
			  "a check cannot be recorded. See `supervisor log scrub`");
	alarms_raise(false);
}

/* Walks the next directory that is due. False: the round is over. */
static bool continue_round(DIR *round)
{
	for (const struct dirent *entry; (entry = readdir(round));) {
		const char *name = entry->d_name;
		if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && may_check(name) &&
		    llabs(time(NULL) - findings_checked(name)) >= WEEK_S) {
			check(name, false);
			return true;
		}
	}
	rewinddir(round);
	return false;
}

int scrub_worker(int argc, char **argv)
{
	if (argc != 3)
		return worker_usage("usage: scrub DIRECTORY OWNERS");
	const int reload = worker_reload_signal();
	worker_ready();
	worker_load(&context);
	DIR *round = chdir(argv[1]) == 0 ? opendir(".") : NULL;
	if (!round)
		fatal("open %s", argv[1]);
	uint64_t round_ms = loop_now_ms() + FIRST_ROUND_MS, recheck_ms = 0;
	for (;;) {
		const struct cluster *before =
			worker_pause(&context, reload, loop_now_ms() < round_ms ? TICK_MS : 0);
		if (before)
			SITES_CARRY(before, context.cluster, site_walked_ms);
		follow_kernel(argv[2]);
		if (loop_now_ms() >= recheck_ms) {
			each_name(SCRUB_DAMAGED, recheck, NULL);
			recheck_ms = loop_now_ms() + RECHECK_MS;
		}
		each_name(SCRUB_REQUESTS, serve_request, NULL);
		raise_alarm();
		if (loop_now_ms() >= round_ms && !continue_round(round))
			round_ms = loop_now_ms() + ROUND_MS;
	}
}
