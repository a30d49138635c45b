/*
 * What goes wrong with the pair of data nodes, drawn from a seed: ./build.sh sim --storage --help
 */
#include "tests/sim/storage_plan.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/storage.h"
#include "tests/sim/sweep.h"

#define SECOND	      (1000u * STORAGE_US)
#define SERVE_LIMIT   (25u * SECOND) /* after the last fault, all being on */
#define PAIR_LIMIT    (60u * SECOND)
#define HANGS_LIMIT   (5u * SECOND)  /* after a disk began to hang */
#define BLOCKED_LIMIT (15u * SECOND) /* after a tunnel was blocked */
#define TAKEOVER      (4u * SECOND)  /* after a death, a majority being there */

static void usage(FILE *out)
{
	fputs("usage: ./build.sh sim --storage --seed N [--seconds S] [--trace]\n"
	      "       ./build.sh sim --storage --sweep FROM..TO [--jobs N]\n"
	      "\n"
	      "The pair of data nodes, its fencing, a model of DRBD, clients that write. All that\n"
	      "goes wrong follows from the seed: power cuts, pauses, links cut (also one way),\n"
	      "losses, late and doubled packets, gossip processes replaced, a node that leaves in\n"
	      "order, an operator's word, blocked tunnels.\n",
	      out);
}

static void cut_some(struct storage_world *w)
{
	unsigned a = (unsigned)storage_below(w, w->plan.voters);
	unsigned b = (unsigned)storage_below(w, w->plan.voters);
	switch (storage_below(w, 4)) {
	case 0: /* the two data nodes from each other */
		w->cut[0][1] = w->cut[1][0] = true;
		break;
	case 1: /* one way */
		w->cut[a][b] = a != b;
		break;
	case 2: /* one from all */
		for (unsigned k = 0; k < w->plan.voters; k++)
			w->cut[a][k] = w->cut[k][a] = k != a;
		break;
	default:
		w->cut[a][b] = w->cut[b][a] = a != b;
	}
}

static void heal(struct storage_world *w)
{
	memset(w->cut, 0, sizeof(w->cut));
	memset(w->blocked, 0, sizeof(w->blocked));
}

/* Outwards, inwards or both. */
static void block_path(struct storage_world *w, unsigned a, unsigned b)
{
	const uint64_t ways = 1 + storage_below(w, 3);

	w->blocked[a][b] |= ways & 1;
	w->blocked[b][a] |= ways >> 1;
}

static void block_node(struct storage_world *w, unsigned i)
{
	storage_trace(w, "the tunnel of node %u is blocked", i);
	for (unsigned k = 0; k < w->plan.voters; k++)
		block_path(w, i, k);
}

static void pause_one(struct storage_world *w, unsigned i)
{
	if (!w->node[i].up || w->node[i].paused_until > w->now)
		return;
	w->node[i].paused_at = w->now;
	w->node[i].paused_until = w->now + 50 * STORAGE_US + storage_below(w, 5 * SECOND);
}

/* Much at once: the link is lost, voters forget, the network changes its mind. */
static void turmoil(struct storage_world *w)
{
	unsigned steps = 4 + (unsigned)storage_below(w, 12);
	for (unsigned k = 0; k < steps; k++) {
		unsigned i = (unsigned)storage_below(w, w->plan.voters);
		switch (storage_below(w, 9)) {
		case 0:
			w->cut[0][1] = w->cut[1][0] = !w->cut[0][1];
			break;
		case 1:
			cut_some(w);
			break;
		case 2:
			heal(w);
			break;
		case 3:
			if (i < 2)
				break;
			storage_power(w, i, false);
			storage_power(w, i, true);
			break;
		case 4:
			storage_restart(w, i);
			break;
		case 5:
			w->late_permille = (uint32_t)storage_below(w, 600);
			break;
		case 6:
			storage_dlm_kill(w, i & 1, (unsigned)storage_below(w, 10));
			break;
		case 7:
			storage_unmount(w, i & 1);
			break;
		default:
			w->cut[0][1] = w->cut[1][0] = true;
		}
		storage_run(w, storage_below(w, storage_below(w, 2) ? 40 * STORAGE_US
								    : 900 * STORAGE_US));
	}
	if (storage_below(w, 2))
		w->late_permille = 0;
}

