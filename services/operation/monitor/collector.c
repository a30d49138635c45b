/* Worker `@collector`: stores the nodes' reports (report.h), and parses none of them. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/operation/monitor/feature.h"
#include "services/operation/monitor/report.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/worker/worker.h"

enum { LISTENER, SIGNALS, SENDERS };

struct sender {
	char name[NAME_BYTES];
	char *text;
	size_t used;
};

/* One connection for each node. */
struct collector {
	struct worker_context context;
	struct sender sender[CLUSTER_NODES_MAX];
	struct pollfd wait[SENDERS + CLUSTER_NODES_MAX];
};

static void store(const char *node, const char *report)
{
	char path[sizeof(REPORTS) + NAME_BYTES], before[sizeof(path) + 8], boot[32];

	snprintf(path, sizeof(path), REPORTS "/%s", node);
	snprintf(before, sizeof(before), "%s~before", path);
	/* Its last events may not be in the history yet. */
	if (small_file_read(AT_FDCWD, path, boot, sizeof(boot)) > 0 &&
	    strncmp(boot, "boot 0\n", 7) != 0 && strncmp(boot, report, strcspn(boot, "\n")) != 0)
		rename(path, before);
	replace_or_warn(path, report, strlen(report),
			&(struct replace_options){.draft = REPORTS "/~new", .mode = 0640});
}

/* False: the connection has ended, or the report is too large. */
static bool receive(struct sender *sender, int fd)
{
	const ssize_t n = read(fd, sender->text + sender->used, REPORT_BYTES - sender->used);

	if (n <= 0)
		return n < 0 && errno == EAGAIN;
	sender->used += (size_t)n;
	const char *end = memrchr(sender->text, '\0', sender->used);
	if (end) {
		const char *earlier = memrchr(sender->text, '\0', (size_t)(end - sender->text));
		store(sender->name, earlier ? earlier + 1 : sender->text);
		sender->used -= (size_t)(end + 1 - sender->text);
		memmove(sender->text, end + 1, sender->used);
	}
	return sender->used < REPORT_BYTES;
}

static void replace_connection(struct collector *collector, size_t index, int fd)
{
	struct pollfd *wait = &collector->wait[SENDERS + index];
	struct sender *sender = &collector->sender[index];

	if (sender->text)
		close(wait->fd);
	free(sender->text);
	*wait = (struct pollfd){.fd = fd, .events = POLLIN};
	sender->used = 0;
	sender->text = fd < 0 ? NULL : allocated(malloc(REPORT_BYTES));
}

static void admit(struct collector *collector)
{
	const struct cluster *cluster = collector->context.cluster;
	struct sockaddr_in from = {0};
	const int fd = accept4(STDIN_FILENO, (struct sockaddr *)&from, &(socklen_t){sizeof(from)},
			       SOCK_NONBLOCK);

	if (fd < 0)
		return;
	for (size_t i = 0; ntohs(from.sin_port) < IPPORT_RESERVED && i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (node->address.address.s_addr == from.sin_addr.s_addr && node->key_count > 0) {
			replace_connection(collector, i, fd);
			memcpy(collector->sender[i].name, node->name, NAME_BYTES);
			return;
		}
	}
	close(fd);
}

int collector_worker(int argc, char **argv)
{
	static struct collector collector;
	struct pollfd *wait = collector.wait;

	(void)argc;
	(void)argv;
	worker_load_only(&collector.context, NULL);
	const size_t count = collector.context.cluster->node_count;
	wait[LISTENER] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
	wait[SIGNALS] = (struct pollfd){.fd = worker_stop_signals(), .events = POLLIN};
	for (size_t i = 0; i < count; i++)
		replace_connection(&collector, i, -1);
	while (!wait[SIGNALS].revents) {
		poll(wait, SENDERS + count, -1);
		for (size_t i = 0; i < count; i++)
			if (wait[SENDERS + i].revents &&
			    !receive(&collector.sender[i], wait[SENDERS + i].fd))
				replace_connection(&collector, i, -1);
		if (wait[LISTENER].revents)
			admit(&collector);
	}
	return 0;
}
