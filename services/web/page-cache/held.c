#include "services/web/page-cache/held.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/page-cache/feature.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/tree.h"

/* Of a site's directory, or of a page. */
struct watch {
	int id;
	uint16_t port;
	uint64_t bytes;
	char site[NAME_BYTES];
};

static const char *pages;
static held_stored *stored;
static int changes;
static void *watches;
static uint64_t total_bytes[32768]; /* by the site's port */
static bool unknown[32768];

static int compare(const void *a, const void *b)
{
	return ((const struct watch *)a)->id - ((const struct watch *)b)->id;
}

static struct watch *find(int id)
{
	struct watch **found = (struct watch **)tfind(&(struct watch){.id = id}, &watches, compare);

	return found ? *found : NULL;
}

static void forget(struct watch *watch)
{
	total_bytes[watch->port] -= watch->bytes;
	tdelete(watch, &watches, compare);
	free(watch);
}

static void add(const char *path, uint32_t events, struct watch wanted)
{
	wanted.id = inotify_add_watch(changes, path, events);
	if (wanted.id < 0) {
		if (errno != ENOENT || events != IN_DELETE_SELF) { /* a page may be gone already */
			log_warn("watch %s", path);
			unknown[wanted.port] = true;
		}
		return;
	}
	struct watch *old = find(wanted.id), *watch = malloc(sizeof(*watch));
	if (old)
		forget(old);
	if (!watch || !tsearch(memcpy(watch, &wanted, sizeof(wanted)), &watches, compare))
		fatal("watch %s", path);
	total_bytes[wanted.port] += wanted.bytes;
}

static int add_page(void *directory, int fd, const char *name, int depth)
{
	struct watch page = *(const struct watch *)directory;
	char path[PATH_MAX];
	struct stat st;

	(void)fd;
	(void)depth;
	snprintf(path, sizeof(path), "%s/%s/%s", pages, page.site, name);
	if (stat(path, &st) == 0 && st.st_size >= HELD_MIN_BYTES) {
		page.bytes = (uint64_t)st.st_blocks * 512;
		add(path, IN_DELETE_SELF, page);
	}
	return 0;
}

static int add_new_page(void *owner, int fd, const char *name, int depth)
{
	const struct watch *directory = owner;
	char path[PATH_MAX];

	add_page(owner, fd, name, depth);
	snprintf(path, sizeof(path), "%s/%s/%s", pages, directory->site, name);
	stored(path, directory->port);
	return 0;
}

int held_open(const char *directory, held_stored *on_stored)
{
	stored = on_stored;
	pages = directory;
	changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (changes < 0)
		fatal("watch %s", directory);
	return changes;
}

static void watch_sites(const struct cluster *cluster, tree_each *each_page)
{
	char path[PATH_MAX];

	for (size_t i = 0; i < cluster->share_count; i++) {
		struct watch directory = {.port = cluster->share[i].port};
		if (!cache_is_on(&cluster->share[i]))
			continue;
		memcpy(directory.site, cluster->share[i].name, NAME_BYTES);
		snprintf(path, sizeof(path), "%s/%s", pages, directory.site);
		mkdir(path, 0700); /* nginx may not have got that far */
		unknown[directory.port] = false;
		add(path, IN_MOVED_TO, directory);
		const int fd = tree_open(AT_FDCWD, path);
		if (fd < 0 || fd_close(fd, tree_walk(fd, 0, &directory, each_page)) < 0) {
			log_warn("read %s", path);
			unknown[directory.port] = true;
		}
	}
}

void held_watch(const struct cluster *cluster)
{
	watch_sites(cluster, add_page);
}

/* Events were lost, so a page might count for ever, and any page might be new. */
static void recount(const struct cluster *cluster)
{
	tdestroy(watches, free);
	watches = NULL;
	memset(total_bytes, 0, sizeof(total_bytes));
	watch_sites(cluster, add_new_page);
}

void held_update(const struct cluster *cluster)
{
	alignas(struct inotify_event) char events[4096];

	for (ssize_t n = 0; (n = read(changes, events, sizeof(events))) > 0;)
		FOR_EACH_EVENT (event, events, n) {
			struct watch *watch = find(event->wd);
			if (event->mask & IN_Q_OVERFLOW)
				recount(cluster);
			else if (watch && event->mask & IN_MOVED_TO)
				add_new_page(watch, -1, event->name, 0);
			else if (watch)
				forget(watch);
		}
}

uint64_t held_bytes(const struct cluster_share *site)
{
	return total_bytes[site->port];
}

bool held_is_known(const struct cluster_share *site)
{
	return !unknown[site->port];
}
