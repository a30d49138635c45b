/*
 * Worker `@page-cache PAGES REQUESTS ADDRESS:PORT`. Children serve nginx and the other nodes.
 * lighttpd requests a purge by writing the file REQUESTS/SITE. It is done here at once, and sent to
 * each other web node until that has confirmed it.
 *
 * REQUESTS/SITE~ is only a guess that the site has changed, and any client can cause one. Such purges
 * are paced by a leaky bucket. None is lost: the file stays until its turn.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/web/page-cache/feature.h"
#include "services/web/page-cache/fetch.h"
#include "services/web/page-cache/held.h"
#include "services/web/page-cache/purge.h"
#include "services/web/page-cache/pages.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/kernel/knock.h"
#include "src/syntax/values.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

enum { NGINX = 3, NODES = 4 }; /* the listening sockets */

#define RETRY_MS    1000
#define HTTP_PORT   80
#define ALARM_TRIES 10
#define ALARM_MS    600000
#define GUESS_MS    UINT64_C(30000)
#define GUESS_BURST 4

/* A sender's exit code. Only a node that serves clients can show them old pages. */
enum { CONFIRMED, NODE_OFF, NODE_SERVES };

/* Purges are numbered. */
struct peer {
	char name[NAME_BYTES];
	uint64_t confirmed, sent, retry_ms;
	unsigned ignored; /* tries in a row that ended with NODE_SERVES */
	pid_t sender;
};

struct service {
	struct worker_context context;
	struct in_addr server;
	uint16_t port;
	int requests, held;
	uint64_t purges, last_purge[32768]; /* by the site's port */
	uint64_t drained_ms[32768];	    /* when the bucket of guesses is empty; likewise */
	uint64_t retry_ms;		    /* of the guesses that wait; 0: none does */
	struct peer peer[CLUSTER_NODES_MAX];
};

static bool admit_guess(struct service *s, const struct cluster_share *site)
{
	const uint64_t now_ms = loop_now_ms();
	const uint64_t drained_ms = MAX(s->drained_ms[site->port], now_ms) + GUESS_MS;

	if (drained_ms > now_ms + GUESS_BURST * GUESS_MS) {
		s->retry_ms = now_ms + RETRY_MS;
		return false;
	}
	s->drained_ms[site->port] = drained_ms;
	return true;
}

static int take_request(void *owner, int requests, const char *name, int depth)
{
	struct service *s = owner;
	char site_name[NAME_BYTES];

	(void)depth;
	snprintf(site_name, sizeof(site_name), "%.*s", (int)strcspn(name, "~"), name);
	const struct cluster_share *site = cluster_find_share(s->context.cluster, site_name);
	if (site && strchr(name, '~') && !admit_guess(s, site))
		return 0;
	unlinkat(requests, name, 0);
	if (site) {
		pages_purge(site);
		s->last_purge[site->port] = ++s->purges;
	}
	return 0;
}

static int send_unconfirmed(const struct service *s, size_t node)
{
	static struct buffer lines;
	const struct cluster *cluster = s->context.cluster;

	buffer_begin(&lines);
	for (size_t i = 0; i < cluster->share_count; i++)
		if (s->last_purge[cluster->share[i].port] > s->peer[node].confirmed)
			fprintf(lines.stream, "%s\n", cluster->share[i].name);
	buffer_end(&lines);
	if (purge_send(&cluster->node[node], lines.text))
		return CONFIRMED;
	return knock(cluster->node[node].address.address, HTTP_PORT, RETRY_MS) == 0 ? NODE_SERVES
										    : NODE_OFF;
}

/* Returns whether any node is behind. */
static bool tell_peers(struct service *s)
{
	bool behind = false;

	for (size_t i = 0; i < s->context.cluster->node_count; i++) {
		const struct cluster_node *node = &s->context.cluster->node[i];
		struct peer *peer = &s->peer[i];
		if (strcmp(peer->name, node->name) != 0) { /* a reload has moved it */
			*peer = (struct peer){0};
			memcpy(peer->name, node->name, NAME_BYTES);
		}
		if (peer->confirmed == s->purges || node == s->context.self ||
		    strcmp(node->role, "web") != 0)
			continue;
		behind = true;
		if (peer->sender > 0 || loop_now_ms() < peer->retry_ms)
			continue;
		peer->sent = s->purges;
		peer->sender = subprocess_fork(SUBPROCESS_UNBLOCK);
		if (peer->sender == 0)
			_exit(send_unconfirmed(s, i));
	}
	return behind;
}