/* In order: unmounted, left, switched off. If it cannot unmount in time, it is switched off. */
static void leave(struct storage_world *w, unsigned i)
{
	for (unsigned k = 0; k < 100 && w->node[i].up; k++) {
		storage_unmount(w, i);
		if (storage_drbd_leave(w, i))
			return;
		storage_run(w, 50 * STORAGE_US);
	}
	storage_power(w, i, false);
}

/* Joining, leaving, and who controls it being killed meanwhile. */
static void harm_locks(struct storage_world *w)
{
	for (unsigned k = 0; k < 1 + storage_below(w, 4); k++) {
		storage_dlm_kill(w, (unsigned)storage_below(w, 2), (unsigned)storage_below(w, 8));
		if (storage_below(w, 2))
			storage_unmount(w, (unsigned)storage_below(w, 2));
		storage_run(w, storage_below(w, 600 * STORAGE_US));
	}
}

/* An operator says that the other one is off: this one writes soon after. */
static void confirm(struct storage_world *w, unsigned i)
{
	const struct storage_node *n = &w->node[i];
	const uint64_t boot = n->boot;
	if (storage_hangs(w, i) || !storage_confirm(w, i) || n->leaving || n->drbd.broken)
		return;
	storage_run(w, 2 * SECOND);
	if (n->up && n->boot == boot && !w->node[!i].up && !storage_writable(w, i))
		storage_fail(w, "%s does not write, though an operator says that it may",
			     storage_life(w, i));
}

/* The power fails everywhere. The data nodes come back last, one by one. */
static void restart_all(struct storage_world *w)
{
	const unsigned first = (unsigned)storage_below(w, 2);
	for (unsigned i = 0; i < w->plan.voters; i++)
		storage_power(w, i, false);
	for (unsigned i = 2; i < w->plan.voters; i++)
		storage_power(w, i, true);
	storage_run(w, storage_below(w, 3 * SECOND));
	storage_power(w, first, true);
	storage_run(w, storage_below(w, 8 * SECOND));
	storage_power(w, !first, true);
}

/* An operator goes on with the disk that is behind, or with the one that was off first; and then
 * machines are switched off and on in any order, also the one that was to stay off. */
static void give_word(struct storage_world *w)
{
	const unsigned first = (unsigned)storage_below(w, 2);
	heal(w);
	if (storage_below(w, 2))
		leave(w, first);
	storage_power(w, first, false);
	storage_run(w, storage_below(w, 4 * SECOND));
	storage_power(w, !first, false);
	storage_power(w, first, true);
	storage_run(w, 2 * SECOND + storage_below(w, SECOND));
	confirm(w, first);
	for (unsigned k = 0; k < 2 + storage_below(w, 8); k++) {
		const unsigned i = (unsigned)storage_below(w, 2);
		if (w->node[i].up && storage_below(w, 2))
			leave(w, i);
		storage_power(w, i, !w->node[i].up);
		for (unsigned v = 2; v < w->plan.voters && storage_below(w, 4) == 0; v++) {
			storage_power(w, v, false);
			storage_power(w, v, true);
		}
		if (storage_below(w, 6) == 0)
			restart_all(w);
		storage_run(w, storage_below(w, 5 * SECOND));
	}
}

static void harm(struct storage_world *w)
{
	if (w->plan.seed % 4 == 3 && storage_below(w, 2)) {
		harm_locks(w);
		return;
	}
	if (w->plan.words && storage_below(w, 4) == 0) {
		give_word(w);
		return;
	}
	unsigned i = (unsigned)storage_below(w, w->plan.voters);
	unsigned data = (unsigned)storage_below(w, 2);
	if (w->plan.hangs && storage_below(w, 6) == 0) {
		storage_hang(w, data, storage_below(w, 8 * SECOND));
		return;
	}
	if (w->plan.tunnel && storage_below(w, 6) == 0) {
		block_node(w, i);
		return;
	}
	if (w->plan.breaks && storage_below(w, 5) == 0) {
		if (w->node[data].drbd.broken)
			storage_mend_disk(w, data);
		else if (!w->node[!data].drbd.broken)
			storage_break_disk(w, data);
		return;
	}
	switch (storage_below(w, 18)) {
	case 0:
	case 1:
		storage_power(w, i, false);
		break;
	case 2:
	case 3:
		storage_power(w, data, false);
		break;
	case 4:
		for (unsigned k = 0; k < w->plan.voters && storage_below(w, 8) != 0; k++)
			storage_power(w, k, false);
		break;
	case 5:
		pause_one(w, i);
		break;
	case 6:
		pause_one(w, data);
		break;
	case 7:
	case 8:
	case 9:
		cut_some(w);
		break;
	case 10:
		storage_restart(w, i);
		break;
	case 11:
		storage_restart(w, data);
		break;
	case 12:
	case 13:
		turmoil(w);
		break;
	case 14:
		leave(w, data);
		break;
	case 15:
		storage_dlm_kill(w, data, (unsigned)storage_below(w, 8));
		break;
	case 16:
		storage_unmount(w, data);
		break;
	default:
		w->loss_permille = (uint32_t)storage_below(w, 300);
		w->late_permille = (uint32_t)storage_below(w, 100);
	}
}

