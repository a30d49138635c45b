/* Worker `@tunnel`: sets the tunnel up, follows the cluster file, and probes each peer (paths.h). */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/node/network/feature.h"
#include "services/node/network/paths.h"
#include "services/node/network/reach.h"
#include "services/node/network/wireguard.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/random.h"
#include "src/base/socket.h"
#include "src/cli/client.h"
#include "src/worker/alarms.h"

#define ROUND_MS	1000
#define FIRST_ROUNDS_MS 250   /* until the tunnel is ready */
#define QUIET_ROUNDS	5     /* between two probes of a good path, except on a data node */
#define RESET_MS	10000 /* between two resets of a peer */
#define UDP_OVERHEAD	28

/* Nodes of neighbouring releases depend on this format. A request is padded to its size. */
struct probe {
	uint16_t is_response, bytes; /* big-endian */
};

struct tunnel {
	struct worker_context context;
	struct wireguard wireguard;
	struct path path[CLUSTER_NODES_MAX];
	uint64_t reset_ms[CLUSTER_NODES_MAX];
	uint64_t round_ms;
	uint32_t mtu, rounds;
	int probes, signals;
	bool ready;
};

/* The smallest of the routes to the other nodes; 0: there is no route yet. */
static uint32_t route_mtu(const struct worker_context *context)
{
	const struct cluster *cluster = context->cluster;
	uint32_t least = cluster->node_count == 1 ? PATH_MTU_MIN : 0;

	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct sockaddr_in to = socket_address(cluster->node[i].endpoint.s_addr,
							     network_settings(cluster)->port);
		const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
		uint32_t mtu = 0;
		if (fd < 0)
			fatal("socket");
		if (&cluster->node[i] != context->self &&
		    connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
		    getsockopt(fd, IPPROTO_IP, IP_MTU, &mtu, &(socklen_t){sizeof(mtu)}) == 0)
			least = MAX(PATH_MTU_MIN, MIN(mtu, least ? least : PATH_MTU_MAX));
		close(fd);
	}
	return least;
}

static uint16_t full_bytes(const struct tunnel *tunnel)
{
	return (uint16_t)(tunnel->mtu - WIREGUARD_OVERHEAD - UDP_OVERHEAD);
}

static void send_probe(const struct tunnel *tunnel, struct in_addr peer, bool is_response,
		       uint16_t bytes)
{
	static struct probe packet[PATH_MTU_MAX / sizeof(struct probe)];
	const struct sockaddr_in to = socket_address(peer.s_addr, PROBE_PORT);

	packet[0] = (struct probe){htons(is_response), htons(bytes)};
	sendto(tunnel->probes, packet, is_response ? sizeof(packet[0]) : bytes, 0,
	       (const struct sockaddr *)&to, sizeof(to));
}

/* With jitter: two handshakes that cross both fail. */
static uint64_t next_reset_ms(void)
{
	uint16_t jitter = 0;

	random_at_once(&jitter, sizeof(jitter));
	return loop_now_ms() + RESET_MS + jitter % (2 * ROUND_MS);
}

static void receive_probe(struct tunnel *tunnel)
{
	struct sockaddr_in from = {0};
	struct probe probe;

	if (recvfrom(tunnel->probes, &probe, sizeof(probe), 0, (struct sockaddr *)&from,
		     &(socklen_t){sizeof(from)}) != sizeof(probe))
		return;
	if (!probe.is_response)
		send_probe(tunnel, from.sin_addr, true, ntohs(probe.bytes));
	for (size_t i = 0; i < tunnel->wireguard.peer_count; i++) {
		if (tunnel->wireguard.peer[i]->address.address.s_addr != from.sin_addr.s_addr)
			continue;
		tunnel->path[i].small |= probe.is_response && ntohs(probe.bytes) == sizeof(probe);
		tunnel->path[i].full |=
			probe.is_response && ntohs(probe.bytes) >= full_bytes(tunnel);
	}
}

static bool is_data_node(const struct tunnel *tunnel)
{
	return strcmp(tunnel->context.self->role, "data") == 0;
}

/* WireGuard refuses the handshakes of a peer whose clock went back, and starts its own only after
 * 15 s. A peer that only gossip hears is therefore reset. */
static void begin_round(struct tunnel *tunnel)
{
	tunnel->rounds++;
	tunnel->round_ms = loop_now_ms();
	for (size_t i = 0; i < tunnel->wireguard.peer_count; i++) {
		const struct cluster_node *peer = tunnel->wireguard.peer[i];
		struct path *path = &tunnel->path[i];
		const bool good = path->confirmed && !path->silent && !path->only_small;
		path->full =
			good && !is_data_node(tunnel) && (tunnel->rounds + i) % QUIET_ROUNDS != 0;
		if (path->full)
			continue;
		if (path->silent >= PATH_ROUNDS && path->blocked >= 2 &&
		    loop_now_ms() >= tunnel->reset_ms[i]) {
			log_info("%s is alive, but silent in the tunnel: reconnecting", peer->name);
			wireguard_reset_peer(tunnel->context.cluster, peer);
			tunnel->reset_ms[i] = next_reset_ms();
		}
		send_probe(tunnel, peer->address.address, false, full_bytes(tunnel));
		if (!good)
			send_probe(tunnel, peer->address.address, false, sizeof(struct probe));
	}
}

