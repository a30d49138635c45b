/* The gossip process: its loop, and what the supervising process shows it. See gossip.h. */
#include "src/gossip/gossip.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include <sodium.h>

#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/cluster/words.h"
#include "src/gossip/process.h"

#define EXIT_USAGE 2
#define CROWDED_MS 10 /* the socket rests that long when more comes than can be looked at */

struct process process;

static struct {
	int epoll_fd, timer_fd, signal_fd;
	uint64_t timer_ms;   /* what it is set to; 0 nothing */
	uint64_t crowded_ms; /* the socket rests until then; 0: it does not */
	int deadman_fd;	     /* -1: none */
	uint64_t deadman_ms; /* it was set then */
	bool ending;	     /* told to end: at once, or when a leave under way is done */
} loop;

uint64_t process_now_us(void)
{
	return clock_now_us(CLOCK_BOOTTIME);
}

/* --- the membership's step, and what it asks for */

void process_step(const struct membership_event *event, uint64_t now)
{
	static struct membership_actions actions;
	if (!process.now)
		return;
	membership_step(&process.membership, event, now / 1000, &actions);
	for (size_t i = 0; i < actions.count; i++) {
		const struct membership_action *action = &actions.action[i];
		switch (action->type) {
		case MEMBERSHIP_SEND:
			packets_send(action, now);
			break;
		case MEMBERSHIP_CHANGED:
			report_member(action->index);
			votes_member(action->index, now);
			break;
		case MEMBERSHIP_GONE: /* which ends this process, if it was told to */
			break;
		}
	}
}

static void on_time(uint64_t now)
{
	votes_time(now);
	if (process.now && now / 1000 >= membership_next_ms(&process.membership)) {
		struct membership_event event = {.type = MEMBERSHIP_TIME};
		randombytes_buf(&event.random, sizeof(event.random));
		process_step(&event, now);
		report_conflicts(now);
	}
}

/* Behind those of the cluster file. */
static void add_tag(struct member_tags *tags, const char *tag)
{
	size_t length = strlen(tag), blank = tags->bytes > 0;

	if (length == 0 || tags->bytes + blank + length > sizeof(tags->text))
		return;
	if (blank)
		tags->text[tags->bytes] = ' ';
	memcpy(tags->text + tags->bytes + blank, tag, length);
	tags->bytes = (uint8_t)(tags->bytes + blank + length);
}

/* Where the tags of the cluster file leave no room for both, that of the drain is needed more. */
static void add_alarm(struct member_tags *tags)
{
	char tag[sizeof(ALARM_TAG) + STATE_ALARM_BYTES] = ALARM_TAG;

	strcat(tag, process.node.alarm);
	if (process.node.alarm[0] && tags->bytes + 1 + strlen(tag) <= GOSSIP_TAGS_OWN_MAX)
		add_tag(tags, tag);
}

static void step_status(uint64_t now)
{
	const struct node_state *node = &process.node;
	const struct cluster_setup *setup = &process.now->setup;
	struct member_tags tags = {.bytes = setup->tags_bytes};
	const struct membership_event event = {.type = MEMBERSHIP_STATUS,
					       .status = {.ready = node->ready == 1,
							  .services = node->services,
							  .services_ready = node->services_ready,
							  .services_failed = node->services_failed},
					       .tags = &tags};

	memcpy(tags.text, setup->tags, tags.bytes);
	add_alarm(&tags);
	add_tag(&tags, drain_tag((enum drain_state)node->drain));
	process_step(&event, now);
}

/* --- from the supervising process */

static bool same_node(const struct setup_node *a, const struct setup_node *b)
{
	return a->address == b->address && a->port == b->port &&
	       memcmp(a->name, b->name, sizeof(a->name)) == 0;
}

/* What is known under the table before, unless we ourselves are somebody else now. Sessions live
 * on if the keys they are made of do. */
