/* One node's side: it asks each node that has the store whether there are newer settings, and does
 * what those say. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/operation/settings/place.h"
#include "services/operation/settings/settings.h"
#include "src/base/log.h"
#include "src/base/loop.h"

#define AGAIN_MS   1000 /* between two tries to connect */
#define CONNECT_MS 3000

static bool has_store(const struct cluster_node *node)
{
	return node->operates && strcmp(node->role, "data") == 0 && node->key_count > 0;
}

static struct settings_peer *find(struct settings *settings, const char *name)
{
	for (size_t i = 0; i < SETTINGS_SERVERS_MAX; i++)
		if (strcmp(settings->server[i].name, name) == 0)
			return &settings->server[i];
	return NULL;
}

static void forget(struct settings_peer *peer)
{
	channel_close(&peer->channel);
	peer->connecting = false;
	peer->again_ms = loop_now_ms() + AGAIN_MS;
}

void follow_renew(struct settings *settings)
{
	const struct worker_context *context = &settings->context;

	for (size_t i = 0; i < SETTINGS_SERVERS_MAX; i++) {
		struct settings_peer *peer = &settings->server[i];
		const struct cluster_node *node = cluster_find_node(context->cluster, peer->name);
		if (peer->name[0] && node && has_store(node))
			continue;
		if (peer->name[0])
			channel_close(&peer->channel);
		*peer = (struct settings_peer){.channel.fd = -1};
	}
	for (size_t i = 0; i < context->cluster->node_count; i++) {
		const struct cluster_node *node = &context->cluster->node[i];
		struct settings_peer *free_one = find(settings, "");
		if (node != context->self && has_store(node) && free_one &&
		    !find(settings, node->name))
			memcpy(free_one->name, node->name, NAME_BYTES);
	}
}

/* Once there is an answer, or nobody who could give one, the node goes on. */
static void be_ready(struct settings *settings)
{
	settings->ready_by_ms = 0;
}

static void start(struct settings *settings, struct settings_peer *peer)
{
	const struct cluster *cluster = settings->context.cluster;
	const struct cluster_node *node = cluster_find_node(cluster, peer->name);
	const bool outside = node->endpoint.s_addr && cluster_is_host(settings->context.self);
	const struct sockaddr_in address = {.sin_family = AF_INET,
					    .sin_addr = outside ? node->endpoint
								: node->address.address,
					    .sin_port = htons(cluster->gossip_port)};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	peer->again_ms = loop_now_ms() + AGAIN_MS;
	if (fd < 0) {
		log_warn("socket");
		return;
	}
	if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0 &&
	    errno != EINPROGRESS) {
		close(fd);
		return;
	}
	peer->channel.fd = fd;
	peer->connecting = true;
	peer->again_ms = loop_now_ms() + CONNECT_MS;
}

/* Whoever is silent for long is given up by the kernel. */
static void set_patience(int fd)
{
	const int on = 1, idle = 5, every = 2, probes = 5, lost_ms = 15000;

	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &every, sizeof(every));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &lost_ms, sizeof(lost_ms));
}

static void finish(struct settings *settings, struct settings_peer *peer)
{
	struct pollfd fd = {.fd = peer->channel.fd, .events = POLLOUT};
	socklen_t length = sizeof(int);
	int error = 0;

	if (poll(&fd, 1, 0) == 0) {
		if (loop_now_ms() >= peer->again_ms)
			forget(peer);
		return;
	}
	if (getsockopt(peer->channel.fd, SOL_SOCKET, SO_ERROR, &error, &length) < 0 || error) {
		forget(peer);
		return;
	}
	set_patience(peer->channel.fd);
	channel_open(&peer->channel, peer->channel.fd, settings->public_key);
	peer->connecting = false;
	peer->again_ms = 0;
}

static bool greet(struct settings *settings, struct settings_peer *peer)
{
	const struct cluster_node *node = cluster_find_node(settings->context.cluster, peer->name);

	if (!cluster_has_key(node, channel_peer_key(&peer->channel))) {
		log_warnx("who answers as %s has another key than cluster.conf says", peer->name);
		return false;
	}
	return channel_trust(&peer->channel, settings->secret_key) &&
	       settings_tell(&peer->channel, SETTINGS_HAVE, true, place_number(settings->directory),
			     "");
}

static bool obey(struct settings *settings, struct settings_peer *peer,
		 const struct channel_message *message)
{
	const char *archive = (const char *)message->data;
	char text[PLACE_TEXT_BYTES] = "";
	bool good = true;

	switch (message->type) {
	case SETTINGS_NEWEST:
		be_ready(settings);
		return true;
	case SETTINGS_CHECK:
		good = place_check(settings->directory, archive, message->bytes, text);
		return settings_tell(&peer->channel, SETTINGS_CHECKED, good, message->number, text);
	case SETTINGS_TAKE:
		good = settings_take(settings, message->number, archive, message->bytes, text);
		be_ready(settings);
		return settings_tell(&peer->channel, SETTINGS_TOOK, good, message->number, text);
	default:
		return false;
	}
}

void follow_wait(struct settings *settings, struct settings_wait *wait)
{
	for (size_t i = 0; i < SETTINGS_SERVERS_MAX; i++) {
		const struct settings_peer *peer = &settings->server[i];
		if (!peer->name[0])
			continue;
		if (peer->connecting)
			wait->fd[wait->count++] =
				(struct pollfd){.fd = peer->channel.fd, .events = POLLOUT};
		else
			settings_wait_for(wait, &peer->channel);
		if (peer->again_ms > 0 || peer->channel.fd < 0)
			settings_wait_until(wait, peer->again_ms);
	}
}

void follow_step(struct settings *settings)
{
	for (size_t i = 0; i < SETTINGS_SERVERS_MAX; i++) {
		struct settings_peer *peer = &settings->server[i];
		if (!peer->name[0])
			continue;
		if (peer->channel.fd < 0 && loop_now_ms() >= peer->again_ms)
			start(settings, peer);
		else if (peer->connecting)
			finish(settings, peer);
		if (peer->channel.fd >= 0 && !peer->connecting &&
		    !settings_hear(settings, peer, greet, obey))
			forget(peer);
	}
}
