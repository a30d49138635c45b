/*
 * Who waits for an answer at the service addresses of this node's role, known to the next holder.
 *
 *   supervisor worker visitors
 *
 * Whoever holds such an address hears each request at the interface, a copy of its first bytes, and
 * tells the other nodes of the role within some milliseconds. Every few seconds it looks which of
 * these connections are still there, and names them again: so nothing need be acknowledged. Whoever
 * comes to have the address sends each of them a probe (visitor.h), whose answer draws a reset from
 * its own kernel: the visitor, or his browser, asks again at once instead of waiting for a machine
 * that is no more.
 *
 * What another node says is believed of that node alone, and only in an answer to what it was
 * asked. One that lies can have this one send a few packets, of some 60 bytes, to whom it likes, as
 * it could itself.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/node/address/feature.h"
#include "services/node/address/visitor.h"
#include "services/node/network/feature.h"
#include "src/base/bytes.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/kernel/netlink.h"
#include "src/kernel/tcp_abort.h"
#include "src/kernel/tcp_look.h"
#include "src/worker/worker.h"

#define ASK_MS	     1000
#define WANTED_MS    3500   /* who has asked is told for so long */
#define REPEAT_MS    5000   /* all that are there are named again so often */
#define GONE_MS	     12000  /* who was not named for so long, while others were, is not there */
#define PATIENCE_MS  120000 /* … nor is anybody, so long after the last word of who served them */
#define REST_MS	     10	    /* between two turns with much to do */
#define TURN_PACKETS 512    /* heard in a turn */
#define TURN_LISTS   16	    /* datagrams sent in a turn: what the others' sockets take */
#define TURN_PROBES  256
#define CUT_BYTES    128 /* of a request: its headers up to TCP's */
#define PLACES_MAX   CLUSTER_ADDRESSES_MAX

/* After the address came: the first ones may be answered to where it was before. */
static const uint64_t probe_ms[] = {0, 200, 1000, 3000};

#define PROBES (sizeof(probe_ms) / sizeof(probe_ms[0]))

struct sibling {
	struct sockaddr_in address;
	uint64_t number;	   /* of our questions to it */
	uint64_t wanted, until_ms; /* of its question; until when it is told */
	uint64_t heard_ms;	   /* its last list; 0: none yet */
	struct visitors *told;	   /* NULL: none yet */
};

struct place {
	const struct cluster_address *address;
	bool here;
};

struct desk {
	int heard4, heard6, others, probes4, probes6;
	struct netlink changes, route, diag;
	size_t place_count, sibling_count;
	struct place place[PLACES_MAX];
	struct sibling sibling[CLUSTER_NODES_MAX]; /* the last one is this node, as it was */
	struct visitors own;
	struct visitor_message list; /* being written */
	uint64_t ask_ms, repeat_ms;  /* when it is time to */
	size_t repeat;		     /* the next slot of `own` to be told; VISITORS_MAX: all were */
	bool empty;		     /* none was, this time */
	uint64_t arrived_ms;	     /* 0: nobody is to be probed */
	size_t round, probe;	     /* of probe_ms; the next slot, over all siblings */
	size_t probed;
	size_t known; /* as last told by worker_status() */
};

/* ---- requests, as they come in ---- */

static struct sock_filter *put(struct sock_filter *at, uint16_t code, uint8_t yes, uint8_t no,
			       uint32_t value)
{
	*at = (struct sock_filter){.code = code, .jt = yes, .jf = no, .k = value};
	return at + 1;
}

/* Lets TCP with the flag PSH pass, which ends a request: over IPv4 to one of the addresses; over
 * IPv6, which nodes have no own addresses of, to any. */
