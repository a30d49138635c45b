/* The side of a node that has the store: whoever asks gets the newest settings, if they are newer
 * than his. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/operation/settings/place.h"
#include "services/operation/settings/settings.h"
#include "services/operation/settings/store.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/run_directory.h"
#include "src/base/socket.h"
#include "src/base/tree.h"

#define LOOK_MS	    2000 /* the other data node may have got new ones */
#define GREETING_MS 5000

/* With the tunnel, hosts connect to the endpoint. The firewall admits nobody else there. */
static int open_network(const struct settings *settings)
{
	const struct cluster_node *self = settings->context.self;

	return socket_listen_tcp(self->endpoint.s_addr ? INADDR_ANY : self->address.address.s_addr,
				 settings->context.cluster->gossip_port, 64);
}

/* For `supervisor apply`: like the control socket, it is root's alone. */
static int open_socket(void)
{
	char path[PATH_MAX];

	return socket_listen_private(run_path(path, SETTINGS_SOCKET), SOCK_STREAM, SOMAXCONN);
}

int serve_open(struct settings *settings)
{
	settings->listen_fd = settings->socket_fd = -1;
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		settings->client[i].channel.fd = -1;
	if (!settings->store)
		return 0;
	if (!tree_make(settings->store, 0700))
		return -1;
	settings->socket_fd = open_socket();
	if (settings->socket_fd < 0)
		return -1;
	if (!settings->context.self->operates)
		return 0; /* nobody would believe it */
	settings->listen_fd = open_network(settings);
	if (settings->listen_fd < 0)
		log_warn("listen on TCP port %u", settings->context.cluster->gossip_port);
	return settings->listen_fd < 0 ? -1 : 0;
}

static void forget(struct settings *settings, struct settings_peer *peer)
{
	channel_close(&peer->channel);
	apply_answered(settings, peer, false, NULL);
	*peer = (struct settings_peer){.channel.fd = -1};
}

void serve_renew(struct settings *settings)
{
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
		struct settings_peer *peer = &settings->client[i];
		if (peer->name[0] && !cluster_find_node(settings->context.cluster, peer->name))
			forget(settings, peer);
	}
}

static void accept_all(struct settings *settings)
{
	const int on = 1;
	int fd;

	while ((fd = accept4(settings->listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0) {
		size_t i = 0;
		while (i < CLUSTER_NODES_MAX && settings->client[i].channel.fd >= 0)
			i++;
		if (i == CLUSTER_NODES_MAX) {
			close(fd); /* those that do not greet make room in a moment */
			return;
		}
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
		setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
		settings->client[i].again_ms = loop_now_ms() + GREETING_MS;
		channel_open(&settings->client[i].channel, fd, settings->public_key);
	}
}

/* A node that comes again has lost its old connection. */
static bool greet(struct settings *settings, struct settings_peer *peer)
{
	const struct cluster *cluster = settings->context.cluster;
	const struct cluster_node *node = NULL;

	for (size_t i = 0; i < cluster->node_count && !node; i++)
		if (cluster_has_key(&cluster->node[i], channel_peer_key(&peer->channel)))
			node = &cluster->node[i];
	if (!node || node == settings->context.self ||
	    !channel_trust(&peer->channel, settings->secret_key))
		return false;
	memcpy(peer->name, node->name, NAME_BYTES);
	return true;
}

/* What it has is told by a message that only this node can write: so it is no old connection's. */
static void take_place(struct settings *settings, const struct settings_peer *peer)
{
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
		struct settings_peer *other = &settings->client[i];
		if (other != peer && other->again_ms == 0 && strcmp(other->name, peer->name) == 0)
			forget(settings, other);
	}
}

static bool send_newest(struct settings *settings, struct settings_peer *peer)
{
	size_t bytes = 0;

	if (peer->has >= settings->newest)
		return settings_tell(&peer->channel, SETTINGS_NEWEST, true, settings->newest, "");
	char *archive = store_read(settings->store, settings->newest, &bytes);
	if (!archive) {
		log_warn("read the settings in %s", settings->store);
		return true;
	}
	const struct channel_message take = {.type = SETTINGS_TAKE,
					     .good = true,
					     .number = settings->newest,
					     .data = (const uint8_t *)archive,
					     .bytes = bytes};
	const bool good = channel_send(&peer->channel, &take);
	peer->has = settings->newest; /* or refuses them, which it says */
	free(archive);
	return good;
}

static bool answer(struct settings *settings, struct settings_peer *peer,
		   const struct channel_message *message)
{
	char text[PLACE_TEXT_BYTES];

	snprintf(text, sizeof(text), "%.*s", (int)message->bytes, (const char *)message->data);
	switch (message->type) {
	case SETTINGS_HAVE:
		peer->has = message->number;
		peer->again_ms = 0;
		take_place(settings, peer);
		return send_newest(settings, peer);
	case SETTINGS_CHECKED:
	case SETTINGS_TOOK:
		/* During a check, a node may take what the other data node has stored. */
		if ((message->type == SETTINGS_TOOK) == (settings->apply.step == STEP_TAKE))
			apply_answered(settings, peer, message->good, text);
		return true;
	default:
		return false;
	}
}

/* One that does not greet in time makes room. */
static bool is_late(const struct settings_peer *peer)
{
	return peer->again_ms > 0 && loop_now_ms() >= peer->again_ms;
}

bool serve_newest(struct settings *settings, char *text)
{
	const int64_t newest = store_newest(settings->store, INT64_MAX);
	size_t bytes = 0;

	text[0] = '\0';
	settings->ready_by_ms = 0;
	settings->look_ms = loop_now_ms() + LOOK_MS;
	if (newest < 0)
		log_warn("look into %s", settings->store);
	if (newest <= settings->newest)
		return true;
	char *archive = store_read(settings->store, newest, &bytes);
	if (!archive) {
		log_warn("read the settings in %s", settings->store);
		return true;
	}
	settings->newest = newest;
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		if (settings->client[i].name[0] && settings->client[i].again_ms == 0)
			send_newest(settings, &settings->client[i]);
	const bool good = settings_take(settings, newest, archive, bytes, text);
	free(archive);
	return good;
}

void serve_wait(struct settings *settings, struct settings_wait *wait)
{
	if (!settings->store)
		return;
	if (settings->listen_fd >= 0)
		wait->fd[wait->count++] =
			(struct pollfd){.fd = settings->listen_fd, .events = POLLIN};
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
		settings_wait_for(wait, &settings->client[i].channel);
		if (settings->client[i].again_ms > 0)
			settings_wait_until(wait, settings->client[i].again_ms);
	}
	settings_wait_until(wait, settings->look_ms);
}

void serve_step(struct settings *settings)
{
	char text[PLACE_TEXT_BYTES];

	if (!settings->store)
		return;
	/* While new ones are applied that is seen to there. */
	if (loop_now_ms() >= settings->look_ms && settings->apply.step != STEP_TAKE)
		serve_newest(settings, text);
	if (settings->listen_fd >= 0)
		accept_all(settings);
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
		struct settings_peer *peer = &settings->client[i];
		if (peer->channel.fd >= 0 &&
		    (is_late(peer) || !settings_hear(settings, peer, greet, answer)))
			forget(settings, peer);
	}
}