static void hear_member(void *owner, const struct control_record *record)
{
	const struct control_member *member = &record->member;
	struct tunnel *tunnel = owner;

	for (size_t i = 0;
	     record->type == CONTROL_MEMBER_RECORD && i < tunnel->wireguard.peer_count; i++)
		if (strcmp(member->view.name, tunnel->wireguard.peer[i]->name) == 0)
			tunnel->path[i].alive =
				!member->stale && (member->view.said.state == MEMBER_ALIVE ||
						   member->view.said.state == MEMBER_SUSPECT);
}

static void ask_gossip(struct tunnel *tunnel)
{
	const char *run = getenv("SUPERVISOR_RUN");
	bool silence = false;

	for (size_t i = 0; i < tunnel->wireguard.peer_count; i++)
		silence |= !tunnel->path[i].full;
	if (run && silence)
		client_ask(run, &(struct control_request){.verb = CONTROL_MEMBERS}, ROUND_MS,
			   hear_member, tunnel);
}

/* `cards` has ended, and so cannot keep an alarm raised. This process is in the tunnel's network
 * namespace, but /sys shows the node's. */
static void report_missing_card(const struct worker_context *context)
{
	char path[32];

	for (size_t i = 0; i < network_node(context->cluster, context->self)->cards.count; i++) {
		snprintf(path, sizeof(path), "/sys/class/net/%s", card_name(i));
		if (access(path, F_OK) < 0 && errno == ENOENT)
			alarm_add("card", NULL, "%s: " CARD_MISSING, card_name(i));
	}
}

static void end_round(struct tunnel *tunnel)
{
	const uint32_t mtu = tunnel->mtu;
	const size_t count = tunnel->wireguard.peer_count;

	if (is_data_node(tunnel))
		reach_publish(paths_unreached(tunnel->path, count), tunnel->round_ms);
	const enum paths_verdict verdict = paths_judge(tunnel->path, count, &tunnel->mtu);
	const bool degraded = paths_miss_a_role(tunnel->path, count, tunnel->context.self->role);
	if (tunnel->mtu != mtu)
		wireguard_set_mtu(&tunnel->wireguard, tunnel->mtu);
	report_missing_card(&tunnel->context);
	for (size_t i = 0; i < count; i++)
		if (path_is_broken(&tunnel->path[i]))
			alarm_add("tunnel", NULL,
				  "%s packets reach %s. Check the provider's firewall and MTU",
				  tunnel->path[i].blocked ? "no" : "only small",
				  tunnel->wireguard.peer[i]->name);
	alarms_raise(degraded);
	/* The next process does not become ready while this lasts, so the node is not ready. */
	if (verdict == PATHS_BROKEN && tunnel->ready)
		fatalx("full-size packets do not reach most nodes");
	if (verdict == PATHS_GOOD && !tunnel->ready) {
		tunnel->ready = true;
		worker_ready();
	}
}

static void set_peers(struct tunnel *tunnel)
{
	wireguard_set_peers(&tunnel->wireguard, &tunnel->context);
	for (size_t i = 0; i < tunnel->wireguard.peer_count; i++) {
		tunnel->path[i] = (struct path){.role = tunnel->wireguard.peer[i]->role};
		tunnel->reset_ms[i] = next_reset_ms();
	}
}

/* False: told to stop. */
static bool await_responses(struct tunnel *tunnel)
{
	struct pollfd wait[] = {{.fd = tunnel->probes, .events = POLLIN},
				{.fd = tunnel->signals, .events = POLLIN}};
	const uint64_t end_ms = loop_now_ms() + (tunnel->ready ? ROUND_MS : FIRST_ROUNDS_MS);

	for (uint64_t now_ms = 0; (now_ms = loop_now_ms()) < end_ms;) {
		if (poll(wait, 2, (int)(end_ms - now_ms)) <= 0)
			continue;
		if (wait[0].revents)
			receive_probe(tunnel);
		const enum worker_order order =
			wait[1].revents ? worker_order(tunnel->signals) : WORKER_NO_ORDER;
		if (order == WORKER_STOP)
			return false;
		if (order == WORKER_RELOAD && worker_reload(&tunnel->context))
			set_peers(tunnel);
	}
	ask_gossip(tunnel);
	return true;
}

int tunnel_worker(int argc, char **argv)
{
	static struct tunnel tunnel;
	const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(PROBE_PORT)};

	(void)argc;
	(void)argv;
	worker_load_only(&tunnel.context, NULL);
	worker_status("waiting for a route to the other nodes");
	while ((tunnel.mtu = route_mtu(&tunnel.context)) == 0)
		poll(NULL, 0, FIRST_ROUNDS_MS);
	tunnel.signals = worker_signals();
	wireguard_open(&tunnel.wireguard, tunnel.context.self);
	wireguard_set_mtu(&tunnel.wireguard, tunnel.mtu);
	tunnel.probes = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	/* Probes for a dead peer wait in WireGuard's queue, and count against this buffer. */
	if (tunnel.signals < 0 || tunnel.probes < 0 ||
	    setsockopt(tunnel.probes, SOL_SOCKET, SO_SNDBUFFORCE, &(int){16 << 20}, sizeof(int)) <
		    0 ||
	    bind(tunnel.probes, (const struct sockaddr *)&any, sizeof(any)) < 0)
		fatal("listen for probes");
	set_peers(&tunnel);
	for (begin_round(&tunnel); await_responses(&tunnel); begin_round(&tunnel))
		end_round(&tunnel);
	return 0;
}
