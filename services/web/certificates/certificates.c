/*
 * The care of the sites' certificates, on one data node at a time:
 *
 *   supervisor worker certificates shared|alone STORE [AUTHORITY [CONTACT]]
 *
 * Each round shows visitors the best certificates (shown.h), checks host names (checks.h), plans
 * each site's next step (renewal.h), and makes the one order that ranks first.
 *
 * The node that serves STORE does it: it has the lease of that service address. `alone`: there is
 * no other node, and no lease.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "services/web/certificates/checks.h"
#include "services/web/certificates/feature.h"
#include "services/web/certificates/order.h"
#include "services/web/certificates/outlook.h"
#include "services/web/certificates/pace.h"
#include "services/web/certificates/shown.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define ROUND_MS      15000
#define ROUND_SOON_MS 500
#define SOON_MS	      60000 /* after the start a lease may come at any moment */
#define SETTLE_MS     5000
#define ASK_MS	      2000
#define ADVICE_MS     (6 * 60 * 60 * 1000ull) /* as Let's Encrypt asks */

struct keeper {
	struct order order; /* its authority may be NULL */
	bool alone;
	const struct cluster *cluster;
	struct state state; /* without sites while another node looks after them */
	struct checks checks;
	struct timespec seen[PAIR_KINDS];
	size_t names_max;   /* of an order */
	uint64_t advice_ms; /* the authority is not asked for advice before */
	uint64_t round_ms;  /* when the next one begins */
};

/* The order that ranks first. */
struct turn {
	struct site_state *site; /* NULL: none may be made now */
	struct renewal_plan plan;
};

static bool is_ours(const struct keeper *keeper)
{
	struct control_lease lease;

	if (keeper->alone || !keeper->cluster->certificates->address)
		return keeper->alone;
	return client_lease(keeper->cluster->certificates->address->name, ASK_MS, &lease) &&
	       lease.held;
}

static void round_by(struct keeper *keeper, uint64_t ms)
{
	keeper->round_ms = MIN(keeper->round_ms, ms);
}

/* `time` 0: never. */
static void round_at(struct keeper *keeper, time_t time, time_t now)
{
	if (time > now)
		round_by(keeper, loop_now_ms() + (uint64_t)(time - now) * 1000);
}

/* Reads the files that have changed, and goes on with the checks. Whether a plan may have changed. */
static bool observe(struct keeper *keeper)
{
	struct state *state = &keeper->state;
	bool changed = false;

	shown_find_changes(state, keeper->seen);
	for (size_t i = 0; i < state->cluster->share_count; i++) {
		struct site_state *site = &state->site[i];
		if (loop_now_ms() >= site->look_ms) {
			shown_update(state->store, site);
			changed = true;
		}
		round_by(keeper, site->look_ms);
		if (site->ready_ms > loop_now_ms())
			round_by(keeper, site->ready_ms);
	}
	return checks_step(&keeper->checks, state) || changed;
}

static bool ranks_before(const struct turn *one, const struct turn *other)
{
	if (!other->site || one->plan.rank != other->plan.rank)
		return !other->site || one->plan.rank < other->plan.rank;
	/* Of those that have had no order, the newest: its owner is waiting. */
	return one->site->renewal.ordered < other->site->renewal.ordered ||
	       (!other->site->renewal.ordered && !one->site->renewal.ordered &&
		site_can_rest(other->site->share));
}

/* Plans all sites, and tells what has come of it. */
static void review(struct keeper *keeper, struct turn *first)
{
	struct state *state = &keeper->state;
	const time_t now = time(NULL);
	const time_t paused = pause_lasts(&state->pause, now) ? state->pause.until : 0;
	const time_t earliest[] = {MAX(paused, pace_next(state->store, now, false)),
				   MAX(paused, pace_next(state->store, now, true))};

	first->site = NULL;
	metrics_begin();
	for (size_t i = 0; i < state->cluster->share_count; i++) {
		struct turn turn = {.site = &state->site[i]};
		const bool orders = keeper->order.authority && turn.site->kind != PAIR_OWN;
		if (orders) {
			renewal_plan(&turn.site->renewal, keeper->names_max, now, &turn.plan);
			if (turn.plan.step == STEP_ORDER)
				turn.plan.at = earliest[turn.plan.rank >= RANK_SPARE_URGENT];
			if (turn.plan.step == STEP_ORDER && !turn.plan.at &&
			    ranks_before(&turn, first))
				*first = turn;
			round_at(keeper, turn.plan.at, now);
			round_at(keeper, renewal_next_stage(&turn.site->renewal, now), now);
		}
		outlook_set(turn.site, orders ? &turn.plan : NULL, now);
		if (turn.site->until)
			metrics_put_site("certificate_expiry_timestamp_seconds",
					 turn.site->share->name, (uint64_t)turn.site->until);
	}
	metrics_publish();
	state_save(state);
	outlook_raise_alarms(state, now);
}