static int admit_requests(int fd, const struct desk *desk, bool ipv6)
{
	struct sock_filter code[PLACES_MAX + 12], *at = code;
	const uint8_t count = ipv6 ? 0 : (uint8_t)desk->place_count;

	at = put(at, BPF_LD | BPF_B | BPF_ABS, 0, 0, ipv6 ? 6 : 9);
	at = put(at, BPF_JMP | BPF_JEQ | BPF_K, 1, 0, IPPROTO_TCP);
	at = put(at, BPF_RET | BPF_K, 0, 0, 0);
	if (ipv6) {
		at = put(at, BPF_LDX | BPF_IMM, 0, 0, 40);
	} else {
		at = put(at, BPF_LD | BPF_W | BPF_ABS, 0, 0, 16);
		for (uint8_t i = 0; i < count; i++)
			at = put(at, BPF_JMP | BPF_JEQ | BPF_K, (uint8_t)(count - i), 0,
				 ntohl(desk->place[i].address->address.address.s_addr));
		at = put(at, BPF_RET | BPF_K, 0, 0, 0);
		at = put(at, BPF_LDX | BPF_B | BPF_MSH, 0, 0, 0);
	}
	at = put(at, BPF_LD | BPF_B | BPF_IND, 0, 0, 13);
	at = put(at, BPF_JMP | BPF_JSET | BPF_K, 0, 1, 0x08);
	at = put(at, BPF_RET | BPF_K, 0, 0, CUT_BYTES);
	at = put(at, BPF_RET | BPF_K, 0, 0, 0);
	const struct sock_fprog program = {.len = (unsigned short)(at - code), .filter = code};
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

static int open_heard(const struct desk *desk, int interface, uint16_t protocol)
{
	const struct sockaddr_ll local = {
		.sll_family = AF_PACKET, .sll_protocol = htons(protocol), .sll_ifindex = interface};
	/* Protocol 0 until bound: nothing gets in before the filter. */
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && admit_requests(fd, desk, protocol == ETH_P_IPV6) == 0 &&
	    bind(fd, (const struct sockaddr *)&local, sizeof(local)) == 0)
		return fd;
	log_warn("hear requests");
	if (fd >= 0)
		close(fd);
	return -1;
}

/* ---- what the others are told ---- */

static void send_list(struct desk *desk, uint64_t now_ms)
{
	uint8_t bytes[VISITOR_MESSAGE_BYTES];

	desk->list.type = VISITOR_LIST;
	for (size_t i = 0; i < desk->sibling_count; i++) {
		const struct sibling *sibling = &desk->sibling[i];
		if (now_ms >= sibling->until_ms)
			continue;
		desk->list.number = sibling->wanted;
		size_t length = visitor_write_message(&desk->list, bytes);
		/* What gets lost is said again. */
		sendto(desk->others, bytes, length, MSG_DONTWAIT,
		       (const struct sockaddr *)&sibling->address, sizeof(sibling->address));
	}
	desk->list.count = 0;
}

static void tell(struct desk *desk, const struct visitor *visitor, uint64_t now_ms)
{
	desk->list.visitor[desk->list.count++] = *visitor;
	if (desk->list.count == VISITOR_LIST_MAX)
		send_list(desk, now_ms);
}

static bool is_wanted(const struct desk *desk, uint64_t now_ms)
{
	for (size_t i = 0; i < desk->sibling_count; i++)
		if (now_ms < desk->sibling[i].until_ms)
			return true;
	return false;
}

/* Those beyond a turn's may get lost: their connections are named all the same, with the others. */
static void hear_requests(struct desk *desk, int fd, uint64_t now_ms)
{
	uint8_t packet[CUT_BYTES];
	struct visitor visitor;
	ssize_t got;

	for (int i = 0; i < TURN_PACKETS && (got = recv(fd, packet, sizeof(packet), 0)) > 0; i++) {
		if (!visitor_read_packet(packet, (size_t)got, &visitor))
			continue;
		*visitors_slot_of(&desk->own, &visitor) =
			(struct visitors_slot){.visitor = visitor, .seen_ms = now_ms};
		tell(desk, &visitor, now_ms);
	}
}

struct counting {
	struct desk *desk;
	uint64_t now_ms;
};

static void map_address(struct in6_addr *address, uint8_t family, const uint32_t *words)
{
	if (family == AF_INET)
		*address = ipv4_mapped(words);
	else
		memcpy(address, words, sizeof(*address));
}

/* One that was there before this process has asked unheard: how far it has got is not known. */
static void count(const struct tcp_connection *connection, void *context)
{
	const struct inet_diag_msg *message = &connection->message;
	const struct counting *counting = context;
	struct desk *desk = counting->desk;
	struct visitor visitor = {.client_port = ntohs(message->id.idiag_dport),
				  .server_port = ntohs(message->id.idiag_sport)};
	size_t i = 0;

	while (i < desk->place_count && !tcp_look_is_at(connection, desk->place[i].address))
		i++;
	if (i == desk->place_count || connection->info.tcpi_bytes_received == 0)
		return;
	map_address(&visitor.client, message->idiag_family, message->id.idiag_dst);
	map_address(&visitor.server, message->idiag_family, message->id.idiag_src);
	visitors_slot_of(&desk->own, &visitor)->seen_ms = counting->now_ms;
}

