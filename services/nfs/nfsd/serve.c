/*
 * A service address on the network: the link of its namespace (netns@NAME) is up while this runs.
 *
 *   supervisor worker serve NAME
 *
 * A process that waits, rather than a step with another one to undo it: it has all that it needs to
 * take the address away in one system call, when somebody else may be about to hold it. If there is
 * time it only makes it deaf: what was asked is answered, and then nfsd@NAME takes the link down.
 *
 * The neighbours are told at once, and again, since a broadcast may get lost: of the address, whose
 * MAC is the same on every node, the switches learn the new place, and the clients that there is
 * somebody to ask (share@).
 */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "services/nfs/nfsd/feature.h"
#include "services/nfs/nfsd/netns.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/run_directory.h"
#include "src/cli/client.h"
#include "src/clusterfile/ports.h"
#include "src/kernel/arp.h"
#include "src/kernel/netlink.h"
#include "src/kernel/tcp_abort.h"
#include "src/kernel/tcp_look.h"
#include "src/worker/worker.h"

#define ASK_MS	  100  /* for the answers to each question */
#define MARGIN_MS 200  /* of the lease's time, that must be left */
#define EXTEND_MS 1000 /* to end, once nobody is heard any more */
#define ANSWER_MS 1000 /* to do what it was asked before it was hidden */

struct place {
	struct netlink netlink;
	struct netlink_link link;
	int signals;
	struct in_addr address;
};

static int set_link(struct place *place, bool up)
{
	if (netlink_link_set_up(&place->netlink, place->link.index, up) == 0)
		return 0;
	log_warn("set interface %s %s", NETNS_LINK, up ? "up" : "down");
	return -1;
}

static void find_client(const struct tcp_connection *connection, void *context)
{
	if (connection->message.id.idiag_sport == htons(NFS_PORT))
		*(bool *)context = true;
}

/* Whether the server behind the address was there before, and knows its clients. */
static bool has_clients(void)
{
	struct netlink netlink;
	bool found = false;

	tcp_abort_open(&netlink);
	if (netlink.fd < 0 ||
	    tcp_look(&netlink, AF_INET, 1u << TCP_LOOK_ESTABLISHED, 0, find_client, &found) < 0)
		log_warn("look at the connections");
	if (netlink.fd >= 0)
		netlink_close(&netlink);
	return found;
}

/*
 * Until SIGTERM. An address that nobody was told of is held all the same: neighbours ask in time.
 *
 * Clients who hear of it give up the connections on which they have sent in vain, and ask again. If
 * the server was only hidden, it may still be at what they ask for, and says so: their kernel
 * comes back after 15 s then (NFS4ERR_DELAY to a SEQUENCE). So such a server gets a moment to
 * answer.
 */
static void announce(const struct place *place, bool was_hidden)
{
	/* Not before the link is up: the socket of a link that is down fails at first. */
	const int arp = arp_open(place->link.index);
	struct arp_schedule schedule;

	arp_schedule_begin(&schedule, loop_now_ms() + (was_hidden ? ANSWER_MS : 0));
	for (;;) {
		const uint64_t now_ms = loop_now_ms();
		struct pollfd wait = {.fd = place->signals, .events = POLLIN};

		if (arp_schedule_is_due(&schedule, now_ms) &&
		    arp_announce(arp, place->link.index, place->link.mac, place->address) < 0)
			log_warn("announce %s", inet_ntoa(place->address));
		if (schedule.due_ms > now_ms && poll(&wait, 1, (int)(schedule.due_ms - now_ms)) > 0)
			return;
	}
}

static void hear(void *may_write, const struct control_record *record)
{
	if (record->type == CONTROL_FENCE_RECORD)
		*(bool *)may_write = record->fence.view.may_write;
}

/* Whether the lease still is this node's, and the storage may be written: then it stops in order.
 */
static bool is_orderly(const char *lease)
{
	struct control_lease found;
	bool may_write = false;

	client_ask(run_directory(), &(struct control_request){.verb = CONTROL_FENCE}, ASK_MS, hear,
		   &may_write);
	return client_lease(lease, ASK_MS, &found) && may_write && found.rest_ms > MARGIN_MS;
}

/* Nobody who asks is heard from now on; then there is time to see why. */
static int hide(struct place *place, const char *lease)
{
	if (netlink_macvlan_hear(&place->netlink, place->link.index, false) < 0) {
		log_warn("have interface %s hear no more", NETNS_LINK);
	} else {
		worker_extend(EXTEND_MS);
		if (is_orderly(lease))
			return 0;
	}
	return set_link(place, false);
}

int serve_worker(int argc, char **argv)
{
	struct worker_context context;
	struct place place;

	if (argc != 2)
		return worker_usage("usage: serve ADDRESS-NAME");
	worker_load_only(&context, NULL);
	const struct cluster_address *wanted = worker_address(&context, argv[1]);
	if (wanted == NULL)
		return 2;
	place.address = wanted->address.address;
	/* From now on a signal to stop waits until the link can be taken down. */
	place.signals = worker_stop_signals();
	if (place.signals < 0 || netns_enter(argv[1]) < 0)
		return 1;
	worker_await_start();
	if (netns_find(&place.netlink, &place.link) < 0)
		return 1;
	if (netlink_macvlan_hear(&place.netlink, place.link.index, true) < 0) {
		log_warn("have interface %s hear", NETNS_LINK);
		return 1;
	}
	const bool was_hidden = has_clients();
	if (was_hidden)
		log_info("shown again, and announced when it has answered what it was asked");
	if (set_link(&place, true) < 0)
		return 1;
	worker_ready();
	announce(&place, was_hidden);
	return hide(&place, argv[1]) < 0 ? 1 : 0;
}
