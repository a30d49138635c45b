/*
 * The web server's backends follow the cluster:
 *
 *   supervisor worker backends ROLE [PORT…]
 *
 * Follows the members, as `supervisor members --watch` does, and lets this node's programs connect
 * only to those nodes of ROLE that are alive and ready (gate.h): at the ports of the shares, also
 * of those that a reload brings, and at these. When a node is silent, connections that it has not
 * answered yet are ended, so that the web server asks another; when it is dead, or another boot of
 * itself, those on which it owes an answer are ended as well: there will be none. (The gossip may
 * take a node for dead whose own gossip process hangs: while its kernel answers, what runs there
 * goes on.) Should this worker die, the gate goes with it, and lighttpd has to find out for itself.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/web/backends/feature.h"
#include "services/web/backends/gate.h"
#include "services/web/backends/turns.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/run_directory.h"
#include "src/cli/client.h"
#include "src/kernel/bpf.h"
#include "src/kernel/knock.h"
#include "src/kernel/tcp_abort.h"
#include "src/process/cgroup.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define KNOCK_MS 500  /* for a node's kernel to answer */
#define LOOK_MS	 1000 /* how often one is looked at that is called dead, but answers */
/* By its time, behind.lua tells a dead node from a page that has crashed its worker. */
#define DEATH_FILE "/run/backends/death"

struct gate {
	struct worker_context context;
	size_t given; /* ports that do not change; those of the shares stand behind them */
	uint16_t port[GATE_PORTS_MAX + CLUSTER_SHARES_MAX];
	size_t ports;
	int cgroup_fd; /* -1: there is none: the gate stays open */
	int link_fd;   /* the program at work; -1: none */
	bool failed;
	size_t count;
	struct backend backend[BACKENDS_MAX];
	char name[BACKENDS_MAX][NAME_BYTES];
	uint64_t boot_id[BACKENDS_MAX];
	bool was_shut[BACKENDS_MAX];
	bool was_silent[BACKENDS_MAX];
	bool in_doubt[BACKENDS_MAX]; /* called dead, but its kernel answers */
};

/* The program takes the place of the one before in one step. */
static int attach(struct gate *gate, int program)
{
	if (gate->link_fd >= 0)
		return bpf_replace(gate->link_fd, program);
	gate->link_fd = bpf_attach(program, (uint32_t)gate->cgroup_fd, BPF_CGROUP_INET4_CONNECT, 0);
	return gate->link_fd < 0 ? -1 : 0;
}

static void open_wide(struct gate *gate)
{
	fd_drop(&gate->link_fd); /* the kernel takes the program away with it */
}

static void set_gate(struct gate *gate)
{
	static struct bpf_insn insn[GATE_INSNS_MAX];
	size_t count = gate_program(gate->backend, gate->count, gate->port, gate->ports, insn);

	if (gate->cgroup_fd < 0)
		return;
	if (count == 0) {
		open_wide(gate);
		return;
	}
	int program =
		bpf_load(BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_CGROUP_INET4_CONNECT, insn, count);
	const bool fails = program < 0 || attach(gate, program) < 0;
	if (fails) {
		log_warn("shut the gate: the web server finds out for itself");
		open_wide(gate);
	}
	if (fails != gate->failed)
		worker_alarm(fails ? "backends: requests may wait 30 s for a dead php node. See "
				     "`supervisor log backends`"
				   : "",
			     false);
	gate->failed = fails;
	fd_close(program, 0);
}

