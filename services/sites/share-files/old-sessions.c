/*
 * Worker `@old-sessions DIR`: goes through DIR/SHARE/.sessions of each share that this node serves,
 * every hour, and removes what is old (old-sessions.h); and likewise what uploads have left.
 *
 * In small steps: each file costs a lock of the cluster and a place in the journal, and visitors
 * come first. All below a share may be changed by its pages at any time: nothing is followed, and
 * nothing but what PHP made is removed.
 *
 * A large folder is left for later after a takeover, when none of its locks is cached, and is read
 * less often: sessions live for a day at least.
 */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

#include "services/php/php-cgi/feature.h"
#include "services/sites/share-files/feature.h"
#include "services/sites/share-files/old-sessions.h"
#include "services/sites/ssh/uploads.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/carry.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/site/visits.h"
#include "src/worker/worker.h"

#define MINUTE_MS	 60000
#define PASSES_AFTER_USE 2  /* longer than the usual life of a session */
#define STEP		 50 /* files looked at between two pauses */
#define PAUSE_MS	 20
#define FEW_FILES	 200 /* of a folder are looked at in the first hour of service */
#define HOUR_MS		 (UINT64_C(60) * MINUTE_MS)
#define FILES_AN_HOUR	 10000 /* a site that keeps more is left alone for as many hours */
#define REST_HOURS_MAX	 23
#define SETTINGS_BYTES	 65536 /* of a .user.ini that is read */
#define FOLDERS_MAX	 1000  /* of a site that are looked into for one */
#define JUMP_S 10 /* a clock that differs by so much from one that only goes on has jumped */

static uint64_t steady_ms; /* since when this machine's clock made no jump, by loop_now_ms() */