/* While the authority is asked, which may take minutes. Whether this node may go on with that. */
static bool go_on_meanwhile(void *owner)
{
	struct turn unused;

	if (!is_ours(owner))
		return false;
	if (observe(owner))
		review(owner, &unused);
	return true;
}

static void take_refusal(struct keeper *keeper, const struct turn *turn,
			 const struct refusal *refusal)
{
	struct state *state = &keeper->state;
	const time_t now = time(NULL);

	log_warnx("%s: the authority gave no certificate%s%s", turn->site->share->name,
		  refusal->name ? " for " : "", refusal->name ? refusal->name : "");
	if (refusal->scope == REFUSAL_ALL) {
		pause_authority(&state->pause, refusal, now);
		return;
	}
	state->pause = (struct pause){0};
	if (refusal->scope == REFUSAL_SIZE)
		keeper->names_max = refusal->names_max;
	else
		renewal_refused(&turn->site->renewal, &turn->plan, refusal, now);
	for (size_t i = 0; refusal->scope == REFUSAL_DOMAIN && i < state->cluster->share_count; i++)
		renewal_limit_domain(&state->site[i].renewal, refusal, now);
}

static void take_certificate(struct keeper *keeper, const struct turn *turn)
{
	struct site_state *site = turn->site;
	char path[PAIR_PATH_BYTES];

	keeper->state.pause = (struct pause){0};
	renewal_issued(&site->renewal, &turn->plan);
	pair_renewal_path(path, keeper->state.store, site->share->name);
	if (turn->plan.forced && unlink(path) < 0 && errno != ENOENT)
		fatal("remove %s", path);
	site->files++;
	shown_update(keeper->state.store, site);
	site->advice_ms = loop_now_ms() + ADVICE_MS;
}

static void make_order(struct keeper *keeper, const struct turn *turn)
{
	const char *site = turn->site->share->name, *store = keeper->state.store;
	char path[PAIR_PATH_BYTES], *name[RENEWAL_NAMES_MAX];
	const struct words names = {.word = name, .count = turn->plan.count};
	struct refusal refusal;

	for (size_t i = 0; i < names.count; i++)
		name[i] = turn->plan.host[i]->name;
	pair_path(path, store, site, PAIR_ACME);
	worker_status("%s: asking %s for a certificate", site, keeper->order.authority);
	log_info("%s: asking %s for a certificate", site, keeper->order.authority);
	turn->site->renewal.ordered = time(NULL);
	pace_count(store, time(NULL));
	const enum order_end end = order_get(&keeper->order, &names, path, &refusal);
	if (end == ORDER_DONE)
		take_certificate(keeper, turn);
	else if (end == ORDER_REFUSED)
		take_refusal(keeper, turn, &refusal);
}

/* Asks when one certificate should be renewed. False: none is due for that. */
static bool ask_advice(struct keeper *keeper)
{
	const struct state *state = &keeper->state;
	char path[PAIR_PATH_BYTES], day[16];

	if (!keeper->order.authority || loop_now_ms() < keeper->advice_ms ||
	    pause_lasts(&state->pause, time(NULL)))
		return false;
	for (size_t i = 0; i < state->cluster->share_count; i++) {
		struct site_state *site = &state->site[i];
		const time_t until = site->until;
		time_t advised;
		/* uacme does not ask on the last day. */
		if (site->kind != PAIR_ACME || loop_now_ms() < site->advice_ms ||
		    until < time(NULL) + DAY_S)
			continue;
		site->advice_ms = loop_now_ms() + ADVICE_MS;
		pair_path(path, state->store, site->share->name, PAIR_ACME);
		if (!order_advice(&keeper->order, site->renewal.host[0].name, path, &advised))
			keeper->advice_ms = loop_now_ms() + ADVICE_MS / 6;
		if (advised && advised != site->renewal.advised && site->until == until) {
			site->renewal.advised = advised;
			log_info("%s: the authority suggests a renewal on %s", site->share->name,
				 pair_day(advised, day));
		}
		return true;
	}
	return false;
}

