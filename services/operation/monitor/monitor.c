/* Worker `@monitor`: records this node's events, and sends its report to the collectors. */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/operation/monitor/feature.h"
#include "services/operation/monitor/observe.h"
#include "services/operation/monitor/report.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/worker/worker.h"

#define LOOK_MS	   2000
#define SILENCE_MS 20000

struct connection {
	int fd; /* 0: none */
	in_addr_t address;
	uint64_t boot_id, due_ms;
	char *report; /* on its way; NULL: none is */
	size_t sent;
};

struct monitor {
	struct worker_context context;
	struct view view;
	struct observer observer;
	struct buffer report;
	struct connection connection[CLUSTER_NODES_MAX];
};

static void hang_up(struct connection *connection)
{
	if (connection->fd > 0)
		close(connection->fd);
	free(connection->report);
	*connection = (struct connection){0};
}

static void dial(struct connection *connection, const struct cluster_node *self, in_addr_t address,
		 uint64_t boot_id)
{
	const struct sockaddr_in to = socket_address(address, REPORT_PORT);
	const int fd = socket_reserved(self->address.address.s_addr, SOCK_NONBLOCK);

	*connection = (struct connection){.fd = fd, .address = address, .boot_id = boot_id};
	if (fd < 0 ||
	    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){SILENCE_MS}, sizeof(int)) < 0 ||
	    (connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0 && errno != EINPROGRESS))
		hang_up(connection);
}

/* Never waits: the rest goes in the next round. */
static void send_report(struct connection *connection, const char *report)
{
	if (!connection->report && loop_now_ms() >= connection->due_ms) {
		connection->report = allocated(strndup(report, REPORT_BYTES - 1));
		connection->sent = 0;
		connection->due_ms = loop_now_ms() + REPORT_REPEAT_MS;
	}
	if (!connection->report)
		return;
	const size_t bytes = strlen(connection->report) + 1;
	const ssize_t n = send(connection->fd, connection->report + connection->sent,
			       bytes - connection->sent, MSG_NOSIGNAL);
	if (n < 0 && errno != EAGAIN) {
		hang_up(connection);
	} else if (n > 0 && (connection->sent += (size_t)n) == bytes) {
		free(connection->report);
		connection->report = NULL;
	}
}

static bool collects(const struct cluster *cluster, const struct cluster_node *node)
{
	return strcmp(node->role, "data") == 0 ||
	       (strcmp(node->role, "web") == 0 && monitor_settings(cluster)->web_collects);
}

static void run_round(struct monitor *monitor)
{
	const struct cluster *cluster = monitor->context.cluster;
	struct view now = {0};

	if (!view_load(&now, NULL, VIEW_ALL)) {
		arena_free(&now.arena);
		return;
	}
	observe(&monitor->observer, &monitor->view, &now);
	report_print(buffer_begin(&monitor->report), &now, cluster);
	const bool changed = buffer_end(&monitor->report);
	arena_free(&monitor->view.arena);
	monitor->view = now;
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct control_member *member = view_member(&now, cluster->node[i].name);
		const in_addr_t address = cluster->node[i].address.address.s_addr;
		const bool wanted = collects(cluster, &cluster->node[i]) && view_is_up(member);
		struct connection *connection = &monitor->connection[i];
		if (!wanted || connection->address != address ||
		    connection->boot_id != member->view.said.boot_id)
			hang_up(connection);
		if (wanted && !connection->fd)
			dial(connection, monitor->context.self, address, member->view.said.boot_id);
		if (changed)
			connection->due_ms = 0;
		if (connection->fd)
			send_report(connection, monitor->report.text);
	}
}

int monitor_worker(int argc, char **argv)
{
	static struct monitor monitor;

	(void)argc;
	(void)argv;
	worker_load(&monitor.context);
	const int signals = worker_signals();
	if (signals < 0)
		return 1;
	run_round(&monitor); /* before the node can be ready, so that this is seen */
	worker_ready();
	/* The round after the order to stop reports the command that has caused it. */
	for (enum worker_order order = WORKER_NO_ORDER; order != WORKER_STOP; run_round(&monitor))
		order = worker_wait(&monitor.context, signals, LOOK_MS);
	return 0;
}
