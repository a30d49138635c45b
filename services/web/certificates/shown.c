#include "services/web/certificates/shown.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/syntax/lines.h"

#define LOOK_S	       3600L
#define RESTING_LOOK_S DAY_S /* there may be thousands */

/* A link: there is one moment in which it changes. */
static void show(const char *store, const struct site_state *site)
{
	char path[PAIR_PATH_BYTES], shown[PAIR_PATH_BYTES], draft[PAIR_PATH_BYTES];
	struct stat now, before;

	pair_path(path, store, site->share->name, site->kind);
	snprintf(shown, sizeof(shown), "%s/%s.pem", store, site->share->name);
	snprintf(draft, sizeof(draft), "%s/.new", store);
	if (stat(path, &now) == 0 && stat(shown, &before) == 0 && now.st_ino == before.st_ino)
		return;
	unlink(draft);
	if (link(path, draft) < 0 || rename(draft, shown) < 0)
		log_warn("link %s to %s", shown, path);
	else
		log_info("%s: visitors see %s", site->share->name, path);
}

/* All zero if it is missing or damaged. Only a damaged one sets `why`. */
static struct pair read_kind(struct arena *arena, const char *store, const struct site_state *site,
			     enum pair_kind kind, char why[PAIR_WHY_BYTES])
{
	char path[PAIR_PATH_BYTES];
	struct pair pair;

	why[0] = '\0';
	pair_path(path, store, site->share->name, kind);
	return access(path, F_OK) == 0 && pair_read(arena, path, &pair, why) ? pair
									     : (struct pair){0};
}

/* Makes a new one if it lacks a name. */
static struct pair self_signed(struct arena *arena, const char *store,
			       const struct site_state *site)
{
	char path[PAIR_PATH_BYTES], why[PAIR_WHY_BYTES];
	const struct pair pair = read_kind(arena, store, site, PAIR_SELF_SIGNED, why);
	bool good = pair.until > time(NULL);
	struct words names = {0};

	for (size_t i = 0; i < site->renewal.host_count; i++) {
		good = good && pair_covers(&pair, site->renewal.host[i].name);
		if (!words_add(arena, &names, site->renewal.host[i].name))
			fatal("%s", site->share->name);
	}
	pair_path(path, store, site->share->name, PAIR_SELF_SIGNED);
	return good || pair_make(path, &names) < 0
		       ? pair
		       : read_kind(arena, store, site, PAIR_SELF_SIGNED, why);
}

static void take_renewal(const char *store, struct site_state *site, const struct pair *pair)
{
	struct renewal *renewal = &site->renewal;
	char path[PAIR_PATH_BYTES];
	struct stat st;

	if (pair->from != renewal->from || pair->until != renewal->until) {
		renewal->advised = 0;
		site->advice_ms = 0;
	}
	renewal->from = pair->from;
	renewal->until = pair->until;
	pair_renewal_path(path, store, site->share->name);
	renewal->forced = stat(path, &st) == 0;
	/* The other node's clock may be ahead. */
	const bool newly = renewal->forced && st.st_mtime > renewal->requested;
	if (newly)
		renewal->requested = MIN(st.st_mtime, time(NULL));
	for (size_t i = 0; i < renewal->host_count; i++) {
		renewal->host[i].covered = pair_covers(pair, renewal->host[i].name);
		if (newly)
			renewal->host[i].checked = renewal->host[i].fetched = 0;
	}
}

void shown_update(const char *store, struct site_state *site)
{
	struct pair pair[PAIR_KINDS + 1] = {0};
	const bool rests = site_can_rest(site->share);
	time_t wait_s = rests ? RESTING_LOOK_S : LOOK_S;
	char why[PAIR_WHY_BYTES];
	struct arena arena = {0};

	/* The web nodes' default certificate, the first site's, is as good as a self-signed one. */
	if (site->files || !rests || site->share->id == 1) {
		pair[PAIR_OWN] = read_kind(&arena, store, site, PAIR_OWN, site->own_problem);
		pair[PAIR_ACME] = read_kind(&arena, store, site, PAIR_ACME, why);
		if (MAX(pair[PAIR_OWN].until, pair[PAIR_ACME].until) <= time(NULL))
			pair[PAIR_SELF_SIGNED] = self_signed(&arena, store, site);
	}
	const time_t now = time(NULL);
	site->kind = PAIR_OWN;
	while (site->kind < PAIR_KINDS && pair[site->kind].until <= now)
		site->kind++;
	site->from = pair[site->kind].from;
	site->until = pair[site->kind].until;
	site->own_until = pair[PAIR_OWN].until;
	take_renewal(store, site, &pair[PAIR_ACME]);
	if (site->kind < PAIR_KINDS) {
		show(store, site);
		wait_s = MIN(wait_s, site->until - now);
	}
	site->look_ms = loop_now_ms() + (uint64_t)wait_s * 1000;
	arena_free(&arena);
}

void shown_find_changes(struct state *state, struct timespec seen[PAIR_KINDS])
{
	static ino_t inode[CLUSTER_SHARES_MAX];
	ino_t all[CLUSTER_SHARES_MAX] = {0};
	char path[PAIR_PATH_BYTES];
	struct stat st = {0};
	bool changed = false;

	for (int kind = 0; kind < PAIR_KINDS; kind++) {
		snprintf(path, sizeof(path), "%s/%s", state->store, pair_kinds[kind]);
		if (stat(path, &st) < 0 && mkdir(path, 0700) < 0)
			log_warn("make %s", path);
		changed |= memcmp(&st.st_mtim, &seen[kind], sizeof(st.st_mtim)) != 0;
		seen[kind] = st.st_mtim;
	}
	/* After the kinds: the requests for a renewal, and what is shown. */
	for (int kind = 0; changed && kind < PAIR_KINDS + 2; kind++) {
		snprintf(path, sizeof(path), "%s/%s", state->store,
			 kind > PAIR_KINDS ? ""
					   : pair_kinds[kind == PAIR_KINDS ? PAIR_ACME : kind]);
		sites_listed(state->cluster, AT_FDCWD, path, kind == PAIR_KINDS ? ".renew" : ".pem",
			     inode);
		for (size_t i = 0; i < state->cluster->share_count; i++)
			all[i] = all[i] * 65599 + inode[i];
	}
	for (size_t i = 0; changed && i < state->cluster->share_count; i++)
		if (all[i] != state->site[i].files) {
			state->site[i].files = all[i];
			state->site[i].look_ms = 0;
		}
}