static void hear_changes(struct desk *desk, uint64_t now_ms);

/* Who is not there any more is forgotten; all others are told anew in the next turns. */
static void begin_repeating(struct desk *desk, uint64_t now_ms)
{
	const uint32_t open = 1u << TCP_LOOK_ESTABLISHED | 1u << TCP_LOOK_CLOSE_WAIT;
	struct counting counting = {desk, now_ms};

	if (tcp_look(&desk->diag, AF_INET, open, 0, count, &counting) < 0 ||
	    tcp_look(&desk->diag, AF_INET6, open, 0, count, &counting) < 0) {
		log_warn("look for connections");
		return;
	}
	/* Whose connection has just ended with its address is still to be told. */
	hear_changes(desk, now_ms);
	for (size_t i = 0; i < VISITORS_MAX; i++)
		if (desk->own.slot[i].seen_ms < now_ms)
			desk->own.slot[i].seen_ms = 0;
	desk->repeat = 0;
	desk->empty = true;
}

static void go_on_repeating(struct desk *desk, uint64_t now_ms)
{
	size_t left = TURN_LISTS * VISITOR_LIST_MAX;

	for (; desk->repeat < VISITORS_MAX && left > 0; desk->repeat++) {
		const struct visitors_slot *slot = &desk->own.slot[desk->repeat];
		if (slot->seen_ms == 0)
			continue;
		tell(desk, &slot->visitor, now_ms);
		desk->empty = false;
		left--;
	}
	if (desk->list.count > 0 || (desk->repeat == VISITORS_MAX && desk->empty))
		send_list(desk, now_ms);
}

/* ---- what they say ---- */

static void ask_all(struct desk *desk)
{
	uint8_t bytes[VISITOR_MESSAGE_BYTES];

	for (size_t i = 0; i < desk->sibling_count; i++) {
		const struct sibling *sibling = &desk->sibling[i];
		const struct visitor_message ask = {.type = VISITOR_ASK, .number = sibling->number};
		sendto(desk->others, bytes, visitor_write_message(&ask, bytes), MSG_DONTWAIT,
		       (const struct sockaddr *)&sibling->address, sizeof(sibling->address));
	}
}

/* Said, unless it is gone: since the last word of who served them, or since others were named. */
static bool is_known(const struct sibling *sibling, const struct visitors_slot *slot,
		     uint64_t now_ms)
{
	return slot->seen_ms != 0 && slot->seen_ms + GONE_MS >= sibling->heard_ms &&
	       sibling->heard_ms + PATIENCE_MS >= now_ms;
}

/* For an operator who wants to see that it works. */
static void tell_status(struct desk *desk, uint64_t now_ms)
{
	size_t known = 0;

	for (size_t i = 0; i < desk->sibling_count; i++)
		for (size_t k = 0; desk->sibling[i].told && k < VISITORS_MAX; k++)
			known += is_known(&desk->sibling[i], &desk->sibling[i].told->slot[k],
					  now_ms);
	if (known != desk->known)
		worker_status("knows %zu visitors of other nodes", known);
	desk->known = known;
}

/* An empty one: nobody is there any more. */
static void take_list(struct sibling *sibling, const struct visitor_message *message,
		      uint64_t now_ms)
{
	if (message->count == 0) {
		free(sibling->told);
		sibling->told = NULL;
	}
	if (!sibling->told && message->count > 0)
		sibling->told = calloc(1, sizeof(*sibling->told));
	if (!sibling->told)
		return;
	sibling->heard_ms = now_ms;
	for (size_t i = 0; i < message->count; i++)
		*visitors_slot_of(sibling->told, &message->visitor[i]) =
			(struct visitors_slot){.visitor = message->visitor[i], .seen_ms = now_ms};
}

