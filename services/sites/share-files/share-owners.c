/*
 * Worker `@share-owners DIR MARKS GROUP`. The link MARKS/SITE names the user to whom this boot has
 * given the site, so a reload looks only at new and changed sites. It also takes the files of
 * removed sites from a user that is used again (release.h).
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/share-files/feature.h"
#include "services/sites/share-files/make.h"
#include "services/sites/share-files/release.h"
#include "services/sites/share-files/share-owner.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/serving.h"
#include "src/site/visits.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define LOOK_MS 5000
#define UNSEEN	5
#define REMOVED ".removed" /* in MARKS */

struct keeper {
	const struct cluster *cluster;
	int root, marks;
	gid_t group;
	bool done[CLUSTER_SHARES_MAX], changed[CLUSTER_SHARES_MAX];
	ino_t exists[CLUSTER_SHARES_MAX];
	struct visits visits;
};

static void read_marks(struct keeper *k)
{
	for (size_t i = 0; i < k->cluster->share_count; i++) {
		const struct cluster_share *site = &k->cluster->share[i];
		char mark[16] = "";
		int64_t user = 0;
		k->changed[i] = readlinkat(k->marks, site->name, mark, sizeof(mark) - 1) > 0;
		k->done[i] = !site->behind_nginx || number_in(mark, site->user, site->user, &user);
	}
}

/* A site that returns may have lost its user meanwhile. */
static int forget_removed(void *owner, int marks, const char *name, int depth)
{
	const struct cluster_share *site =
		cluster_find_share(((struct keeper *)owner)->cluster, name);

	(void)depth;
	if (strcmp(name, REMOVED) == 0)
		return 0;
	return site && site->behind_nginx ? 0 : unlinkat(marks, name, 0);
}

static bool give(const struct keeper *k, const struct cluster_share *site)
{
	char mark[16];

	if (!owner_give(k->root, site->name, site->user, k->group))
		return false;
	snprintf(mark, sizeof(mark), "%u", site->user);
	unlinkat(k->marks, site->name, 0);
	return symlinkat(mark, k->marks, site->name) == 0;
}

static void look(struct keeper *k)
{
	const struct cluster *cluster = k->cluster;
	bool served[CLUSTER_ADDRESSES_MAX] = {false}, lacks[CLUSTER_ADDRESSES_MAX] = {false},
	     any = false;

	for (size_t i = 0; i < cluster->address_count; i++)
		served[i] = serving_is(cluster->address[i].name, NULL);
	for (size_t i = 0; i < cluster->share_count; i++) {
		k->visits.seen[i] =
			k->done[i] || !served[cluster->share[i].address - cluster->address];
		any |= !k->visits.seen[i];
	}
	if (!any || sites_listed(cluster, k->root, ".", "", k->exists) < 0)
		return;
	visits_plan(&k->visits, cluster, UNSEEN);
	for (size_t i = 0; i < cluster->share_count; i++) {
		const ptrdiff_t address = cluster->share[i].address - cluster->address;
		if (k->done[i] || !served[address])
			continue;
		lacks[address] |= !k->exists[i];
		if (k->exists[i] && (k->changed[i] || k->visits.due[i]))
			k->done[i] = give(k, &cluster->share[i]);
	}
	for (size_t i = 0; i < cluster->address_count; i++)
		if (lacks[i])
			make_ask(cluster->address[i].name);
}

static bool serves_first_site(const struct cluster *cluster)
{
	return cluster->share_count > 0 && serving_is(cluster->share[0].address->name, NULL);
}

int share_owners_worker(int argc, char **argv)
{
	static struct keeper k;
	struct worker_context context;
	int64_t group = 0;

	if (argc != 4 || !number_in(argv[3], 1, INT32_MAX, &group))
		return worker_usage("expected DIRECTORY MARKS GROUP-ID");
	const int reload = worker_reload_signal();
	worker_ready();
	worker_load(&context);
	k.group = (gid_t)group;
	k.root = tree_open_path(argv[1]);
	k.marks = tree_open_path(argv[2]);
	if (k.root < 0 || k.marks < 0 || (mkdirat(k.marks, REMOVED, 0700) < 0 && errno != EEXIST))
		fatal("open %s and %s", argv[1], argv[2]);
	struct release release = {
		.root = k.root, .cache = tree_open(k.marks, REMOVED), .group = k.group};
	for (;;) {
		k.cluster = context.cluster;
		if (tree_walk(k.marks, 0, &k, forget_removed) < 0 ||
		    release_begin(&release, k.cluster) < 0)
			fatal("read %s and %s", argv[1], argv[2]);
		read_marks(&k);
		do {
			look(&k);
			if (serves_first_site(k.cluster)) /* one node is enough */
				release_step(&release);
		} while (!worker_pause(&context, reload, LOOK_MS));
	}
}
