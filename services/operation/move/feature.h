/*
 * The state of `site move` in both clusters (docs/sites/move.md). client/exporter/site_move.py
 * drives it. Each step is one change of a cluster file, so the steps of a cluster have one order.
 *
 * 1. The target has the site suspended, with `moving = in` and a new key in `moved-from`.
 * 2. `handover pause` suspends it on the source, with `moving = out TOKEN DEADLINE`. Each attempt
 *    has a new token.
 * 3. The pause ends at its deadline, and by `handover cancel`, `suspend` or `resume`. The token is
 *    gone then.
 * 4. `handover leave` replaces the token by `moved-to`, and fails without it. So a site that has
 *    left has not run since the pause began, whatever the clocks say.
 * 5. `handover start` resumes it on the target. The client sends it only after rule 4. So does the
 *    target's service `moves`, when a web node of the source proves that it has `moved-to`
 *    (identity.h). The key is new for each move, so no earlier `moved-to` proves that.
 * 6. A site with `moving` or `moved-to` is always suspended.
 */
#ifndef SUPERVISOR_SERVICES_MOVE_FEATURE_H
#define SUPERVISOR_SERVICES_MOVE_FEATURE_H

#include <time.h>

#include "src/site/site.h"
#include "src/syntax/lines.h"

enum move_step { MOVE_NONE, MOVE_IN, MOVE_IN_SUSPENDED, MOVE_OUT };

struct move_site {
	enum move_step step;
	uint32_t deadline; /* of MOVE_OUT, in seconds since 1970; 0: it was suspended before */
	const char *token; /* of MOVE_OUT */
	/* Each has a key, then the other cluster's addresses. Empty: it has not come, or not left. */
	struct words from, to;
};

extern const struct feature move_feature;

static inline struct move_site *move_site(const struct cluster_share *site)
{
	return feature_settings(&move_feature, KEYS_SITE, &site->settings);
}

static inline bool move_is_arriving(const struct cluster_share *site)
{
	return move_site(site)->step == MOVE_IN || move_site(site)->step == MOVE_IN_SUSPENDED;
}

static inline bool move_is_overdue(const struct cluster_share *site)
{
	return move_site(site)->deadline > 0 && move_site(site)->deadline < time(NULL);
}

/* A step without values, in a child. False: it failed, and has logged why. */
bool handover_apply(const char *step, const char *site, const char *token);

int cmd_handover(int argc, char **argv);
int moves_worker(int argc, char **argv);

#endif
