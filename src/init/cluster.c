#include "src/init/cluster.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>

#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/init/cluster_setup.h"
#include "src/init/fence_link.h"
#include "src/init/history.h"
#include "src/init/instance.h"
#include "src/machine/watchdog.h"

/* Pages that have waited for a sick disk get their answers from the peer's before the addresses move.
 * Else they would wait for the one and then for the other. */
#define CATCH_UP_MS 4000

static struct cluster_view view;
/* The gossip process, as far as it has been told. */
static struct {
	struct cluster_setup setup;
	struct node_state shown; /* to the present process; all 0: nothing yet */
	uint32_t requests;	 /* so far */
	void (*news)(void);
	struct pulse pulse;
} process;

const struct cluster_view *cluster_view(void)
{
	return &view;
}

void cluster_on_news(void (*news)(void))
{
	process.news = news;
}

static void tell_news(void)
{
	if (process.news)
		process.news();
}

static struct instance *process_of(const struct supervisor *sv)
{
	return sv->gossip && sv->gossip->channel.fd >= 0 ? sv->gossip : NULL;
}

/* ---- what it is shown ---- */

/* `descriptor`: goes along, -1: none. False: there is nobody, or it does not take it. */
static bool show(const struct supervisor *sv, const void *state, size_t bytes, int descriptor)
{
	const struct instance *gossip = process_of(sv);

	if (!gossip)
		return false;
	const ssize_t n = descriptor < 0
				  ? send(gossip->channel.fd, state, bytes, MSG_NOSIGNAL)
				  : socket_send_with(gossip->channel.fd, state, bytes, descriptor);
	if (n == (ssize_t)bytes)
		return true;
	/* EPIPE: it has just ended, and its exit follows. EAGAIN: it does not read; what it has to
	 * know is shown again. */
	if (errno != EPIPE && errno != EAGAIN)
		log_warn("show the gossip process what is so");
	return false;
}

static bool show_node(const struct supervisor *sv)
{
	if (!view.running || memcmp(&view.node, &process.shown, sizeof(view.node)) == 0)
		return view.running;
	if (!show(sv, &view.node, sizeof(view.node), -1))
		return false;
	process.shown = view.node;
	return true;
}

static bool show_setup(const struct supervisor *sv)
{
	struct cluster_setup *setup = &process.setup;

	memcpy(setup->secret_key, sv->config->secret_key, sizeof(setup->secret_key));
	const bool shown = show(sv, setup, cluster_setup_bytes(setup), -1);
	explicit_bzero(setup->secret_key, sizeof(setup->secret_key));
	return shown;
}

/* `fresh`: it is another process than the one that had shown view.state. */
static bool show_all(struct supervisor *sv, bool fresh)
{
	memset(&process.shown, 0, sizeof(process.shown));
	if ((!fresh || !view.known ||
	     show(sv, &view.state, cluster_state_bytes(&view.state), -1)) &&
	    show_setup(sv) && show_node(sv))
		return true;
	log_warnx("gossip: could not be told who is in the cluster: ended");
	instance_signal(sv->gossip, SIGKILL);
	return false;
}

void cluster_show(struct supervisor *sv)
{
	struct node_state *node = &view.node;
	unsigned ready, failed;

	if (!view.running)
		return;
	supervise_all_ready(sv, &ready, &failed);
	node->ready = supervise_may_be_asked(sv, node->ready) && sv->goal == GOAL_RUN &&
		      !cluster_is_draining();
	node->services = (uint16_t)sv->count;
	node->services_ready = (uint16_t)ready;
	node->services_failed = (uint16_t)failed;
	memset(node->alarm, 0, sizeof(node->alarm));
	supervise_alarm_word(sv, node->alarm, sizeof(node->alarm));
	show_node(sv);
}

void cluster_show_lease(size_t lease, bool eligible, bool in_use)
{
	view.node.lease[lease] = (struct node_lease){
		.eligible = eligible, .in_use = in_use, .seen = view.state.lease[lease].serial};
}

void cluster_drain(struct supervisor *sv, bool on)
{
	view.drain_ms = 0;
	if (cluster_is_draining() == on)
		return;
	view.node.drain = on ? DRAIN_ON : DRAIN_OFF;
	view.node.away &= on;
	show_node(sv);
	fence_link_show(sv);
}

void cluster_drained(void)
{
	view.node.drain = DRAIN_DONE;
}

bool cluster_leave_pair(struct supervisor *sv)
{
	const struct fence_facts *facts = &view.node.facts;

	if (!view.node.away) {
		if (!view.peer || !(facts->linked || (facts->connected && facts->diskless)) ||
		    view.state.fence.kept.state != FENCE_PAIRED)
			return true;
		log_info("drained: this node's disk leaves the pair");
		view.node.away = 1;
		show_node(sv);
	}
	return !facts->connected && !facts->writers;
}