static void hear_others(struct desk *desk, uint64_t now_ms)
{
	static struct visitor_message message;
	uint8_t bytes[VISITOR_MESSAGE_BYTES + 1];
	struct sockaddr_in from = {0};
	socklen_t from_bytes = sizeof(from);
	ssize_t got;

	for (int left = TURN_PACKETS;
	     left > 0 && (got = recvfrom(desk->others, bytes, sizeof(bytes), 0,
					 (struct sockaddr *)&from, &from_bytes)) >= 0;
	     left--) {
		struct sibling *sibling = desk->sibling, *end = sibling + desk->sibling_count;
		while (sibling < end && (sibling->address.sin_addr.s_addr != from.sin_addr.s_addr ||
					 sibling->address.sin_port != from.sin_port))
			sibling++;
		if (sibling == end || !visitor_read_message(bytes, (size_t)got, &message))
			continue;
		if (message.type == VISITOR_LIST && message.number == sibling->number)
			take_list(sibling, &message, now_ms);
		if (message.type != VISITOR_ASK)
			continue;
		if (now_ms >= sibling->until_ms)
			desk->repeat_ms = now_ms; /* it knows nothing yet */
		sibling->wanted = message.number;
		sibling->until_ms = now_ms + WANTED_MS;
	}
}

/* ---- an address that has come ---- */

static bool is_here(const struct desk *desk, const struct in6_addr *server)
{
	struct in6_addr address;

	for (size_t i = 0; i < desk->place_count; i++) {
		const struct cluster_address *at = desk->place[i].address;
		map_address(&address, AF_INET, &at->address.address.s_addr);
		if (desk->place[i].here &&
		    (memcmp(server, &address, sizeof(address)) == 0 ||
		     (at->address6.length > 0 &&
		      memcmp(server, &at->address6.address, sizeof(address)) == 0)))
			return true;
	}
	return false;
}

/* Who was here when the address went is no visitor of this node's any more. If it comes back here,
 * they are told as others' are: their connections have ended in silence, for want of an address. */
static void part_with_own(struct desk *desk, uint64_t now_ms)
{
	struct sibling *former = &desk->sibling[desk->sibling_count];

	if (!former->told)
		former->told = calloc(1, sizeof(*former->told));
	former->heard_ms = now_ms;
	for (size_t i = 0; former->told && i < VISITORS_MAX; i++) {
		struct visitors_slot *slot = &desk->own.slot[i];
		if (slot->seen_ms == 0 || is_here(desk, &slot->visitor.server))
			continue;
		*visitors_slot_of(former->told, &slot->visitor) =
			(struct visitors_slot){.visitor = slot->visitor, .seen_ms = now_ms};
		slot->seen_ms = 0;
	}
}

static void leave_place(struct desk *desk, struct place *place, uint64_t now_ms)
{
	if (!place->here)
		return;
	place->here = false;
	desk->repeat_ms = now_ms; /* in order, nobody is left by now */
	part_with_own(desk, now_ms);
}

static void look_at_places(struct desk *desk, uint64_t now_ms)
{
	struct netlink_address found;

	for (size_t i = 0; i < desk->place_count; i++) {
		struct place *place = &desk->place[i];
		if (netlink_address_find(&desk->route, place->address->address.address, &found) <
		    0) {
			leave_place(desk, place, now_ms);
		} else if (!place->here) {
			place->here = true;
			desk->arrived_ms = now_ms;
			desk->round = desk->probe = desk->probed = 0;
		}
	}
}

/* On a busy machine an address can go and come back before this process runs. No look shows that:
 * only the kernel's notice does. */
static void take_notices(struct desk *desk, const struct nlmsghdr *notice, int left,
			 uint64_t now_ms)
{
	struct netlink_address gone;

	for (; mnl_nlmsg_ok(notice, left); notice = mnl_nlmsg_next(notice, &left)) {
		if (notice->nlmsg_type != RTM_DELADDR || !netlink_read_address(notice, &gone))
			continue;
		for (size_t i = 0; i < desk->place_count; i++)
			if (desk->place[i].address->address.address.s_addr == gone.address.s_addr)
				leave_place(desk, &desk->place[i], now_ms);
	}
}

static void hear_changes(struct desk *desk, uint64_t now_ms)
{
	static struct nlmsghdr bytes[8192 / sizeof(struct nlmsghdr)];
	bool changed = false;
	ssize_t got;

	/* ENOBUFS: there were more than the socket could take. */
	while ((got = recv(desk->changes.fd, bytes, sizeof(bytes), MSG_DONTWAIT)) > 0 ||
	       errno == ENOBUFS) {
		changed = true;
		if (got > 0)
			take_notices(desk, bytes, (int)got, now_ms);
	}
	if (changed)
		look_at_places(desk, now_ms);
}

