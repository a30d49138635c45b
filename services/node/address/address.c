/*
 * A service address, IPv4 and, if it has one, IPv6, on the interface that holds this node's own
 * address. With a tunnel, a public address is on the first card.
 *
 *   supervisor worker address hold NAME
 *     asks who has it, takes it, tells the neighbours, again and again while it is held,
 *     contradicts who claims it too; told to stop, it takes the address away, in an instant,
 *     or if there is time once visitors are answered (finish.h)
 *
 *   supervisor worker address del NAME
 *     what is left to do when that one could not
 *
 * Taken as a /32: with the prefix of the node's own address, the kernel could choose it as the
 * source of this node's own connections. Only the lease decides who may have the address; the probe
 * is a second look, which finds a machine that knows of no leases, or a holder whose kernel still
 * answers while nothing else of it does. There is neither where the last holder has just let go in
 * order: it has contradicted the one until then, and is not the other.
 *
 * IPv6 comes second everywhere: what is wrong with it keeps no visitor from the IPv4 address.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/node/address/feature.h"
#include "services/node/address/finish.h"
#include "services/node/hetzner/feature.h"
#include "services/node/network/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"
#include "src/kernel/arp.h"
#include "src/kernel/ndp.h"
#include "src/kernel/netlink.h"
#include "src/worker/worker.h"

#define PROBE_MS      50
#define PREFIX_LENGTH 32
#define DEFEND_MS     1000 /* at most that often because of what others do (RFC 5227, 2.4) */

static int find_link(struct netlink *netlink, const struct worker_context *context,
		     const struct cluster_address *wanted, struct netlink_link *link)
{
	if (network_find_link(netlink, context->cluster, context->self, wanted, link) < 0) {
		log_warn("find the interface that holds %s",
			 inet_ntoa(context->self->address.address));
		return -1;
	}
	if (!link->has_mac) {
		log_warnx("interface %s: found no Ethernet address to announce one by", link->name);
		return -1;
	}
	return 0;
}

static int probe(int arp, const struct netlink_link *link, struct in_addr address)
{
	uint8_t holder[ARP_MAC_BYTES];
	int result = arp_probe(arp, link->index, link->mac, address, PROBE_MS, holder);

	if (result < 0)
		log_warn("ask on %s who has %s", link->name, inet_ntoa(address));
	if (result == 1)
		log_warnx("%s is in use by %02x:%02x:%02x:%02x:%02x:%02x on %s: not taken",
			  inet_ntoa(address), holder[0], holder[1], holder[2], holder[3], holder[4],
			  holder[5], link->name);
	return result == 0 ? 0 : -1;
}

static const char *text6(const struct ipv6_prefix *address)
{
	static char text[INET6_ADDRSTRLEN];

	inet_ntop(AF_INET6, &address->address, text, sizeof(text));
	return text;
}

static void announce6(int ndp, const struct netlink_link *link, const struct ipv6_prefix *address)
{
	if (ndp_announce(ndp, link->index, link->mac, &address->address) < 0 && errno != ENETDOWN)
		log_warn("announce %s on %s", text6(address), link->name);
}

static int open6(const struct netlink_link *link, const struct ipv6_prefix *address)
{
	int ndp = ndp_open(link->index, &address->address);

	if (ndp < 0)
		log_warn("socket for announcing %s on %s", text6(address), link->name);
	return ndp;
}

static void add6(struct netlink *netlink, const struct netlink_link *link,
		 const struct ipv6_prefix *address)
{
	if (netlink_address6_add(netlink, link->index, address) < 0 && errno != EEXIST)
		log_warn("add %s to %s", text6(address), link->name);
	else
		log_info("%s is on %s", text6(address), link->name);
}

static int del6(struct netlink *netlink, int index, const struct ipv6_prefix *address)
{
	if (netlink_address6_delete(netlink, index, address) == 0)
		log_info("%s given up", text6(address));
	else if (errno != EADDRNOTAVAIL && errno != ENODEV) {
		log_warn("remove %s", text6(address));
		return 1;
	}
	return 0;
}

static int del(const struct cluster_node *self, const struct cluster_address *wanted)
{
	struct netlink netlink;
	struct netlink_address held, own;
	int result = 1;

	if (netlink_open(&netlink, 0) < 0) {
		log_warn("netlink socket");
		return 1;
	}
	if (netlink_address_find(&netlink, wanted->address.address, &held) < 0) {
		if (errno == EADDRNOTAVAIL)
			result = 0;
		else
			log_warn("find %s", inet_ntoa(wanted->address.address));
	} else if (netlink_address_delete(&netlink, held.index, held.address, held.length) < 0 &&
		   errno != EADDRNOTAVAIL) {
		log_warn("remove %s", inet_ntoa(wanted->address.address));
	} else {
		log_info("%s given up", inet_ntoa(wanted->address.address));
		result = 0;
	}
	/* Where this node's own address is not any more, the interface is down, and has no other.
	 */
	if (wanted->address6.length > 0 &&
	    netlink_address_find(&netlink, self->address.address, &own) == 0)
		result |= del6(&netlink, own.index, &wanted->address6);
	netlink_close(&netlink);
	return result;
}

