/*
 * Worker `@moves`, on both data nodes. It ends a pause whose `site move` has died: by rule 3 of
 * feature.h on the source, and by rule 5 on the target.
 */
#include "services/operation/move/feature.h"
#include "services/operation/move/identity.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

#define ROUND_MS 5000
#define ASK_S	 10

static size_t sources_of(const struct cluster_share *site)
{
	const size_t words = move_site(site)->from.count;

	return move_is_arriving(site) && words > 0 ? words - 1 : 0;
}

static void start_if_left(const struct cluster_share *site, const char *source)
{
	const char *key = move_site(site)->from.word[0];
	char why[64];

	if (!move_finds_peer(source, key, MOVE_SOURCE, ASK_S, why, sizeof(why))) {
		worker_status("%s is arriving; asked %s: %s", site->name, source, why);
		return;
	}
	log_info("starting %s: it has left the cluster of %s", site->name, source);
	handover_apply("start", site->name, key);
}

/* One address a round, so that unreachable ones delay nothing else. Returns the next turn. */
static size_t ask_source(const struct cluster *cluster, size_t turn)
{
	size_t first = 0;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		if (turn >= first && turn < first + sources_of(site))
			start_if_left(site, move_site(site)->from.word[1 + turn - first]);
		first += sources_of(site);
	}
	return turn + 1 < first ? turn + 1 : 0;
}

/* Returns whether any site is moving. */
static bool end_pauses(const struct cluster *cluster)
{
	bool any = false;

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		any |= move_site(site)->step != MOVE_NONE;
		if (!move_is_overdue(site))
			continue;
		log_warnx("resuming %s: `site move` has not extended its pause", site->name);
		handover_apply("expire", site->name, move_site(site)->token);
	}
	if (!any)
		worker_status("no site is moving");
	return any;
}

int moves_worker(int argc, char **argv)
{
	struct worker_context context;
	const int reload = worker_reload_signal();

	(void)argc;
	(void)argv;
	worker_load(&context);
	worker_ready();
	for (size_t turn = 0;; turn = ask_source(context.cluster, turn))
		worker_pause(&context, reload, end_pauses(context.cluster) ? ROUND_MS : -1);
}