static void mend(struct storage_world *w)
{
	if (storage_below(w, 3) == 0)
		heal(w);
	for (unsigned i = 0; i < w->plan.voters; i++) {
		if (!w->node[i].up && storage_below(w, 3) == 0)
			storage_power(w, i, true);
	}
	if (storage_below(w, 4) == 0)
		w->loss_permille = w->late_permille = 0;
	if (storage_below(w, 6) == 0)
		confirm(w, (unsigned)storage_below(w, 2));
}

/* Who slept may be taken for dead for a moment after. */
static void all_well(struct storage_world *w)
{
	heal(w);
	w->loss_permille = w->late_permille = 0;
	for (unsigned i = 0; i < 2; i++) {
		if (storage_hangs(w, i))
			storage_run(w, w->node[i].drbd.hangs_until - w->now);
	}
	for (unsigned i = 0; i < w->plan.voters; i++) {
		if (w->node[i].paused_until > w->now)
			storage_run(w, w->node[i].paused_until - w->now);
	}
	for (unsigned i = 0; i < 2; i++) {
		/* Who left in order is switched off, and on again; and who got another disk. */
		storage_mend_disk(w, i);
		if (w->node[i].leaving || w->node[i].drbd.disk == DISK_NONE)
			storage_power(w, i, false);
	}
	for (unsigned i = 0; i < w->plan.voters; i++)
		storage_power(w, i, true);
	storage_run(w, 2 * SECOND);
}

static void describe(const struct storage_world *w, char *out, size_t bytes)
{
	size_t used = 0;
	for (unsigned i = 0; i < 2; i++) {
		const struct storage_node *n = &w->node[i];
		const struct fence_kept *k = &n->fence.kept;
		const struct storage_dlm *d = &n->dlm;
		const struct view_machine *v = &d->control.lockspace[0].machine;
		int length = snprintf(
			out + used, bytes - used,
			"; data%u: %s, epoch %u/%u%s%s, votes %x/%x%s%s; lockspace %d%s, view "
			"%llu/%u %u to %u%s%s",
			i + 1, n->up ? fence_state_name(k->state) : "off", k->certificate.epoch,
			k->promised, k->yielded ? ", yielded" : "",
			n->drbd.connected ? ", linked" : "", n->fence.votes, n->fence.denials,
			n->drbd.frozen ? ", frozen" : "", n->drbd.open ? "" : ", cut",
			(int)d->space, d->running ? ", runs" : "",
			(unsigned long long)v->view.number, v->view.phase, v->view.base,
			v->view.members, v->want ? ", wants" : "",
			d->confirmed ? ", connected" : "");
		if (length < 0 || (used += (size_t)length) >= bytes)
			return;
	}
}

/* `why` names the way out: on the node that waits, its changes are given up. Of two that both wait,
 * the operator knows which one was switched on against advice. */
static void discard(struct storage_world *w)
{
	unsigned i = storage_has_all(w, 0) ? 1 : 0;
	const bool serves = storage_serves(w, i);
	if (!serves && fence_accepts_discard(&w->node[i].fence))
		storage_discard(w, i);
}

/* Each disk says that the other one is behind, by the same word or none: the later one was given to
 * a disk in use, which could not note it, and no voter that is left has heard of it. */
static bool both_claim(const struct storage_world *w)
{
	const struct storage_drbd *a = &w->node[0].drbd, *b = &w->node[1].drbd;
	return a->peer_outdated && b->peer_outdated && a->saved == DISK_UP_TO_DATE &&
	       b->saved == DISK_UP_TO_DATE && a->term == b->term;
}

