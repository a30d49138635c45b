#include "src/init/drain.h"

#include <stdio.h>
#include <string.h>

#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/init/cluster.h"
#include "src/init/instance.h"
#include "src/process/clients.h"

/* Until all siblings have heard that this node is not ready, and whom they had sent here just
 * before is connected; as long as turn-away.service waits. */
#define HEARD_MS 600
/* The kernel does not tell when the last client goes. */
#define LOOK_MS 200

static struct {
	uint64_t look_ms; /* not before; 0: it does not drain */
	bool timed;	  /* and then; else after the next event that is later */
	char awaits[SERVICE_NAME_BYTES + 64];
} watch;

static bool has_clients(const struct instance *instance, struct clients_snapshot *snapshot)
{
	if (instance->def->ignore_on_drain)
		return false;
	for (size_t i = 0; i < instance->def->listen_count; i++) {
		const struct listen_def *listen = &instance->def->listen[i];
		int clients = clients_remote(snapshot, listen);
		if (clients < 0)
			log_warn("%s: clients of %s", instance->def->name, listen->text);
		if (clients != 0)
			return true; /* or not known */
	}
	return false;
}

/* `wake` holds such a connection at the site's own port, while the site has no running services. */
static bool resting_site_has_clients(struct clients_snapshot *snapshot)
{
	const struct cluster_view *view = cluster_view();
	struct listen_def listen = {.socket_type = SOCK_STREAM};

	if (strcmp(view->self->role, "php") != 0)
		return false;
	for (unsigned port = 0; port <= UINT16_MAX; port++) {
		if (!(view->cluster->resting_ports[port / 8] >> port % 8 & 1))
			continue;
		const struct sockaddr_in address =
			socket_address(view->self->address.address.s_addr, (uint16_t)port);
		memcpy(&listen.address, &address, sizeof(address));
		if (clients_remote(snapshot, &listen) != 0)
			return true; /* or not known */
	}
	return false;
}

/* Members of a pool have their sockets in common. */
static void look(struct supervisor *sv)
{
	struct clients_snapshot snapshot = {0};

	watch.awaits[0] = '\0';
	for (size_t i = 0; i < sv->count; i++) {
		int pool = sv->node[i].pool;
		if (!life_is_active(&sv->service[i].life) ||
		    !has_clients(sv->instance[i], &snapshot))
			continue;
		snprintf(watch.awaits, sizeof(watch.awaits), "%s answers who is connected to it",
			 sv->instance[pool >= 0 ? (size_t)pool : i]->def->name);
		break;
	}
	if (!watch.awaits[0] && resting_site_has_clients(&snapshot))
		snprintf(watch.awaits, sizeof(watch.awaits),
			 "a request waits for its site to wake");
	clients_snapshot_free(&snapshot);
	if (watch.awaits[0])
		return;
	if (cluster_leave_pair(sv))
		cluster_drained();
	else
		snprintf(watch.awaits, sizeof(watch.awaits), "its disk leaves the pair");
}

static bool is_under_way(void)
{
	return cluster_view()->node.drain == DRAIN_ON;
}

void drain_follow(struct supervisor *sv)
{
	const uint64_t now_ms = loop_now_ms();

	if (!cluster_is_draining()) {
		memset(&watch, 0, sizeof(watch));
		return;
	}
	if (watch.look_ms == 0) {
		watch.look_ms = now_ms + HEARD_MS;
		snprintf(watch.awaits, sizeof(watch.awaits),
			 "the others are told to turn elsewhere");
	}
	watch.timed = is_under_way() && sv->goal == GOAL_RUN && !cluster_holds_any();
	if (!watch.timed || now_ms < watch.look_ms)
		return;
	watch.look_ms = now_ms + LOOK_MS;
	look(sv);
}

const char *drain_awaits(void)
{
	return is_under_way() ? watch.awaits : "";
}

uint64_t drain_next_ms(void)
{
	return is_under_way() && watch.timed ? watch.look_ms : cluster_view()->drain_ms;
}