/* But not who has come here since, from the same port: his connection lives. */
static bool probe(const struct desk *desk, const struct sibling *sibling,
		  const struct visitors_slot *slot, uint64_t now_ms)
{
	const struct visitor *visitor = &slot->visitor;
	const bool ipv4 = IN6_IS_ADDR_V4MAPPED(&visitor->client);
	struct sockaddr_in to = {.sin_family = AF_INET};
	struct sockaddr_in6 to6 = {.sin6_family = AF_INET6, .sin6_addr = visitor->client};
	uint8_t packet[VISITOR_PROBE_BYTES];

	if (!is_known(sibling, slot, now_ms) || !is_here(desk, &visitor->server) ||
	    visitors_has(&desk->own, visitor) || ipv4 != IN6_IS_ADDR_V4MAPPED(&visitor->server))
		return false;
	memcpy(&to.sin_addr, visitor->client.s6_addr + 12, sizeof(to.sin_addr));
	const size_t length = visitor_write_probe(visitor, packet);
	/* One that does not get out is sent again in the next round. */
	if (ipv4)
		sendto(desk->probes4, packet, length, MSG_DONTWAIT, (struct sockaddr *)&to,
		       sizeof(to));
	else
		sendto(desk->probes6, packet, length, MSG_DONTWAIT, (struct sockaddr *)&to6,
		       sizeof(to6));
	return true;
}

/* Keeps the clients of an address that is not here: they are probed when it comes back. */
static void forget_probed(const struct desk *desk, struct sibling *former)
{
	bool kept = false;

	for (size_t i = 0; former->told && i < VISITORS_MAX; i++) {
		struct visitors_slot *slot = &former->told->slot[i];
		if (slot->seen_ms != 0 && is_here(desk, &slot->visitor.server))
			slot->seen_ms = 0;
		kept |= slot->seen_ms != 0;
	}
	if (kept)
		return;
	free(former->told);
	former->told = NULL;
}

/* Some of a round; at its end the time of the next one. */
static void probe_some(struct desk *desk, uint64_t now_ms)
{
	struct sibling *former = &desk->sibling[desk->sibling_count];
	const size_t end = (desk->sibling_count + 1) * VISITORS_MAX;
	size_t left = TURN_PROBES;

	while (desk->probe < end && left > 0) {
		const struct sibling *sibling = &desk->sibling[desk->probe / VISITORS_MAX];
		if (!sibling->told) {
			desk->probe += VISITORS_MAX;
			continue;
		}
		const struct visitors_slot *slot =
			&sibling->told->slot[desk->probe++ % VISITORS_MAX];
		if (probe(desk, sibling, slot, now_ms)) {
			desk->probed += desk->round == 0 && sibling != former;
			left--;
		}
	}
	if (desk->probe < end)
		return;
	if (desk->round == 0 && desk->probed > 0)
		log_info("%zu connections that another node had here are ended", desk->probed);
	desk->probe = 0;
	if (++desk->round < PROBES)
		return;
	desk->arrived_ms = 0;
	forget_probed(desk, former);
}

/* ---- the process ---- */

static uint64_t probe_due_ms(const struct desk *desk)
{
	return desk->arrived_ms == 0 ? UINT64_MAX : desk->arrived_ms + probe_ms[desk->round];
}

/* What the time has come for. Whether there is more to do after a short rest. */
static bool do_what_is_due(struct desk *desk, uint64_t now_ms)
{
	if (now_ms >= desk->ask_ms) {
		ask_all(desk);
		tell_status(desk, now_ms);
		desk->ask_ms = now_ms + ASK_MS;
	}
	if (now_ms >= desk->repeat_ms) {
		if (is_wanted(desk, now_ms))
			begin_repeating(desk, now_ms);
		desk->repeat_ms = now_ms + REPEAT_MS;
	}
	if (desk->repeat < VISITORS_MAX)
		go_on_repeating(desk, now_ms);
	if (now_ms >= probe_due_ms(desk))
		probe_some(desk, now_ms);
	return desk->repeat < VISITORS_MAX || desk->probe > 0;
}