static uint64_t until_serves(struct storage_world *w, uint64_t limit, int which)
{
	uint64_t start = w->now;
	while (w->now - start < limit) {
		if (which < 0 && both_claim(w))
			discard(w);
		if (!storage_run(w, 20 * STORAGE_US))
			return w->now - start;
		bool serves = which < 0 ? storage_serves(w, 0) || storage_serves(w, 1)
					: storage_serves(w, (unsigned)which);
		if (serves)
			return w->now - start;
	}
	char text[380];
	describe(w, text, sizeof(text));
	storage_fail(w, "nobody serves within the bound%s", text);
	return limit;
}

static uint64_t until_paired(struct storage_world *w)
{
	uint64_t start = w->now;
	while (w->now - start < PAIR_LIMIT) {
		discard(w);
		if (!storage_run(w, 50 * STORAGE_US) || storage_paired(w))
			return w->now - start;
	}
	char text[380];
	describe(w, text, sizeof(text));
	storage_fail(w, "the two are not paired within the bound%s", text);
	return PAIR_LIMIT;
}

/* A pair in good health: one of them dies, and with it as many voters as the other can spare. */
static void kill_one(struct storage_world *w, struct storage_result *result)
{
	unsigned victim = (unsigned)storage_below(w, 2);
	until_paired(w);
	storage_run(w, 3 * SECOND);
	if (w->failure[0] != '\0' || !storage_paired(w)) {
		storage_fail(w, "a healthy pair fell apart");
		return;
	}
	storage_power(w, victim, false);
	if (w->plan.voters == 5 && storage_below(w, 2))
		storage_power(w, 2 + (unsigned)storage_below(w, 3), false);
	result->takeover_us = 0;
	uint64_t start = w->now;
	uint64_t most = TAKEOVER + (w->plan.strict ? STORAGE_WAIT_MS * STORAGE_US : 0);
	/* It serves until it notices; then again. */
	while (w->now - start < most && w->failure[0] == '\0' &&
	       w->node[!victim].fence.kept.state != FENCE_SOLO)
		storage_run(w, 10 * STORAGE_US);
	until_serves(w, most - (w->now - start > most - 1 ? most - 1 : w->now - start),
		     (int)!victim);
	result->takeover_us = w->now - start;
	storage_run(w, storage_below(w, 5 * SECOND));
	all_well(w);
	until_paired(w);
}

/* One is drained, and stands still for as long as it takes: nobody restarts for that. */
static void pause_drained(struct storage_world *w)
{
	const unsigned one = (unsigned)storage_below(w, 2);
	const unsigned resets = w->resets;
	until_paired(w);
	storage_run(w, 3 * SECOND);
	storage_away(w, one, true);
	for (unsigned k = 0; k < 100 && w->node[one].fence.kept.state != FENCE_BOOT; k++)
		storage_run(w, 100 * STORAGE_US);
	if (w->node[one].fence.kept.state != FENCE_BOOT)
		storage_fail(w, "data%u does not leave the pair", one + 1);
	storage_run(w, SECOND);
	w->node[one].paused_at = w->now;
	w->node[one].paused_until = w->now + storage_below(w, 20 * SECOND);
	while (w->node[one].paused_until > w->now && w->failure[0] == '\0') {
		storage_run(w, 100 * STORAGE_US);
		if (!storage_serves(w, !one))
			storage_fail(w, "data%u stands still with the drained one", !one + 1);
	}
	storage_run(w, storage_below(w, 3 * SECOND));
	storage_away(w, one, false);
	until_paired(w);
	if (w->resets != resets)
		storage_fail(w, "an announced pause restarts somebody");
}

/* A pair in good health: the disk of one hangs. A short while is nothing; if it is long, the other
 * one goes on, also if the power of the sick one is cut then. */