static void keep_known(struct table *next, const struct table *before, const uint8_t *public_key)
{
	const struct cluster_setup *setup = &next->setup, *old = &before->setup;

	if (setup->boot_id != old->boot_id ||
	    !same_node(&setup->node[setup->self], &old->node[old->self]) ||
	    strcmp(setup->cluster, old->cluster) != 0)
		return;
	bool same_key = memcmp(public_key, process.seal.public_key, GOSSIP_KEY_BYTES) == 0;
	for (uint16_t i = 0; i < setup->node_count; i++) {
		for (uint16_t j = 0; j < old->node_count; j++) {
			const struct peer *known = &before->peer[j];
			struct peer *peer = &next->peer[i];
			if (!same_node(peer->node, known->node))
				continue;
			if (same_key)
				seal_peer_keep(&peer->seal, &known->seal);
			peer->way = known->way;
			peer->version = known->version;
			peer->reported = known->reported;
			peer->conflict = known->conflict;
			peer->elsewhere = known->elsewhere;
			peer->elsewhere_us = known->elsewhere_us;
			membership_keep(&process.membership, i, &before->member[j],
					&before->tags[j]);
		}
	}
}

static void configure_peer(struct table *t, uint16_t index)
{
	const struct setup_node *node = &t->setup.node[index];
	struct peer *peer = &t->peer[index];

	peer->node = node;
	peer->address = (struct sockaddr_in){
		.sin_family = AF_INET,
		.sin_addr.s_addr = node->endpoint ? node->endpoint : node->address,
		.sin_port = htons(node->port),
	};
	for (uint16_t i = 0; i < index; i++) {
		const struct setup_node *other = &t->setup.node[i];
		if (t->id[i] == t->id[index] ||
		    (other->address == node->address && other->port == node->port))
			fatalx("nodes %s and %s have the same name or address", other->name,
			       node->name);
	}
	if (index != t->setup.self &&
	    !seal_peer_init(&peer->seal, &process.seal, t->id[index], node->key, node->key_count))
		fatalx("node %s: not a usable public key", node->name);
}

static void configure_membership(struct table *t, uint64_t now)
{
	const struct membership_config config = {
		.timers = &membership_timers_default,
		.count = t->setup.node_count,
		.self = t->setup.self,
		.boot_id = t->setup.boot_id,
		.member = t->member,
		.order = t->order,
		.tags = t->tags,
		.cases = t->cases,
		.case_count = t->setup.node_count,
	};
	const struct membership counted = process.membership;

	membership_init(&process.membership, &config, now / 1000);
	process.membership.tick = counted.tick;
	process.membership.late_ticks = counted.late_ticks;
	process.membership.changes = counted.changes;
	process.membership.suspicions = counted.suspicions;
	process.membership.objections = counted.objections;
}

/* What an earlier process of this boot had shown of a member. */
static void restore(struct table *t, uint16_t index, const struct member_said *said, uint64_t now)
{
	struct member_tags tags = {.bytes = said->tags_bytes};
	const struct membership_record record = {
		.index = index,
		.state = said->state,
		.heard_age_ms = MEMBERSHIP_AGE_NEVER,
		.generation = said->generation,
		.incarnation = said->incarnation,
		.boot_id = said->boot_id,
		.status = {.ready = said->ready == 1,
			   .services = said->services,
			   .services_ready = said->services_ready,
			   .services_failed = said->services_failed},
		.tags_hash = said->tags_hash,
	};

	if (said->boot_id == 0)
		return;
	memcpy(tags.text, said->tags, tags.bytes);
	membership_restore(&process.membership, &record, &tags, now / 1000);
	t->peer[index].reported = t->member[index].state;
}

/* As a process before this one had shown it; node_count 0: there was none, or it is used up. */
static struct cluster_state inherited;

static void configure(const struct cluster_setup *setup, uint64_t now)
{
	struct table *before = process.now;
	struct table *t = before == &process.table[0] ? &process.table[1] : &process.table[0];
	static struct cluster_state placed;
	uint8_t public_key[GOSSIP_KEY_BYTES]; /* of the table before */

	memset(t, 0, sizeof(*t));
	memcpy(&t->setup, setup, cluster_setup_bytes(setup));
	const struct setup_node *self = &t->setup.node[setup->self];
	for (uint16_t i = 0; i < setup->node_count; i++)
		t->id[i] = wire_id(setup->cluster, setup->node[i].name);
	memcpy(public_key, process.seal.public_key, sizeof(public_key));
	if (!seal_self_init(&process.seal, t->id[setup->self], setup->boot_id, setup->secret_key,
			    self->key, self->key_count))
		fatalx("node %s: the secret key does not belong to its public key in the cluster "
		       "file",
		       self->name);
	sodium_memzero(t->setup.secret_key, sizeof(t->setup.secret_key));
	for (uint16_t i = 0; i < setup->node_count; i++)
		configure_peer(t, i);
	configure_membership(t, now);
	process.ids = (struct wire_table){.count = setup->node_count, .id = t->id};
	if (before)
		keep_known(t, before, public_key);
	else if (inherited.node_count > 0)
		cluster_state_place(&placed, &inherited, setup);
	for (uint16_t i = 0; i < placed.node_count; i++)
		restore(t, i, &placed.member[i].said, now);
	process.now = t;
	report_news();
	votes_configure(t, placed.node_count > 0 ? &placed.fence.kept : NULL, now);
	placed.node_count = inherited.node_count = 0;
	packets_filter(setup->boot_id);
	log_info("%s of cluster %s, %u nodes", self->name, setup->cluster, setup->node_count);
	step_status(now);
}

