/*
 * Worker `@floating-ip ADDRESS URL`: keeps a Floating IP assigned to the holder of that lease.
 *
 * Both data nodes do this without knowing of each other, so either may die or lose the API. Nothing
 * fences a late request. Each round therefore compares, and corrects what it finds.
 */
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/node/hetzner/api.h"
#include "services/node/hetzner/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"
#include "src/worker/worker.h"

#define LOOK_MS 200
#define ASK_MS	1000
/* The pause between rounds doubles. The API allows a project one request a second. */
#define PAUSE_MIN_MS   1000
#define PAUSE_MAX_MS   64000
#define RETRY_MAX_MS   16000
#define ACTION_MS      16000 /* the last pause between looks at an action */
#define ALARM_FAILURES 4     /* `locked` is normal while the other data node acts */

struct mover {
	struct hetzner_api api;
	const struct cluster *cluster;
	const struct cluster_address *address;
	const struct cluster_node *holder; /* NULL: none that this node knows of */
	bool unfinished; /* an action was accepted, and may have left the list wrong */
};

/* Waits that long. Returns false as soon as the lease has another holder, or none. */
static bool holder_stays(struct mover *mover, uint32_t ms)
{
	const struct cluster_node *before = mover->holder;

	for (const uint64_t end = loop_now_ms() + ms;; poll(NULL, 0, LOOK_MS)) {
		struct control_lease lease;
		client_lease(mover->address->name, ASK_MS, &lease);
		mover->holder = cluster_find_node(mover->cluster, lease.holder);
		if (mover->holder != before || loop_now_ms() >= end)
			return mover->holder == before;
	}
}

static bool assign(struct mover *mover, long long ip, long long server)
{
	struct hetzner_action action = {0};

	if (!holder_stays(mover, 0)) /* the lists may have taken seconds */
		return true;
	log_info("assigning %s to %s", inet_ntoa(mover->address->address.address),
		 mover->holder->name);
	bool good = hetzner_assign(&mover->api, ip, server, &action);
	for (uint32_t ms = PAUSE_MIN_MS; good && action.running && holder_stays(mover, ms); ms *= 2)
		good = hetzner_poll(&mover->api, &action) &&
		       (!action.running || ms < ACTION_MS ||
			hetzner_fail(&mover->api, "action %lld does not end", action.id));
	if (action.id)
		mover->unfinished = !good || action.running;
	return good;
}

static bool run_round(struct mover *mover)
{
	const struct cluster *cluster = mover->cluster;
	struct hetzner_resource ip = {.address = mover->address->address.address};
	struct hetzner_resource server[CLUSTER_NODES_MAX] = {0};

	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		server[i].address = node->endpoint.s_addr ? node->endpoint : node->address.address;
	}
	if (!hetzner_find_servers(&mover->api, server, cluster->node_count) ||
	    !hetzner_find_floating_ip(&mover->api, &ip))
		return false;
	if (!ip.id)
		return hetzner_fail(&mover->api, "the token's project has no Floating IP %s",
				    inet_ntoa(ip.address));
	const long long wanted = server[mover->holder->id - 1].id;
	if (wanted && (ip.server != wanted || mover->unfinished) && !assign(mover, ip.id, wanted))
		return false;
	/* The standby too, before it is needed. */
	for (size_t i = 0; i < cluster->node_count; i++)
		if (!server[i].id && strcmp(cluster->node[i].role, mover->address->role) == 0)
			return hetzner_fail(&mover->api,
					    "the token's project has no server %s for %s",
					    inet_ntoa(server[i].address), cluster->node[i].name);
	return true;
}

static void report(const struct mover *mover, unsigned failures)
{
	char alarm[sizeof(mover->api.error) + 16];

	snprintf(alarm, sizeof(alarm), "floating-ip: %s", mover->api.error);
	worker_alarm(failures >= ALARM_FAILURES ? alarm : "", false);
	if (failures) {
		log_warnx("%s", mover->api.error);
		worker_status("%s", mover->api.error);
	} else {
		worker_status("assigned to %s", mover->holder->name);
	}
}

/* Returns when the holder has changed. */
static void follow_holder(struct mover *mover, unsigned *failures)
{
	const struct cluster_node *holder = mover->holder;

	for (uint32_t ms = PAUSE_MIN_MS;; ms = ms < PAUSE_MAX_MS ? 2 * ms : ms) {
		const bool good = run_round(mover);
		if (mover->holder != holder)
			return;
		*failures = good ? 0 : *failures + 1;
		report(mover, *failures);
		if (!holder_stays(mover, good || ms < RETRY_MAX_MS ? ms : RETRY_MAX_MS))
			return;
	}
}

int floating_ip_worker(int argc, char **argv)
{
	struct mover mover = {.api.token = getenv(HETZNER_TOKEN_VARIABLE)};
	struct worker_context context;
	unsigned failures = 0;

	if (argc != 3 || !mover.api.token || !getenv("SUPERVISOR_RUN")) {
		log_warnx("usage: floating-ip ADDRESS URL, with " HETZNER_TOKEN_VARIABLE " set");
		return EXIT_USAGE;
	}
	worker_load_only(&context, NULL);
	mover.api.url = argv[2];
	mover.cluster = context.cluster;
	mover.address = worker_address(&context, argv[1]);
	while (mover.address) {
		if (mover.holder) {
			follow_holder(&mover, &failures);
		} else {
			worker_status("no node holds the address");
			holder_stays(&mover, PAUSE_MAX_MS);
		}
	}
	return EXIT_NO;
}