static void hang_one(struct storage_world *w)
{
	const unsigned sick = (unsigned)storage_below(w, 2);
	const unsigned resets = w->resets;
	until_paired(w);
	storage_run(w, 3 * SECOND);
	if (w->failure[0] != '\0')
		return;
	storage_hang(
		w, sick,
		storage_below(w, (STORAGE_SILENT_MS + STORAGE_PATIENCE_MS - 100) * STORAGE_US));
	storage_run(w, 4 * SECOND);
	if (!storage_paired(w) || w->resets != resets)
		storage_fail(w, "a short stall of data%u's disk parts the two", sick + 1);
	w->quiet[!sick] = storage_below(w, 2);
	storage_run(w, SECOND);
	storage_hang(w, sick, 30 * SECOND);
	if (storage_below(w, 3) == 0) { /* before anybody knows of the disk */
		storage_run(w, storage_below(w, STORAGE_SILENT_MS * STORAGE_US));
		storage_break(w);
	}
	/* Who dies with the votes in its hand keeps them: two faults at once. */
	if (storage_below(w, 2) && !w->quiet[!sick]) {
		storage_run(w, (STORAGE_SILENT_MS + 2 * STORAGE_ACT_MS) * STORAGE_US);
		storage_run(w, storage_below(w, 3 * SECOND));
		storage_power(w, sick, false);
	}
	const uint64_t start = w->now;
	const uint64_t most = HANGS_LIMIT + (w->plan.strict ? STORAGE_WAIT_MS * STORAGE_US : 0);
	while (w->now - start < most && w->failure[0] == '\0' &&
	       w->node[!sick].fence.kept.state != FENCE_SOLO)
		storage_run(w, 10 * STORAGE_US);
	if (w->node[!sick].fence.kept.state != FENCE_SOLO)
		storage_fail(w, "data%u does not go on without data%u, whose disk hangs", !sick + 1,
			     sick + 1);
	until_serves(w, 2 * SECOND, (int)!sick);
	w->quiet[!sick] = false;
	storage_run(w, storage_below(w, 5 * SECOND));
	all_well(w);
	until_paired(w);
}

/* A pair in good health: the disk of one gives errors. The other one goes on, also when it starts
 * anew with the only copy, and nobody resets himself. */
static void break_one(struct storage_world *w)
{
	const unsigned sick = (unsigned)storage_below(w, 2);
	const unsigned resets = w->resets;
	until_paired(w);
	storage_run(w, 3 * SECOND);
	storage_break_disk(w, sick);
	until_serves(w, TAKEOVER, (int)!sick);
	storage_run(w, 10 * SECOND);
	if (w->failure[0] == '\0' && (!storage_serves(w, !sick) || w->resets != resets))
		storage_fail(w, "data%u does not go on without the disk of data%u", !sick + 1,
			     sick + 1);
	storage_power(w, !sick, false);
	storage_run(w, storage_below(w, 3 * SECOND));
	storage_power(w, !sick, true);
	until_serves(w, SERVE_LIMIT, (int)!sick);
	all_well(w);
	until_paired(w);
}

static void await_pair(struct storage_world *w)
{
	all_well(w);
	until_paired(w);
	storage_run(w, 3 * SECOND);
}

static void expect_winner(struct storage_world *w, unsigned i)
{
	const uint64_t boot = w->node[i].boot, end = w->now + BLOCKED_LIMIT;

	while (w->now < end && w->node[i].fence.kept.state != FENCE_SOLO &&
	       storage_run(w, 10 * STORAGE_US))
		;
	if (w->node[i].boot != boot || w->node[i].fence.kept.state != FENCE_SOLO)
		storage_fail(w, "data%u reaches more clients, and does not go on", i + 1);
	until_serves(w, SERVE_LIMIT, (int)i);
}

/* Gossip still passes, so both could get the votes. The tunnel of one data node is blocked, to all
 * or to the peer and one client. A client's may be blocked too. */
static void block_one(struct storage_world *w)
{
	const unsigned sick = (unsigned)storage_below(w, 2);

	await_pair(w);
	if (storage_below(w, 2)) {
		block_node(w, sick);
	} else {
		block_path(w, sick, !sick);
		block_path(w, sick, 2);
	}
	if (w->plan.voters > 3 && storage_below(w, 2))
		block_node(w, 3);
	expect_winner(w, !sick);
}

/* The loser of a vote now might be the only one whose tunnel comes back. */
static void block_all(struct storage_world *w)
{
	const unsigned sick = (unsigned)storage_below(w, 2);

	await_pair(w);
	const unsigned resets = w->resets;
	for (unsigned i = 0; i < w->plan.voters; i++)
		block_node(w, i);
	storage_run(w, 3 * SECOND + storage_below(w, 15 * SECOND));
	heal(w);
	if (storage_below(w, 2)) {
		block_node(w, sick);
		expect_winner(w, !sick);
		return;
	}
	block_path(w, 0, 1); /* this handshake is the last */
	storage_run(w, storage_below(w, SECOND));
	heal(w);
	until_paired(w);
	if (w->resets != resets)
		storage_fail(w, "a node resets although all tunnels were blocked alike");
}