void cluster_facts(struct supervisor *sv, const struct fence_facts *facts)
{
	const bool had_disk = !view.node.facts.diskless;

	view.node.facts = *facts;
	show_node(sv);
	/* It has nothing to give any more; and the other one, once alone, knows that it has the
	 * only copy, also after a restart. */
	if (had_disk && facts->diskless && facts->connected &&
	    view.state.fence.kept.state == FENCE_PAIRED && !cluster_is_draining())
		view.drain_ms = loop_now_ms() + CATCH_UP_MS;
}

void cluster_drain_if_due(struct supervisor *sv, uint64_t now_ms)
{
	if (view.drain_ms == 0 || now_ms < view.drain_ms)
		return;
	log_warnx("this node's disk is not used any more: drained");
	cluster_drain(sv, true);
}

void cluster_leave(struct supervisor *sv)
{
	view.node.leaving = 1;
	show_node(sv);
}

uint64_t cluster_ask(struct supervisor *sv)
{
	if (!view.running)
		return 0;
	if (view.state.answered == view.node.asked) /* else it is on its way already */
		view.node.asked++;
	return show_node(sv) ? view.node.asked : 0;
}

uint32_t cluster_request(struct supervisor *sv, const struct node_request *request)
{
	const struct node_request before = view.node.request;

	view.node.request = *request;
	do
		view.node.request.serial = (uint32_t)sv->boot_id + ++process.requests;
	while (view.node.request.serial == 0);
	if (show_node(sv))
		return view.node.request.serial;
	view.node.request = before;
	return 0;
}

unsigned cluster_answer(uint32_t serial)
{
	const struct state_answer *answer = &view.state.answer[serial % STATE_ANSWERS];

	return answer->serial == serial ? answer->answer : 0;
}

void cluster_deadman(struct supervisor *sv, int timer_fd)
{
	/* Without it we ask a little more often. */
	if (view.running)
		show(sv, &view.node, sizeof(view.node), timer_fd);
}

/* ---- what it shows ---- */

/* For people, on the console. */
static void say_member(const struct member_view *before, const struct member_view *now)
{
	char text[WORDS_BYTES];

	if (before->said.state != now->said.state && before->said.boot_id != 0)
		log_info("%s: %s is %s", view.self->name, now->name,
			 member_state_name(now->said.state));
	if (before->said.conflict == now->said.conflict)
		return;
	if (now->said.conflict != CONFLICT_NONE)
		log_warnx("ALARM: %s", member_conflict_text(now, text));
	else
		log_info("%s: the conflict about %s is over", view.self->name, now->name);
}

static void say_lease(const struct lease_view *before, const struct lease_view *now)
{
	const bool held = cluster_lease_held(before), holds = cluster_lease_held(now);

	if (held != holds)
		log_info("lease %s: %s", now->name, holds ? "held here" : "let go");
	if (now->holder != before->holder && now->holder != GOSSIP_NONE &&
	    now->holder != view.state.self)
		log_info("lease %s: held by %s", now->name, view.cluster->node[now->holder].name);
}

static void obey_request(struct supervisor *sv, const struct node_request *requested)
{
	const bool on = requested->kind == REQUEST_DRAIN;

	log_info("an operator at %s asks this node to %s", view.cluster->node[requested->node].name,
		 on ? "drain" : "drain no more");
	if (sv->goal == GOAL_RUN)
		cluster_drain(sv, on);
}

/* A process that takes the place of another has nothing to say at first of what that one held: it
 * is held until its time is over. However long one says: no longer than a holder may count upon. */
static void settle_lease(struct lease_view *now, const struct lease_view *before)
{
	const uint64_t most_ms = loop_now_ms() + process.setup.timers.lease.hold_ms;

	if (now->serial == 0) {
		now->held = before->held;
		now->vacated = before->vacated;
		now->serial = before->serial;
		now->until_ms = before->until_ms;
	}
	if (now->until_ms > most_ms)
		now->until_ms = most_ms;
}

static void take(struct supervisor *sv, struct cluster_state *now)
{
	const struct node_request requested = view.state.requested;
	const uint64_t events = history()->next, answered = view.state.answered;

	for (size_t i = 0; i < now->lease_count; i++) {
		settle_lease(&now->lease[i], &view.state.lease[i]);
		say_lease(&view.state.lease[i], &now->lease[i]);
	}
	history_follow(&view.state, now);
	for (size_t i = 0; i < now->node_count; i++) {
		const struct member_view *before = &view.state.member[i];
		if (!view.known || before->said.state != now->member[i].said.state)
			view.member_since_ms[i] = loop_now_ms();
		say_member(before, &now->member[i]);
	}
	memcpy(&view.state, now, cluster_state_bytes(now));
	view.known = true;
	fence_link_follow(sv);
	if (now->requested.serial != 0 &&
	    (now->requested.serial != requested.serial || now->requested.node != requested.node))
		obey_request(sv, &now->requested);
	if (now->answered == view.node.asked)
		pulse_answered(&process.pulse);
	if (history()->next != events || now->answered != answered)
		tell_news();
}

