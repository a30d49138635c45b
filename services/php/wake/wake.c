/*
 * Worker `@wake`. It takes the connections for resting sites, has the supervising process start the
 * site's services, and relays those connections. Later ones reach PHP directly.
 *
 * On its Unix socket a client sends a site's name. It gets a byte when the site is awake, and the
 * site stays awake until the client closes.
 */
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/php/wake/feature.h"
#include "services/php/wake/relay.h"
#include "services/php/wake/waker.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/process/cgroup.h"

enum { PAGES = 3, SESSIONS = 4 }; /* the listening sockets */

#define CLIENTS_MAX    1024
#define SITE_DIVISOR   7
#define REFUSAL_LOG_MS 1000
#define ROOM_MS	       20000 /* a client waits so long for memory */
#define START_MS       60000 /* and so long for the site's services */

struct client {
	int fd; /* -1: `relay` has it */
	pid_t relay;
	bool session, served;
	char site[NAME_BYTES]; /* "": not sent yet */
	uint64_t since_ms;
};

struct clients {
	uint64_t refused_ms;
	size_t count;
	struct client client[CLIENTS_MAX];
};

/* NULL: it does not rest, or is not served. */
static const struct cluster_share *site_of(const struct waker *w, const struct client *client)
{
	const struct cluster_share *site = cluster_find_share(w->context.cluster, client->site);

	return site ? w->site_at[site->port] : NULL;
}

/* A site gets a part of the free places, so flooded sites leave some for the others. */
static bool has_room(const struct clients *all, const char *site)
{
	size_t same = 0;

	for (size_t i = 0; i < all->count; i++)
		same += strcmp(all->client[i].site, site) == 0;
	return same * SITE_DIVISOR < CLIENTS_MAX - all->count;
}

/* lighttpd responds with 503 if a connection is closed. */
static void accept_clients(struct waker *w, struct clients *all, int listener)
{
	for (int fd = 0; (fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;) {
		struct client client = {
			.fd = fd, .session = listener == SESSIONS, .since_ms = w->room.now_ms};
		struct sockaddr_in to = {0};
		if (!client.session)
			getsockname(fd, (struct sockaddr *)&to, &(socklen_t){sizeof(to)});
		const struct cluster_share *site = w->site_at[ntohs(to.sin_port) % STEER_PORTS];
		if (site)
			memcpy(client.site, site->name, NAME_BYTES);
		const bool known = site || client.session;
		if (known && has_room(all, client.site)) {
			all->client[all->count++] = client;
			continue;
		}
		close(fd);
		if (known && w->room.now_ms >= all->refused_ms + REFUSAL_LOG_MS) {
			all->refused_ms = w->room.now_ms;
			sites_alarm(
				w, site,
				"requests were refused, because too many wait for a site to wake");
		}
	}
}

/* False: it has ended. */
static bool hear(struct waker *w, struct client *client, bool has_event)
{
	if (client->relay > 0 && waitpid(client->relay, NULL, WNOHANG) != 0) {
		if (site_of(w, client))
			sites_sleeper(w, site_of(w, client))->starting_until_ms = 0;
		return false;
	}
	return !has_event || (!client->site[0] &&
			      recv(client->fd, client->site, NAME_BYTES - 1, MSG_DONTWAIT) > 0);
}

/* False: it is refused. */
static bool serve(struct waker *w, struct client *client)
{
	const struct cluster_share *site = site_of(w, client);

	if (client->served || !site)
		return client->served || !client->site[0];
	if (w->port[site->port].caught) {
		const bool awake = sites_sleeper(w, site)->awake;
		if (w->room.now_ms < client->since_ms + (awake ? START_MS : ROOM_MS))
			return true;
		sites_alarm(w, site,
			    awake ? "its services did not start"
				  : "requests were refused, because this node has no room for more "
				    "sites");
		return false;
	}
	client->served = true;
	if (client->session)
		return send(client->fd, "", 1, MSG_NOSIGNAL) == 1;
	const struct sockaddr_in address = sites_address(w, site);
	client->relay = relay_start(client->fd, &address);
	close(client->fd);
	client->fd = -1;
	return client->relay > 0;
}

static void drop(struct clients *all, size_t index)
{
	if (all->client[index].fd >= 0)
		close(all->client[index].fd);
	all->client[index] = all->client[--all->count];
}

static void note_clients(struct waker *w, const struct clients *all)
{
	for (size_t i = 0; i < w->context.cluster->share_count; i++) {
		w->sleeper[i].wanted_ms = 0;
		w->sleeper[i].busy = false;
	}
	for (const struct client *c = all->client; c < all->client + all->count; c++) {
		const struct cluster_share *site = site_of(w, c);
		if (!site)
			continue;
		struct sleeper *sleeper = sites_sleeper(w, site);
		sleeper->busy = true;
		if (!c->served && (!sleeper->wanted_ms || c->since_ms < sleeper->wanted_ms))
			sleeper->wanted_ms = c->since_ms;
		sites_note_use(w, site);
	}
}

/* False: told to stop. */
static bool run_round(struct waker *w, struct clients *all, int signals)
{
	static struct pollfd wait[3 + CLIENTS_MAX] = {
		{0, POLLIN, 0}, {PAGES, POLLIN, 0}, {SESSIONS, POLLIN, 0}};

	note_clients(w, all);
	const int wait_ms = sites_step(w);
	for (size_t i = all->count; i-- > 0;)
		if (!serve(w, &all->client[i]))
			drop(all, i);
	wait[0].fd = signals;
	for (size_t i = 0; i < all->count; i++)
		wait[3 + i] = (struct pollfd){all->client[i].fd,
					      all->client[i].session ? POLLIN : POLLRDHUP, 0};
	poll(wait, 3 + all->count, wait_ms);
	w->room.now_ms = loop_now_ms();
	for (size_t i = all->count; i-- > 0;)
		if (!hear(w, &all->client[i], wait[3 + i].revents))
			drop(all, i);
	const enum worker_order order = worker_order(signals);
	const struct cluster *before = w->context.cluster;
	if (order == WORKER_RELOAD && worker_reload(&w->context))
		sites_load(w, before);
	accept_clients(w, all, PAGES);
	accept_clients(w, all, SESSIONS);
	return order != WORKER_STOP;
}

int wake_worker(int argc, char **argv)
{
	static struct waker w;
	static struct clients clients;
	const int signals = worker_signals();

	(void)argc;
	(void)argv;
	worker_load(&w.context);
	w.port = steer_open(w.context.self->address.address, PAGES);
	if (signals < 0 || !w.port || fcntl(PAGES, F_SETFL, O_NONBLOCK) < 0 ||
	    fcntl(SESSIONS, F_SETFL, O_NONBLOCK) < 0)
		fatal("take the connections of resting sites");
	w.cgroups = cgroup_open_parent();
	w.room.now_ms = loop_now_ms();
	sites_load(&w, NULL);
	worker_hear_ends();
	worker_ready();
	while (run_round(&w, &clients, signals))
		;
	return 0;
}