static void wait_for_visitors(struct desk *desk)
{
	for (;;) {
		struct pollfd wait[] = {{.fd = desk->heard4, .events = POLLIN},
					{.fd = desk->heard6, .events = POLLIN},
					{.fd = desk->others, .events = POLLIN},
					{.fd = desk->changes.fd, .events = POLLIN}};
		uint64_t now_ms = loop_now_ms();
		const bool busy = do_what_is_due(desk, now_ms);
		uint64_t due_ms = desk->ask_ms;

		if (desk->repeat_ms < due_ms)
			due_ms = desk->repeat_ms;
		if (probe_due_ms(desk) < due_ms)
			due_ms = probe_due_ms(desk);
		const int ready = busy ? 0
				       : poll(wait, sizeof(wait) / sizeof(wait[0]),
					      due_ms > now_ms ? (int)(due_ms - now_ms) : 0);
		/* What comes close together is taken in one go. */
		now_ms = loop_now_ms();
		hear_requests(desk, desk->heard4, now_ms);
		hear_requests(desk, desk->heard6, now_ms);
		hear_changes(desk, now_ms);
		hear_others(desk, now_ms);
		if (desk->list.count > 0)
			send_list(desk, now_ms);
		if (busy || ready != 0)
			poll(NULL, 0, REST_MS);
	}
}

static int find_all(struct desk *desk, const struct worker_context *context)
{
	const struct cluster *cluster = context->cluster;

	for (size_t i = 0; i < cluster->address_count; i++)
		if (strcmp(cluster->address[i].role, context->self->role) == 0)
			desk->place[desk->place_count++].address = &cluster->address[i];
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		struct sibling *sibling = &desk->sibling[desk->sibling_count];
		if (node == context->self || strcmp(node->role, context->self->role) != 0)
			continue;
		sibling->address = (struct sockaddr_in){
			.sin_family = AF_INET,
			.sin_port = htons((uint16_t)(cluster->gossip_port + 1)),
			.sin_addr = node->address.address};
		if (getrandom(&sibling->number, sizeof(sibling->number), 0) !=
		    sizeof(sibling->number)) {
			log_warn("random number");
			return -1;
		}
		desk->sibling_count++;
	}
	return 0;
}

static int open_others(const struct worker_context *context)
{
	const struct sockaddr_in local =
		socket_address(context->self->address.address.s_addr,
			       (uint16_t)(context->cluster->gossip_port + 1));
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && bind(fd, (const struct sockaddr *)&local, sizeof(local)) == 0)
		return fd;
	log_warn("UDP port %u", ntohs(local.sin_port));
	if (fd >= 0)
		close(fd);
	return -1;
}

static int open_all(struct desk *desk, const struct worker_context *context)
{
	const struct cluster *cluster = context->cluster;
	const struct cluster_address *public = NULL;
	struct netlink_link own;

	for (size_t i = 0; i < cluster->address_count; i++)
		if (network_is_public(cluster, &cluster->address[i]))
			public = &cluster->address[i];
	if (netlink_open(&desk->changes, RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR) < 0 ||
	    netlink_open(&desk->route, 0) < 0) {
		log_warn("netlink socket");
		return -1;
	}
	tcp_abort_open(&desk->diag);
	if (desk->diag.fd < 0) {
		log_warn("look for connections");
		return -1;
	}
	if (network_find_link(&desk->route, cluster, context->self, public, &own) < 0) {
		log_warn("find the interface that holds %s",
			 inet_ntoa(context->self->address.address));
		return -1;
	}
	desk->others = open_others(context);
	desk->heard4 = open_heard(desk, own.index, ETH_P_IP);
	desk->heard6 = open_heard(desk, own.index, ETH_P_IPV6);
	desk->probes4 = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
	desk->probes6 = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
	if (desk->probes4 < 0)
		log_warn("raw socket");
	/* (Without IPv6 in the kernel there are no such visitors.) */
	return desk->others < 0 || desk->heard4 < 0 || desk->probes4 < 0 ? -1 : 0;
}

/* All that needs a right is open; what is read from now on comes from others. */
static int give_up_rights(void)
{
	cap_t none = cap_init();
	int result = none ? cap_set_proc(none) : -1;

	if (result < 0)
		log_warn("give up capabilities");
	if (none)
		cap_free(none);
	return result;
}

int visitors_worker(int argc, char **argv)
{
	static struct desk desk; /* large: zeros take no room in the program */
	struct worker_context context;

	(void)argv;
	if (argc != 1)
		return worker_usage("usage: visitors");
	desk.repeat = VISITORS_MAX;
	worker_load_only(&context, NULL);
	if (find_all(&desk, &context) < 0 || open_all(&desk, &context) < 0 || give_up_rights() < 0)
		return 1;
	look_at_places(&desk, loop_now_ms());
	desk.arrived_ms = 0; /* an address that was here before brought nobody along */
	worker_ready();
	wait_for_visitors(&desk);
	return 0;
}