static void take_sites(struct keeper *keeper)
{
	struct state *state = &keeper->state;

	state_take(state, keeper->cluster);
	/* The web nodes need a moment to learn new names, and the other node to end its turn. */
	for (size_t i = 0; i < keeper->cluster->share_count; i++)
		if (!state->site[i].was_known && !keeper->alone)
			state->site[i].ready_ms = loop_now_ms() + SETTLE_MS;
	/* Another site may be the first now, which has the default certificate. */
	state->site[0].look_ms = 0;
	memset(keeper->seen, 0, sizeof(keeper->seen));
}

static void do_round(struct keeper *keeper)
{
	struct turn turn;

	if (!keeper->state.site)
		take_sites(keeper);
	observe(keeper);
	review(keeper, &turn);
	outlook_tell(&keeper->state);
	if (worker_reload_is_due())
		return;
	if (turn.site)
		make_order(keeper, &turn);
	if (turn.site || ask_advice(keeper))
		keeper->round_ms = 0;
}

static void stand_back(struct keeper *keeper)
{
	checks_stop(&keeper->checks);
	state_free(&keeper->state);
	alarms_raise(false);
	metrics_begin();
	metrics_publish();
	worker_status("the node that serves them looks after them");
}

/* An operator on this node sees at once what comes of it; what the other node did is seen later. */
static void wait_for_round(struct keeper *keeper, int changes, int reload)
{
	struct pollfd wait[2 + CHECKS_MAX] = {{.fd = changes, .events = POLLIN},
					      {.fd = reload, .events = POLLIN}};
	char events[4096];

	for (uint64_t now_ms; (now_ms = loop_now_ms()) < keeper->round_ms;) {
		checks_poll(&keeper->checks, wait + 2);
		poll(wait, 2 + CHECKS_MAX, (int)(keeper->round_ms - now_ms));
		if (wait[0].revents && read(changes, events, sizeof(events)) < 0)
			log_warn("inotify");
		if (wait[0].revents || wait[1].revents)
			return;
		if (keeper->state.site && checks_step(&keeper->checks, &keeper->state))
			round_by(keeper, loop_now_ms() + ROUND_SOON_MS);
	}
}

static void watch_folder(int changes, const char *store, enum pair_kind kind)
{
	char path[PAIR_PATH_BYTES];

	snprintf(path, sizeof(path), "%s/%s", store, pair_kinds[kind]);
	inotify_add_watch(changes, path, IN_MOVED_TO | IN_DELETE);
}

int certificates_worker(int argc, char **argv)
{
	static struct keeper keeper;
	struct worker_context context;
	const char *binding = getenv("ACME_EAB");
	const bool alone = argc > 1 && strcmp(argv[1], "alone") == 0;

	if (argc < 3 || argc > 5 || argv[2][0] != '/' || strlen(argv[2]) > PAIR_PATH_BYTES / 2 ||
	    (!alone && strcmp(argv[1], "shared") != 0))
		return worker_usage("expected shared or alone, STORE [AUTHORITY [CONTACT]]");
	const int reload = worker_reload_signal();
	worker_ready();
	worker_load(&context);
	keeper = (struct keeper){.order = {.authority = argc > 3 ? argv[3] : NULL,
					   .contact = argc > 4 ? argv[4] : NULL,
					   .binding = binding ? strdup(binding) : NULL,
					   .store = argv[2],
					   .may_go_on = go_on_meanwhile,
					   .owner = &keeper},
				 .alone = alone,
				 .cluster = context.cluster,
				 .state.store = argv[2],
				 .names_max = RENEWAL_NAMES_MAX};
	/* No program that is started inherits the secret, or a capability. */
	unsetenv("ACME_EAB");
	prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
	const uint64_t start_ms = loop_now_ms();
	const int changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	for (;;) {
		keeper.round_ms = loop_now_ms() + ROUND_MS;
		if (is_ours(&keeper)) {
			do_round(&keeper);
			watch_folder(changes, argv[2], PAIR_OWN);
			watch_folder(changes, argv[2], PAIR_ACME);
		} else {
			stand_back(&keeper);
			if (loop_now_ms() - start_ms < SOON_MS)
				round_by(&keeper, loop_now_ms() + ROUND_SOON_MS);
		}
		wait_for_round(&keeper, changes, reload);
		if (!worker_pause(&context, reload, 0))
			continue;
		keeper.cluster = context.cluster;
		if (keeper.state.site)
			take_sites(&keeper);
	}
}
