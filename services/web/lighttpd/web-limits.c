/*
 * Worker `@web-limits DIRECTORY PHP-ADDRESS…`: raises the alarm `web-limit`, because lighttpd and
 * nginx cannot.
 *
 * They create the file .NAME.LIMIT in DIRECTORY when NAME reaches that limit. nginx can only append
 * to a log, so each file is removed once it is seen.
 *
 * .SITE.htaccess has the path of a file whose rules have closed more than they may mean. It raises
 * the alarm `htaccess`.
 *
 * It also guards the room in DIRECTORY, which is memory. The services that store the access logs look
 * only every few seconds, and may wait for a file server. A flood of long requests is faster.
 */
#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/web/lighttpd/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/site.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define LOOK_MS	      5000
#define ROOM_MS	      200
#define MIB	      (INT64_C(1) << 20)
#define LOG_BYTES_MAX (16 * MIB)
#define LOG_BYTES_MIN (MIB / 8) /* while less than LOG_BYTES_MAX is free */
#define ALARM_MS      600000
#define REACHED_MAX   (2 * CLUSTER_SHARES_MAX)

static const struct limit {
	const char *ending, *text; /* after the name */
	bool of_php_node;	   /* the name is a client's address; others raise no alarm */
} limits[] = {
	{".loopback",
	 "had too many open requests from one php node, which got 429; a page "
	 "probably requests its own site in a loop: see the site's access log",
	 false},
	{".loopback-rate",
	 "refused a php node for its rate-limit or login-limit; see the site's "
	 "access log",
	 false},
	{".php-node",
	 "is a php node whose sites had too many open requests to the web address, "
	 "and all of them got 429; see `top` there",
	 true},
	{".connections",
	 "is a php node whose sites had too many connections to the web address, and further ones "
	 "were closed; see `top` there",
	 true},
	{".compression",
	 "sends more text than a web node compresses for one site, so clients get "
	 "some of it uncompressed; set its page-cache or cache",
	 false},
	{".passwords",
	 "had more passwords to check than a web node has time for, and its clients "
	 "got 429; see the site's access log",
	 false},
};

static const struct limit log_limit = {
	.text = "had more requests than its access log could store, and lines were dropped; see "
		"`log access-logs` for the clients"};

static const struct limit closed_folder = {
	.ending = ".htaccess",
	.text = "is private, a link, too large, or has access rules that need Apache, so its "
		"clients get 403"};

struct reached {
	char name[NAME_BYTES];
	char file[200]; /* of closed_folder */
	const struct limit *limit;
	uint64_t until_ms;
};

/* Without room, it replaces the oldest. */
static struct reached *place_of(struct reached *all, const char *name, const struct limit *limit)
{
	struct reached *place = all;

	for (struct reached *one = all; one < all + REACHED_MAX; one++) {
		if (one->limit == limit && strcmp(one->name, name) == 0)
			return one;
		if (one->until_ms < place->until_ms)
			place = one;
	}
	snprintf(place->name, sizeof(place->name), "%.*s", NAME_BYTES - 1, name);
	place->limit = limit;
	place->until_ms = 0;
	return place;
}

static void note(struct reached *all, const char *name, const struct limit *limit)
{
	place_of(all, name, limit)->until_ms = loop_now_ms() + ALARM_MS;
}