static void on_deadman(int fd)
{
	if (loop.deadman_fd >= 0)
		close(loop.deadman_fd);
	loop.deadman_fd = fd;
	loop.deadman_ms = 0;
}

/* Whatever else it brings: that this node leaves ends it. */
static void on_node(const struct node_state *node, uint64_t now)
{
	const struct node_state before = process.node;

	if (!process.now || node->setup != process.now->setup.number)
		fatalx("the supervising process showed its node before the cluster");
	process.node = *node;
	step_status(now);
	votes_node(node, &before, now);
	if (node->asked != before.asked)
		report_news();
	if (node->leaving && !before.leaving)
		process_step(&(struct membership_event){.type = MEMBERSHIP_LEAVE}, now);
}

static union {
	struct state_head head;
	struct cluster_setup setup;
	struct node_state node;
	struct cluster_state cluster;
} received;

/* Of that many bytes; `fd`: what came with it, -1: nothing. False: it is none. */
static bool take(size_t bytes, int fd)
{
	const uint64_t now = process_now_us();

	if (cluster_setup_valid(&received.setup, bytes)) {
		configure(&received.setup, now);
		sodium_memzero(received.setup.secret_key, sizeof(received.setup.secret_key));
	} else if (node_state_valid(&received.node, bytes)) {
		if (fd >= 0)
			on_deadman(fd);
		on_node(&received.node, now);
	} else if (!process.now && cluster_state_valid(&received.cluster, bytes)) {
		memcpy(&inherited, &received.cluster, bytes);
	} else {
		return false;
	}
	return true;
}