/* No data node needs a vote for that. */
static void block_client(struct storage_world *w)
{
	await_pair(w);
	const unsigned resets = w->resets;
	block_node(w, 2);
	storage_run(w, 5 * SECOND);
	if (!storage_paired(w) || w->resets != resets)
		storage_fail(w, "a client's blocked tunnel parts the two");
}

static void block_tunnels(struct storage_world *w)
{
	w->prompt = true;
	block_one(w);
	block_all(w);
	w->prompt = false;
	block_client(w);
	await_pair(w);
}

/* The link is cut, and who has just got the votes dies with them in its hand. Nobody else can have
 * them; but when it is on again it says that it never went on alone, and the other one does. */
static void kill_winner(struct storage_world *w)
{
	const struct fence_kept *kept[2] = {&w->node[0].fence.kept, &w->node[1].fence.kept};
	unsigned winner = 2;
	until_paired(w);
	storage_run(w, 3 * SECOND);
	w->cut[0][1] = w->cut[1][0] = true;
	for (unsigned k = 0; k < 50000 && winner == 2 && w->failure[0] == '\0'; k++) {
		storage_run(w, STORAGE_US / 10);
		for (unsigned i = 0; i < 2; i++) {
			if (kept[i]->state == FENCE_CUTTING || kept[i]->state == FENCE_SOLO)
				winner = i;
		}
	}
	if (winner == 2) {
		storage_fail(w, "a lost link has no winner");
		return;
	}
	const bool told = w->node[winner].won_us != 0;
	storage_power(w, winner, false);
	storage_run(w, storage_below(w, 10 * SECOND));
	heal(w);
	storage_power(w, winner, true);
	/* The other one may have heard of the victory, and have restarted; and who has often lost
	 * an address lately asks for it later. */
	until_serves(w, told || w->plan.leases ? SERVE_LIMIT : TAKEOVER, told ? -1 : (int)!winner);
	until_paired(w);
}

static void run_plan(const struct storage_plan *plan, struct storage_result *result)
{
	struct storage_world *w = calloc(1, sizeof(*w));
	if (!w)
		abort();
	memset(result, 0, sizeof(*result));
	storage_start(w, plan);
	unsigned rate = 1 + (unsigned)storage_below(w, 4);
	if (storage_below(w, 4) != 0)
		storage_run(w, 8 * SECOND);
	while (w->now < plan->faults_us && w->failure[0] == '\0') {
		storage_run(w, storage_below(w, 4 * SECOND / rate));
		if (storage_below(w, 2))
			harm(w);
		else
			mend(w);
	}
	all_well(w);
	if (plan->trace)
		printf("%10.4f  all is well from here\n", (double)w->now / 1e6);
	if (w->failure[0] == '\0')
		result->serve_us = until_serves(w, SERVE_LIMIT, -1);
	if (w->failure[0] == '\0')
		result->pair_us = until_paired(w);
	if (w->failure[0] == '\0')
		kill_one(w, result);
	if (w->failure[0] == '\0' && !plan->hangs && !plan->strict)
		pause_drained(w);
	if (w->failure[0] == '\0' && plan->hangs)
		hang_one(w);
	if (w->failure[0] == '\0' && plan->breaks)
		break_one(w);
	if (w->failure[0] == '\0' && plan->tunnel)
		block_tunnels(w);
	if (w->failure[0] == '\0')
		kill_winner(w);
	memcpy(result->failure, w->failure, sizeof(result->failure));
	result->events = w->events;
	result->acks = w->acks;
	result->wins = w->wins;
	result->resets = w->resets;
	result->recoveries = w->recoveries;
	result->serves = w->serves;
	storage_stop(w);
	free(w);
}

static void plan_of(struct storage_plan *plan, uint64_t seed)
{
	memset(plan, 0, sizeof(*plan));
	plan->seed = seed;
	plan->voters = seed % 3 == 0 ? 3 : 5;
	plan->faults_us = (5 + seed % 36) * SECOND;
	plan->leases = seed % 4 == 1;
	plan->words = seed % 3 == 1;
	plan->hangs = seed % 5 < 2;
	plan->tunnel = seed % 11 < 4;
	plan->breaks = seed % 7 == 0;
	plan->strict = seed % 4 == 0 || seed % 8 == 1;
}