static void end_connections(const struct gate *gate, size_t i, bool unanswered)
{
	const bool all =
		gate->ports > GATE_PORTS_MAX; /* a search for each port would take too long */
	int ended = 0;

	if (!unanswered)
		close(open(DEATH_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
	for (size_t k = 0; k < (all ? 1 : gate->ports); k++) {
		int there =
			tcp_abort(gate->backend[i].address, all ? 0 : gate->port[k], unanswered);
		if (there < 0) {
			log_warn("end connections to %s", gate->name[i]);
			return;
		}
		ended += there;
	}
	if (ended > 0)
		log_info("%s: %d connection%s ended%s", gate->name[i], ended, ended == 1 ? "" : "s",
			 unanswered ? " that it had not answered yet" : "");
}

static void decide(struct gate *gate)
{
	char text[256] = "";
	bool changed = false;
	size_t used = 0;

	backends_choose(gate->backend, gate->count);
	for (size_t i = 0; i < gate->count; i++) {
		changed |= gate->backend[i].shut != gate->was_shut[i];
		gate->was_shut[i] = gate->backend[i].shut;
		if (!gate->backend[i].shut && used < sizeof(text) - NAME_BYTES - 2)
			used += (size_t)snprintf(text + used, sizeof(text) - used, " %s",
						 gate->name[i]);
	}
	if (!changed)
		return;
	set_gate(gate);
	log_info("asks%s", text);
	worker_status("asks%s", text);
}

/*
 * Not for a node that is alive, such as a draining one. It may accept the connection between the
 * search and the abort, and lighttpd does not retry a request that it has sent.
 */
static void end_half_open(struct gate *gate)
{
	for (size_t i = 0; i < gate->count; i++) {
		const bool silent =
			gate->backend[i].shut && gate->backend[i].state != BACKEND_ALIVE;
		if (silent && !gate->was_silent[i])
			end_connections(gate, i, true);
		gate->was_silent[i] = silent;
	}
}

static void end_if_dead(struct gate *gate, size_t i)
{
	const bool doubted = gate->in_doubt[i];

	/* At a site's port: this service may connect to no other. */
	const uint16_t port = gate->port[gate->given < gate->ports ? gate->given : 0];
	gate->in_doubt[i] = !knock_is_in_vain(gate->backend[i].address, port, KNOCK_MS);
	if (!gate->in_doubt[i])
		end_connections(gate, i, false);
	else if (!doubted)
		log_info("%s is called dead, but answers: what runs there goes on", gate->name[i]);
}

/* Two machines that speak as one are as good as none. */
static enum backend_state state_of(const struct member_said *said)
{
	if (said->conflict == CONFLICT_TWINS || said->conflict == CONFLICT_CLONES ||
	    said->state == MEMBER_DEAD || said->state == MEMBER_LEFT)
		return BACKEND_GONE;
	if (said->state == MEMBER_ALIVE)
		return BACKEND_ALIVE;
	return said->state == MEMBER_SUSPECT ? BACKEND_SUSPECT : BACKEND_UNKNOWN;
}

/* False: it is about nobody that could be asked. */
static bool on_event(struct gate *gate, const struct control_event *event)
{
	const struct member_view *member = &event->member.view;
	const struct member_said *said = &member->said;
	size_t i = 0;

	while (i < gate->count && strcmp(gate->name[i], member->name) != 0)
		i++;
	if (i == gate->count)
		return false;
	struct backend *backend = &gate->backend[i];
	bool was_gone = backend->state == BACKEND_GONE;
	backend->state = state_of(said);
	backend->ready = said->ready;
	bool another =
		gate->boot_id[i] != 0 && said->boot_id != 0 && gate->boot_id[i] != said->boot_id;
	if (said->boot_id != 0)
		gate->boot_id[i] = said->boot_id;
	decide(gate);
	end_half_open(gate);
	const bool dead = said->state == MEMBER_DEAD;
	gate->in_doubt[i] &= dead && !another;
	if (another)
		end_connections(gate, i, false);
	else if (!was_gone && dead)
		end_if_dead(gate, i);
	return true;
}

static void take_ports(struct gate *gate, const struct cluster *cluster)
{
	gate->ports = gate->given;
	for (size_t i = 0; i < cluster->share_count; i++) {
		size_t k = 0;
		while (k < gate->given && gate->port[k] != cluster->share[i].port)
			k++;
		if (k == gate->given)
			gate->port[gate->ports++] = cluster->share[i].port;
	}
}

/* Another site has other ports: the program that stands at the gate is replaced in one step. */
static void take_changes(struct gate *gate)
{
	if (!worker_reload(&gate->context))
		return;
	take_ports(gate, gate->context.cluster);
	set_gate(gate);
}

/* Who was in doubt may have died since. False: told to stop. */
static bool wait_for_news(struct gate *gate, int fd, int signals)
{
	struct pollfd wait[] = {{.fd = fd, .events = POLLIN}, {.fd = signals, .events = POLLIN}};

	for (;;) {
		bool doubt = false;
		for (size_t i = 0; i < gate->count; i++)
			doubt |= gate->in_doubt[i];
		const int ready = poll(wait, 2, doubt ? LOOK_MS : -1);
		const enum worker_order order = worker_order(signals);
		if (order == WORKER_STOP)
			return false;
		if (order == WORKER_RELOAD)
			take_changes(gate);
		if (wait[0].revents != 0)
			return true;
		for (size_t i = 0; ready == 0 && i < gate->count; i++)
			if (gate->in_doubt[i])
				end_if_dead(gate, i);
	}
}

static int follow(struct gate *gate, int signals)
{
	struct control_record record;
	size_t told = 0;
	int fd = client_watch(run_directory());

	if (fd < 0)
		return 1;
	for (;;) {
		if (!wait_for_news(gate, fd, signals))
			return 0;
		if (client_receive(fd, &record) < 0)
			break;
		/* Ready once it was told how each of them is. */
		if (record.type == CONTROL_EVENT_RECORD && on_event(gate, &record.event) &&
		    strcmp(record.event.what, "now") == 0 && ++told == gate->count)
			worker_ready();
	}
	log_warnx("the supervising process hung up");
	return 1;
}

int backends_worker(int argc, char **argv)
{
	static struct gate gate;

	gate.cgroup_fd = gate.link_fd = -1;
	int64_t port;
	for (int i = 2; i < argc && gate.ports < GATE_PORTS_MAX; i++)
		if (number_in(argv[i], 1, UINT16_MAX, &port))
			gate.port[gate.ports++] = (uint16_t)port;
	if (argc < 2 || gate.ports != (size_t)argc - 2)
		return worker_usage("usage: backends ROLE [PORT…], at most %d ports",
				    GATE_PORTS_MAX);
	const int signals = worker_signals();
	if (signals < 0)
		return 1;
	worker_load(&gate.context);
	const struct cluster *cluster = gate.context.cluster;
	gate.given = gate.ports;
	take_ports(&gate, cluster);
	for (size_t i = 0; i < cluster->node_count && gate.count < BACKENDS_MAX; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (strcmp(node->role, argv[1]) != 0)
			continue;
		gate.backend[gate.count].address = node->address.address;
		snprintf(gate.name[gate.count++], NAME_BYTES, "%s", node->name);
	}
	gate.cgroup_fd = cgroup_open_parent();
	if (gate.cgroup_fd < 0)
		log_warn("find the services' cgroup: the web server finds out for itself who "
			 "answers");
	else if (turns_attach(gate.cgroup_fd) < 0)
		log_warn("limit the buffers of nginx: a large response delays the others");
	set_gate(&gate);
	if (gate.count == 0)
		worker_ready();
	return follow(&gate, signals);
}