/* With visitors still there, perhaps. */
static int lose(const struct cluster_node *self, const struct cluster_address *wanted)
{
	int result = del(self, wanted);

	finish_lost(wanted);
	return result;
}

/* After its keeper, who could not do it. */
static int clear_up(const struct cluster_node *self, const struct cluster_address *wanted)
{
	struct netlink netlink;
	struct netlink_address held;

	if (netlink_open(&netlink, 0) == 0) {
		if (netlink_address_find(&netlink, wanted->address.address, &held) == 0)
			finish_abandoned(wanted, held.index);
		netlink_close(&netlink);
	}
	return lose(self, wanted);
}

struct keeper {
	struct in_addr address;
	const struct ipv6_prefix *address6;
	struct netlink_link link;
	struct netlink changes; /* the kernel's notices about links */
	int arp, members, signals;
	int ndp; /* -1: no IPv6 address */
	uint64_t defended_ms;
	struct arp_schedule schedule; /* begins anew after anything that may have made neighbours
					 forget */
};

static void announce_if_due(struct keeper *keeper, uint64_t now_ms)
{
	if (!arp_schedule_is_due(&keeper->schedule, now_ms))
		return;
	if (arp_announce(keeper->arp, keeper->link.index, keeper->link.mac, keeper->address) < 0 &&
	    errno != ENETDOWN)
		log_warn("announce %s on %s", inet_ntoa(keeper->address), keeper->link.name);
	if (keeper->ndp >= 0)
		announce6(keeper->ndp, &keeper->link, keeper->address6);
}

/* Somebody may believe another one, or may not have heard us. */
static void defend(struct keeper *keeper, uint64_t now_ms)
{
	if (now_ms < keeper->defended_ms + DEFEND_MS)
		return;
	keeper->defended_ms = now_ms;
	arp_schedule_begin(&keeper->schedule, now_ms);
}

static void hear_arp(struct keeper *keeper, uint64_t now_ms)
{
	uint8_t bytes[128];
	struct arp_packet packet;
	ssize_t got;

	while ((got = recv(keeper->arp, bytes, sizeof(bytes), 0)) > 0) {
		const uint8_t *m = packet.sender_mac;
		if (!arp_read(bytes, (size_t)got, &packet) ||
		    packet.sender.s_addr != keeper->address.s_addr ||
		    !arp_conflicts(&packet, keeper->address, keeper->link.mac))
			continue;
		if (now_ms >= keeper->defended_ms + DEFEND_MS)
			log_warnx("%s is claimed by %02x:%02x:%02x:%02x:%02x:%02x as well: told "
				  "everybody again that it is ours",
				  inet_ntoa(keeper->address), m[0], m[1], m[2], m[3], m[4], m[5]);
		defend(keeper, now_ms);
	}
}

static void hear_ndp(struct keeper *keeper, uint64_t now_ms)
{
	uint8_t bytes[256];
	ssize_t got;

	while ((got = recv(keeper->ndp, bytes, sizeof(bytes), 0)) > 0) {
		if (!ndp_conflicts(bytes, (size_t)got, &keeper->address6->address,
				   keeper->link.mac))
			continue;
		if (now_ms >= keeper->defended_ms + DEFEND_MS)
			log_warnx("%s is claimed by another machine as well: told everybody again "
				  "that it is ours",
				  text6(keeper->address6));
		defend(keeper, now_ms);
	}
}

/* A member that is back may have been in another part of the network, where somebody else held the
 * address, or nobody heard of us. */
static void hear_members(struct keeper *keeper, uint64_t now_ms)
{
	struct control_record record;

	if (client_receive(keeper->members, &record) < 0) {
		close(keeper->members);
		keeper->members = -1; /* the regular announcements remain */
		return;
	}
	if (record.type == CONTROL_EVENT_RECORD && !record.event.member.self &&
	    (strcmp(record.event.what, "joined") == 0 || strcmp(record.event.what, "alive") == 0))
		defend(keeper, now_ms);
}