static uint64_t longer(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t lifetime_in(int fd)
{
	static char text[SETTINGS_BYTES];

	return session_lifetime(text, served_read(fd, ".user.ini", text, sizeof(text)));
}

/* As cluster.conf, the site's own .user.ini and those of its folders say. */
static uint64_t lifetime_of(const struct cluster_share *share, int share_fd)
{
	uint64_t longest = lifetime_in(share_fd);
	int left = FOLDERS_MAX;

	for (size_t i = 0; i < php_site(share)->ini.count; i++)
		longest = longer(longest, session_lifetime(php_site(share)->ini.word[i],
							   strlen(php_site(share)->ini.word[i])));
	FOR_EACH_ENTRY (entry, directory_of(served_open(share_fd, ".", O_DIRECTORY))) {
		if (entry.name[0] == '.' || entry.type != DT_DIR)
			continue;
		int folder = served_open(share_fd, entry.name, O_DIRECTORY);
		if (folder >= 0) {
			longest = longer(longest, lifetime_in(folder));
			close(folder);
		}
		if (--left == 0)
			break;
	}
	return longest;
}

/* A session; or an upload, "phpXXXXXX", whose worker died before it was taken (php-cgi@). */
static bool is_php(const char *name)
{
	return strncmp(name, "sess_", 5) == 0 ||
	       (strncmp(name, "php", 3) == 0 && strlen(name) == 9);
}

/* What lies in PARTIAL, whoever called it so (services/sites/ssh/). */
static bool is_partial(const char *name)
{
	return *name;
}

struct pass {
	const char *address;
	struct session_clock clock;
	unsigned long most; /* files that are looked at in a folder */
	unsigned long kept;
};

/* Of an open directory, if it is one; it is closed. How many were removed. */
static unsigned long remove_old(int fd, bool (*is_ours)(const char *name), struct pass *pass,
				uint64_t lifetime_s)
{
	unsigned long removed = 0, seen = 0;
	struct stat st;

	FOR_EACH_ENTRY (entry, directory_of(fd)) {
		if (seen >= pass->most)
			break;
		if (!is_ours(entry.name))
			continue;
		if (fstatat(entry.directory, entry.name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
		    S_ISREG(st.st_mode) && session_is_old(&pass->clock, st.st_mtime, lifetime_s) &&
		    unlinkat(entry.directory, entry.name, 0) == 0)
			removed++;
		if (++seen % STEP != 0)
			continue;
		poll(NULL, 0, PAUSE_MS);
		if (!serving_is(pass->address, NULL))
			break; /* each further lock would be taken from the new server */
	}
	pass->kept += seen - removed;
	return removed;
}

/* Returns for how many hours the site can be left alone. */
static uint8_t look_at_share(const struct cluster_share *share, int root_fd,
			     struct session_clock clock)
{
	uint64_t served_ms;

	if (!serving_is(share->address->name, &served_ms))
		return 0;
	int share_fd = served_open(root_fd, share->name, O_DIRECTORY);
	if (share_fd < 0)
		return 0;
	clock.watched_s = (loop_now_ms() - longer(served_ms, steady_ms)) / 1000;
	struct pass pass = {share->address->name, clock,
			    .most = loop_now_ms() - served_ms < HOUR_MS ? FEW_FILES : ULONG_MAX};
	unsigned long removed = remove_old(served_open(share_fd, ".sessions", O_DIRECTORY), is_php,
					   &pass, lifetime_of(share, share_fd));
	if (removed > 0)
		log_info("%s: %lu old sessions removed", share->name, removed);
	removed = remove_old(served_open(share_fd, PARTIAL, O_DIRECTORY), is_partial, &pass,
			     PARTIAL_LIFETIME_S);
	if (removed > 0)
		log_info("%s: %lu uploads that nobody finished removed", share->name, removed);
	close(share_fd);
	return (uint8_t)MIN(pass.kept / FILES_AN_HOUR, REST_HOURS_MAX);
}

/* The kernel is told by who sets the clock (chronyd, ntpd). */
static bool clock_is_right(void)
{
	struct timex state = {0};

	return adjtimex(&state) != TIME_ERROR;
}

/* Times of before a jump say nothing. */
static void forget_after_jump(time_t now)
{
	static int64_t offset_s;
	const int64_t offset_now_s = (int64_t)now - (int64_t)(loop_now_ms() / 1000);

	if (llabs(offset_now_s - offset_s) > JUMP_S)
		steady_ms = loop_now_ms();
	offset_s = offset_now_s;
}

struct site_plan {
	uint8_t passes; /* that will look at the site */
	uint8_t rest_hours;
};

static void look_at_all(const struct worker_context *context, const char *root,
			struct site_plan *plan)
{
	const struct session_clock clock = {.now = time(NULL), .right = clock_is_right()};
	int root_fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (root_fd < 0) {
		log_warn("open %s", root);
		return;
	}
	forget_after_jump(clock.now);
	for (size_t i = 0; i < context->cluster->share_count; i++)
		if (plan[i].rest_hours > 0) {
			plan[i].rest_hours--;
		} else if (plan[i].passes > 0 && !quarantine_has(context->cluster->share[i].name)) {
			plan[i].passes--;
			plan[i].rest_hours =
				look_at_share(&context->cluster->share[i], root_fd, clock);
		}
	close(root_fd);
}

int old_sessions_worker(int argc, char **argv)
{
	static struct visits visits;
	static struct site_plan plan[CLUSTER_SHARES_MAX];
	struct worker_context context;

	if (argc != 2 || argv[1][0] != '/')
		return worker_usage("expected DIRECTORY");
	const int reload = worker_reload_signal();
	worker_ready();
	worker_load(&context);
	for (unsigned minute = 0;; minute++) {
		poll(NULL, 0, MINUTE_MS); /* a node that has just started has better things to do */
		const struct cluster *before = worker_pause(&context, reload, 0);
		if (before)
			SITES_CARRY(before, context.cluster, plan);
		visits_plan(&visits, context.cluster, 0);
		for (size_t i = 0; i < context.cluster->share_count; i++)
			if (visits.due[i])
				plan[i].passes = PASSES_AFTER_USE;
		if (minute % 60 == 0)
			look_at_all(&context, argv[1], plan);
	}
}