/* --- */

struct sums {
	struct sweep_sums all;
	uint64_t events, acks, wins, resets, slowest_us, slowest_seed;
};

static bool sweep_one(uint64_t seed, void *shared)
{
	struct sums *sums = shared;
	struct storage_plan plan;
	struct storage_result result;

	plan_of(&plan, seed);
	run_plan(&plan, &result);
	SWEEP_ADD(sums->events, result.events);
	SWEEP_ADD(sums->acks, result.acks);
	SWEEP_ADD(sums->wins, result.wins);
	SWEEP_ADD(sums->resets, result.resets);
	if (result.takeover_us > sums->slowest_us) {
		sums->slowest_us = result.takeover_us;
		sums->slowest_seed = seed;
	}
	if (result.failure[0] != '\0')
		printf("seed %llu FAILED: %s\n    again: ./build.sh sim --storage --seed %llu "
		       "--trace\n",
		       (unsigned long long)seed, result.failure, (unsigned long long)seed);
	return result.failure[0] == '\0';
}

static int sweep(struct sweep *sweep)
{
	struct sums *sums = sweep_sums(sizeof(*sums));

	sweep->run = sweep_one;
	bool well = sweep_run(sweep, sums);
	printf("storage: %llu seeds, %llu failed; %llu events, %llu writes acknowledged, %llu "
	       "times alone, %llu resets; slowest takeover %.2f s (seed %llu)\n",
	       (unsigned long long)sums->all.done, (unsigned long long)sums->all.failed,
	       (unsigned long long)sums->events, (unsigned long long)sums->acks,
	       (unsigned long long)sums->wins, (unsigned long long)sums->resets,
	       (double)sums->slowest_us / 1e6, (unsigned long long)sums->slowest_seed);
	return !well;
}

int storage_main(int argc, char **argv)
{
	static const struct option options[] = {
		{"storage", 0, NULL, 'o'}, {"seed", 1, NULL, 's'},  {"seconds", 1, NULL, 'd'},
		{"trace", 0, NULL, 't'},   {"sweep", 1, NULL, 'w'}, {"jobs", 1, NULL, 'j'},
		{"help", 0, NULL, 'h'},	   {NULL, 0, NULL, 0},
	};
	unsigned long long seed = 1;
	struct sweep range = {.jobs = sweep_jobs()};
	double seconds = 0;
	bool tracing = false, sweeps = false;
	for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;) {
		switch (option) {
		case 'o':
			break;
		case 's':
			seed = strtoull(optarg, NULL, 10);
			break;
		case 'd':
			seconds = strtod(optarg, NULL);
			break;
		case 't':
			tracing = true;
			break;
		case 'w':
			sweeps = sweep_parse(&range, optarg);
			if (sweeps)
				break;
			usage(stderr);
			return 2;
		case 'j':
			range.jobs = (unsigned)strtoul(optarg, NULL, 10);
			if (range.jobs > 0)
				break;
			usage(stderr);
			return 2;
		default:
			usage(option == 'h' ? stdout : stderr);
			return option == 'h' ? 0 : 2;
		}
	}
	if (sweeps)
		return sweep(&range);
	struct storage_plan plan;
	struct storage_result result;
	plan_of(&plan, seed);
	plan.trace = tracing;
	if (seconds > 0)
		plan.faults_us = (uint64_t)(seconds * 1e6);
	run_plan(&plan, &result);
	printf("seed %llu: %u voters, %.0f s of faults; %llu events, %llu writes acknowledged, "
	       "%u times alone, %u resets\n",
	       seed, plan.voters, (double)plan.faults_us / 1e6, (unsigned long long)result.events,
	       (unsigned long long)result.acks, result.wins, result.resets);
	if (result.failure[0] != '\0') {
		printf("FAILED: %s\n", result.failure);
		return 1;
	}
	printf("served %.2f s after the last fault, paired %.2f s later; takeover %.2f s\n",
	       (double)result.serve_us / 1e6, (double)result.pair_us / 1e6,
	       (double)result.takeover_us / 1e6);
	return 0;
}