static void on_channel(void)
{
	for (;;) {
		int fd;
		ssize_t bytes = socket_receive_with(STATE_CHANNEL_FD, &received, sizeof(received),
						    MSG_DONTWAIT, &fd);
		if (bytes < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
			return;
		if (bytes == 0 || (bytes < 0 && errno == ECONNRESET))
			exit(0); /* the supervising process let go of us */
		if (bytes < 0)
			fatal("cannot read from the supervising process");
		if (!take((size_t)bytes, fd))
			fatalx("the supervising process sent something unknown, %zd bytes", bytes);
	}
}

/* --- the loop */

static void set_timer(void)
{
	uint64_t due = process.now ? membership_next_ms(&process.membership) : 0;
	uint64_t votes = votes_next_ms();
	if (process.now && votes < due)
		due = votes != 0 ? votes : 1;
	if (loop.crowded_ms != 0 && (due == 0 || loop.crowded_ms < due))
		due = loop.crowded_ms;
	if (due == loop.timer_ms)
		return;
	loop.timer_ms = due;
	struct itimerspec when = {
		.it_value = {.tv_sec = (time_t)(due / 1000),
			     .tv_nsec = (long)(due % 1000) * 1000000},
	};
	if (timerfd_settime(loop.timer_fd, TFD_TIMER_ABSTIME, &when, NULL) != 0)
		fatal("timerfd_settime");
}

/* See message.h: how the supervising process, unasked, knows that we go on. */
static void set_deadman(void)
{
	const struct itimerspec when = {.it_value = {.tv_sec = GOSSIP_DEADMAN_MS / 1000}};
	uint64_t now = process_now_us() / 1000;

	if (loop.deadman_fd < 0 || now < loop.deadman_ms + GOSSIP_DEADMAN_SET_MS)
		return;
	loop.deadman_ms = now;
	if (timerfd_settime(loop.deadman_fd, 0, &when, NULL) != 0)
		fatal("timerfd_settime");
}

/* More packets than may be looked at: they wait a moment, or the kernel drops them. */
static void rest_socket(bool rest)
{
	struct epoll_event event = {.events = rest ? 0 : EPOLLIN, .data.fd = PROCESS_SOCKET_FD};
	loop.crowded_ms = rest ? process_now_us() / 1000 + CROWDED_MS : 0;
	if (epoll_ctl(loop.epoll_fd, EPOLL_CTL_MOD, PROCESS_SOCKET_FD, &event) != 0)
		fatal("epoll_ctl");
}

static bool is_leaving(void)
{
	return process.now && process.membership.leaving_ms != 0 && !process.membership.gone;
}

static int watch(int fd)
{
	struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
	return epoll_ctl(loop.epoll_fd, EPOLL_CTL_ADD, fd, &event);
}

static void turn(void)
{
	struct epoll_event event[4];
	int count = epoll_wait(loop.epoll_fd, event, 4, -1);
	if (count < 0 && errno != EINTR)
		fatal("epoll_wait");
	/* Time first: after a pause, old packets must meet a membership that knows of the pause. */
	on_time(process_now_us());
	if (loop.crowded_ms != 0 && process_now_us() / 1000 >= loop.crowded_ms)
		rest_socket(false);
	for (int i = 0; i < count; i++) {
		uint64_t expired;
		struct signalfd_siginfo signal;
		if (event[i].data.fd == PROCESS_SOCKET_FD) {
			if (!packets_receive())
				rest_socket(true);
		} else if (event[i].data.fd == STATE_CHANNEL_FD)
			on_channel();
		else if (event[i].data.fd == loop.signal_fd)
			loop.ending |= read(loop.signal_fd, &signal, sizeof(signal)) > 0;
		else if (read(loop.timer_fd, &expired, sizeof(expired)) > 0)
			loop.timer_ms = 0; /* spent */
	}
	if (loop.ending) /* a leave said before the signal may lie in the channel yet */
		on_channel();
	votes_flush(process_now_us());
	report_flush();
	if (loop.ending && !is_leaving())
		exit(0);
}

static bool is_socket(int fd, int family, int type)
{
	int got = 0;
	socklen_t bytes = sizeof(got);
	if (getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &got, &bytes) != 0 || got != family)
		return false;
	bytes = sizeof(got);
	return getsockopt(fd, SOL_SOCKET, SO_TYPE, &got, &bytes) == 0 && got == type;
}

/* A page that must first be read from a disk, or a processor that others have, makes late
 * heartbeats; and those look like a dead node. Pages are locked as they are first used. */
static void stay_awake(void)
{
	if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0)
		process.progress.locked = 1;
	else
		log_warn("memory cannot be locked (limit-memlock)");
	/* The C library of the static program has a stub in its place. */
	long policy = syscall(SYS_sched_getscheduler, 0);
	process.progress.realtime = policy == SCHED_FIFO || policy == SCHED_RR;
}

int gossip_worker(int argc, char **argv)
{
	(void)argv;
	log_init("gossip");
	if (argc != 1 || !is_socket(PROCESS_SOCKET_FD, AF_INET, SOCK_DGRAM) ||
	    !is_socket(STATE_CHANNEL_FD, AF_UNIX, SOCK_SEQPACKET)) {
		log_warnx("is started by the service `gossip`: no arguments, a bound UDP socket as "
			  "fd 0, "
			  "a channel as fd 3");
		return EXIT_USAGE;
	}
	if (!seal_start())
		fatalx("libsodium does not start");
	stay_awake();
	loop.deadman_fd = -1;
	loop.timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
	loop.epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	sigset_t term;
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);
	loop.signal_fd = signalfd(-1, &term, SFD_CLOEXEC | SFD_NONBLOCK);
	if (loop.timer_fd < 0 || loop.signal_fd < 0 || loop.epoll_fd < 0 ||
	    watch(loop.signal_fd) != 0 || watch(PROCESS_SOCKET_FD) != 0 ||
	    watch(STATE_CHANNEL_FD) != 0 || watch(loop.timer_fd) != 0 || !report_open())
		fatal("cannot wait for events");
	for (;;) {
		set_timer();
		set_deadman();
		turn();
	}
}
