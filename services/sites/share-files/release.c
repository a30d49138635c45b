#include "services/sites/share-files/release.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/share-files/share-owner.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/owners.h"

#define READS_IN_STEP 25
#define LINK_BYTES    24

struct removed_site {
	struct removed_site *next;
	char name[];
};

/* Sites that share a user have no quota. */
static bool is_of_one_site(const struct cluster *cluster, uid_t user)
{
	size_t sites = 0;

	for (size_t i = 0; i < cluster->share_count; i++)
		sites += cluster->share[i].user == user;
	return sites == 1;
}

static bool is_reused(const struct cluster *cluster, const struct owners *owners)
{
	return is_of_one_site(cluster, owners->top) ||
	       (owners->sessions != owners->top && is_of_one_site(cluster, owners->sessions));
}

static bool read_cached(int cache, const char *name, struct owners *owners)
{
	char text[LINK_BYTES] = "";

	return readlinkat(cache, name, text, sizeof(text) - 1) > 0 &&
	       sscanf(text, "%u %u", &owners->top, &owners->sessions) == 2;
}

static int write_cached(int cache, const char *name, const struct owners *owners)
{
	char text[LINK_BYTES];

	snprintf(text, sizeof(text), "%u %u", owners->top, owners->sessions);
	unlinkat(cache, name, 0);
	return symlinkat(text, cache, name);
}

static int forget_returned(void *owner, int cache, const char *name, int depth)
{
	const struct release *release = owner;

	(void)depth;
	return cluster_find_share(release->cluster, name) ? unlinkat(cache, name, 0) : 0;
}

static int note_removed(void *owner, int root, const char *name, int depth)
{
	struct release *release = owner;
	struct owners owners;

	(void)root;
	(void)depth;
	if (name[0] == '.' || cluster_find_share(release->cluster, name) ||
	    (read_cached(release->cache, name, &owners) && !is_reused(release->cluster, &owners)))
		return 0;
	const size_t size = strlen(name) + 1;
	struct removed_site *site = arena_alloc(&release->arena, sizeof(*site) + size);
	if (!site)
		return -1;
	memcpy(site->name, name, size);
	site->next = release->pending;
	release->pending = site;
	return 0;
}

int release_begin(struct release *release, const struct cluster *cluster)
{
	arena_free(&release->arena);
	release->pending = NULL;
	release->cluster = cluster;
	if (tree_walk(release->cache, 0, release, forget_returned) < 0)
		return -1;
	return tree_walk(release->root, 0, release, note_removed);
}

static int release_site(const struct release *release, int fd, const char *name)
{
	struct owners owners;

	if (owners_read(fd, &owners) < 0)
		return -1;
	if (is_reused(release->cluster, &owners)) {
		log_info("another site has the user of the removed site %s", name);
		owner_give(release->root, name, REMOVED_USER, release->group);
		if (owners_read(fd, &owners) < 0)
			return -1;
	}
	return write_cached(release->cache, name, &owners);
}

void release_step(struct release *release)
{
	for (int reads = 0; release->pending && reads < READS_IN_STEP; reads++) {
		const char *name = release->pending->name;
		const int fd = tree_open(release->root, name);
		release->pending = release->pending->next;
		if (fd < 0 && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP))
			continue;
		if (fd < 0 || fd_close(fd, release_site(release, fd, name)) < 0)
			log_warn("find the owner of the removed site %s", name);
	}
}