/* Reads one message; false: there is none any more, or it was no message. */
static bool receive(struct instance *gossip)
{
	static struct cluster_state state;

	const ssize_t n = recv(gossip->channel.fd, &state, sizeof(state), MSG_TRUNC);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return false;
	if (n <= 0) {
		loop_close(&gossip->supervisor->loop, &gossip->channel); /* its exit follows */
		return false;
	}
	if (!view.cluster || !cluster_state_valid(&state, (size_t)n) ||
	    state.setup > process.setup.number ||
	    (state.setup == process.setup.number &&
	     (state.node_count != process.setup.node_count || state.self != process.setup.self ||
	      state.lease_count != process.setup.lease_count))) {
		log_warnx("%s: sent an invalid message of %zd bytes: ended", gossip->def->name, n);
		instance_signal(gossip, SIGKILL);
		return false;
	}
	if (state.setup == process.setup.number) {
		take(gossip->supervisor, &state);
	} else { /* its places are of an earlier file; what must be kept is of none */
		view.state.fence = state.fence;
		fence_link_follow(gossip->supervisor);
	}
	return true;
}

static void channel_ready(struct watch *watch, uint32_t events)
{
	struct instance *gossip = watch->owner;

	(void)events;
	receive(gossip);
	if (watch->fd < 0)
		cluster_closed(gossip);
}

void cluster_catch_up(struct supervisor *sv)
{
	while (process_of(sv) && receive(sv->gossip))
		;
	if (sv->gossip && view.running && sv->gossip->channel.fd < 0)
		cluster_closed(sv->gossip);
}

/* ---- another process, another file ---- */

static void running(bool runs)
{
	const uint16_t self = view.state.self;

	if (view.running == runs)
		return;
	view.running = runs;
	view.since_ms = loop_now_ms();
	history_add(runs ? HISTORY_STARTED : HISTORY_STOPPED, self, &view.state.member[self].said);
	tell_news();
}

static void point_at(const struct config *config)
{
	view.cluster = config->cluster;
	view.self = config->self;
	view.peer = cluster_is_of_pair(view.cluster, view.self)
			    ? cluster_peer(view.cluster, view.self)
			    : NULL;
}

/* What is known goes along with the names of nodes and leases. */
static void take_cluster(const struct supervisor *sv)
{
	static struct cluster_state before;
	static struct node_state node;
	uint64_t since_ms[CLUSTER_NODES_MAX];

	if (!view.cluster)
		view.begun_ms = loop_now_ms();
	point_at(sv->config);
	const uint64_t number = process.setup.number + 1;
	cluster_setup_make(&process.setup, sv->config, watchdog_timeout_ms());
	process.setup.number = number;
	process.setup.boot_id = sv->boot_id;
	before = view.state;
	node = view.node;
	memcpy(since_ms, view.member_since_ms, sizeof(since_ms));
	cluster_state_place(&view.state, &before, &process.setup);
	view.node.head = (struct state_head){.magic = STATE_MAGIC, .kind = STATE_NODE};
	view.node.setup = number;
	memset(view.node.lease, 0, sizeof(view.node.lease));
	for (size_t i = 0; i < process.setup.lease_count; i++)
		for (size_t k = 0; k < before.lease_count; k++)
			if (strcmp(before.lease[k].name, process.setup.lease[i].name) == 0)
				view.node.lease[i] = node.lease[k];
	bool same = before.node_count == view.state.node_count;
	for (size_t i = 0; i < process.setup.node_count; i++)
		for (size_t k = 0; k < before.node_count; k++)
			if (strcmp(before.member[k].name, process.setup.node[i].name) == 0) {
				view.member_since_ms[i] = since_ms[k];
				same &= i == k;
			}
	if (!same)
		history_end();
}

void cluster_opened(struct supervisor *sv, struct instance *gossip)
{
	int room = 1 << 20; /* the largest cluster at once */

	pulse_new(&process.pulse);
	if (setsockopt(gossip->channel.fd, SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room)) < 0)
		setsockopt(gossip->channel.fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof(room));
	gossip->channel.ready = channel_ready;
	if (loop_add(&sv->loop, &gossip->channel, EPOLLIN) < 0)
		log_warn("watch the gossip process");
	if (!sv->config->cluster || !sv->config->has_identity)
		return;
	take_cluster(sv);
	running(true);
	if (show_all(sv, true))
		cluster_show(sv);
}

void cluster_closed(struct instance *gossip)
{
	/* What it said last may be what its successor must know. */
	while (gossip->channel.fd >= 0 && receive(gossip))
		;
	if (view.cluster)
		running(false);
}

void cluster_reload(struct supervisor *sv, bool changed)
{
	if (!view.cluster)
		return;
	if (!changed) {
		point_at(sv->config);
		return;
	}
	take_cluster(sv);
	if (process_of(sv))
		show_all(sv, false);
}

struct pulse *cluster_pulse(void)
{
	return &process.pulse;
}

const struct instance *cluster_process(const struct supervisor *sv)
{
	return view.running ? process_of(sv) : NULL;
}