static void set_alarm(const struct service *s)
{
	const struct cluster *cluster = s->context.cluster;

	for (size_t i = 0; i < cluster->node_count; i++)
		if (s->peer[i].ignored >= ALARM_TRIES)
			alarm_add("page-cache/purge", NULL,
				  "%s confirms no purge on TCP port %d, and may serve old pages",
				  cluster->node[i].name, PURGE_PORT);
	if (pages_crowded_ms() && loop_now_ms() < pages_crowded_ms() + ALARM_MS)
		alarm_add("page-cache", NULL,
			  "too many pages are slow, so others were not cached or renewed; see "
			  "`supervisor top`");
	for (size_t i = 0; i < cluster->share_count; i++)
		if (!held_is_known(&cluster->share[i]) && cache_is_on(&cluster->share[i]))
			alarm_add("page-cache", cluster->share[i].name,
				  "the pages of %s cannot be counted, so none is stored; "
				  "see `log page-cache`, then `restart page-cache`",
				  cluster->share[i].name);
	alarms_raise(false);
}

static void note_result(struct peer *peer, int status)
{
	peer->sender = 0;
	peer->ignored = WEXITSTATUS(status) == NODE_SERVES ? peer->ignored + 1 : 0;
	if (status == CONFIRMED)
		peer->confirmed = peer->sent;
	else
		peer->retry_ms = loop_now_ms() + RETRY_MS;
}

static void reap(struct service *s)
{
	int status = 0;

	for (pid_t pid = 0; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
		pages_end_fetch(pid);
		for (struct peer *peer = s->peer; peer < s->peer + CLUSTER_NODES_MAX; peer++)
			if (peer->sender == pid)
				note_result(peer, status);
	}
}

static void accept_client(const struct service *s, int listener)
{
	const int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

	if (client < 0)
		return;
	const pid_t pid = subprocess_fork(SUBPROCESS_UNBLOCK);
	if (pid < 0)
		log_warn("fork");
	if (pid == 0) {
		if (listener == NGINX)
			fetch_serve(client, s->context.cluster, s->server, s->port);
		else
			purge_serve(client, s->context.cluster);
		_exit(0);
	}
	close(client);
}

static void run(struct service *s, int signals, int changes)
{
	char events[4096];

	for (enum worker_order order = WORKER_NO_ORDER; order != WORKER_STOP;) {
		struct pollfd wait[] = {{signals, POLLIN, 0},
					{changes, POLLIN, 0},
					{NGINX, POLLIN, 0},
					{NODES, POLLIN, 0},
					{s->held, POLLIN, 0}};
		const bool behind = tell_peers(s);
		set_alarm(s);
		poll(wait, 5, behind || s->retry_ms || *alarms_summary() ? RETRY_MS : -1);
		reap(s);
		order = wait[0].revents ? worker_order(signals) : WORKER_NO_ORDER;
		if (order == WORKER_RELOAD && worker_reload(&s->context)) {
			pages_purge_unused(s->context.cluster);
			held_watch(s->context.cluster);
		}
		held_update(s->context.cluster);
		if ((wait[1].revents && read(changes, events, sizeof(events)) > 0) ||
		    (s->retry_ms && loop_now_ms() >= s->retry_ms)) {
			s->retry_ms = 0;
			tree_walk(s->requests, 0, s, take_request);
			held_update(s->context.cluster);
		}
		for (size_t i = 2; i < 4; i++)
			if (wait[i].revents)
				accept_client(s, wait[i].fd);
	}
}

int page_cache_worker(int argc, char **argv)
{
	static struct service s;
	const int signals = worker_signals(), changes = inotify_init1(IN_CLOEXEC);
	char *port = argc == 4 ? argv[3] : NULL;
	int64_t number = 0;

	if (!port || !inet_aton(strsep(&port, ":"), &s.server) || !port ||
	    !number_in(port, 1, UINT16_MAX, &number))
		return worker_usage("expected PAGES REQUESTS ADDRESS:PORT");
	s.port = (uint16_t)number;
	s.requests = tree_open_path(argv[2]);
	if (signals < 0 || s.requests < 0 || inotify_add_watch(changes, argv[2], IN_CREATE) < 0 ||
	    fcntl(NODES, F_SETFL, O_NONBLOCK) < 0)
		fatal("watch %s", argv[2]);
	worker_load(&s.context);
	pages_open(argv[1]);
	pages_purge_unused(s.context.cluster);
	s.held = held_open(argv[1], pages_remove_if_purged);
	held_watch(s.context.cluster);
	tree_walk(s.requests, 0, &s, take_request);
	worker_hear_ends();
	worker_ready();
	run(&s, signals, changes);
	return 0;
}