/* The cable was put in again, perhaps into another switch. */
static void hear_links(struct keeper *keeper, uint64_t now_ms)
{
	static uint8_t bytes[8192];

	while (recv(keeper->changes.fd, bytes, sizeof(bytes), MSG_DONTWAIT) > 0)
		;
	defend(keeper, now_ms);
}

static void keep_until_stopped(struct keeper *keeper)
{
	for (;;) {
		struct pollfd wait[] = {{.fd = keeper->signals, .events = POLLIN},
					{.fd = keeper->arp, .events = POLLIN},
					{.fd = keeper->changes.fd, .events = POLLIN},
					{.fd = keeper->members, .events = POLLIN},
					{.fd = keeper->ndp, .events = POLLIN}};
		uint64_t now_ms = loop_now_ms();

		announce_if_due(keeper, now_ms);
		int ready = poll(wait, sizeof(wait) / sizeof(wait[0]),
				 (int)(keeper->schedule.due_ms > now_ms
					       ? keeper->schedule.due_ms - now_ms
					       : 0));
		if (ready < 0 && errno != EINTR)
			log_warn("wait");
		if (ready <= 0)
			continue;
		if (wait[0].revents)
			return;
		now_ms = loop_now_ms();
		if (wait[1].revents)
			hear_arp(keeper, now_ms);
		if (wait[2].revents)
			hear_links(keeper, now_ms);
		if (wait[3].revents)
			hear_members(keeper, now_ms);
		if (wait[4].revents)
			hear_ndp(keeper, now_ms);
	}
}

/* The one step that somebody waits for. Held already, by an earlier start: then nobody is asked. */
static int take(struct keeper *keeper, struct netlink *netlink, bool vacated)
{
	struct netlink_address held;

	if (netlink_address_find(netlink, keeper->address, &held) == 0)
		return 0;
	if (!vacated && probe(keeper->arp, &keeper->link, keeper->address) < 0)
		return -1;
	if (netlink_address_add(netlink, keeper->link.index, keeper->address, PREFIX_LENGTH) == 0)
		return 0;
	log_warn("add %s to %s", inet_ntoa(keeper->address), keeper->link.name);
	return -1;
}

static int hold(const struct worker_context *context, const struct cluster_address *wanted)
{
	const struct cluster_node *self = context->self;
	struct keeper keeper = {.address = wanted->address.address,
				.address6 = &wanted->address6,
				.members = -1,
				.ndp = -1};
	const char *run = getenv("SUPERVISOR_RUN");
	struct netlink netlink;

	/* From now on a signal to stop waits until the address can be taken away. */
	keeper.signals = worker_stop_signals();
	if (keeper.signals < 0)
		return 1;
	if (netlink_open(&netlink, 0) < 0) {
		log_warn("netlink socket");
		return 1;
	}
	const bool vacated = worker_await_start() == WORKER_START_VACATED;

	if (find_link(&netlink, context, wanted, &keeper.link) < 0)
		return 1;
	keeper.arp = arp_open(keeper.link.index);
	if (keeper.arp < 0) {
		log_warn("packet socket on %s", keeper.link.name);
		return 1;
	}
	/* A provider's router may respond to ARP for any address that it routes. */
	if (take(&keeper, &netlink, vacated || hetzner_routes(context->cluster, wanted)) < 0)
		return 1;
	arp_schedule_begin(&keeper.schedule, loop_now_ms());
	announce_if_due(&keeper, loop_now_ms());
	log_info("%s is on %s", inet_ntoa(keeper.address), keeper.link.name);
	if (wanted->address6.length > 0) {
		add6(&netlink, &keeper.link, &wanted->address6);
		keeper.ndp = open6(&keeper.link, &wanted->address6);
		arp_schedule_begin(&keeper.schedule, loop_now_ms());
	}
	worker_ready();
	netlink_close(&netlink);
	if (netlink_open(&keeper.changes, RTMGRP_LINK) < 0)
		log_warn("netlink socket");
	keeper.members = run ? client_watch(run) : -1;
	keep_until_stopped(&keeper);
	return finish_visits(wanted, network_settings(context->cluster)->ssh_port,
			     keeper.link.index)
		       ? del(self, wanted)
		       : lose(self, wanted);
}

int address_worker(int argc, char **argv)
{
	struct worker_context context;
	const char *verb = argc == 3 ? argv[1] : "";
	const bool holds = strcmp(verb, "hold") == 0;

	if (!holds && strcmp(verb, "del") != 0)
		return worker_usage("usage: address hold|del NAME");
	worker_load_only(&context, NULL);
	const struct cluster_address *wanted = worker_address(&context, argv[2]);
	if (wanted == NULL)
		return 2;
	return holds ? hold(&context, wanted) : clear_up(context.self, wanted);
}