/* A site's alarm names one file, until that has refused nobody for ALARM_MS. */
static void note_closed(struct reached *all, const char *site, DIR *directory, const char *report)
{
	char file[sizeof(all->file)] = "";
	const int fd = openat(dirfd(directory), report, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	const ssize_t bytes = fd < 0 ? -1 : read(fd, file, sizeof(file) - 1);

	if (fd >= 0)
		close(fd);
	if (bytes <= 0) /* lighttpd is about to write it */
		return;
	for (char *at = file; *at; at++)
		if (!isprint((unsigned char)*at))
			*at = '?';
	struct reached *place = place_of(all, site, &closed_folder);
	if (place->until_ms <= loop_now_ms() || strcmp(place->file, file) == 0) {
		memcpy(place->file, file, sizeof(file));
		place->until_ms = loop_now_ms() + ALARM_MS;
	}
	if (unlinkat(dirfd(directory), report, 0) < 0)
		log_warn("remove %s", report);
}

static bool is_among(char **words, const char *word)
{
	while (*words && strcmp(*words, word) != 0)
		words++;
	return *words;
}

static void collect(DIR *directory, char **php_addresses, struct reached *all)
{
	rewinddir(directory);
	for (const struct dirent *entry = NULL; (entry = readdir(directory));) {
		const char *file = entry->d_name, *ending = strrchr(file, '.');
		char name[NAME_BYTES];

		if (file[0] != '.' || ending == file)
			continue;
		snprintf(name, sizeof(name), "%.*s", (int)(ending - file - 1), file + 1);
		if (strcmp(ending, closed_folder.ending) == 0)
			note_closed(all, name, directory, file);
		for (size_t i = 0; i < sizeof(limits) / sizeof(*limits); i++)
			if (strcmp(ending, limits[i].ending) == 0) {
				if (!limits[i].of_php_node || is_among(php_addresses, name))
					note(all, name, &limits[i]);
				if (unlinkat(dirfd(directory), file, 0) < 0)
					log_warn("remove %s", file);
			}
	}
}

static int64_t free_bytes(DIR *directory)
{
	struct statvfs fs;

	return fstatvfs(dirfd(directory), &fs) == 0 ? (int64_t)(fs.f_bavail * fs.f_frsize)
						    : INT64_MAX;
}

/* Returns the bytes that it takes. */
static int64_t find_largest_log(DIR *directory, char site[NAME_MAX + 1])
{
	int64_t largest = 0;
	struct stat st;

	rewinddir(directory);
	for (const struct dirent *entry = NULL; (entry = readdir(directory));)
		if (entry->d_name[0] != '.' &&
		    fstatat(dirfd(directory), entry->d_name, &st, 0) == 0 &&
		    st.st_blocks * 512 > largest) {
			largest = st.st_blocks * 512;
			snprintf(site, NAME_MAX + 1, "%s", entry->d_name);
		}
	return largest;
}

/* Its lines become a hole, which the log's reader skips: see access-log.c. */
static bool empty_log(DIR *directory, const char *site)
{
	const int fd = openat(dirfd(directory), site, O_WRONLY | O_CLOEXEC);
	const bool emptied = fd >= 0 && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
						  lseek(fd, 0, SEEK_END)) == 0;

	if (!emptied)
		log_warn("empty the log of %s", site);
	if (fd >= 0)
		close(fd);
	return emptied;
}

/* The largest first: then the others usually have room. */
static void empty_large_logs(DIR *directory, struct reached *all)
{
	char site[NAME_MAX + 1] = "";

	while (find_largest_log(directory, site) >
		       (free_bytes(directory) < LOG_BYTES_MAX ? LOG_BYTES_MIN : LOG_BYTES_MAX) &&
	       empty_log(directory, site))
		note(all, site, &log_limit);
}

/* Returns early if room is being used up. Sleeps while nothing is written. */
static void await_next_look(DIR *directory, int writes)
{
	const int64_t before = free_bytes(directory);
	const uint64_t end_ms = loop_now_ms() + LOOK_MS;
	char events[4096];

	for (uint64_t now_ms = 0;
	     (now_ms = loop_now_ms()) < end_ms && before - free_bytes(directory) < MIB;) {
		struct pollfd wait = {.fd = writes, .events = POLLIN};
		if (poll(&wait, 1, (int)(end_ms - now_ms)) > 0 &&
		    read(writes, events, sizeof(events)) > 0)
			poll(NULL, 0, ROOM_MS);
	}
}

static void raise_alarms(const struct reached *all)
{
	for (const struct reached *one = all; one < all + REACHED_MAX; one++) {
		if (!one->limit || loop_now_ms() >= one->until_ms)
			continue;
		if (one->limit == &closed_folder)
			alarm_add("htaccess", one->name,
				  "%s: %s %s; run `site set %s htaccess=yes`", one->name, one->file,
				  closed_folder.text, one->name);
		else
			alarm_add("web-limit", one->limit->of_php_node ? NULL : one->name, "%s %s",
				  one->name, one->limit->text);
	}
	alarms_raise(false);
}

int web_limits_worker(int argc, char **argv)
{
	static struct reached all[REACHED_MAX];

	if (argc < 2)
		return worker_usage("expected DIRECTORY PHP-ADDRESS…");
	DIR *directory = opendir(argv[1]);
	if (!directory)
		fatal("open %s", argv[1]);
	const int writes = inotify_init1(IN_CLOEXEC);
	if (writes < 0 || inotify_add_watch(writes, argv[1], IN_MODIFY) < 0)
		fatal("watch %s", argv[1]);
	worker_ready();
	for (;;) {
		collect(directory, argv + 2, all);
		empty_large_logs(directory, all);
		raise_alarms(all);
		await_next_look(directory, writes);
	}
}
