/*
 * Worker `@moves`, on both data nodes. It ends a pause whose `site move` has died: by rule 3 of
 * feature.h on the source, and by rule 5 on the target. If it cannot, it raises the alarm `move`.
 */
#include <stdlib.h>
#include <string.h>

#include "services/operation/move/feature.h"
#include "services/operation/move/identity.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define ROUND_MS     5000
#define ASK_S	     10
#define ABANDONED_MS (86400 * 1000)

/* A move that this node has seen, by its key or its token. */
struct move {
	struct move *next;
	uint64_t since_ms;
	bool is_seen;
	unsigned failures; /* to end its pause */
	char key[];
};

static struct move *moves;

static struct move *move_of(const char *key)
{
	struct move *move = moves;

	while (move && strcmp(move->key, key) != 0)
		move = move->next;
	if (move)
		return move;
	move = allocated(malloc(sizeof(*move) + strlen(key) + 1));
	*move = (struct move){.next = moves, .since_ms = loop_now_ms()};
	strcpy(move->key, key);
	return moves = move;
}

static void forget_ended_moves(void)
{
	for (struct move **link = &moves, *move; (move = *link);) {
		if (move->is_seen) {
			move->is_seen = false;
			link = &move->next;
		} else {
			*link = move->next;
			free(move);
		}
	}
}

static void end_pause(const char *step, const struct cluster_share *site, const char *key)
{
	if (!handover_apply(step, site->name, key))
		move_of(key)->failures++;
}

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
	end_pause("start", site, key);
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
		end_pause("expire", site, move_site(site)->token);
	}
	if (!any)
		worker_status("no site is moving");
	return any;
}

/* One failure may be a race with the other data node, or with the client. */
static void add_alarm(const struct cluster_share *site, struct move *move)
{
	move->is_seen = true;
	if (move->failures > 1)
		alarm_add("move", site->name,
			  "%s is offline, and its pause cannot be ended: see `log moves`",
			  site->name);
	else if (move_is_arriving(site) && loop_now_ms() - move->since_ms > ABANDONED_MS)
		alarm_add("move/unfinished", site->name,
			  "%s has been arriving for a day: repeat `site move`, or remove the copy",
			  site->name);
}

static void raise_alarms(const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		if (sources_of(site) > 0)
			add_alarm(site, move_of(move_site(site)->from.word[0]));
		else if (move_site(site)->step == MOVE_OUT)
			add_alarm(site, move_of(move_site(site)->token));
	}
	alarms_raise(false);
	forget_ended_moves();
}

int moves_worker(int argc, char **argv)
{
	struct worker_context context;
	const int reload = worker_reload_signal();

	(void)argc;
	(void)argv;
	worker_load(&context);
	worker_ready();
	for (size_t turn = 0;; turn = ask_source(context.cluster, turn)) {
		const bool any = end_pauses(context.cluster);
		raise_alarms(context.cluster);
		worker_pause(&context, reload, any ? ROUND_MS : -1);
	}
}
