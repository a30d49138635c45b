/* Worker `@metrics`, and `supervisor metrics`. Nothing here waits for the storage. */
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/operation/monitor/catalog.h"
#include "services/operation/monitor/feature.h"
#include "services/php/php-cgi/feature.h"
#include "src/cli/view.h"
#include "src/clusterfile/current.h"
#include "src/base/buffer.h"
#include "src/base/embedded.h"
#include "src/base/socket.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/kernel/tcp_look.h"
#include "src/worker/clients.h"
#include "src/worker/worker.h"
#include "src/kernel/tcp_abort.h"

#define CLIENT_S    30
#define CLIENTS_MAX 8

/* Names of nodes, services and sites need no escapes. */
static void put(FILE *to, const char *name, const char *label, const char *of, double value)
{
	fprintf(to, "supervisor_%s{%s=\"%s\"} %.15g\n", name, label, of, value);
}

struct workers {
	const struct cluster *cluster;
	unsigned busy[CLUSTER_SHARES_MAX], waiting[CLUSTER_SHARES_MAX];
};

/* A connection gets its inode when a worker accepts it. */
static void count_request(const struct tcp_connection *connection, void *context)
{
	struct workers *workers = context;

	for (size_t i = 0; i < workers->cluster->share_count; i++)
		if (workers->cluster->share[i].port == ntohs(connection->message.id.idiag_sport))
			(connection->message.idiag_inode ? workers->busy : workers->waiting)[i]++;
}

static void print_workers(FILE *to, const struct cluster *cluster)
{
	const uint32_t states = 1U << TCP_LOOK_ESTABLISHED | 1U << TCP_LOOK_CLOSE_WAIT;
	struct workers workers = {.cluster = cluster};
	struct netlink netlink;

	tcp_abort_open(&netlink);
	if (netlink.fd < 0)
		return;
	const bool counted = tcp_look(&netlink, AF_INET, states, 0, count_request, &workers) == 0;
	for (size_t i = 0; counted && i < cluster->share_count; i++) {
		put(to, "site_busy_workers", "site", cluster->share[i].name, workers.busy[i]);
		put(to, "site_workers_limit", "site", cluster->share[i].name,
		    php_workers(cluster, &cluster->share[i]));
		put(to, "site_waiting_requests", "site", cluster->share[i].name,
		    workers.waiting[i]);
	}
	netlink_close(&netlink);
}

static void print_services(FILE *to, struct view *view)
{
	char kind[STATE_ALARM_BYTES];

	for (size_t i = 0; i < view->services; i++) {
		const struct view_service *service = &view->service[i];
		put(to, "service_ready", "service", service->name,
		    strcmp(service->state, "ready") == 0);
		put(to, "service_failed", "service", service->name, view_has_failed(service));
		put(to, "service_starts_total", "service", service->name, service->starts);
		if (*service->alarm)
			fprintf(to, "supervisor_alarm{service=\"%s\",kind=\"%s\"} 1\n",
				service->name, view_alarm_kind(service->alarm, kind));
		fprintf(to, "%s\n", view_published(view, service));
	}
}

static void print_cluster(FILE *to, const struct view *view)
{
	const struct control_fence *fence = &view->fence;

	for (size_t i = 0; i < view->members; i++) {
		const struct member_view *member = &view->member[i].view;
		put(to, "member_up", "member", member->name, view_is_up(&view->member[i]));
		put(to, "member_left", "member", member->name, member->said.state == MEMBER_LEFT);
		put(to, "member_ready", "member", member->name, member->said.ready);
		put(to, "member_round_trip_seconds", "member", member->name,
		    member->way.rtt_us / 1e6);
	}
	for (size_t i = 0; i < view->leases; i++)
		put(to, "lease_held", "address", view->lease[i].name, view->lease[i].held);
	if (fence->peer[0]) {
		put(to, "replication_connected", "peer", fence->peer, fence->drbd.connected);
		put(to, "replication_up_to_date", "peer", fence->peer, fence->drbd.linked);
		fprintf(to, "supervisor_storage_writable %d\n", fence->view.may_write);
	}
}

static bool print_metrics(FILE *out, const char *run, const struct cluster *cluster)
{
	static struct buffer samples;
	static struct view view;

	if (!cluster || !view_load(&view, run, VIEW_ALL))
		return false;
	const struct cluster_node *self = cluster_find_node(cluster, view.node.name);
	const char *role = self ? self->role : "";
	FILE *to = buffer_begin(&samples);
	fprintf(to, "supervisor_node_info{node=\"%s\",role=\"%s\",version=\"%s\"} 1\n",
		view.node.name, role, supervisor_version);
	fprintf(to, "supervisor_node_ready %d\n", view.node.ready);
	fprintf(to, "supervisor_node_uptime_seconds %.3f\n", (double)view.node.up_ms / 1000);
	print_services(to, &view);
	print_cluster(to, &view);
	if (strcmp(role, "php") == 0)
		print_workers(to, cluster);
	buffer_end(&samples);
	catalog_print(out, samples.text);
	return true;
}

/* Every request gets the same response, so only its end is looked for. */
static int serve(void *owner, int fd, size_t others)
{
	static struct buffer body;
	struct worker_context context;
	char request[8192] = "";

	(void)owner;
	if (others >= CLIENTS_MAX)
		return 1;
	alarm(CLIENT_S);
	for (size_t used = 0; !strstr(request, "\r\n\r\n");) {
		const ssize_t n = socket_receive(fd, request + used, sizeof(request) - 1 - used);
		if (n <= 0)
			return 1;
		used += (size_t)n;
	}
	worker_load(&context);
	const bool good = print_metrics(buffer_begin(&body), NULL, context.cluster);
	buffer_end(&body);
	dprintf(fd,
		"HTTP/1.1 %s\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: "
		"%zu\r\nConnection: close\r\n\r\n",
		good ? "200 OK" : "503 Service Unavailable", body.size);
	return !socket_send_all(fd, body.text, body.size);
}

int metrics_worker(int argc, char **argv)
{
	(void)argc;
	(void)argv;
	clients_serve(serve, NULL);
}

int cmd_metrics(int argc, char **argv)
{
	static struct arena arena;
	static struct buffer text;
	struct client_options options;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	if (!print_metrics(buffer_begin(&text), options.run_dir,
			   current_cluster(&arena, options.run_dir)))
		return EXIT_NO;
	buffer_end(&text);
	answer_text(text.text);
	return EXIT_FINE;
}
