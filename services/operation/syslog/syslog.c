/*
 * Worker `@syslog HOST PORT`: sends the lines of the log files (src/log/store.h) as messages of
 * RFC 5424, with the octet counting of RFC 6587.
 *
 * The files are the only queue, so a slow server stops no service. Each file gets the same share of
 * a round, so one site's flood does not hold back the other logs.
 */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/syslog/feature.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/log/store.h"
#include "src/site/served.h"
#include "src/worker/worker.h"

#define LOOK_MS	      1000
#define RETRY_MS      5000
#define ALARM_MS      60000
#define TIMEOUT_S     30
#define PORTION_BYTES 16384
#define SUFFIX	      ".log"

struct source {
	struct source *next;
	char service[NAME_MAX + 1];
	int fd;
	off_t sent;
};

struct forwarder {
	const char *node;
	DIR *logs;
	struct source *sources;
	int server;
};

static int dial(const char *host, const char *port)
{
	const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
	struct addrinfo *found = NULL;
	int fd = -1;

	if (getaddrinfo(host, port, &hints, &found) != 0)
		return -1;
	for (const struct addrinfo *at = found; at && fd < 0; at = at->ai_next) {
		const struct sockaddr_in *address = (const void *)at->ai_addr;
		fd = socket_connect_tcp(address->sin_addr, ntohs(address->sin_port), TIMEOUT_S);
	}
	freeaddrinfo(found);
	if (fd >= 0)
		setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){TIMEOUT_S * 1000},
			   sizeof(int));
	return fd;
}

static struct source *source_of(struct forwarder *forwarder, const char *file, size_t length)
{
	struct source *source = forwarder->sources;

	while (source && (strncmp(source->service, file, length) != 0 || source->service[length]))
		source = source->next;
	if (source)
		return source;
	source = allocated(malloc(sizeof(*source)));
	*source = (struct source){.next = forwarder->sources, .fd = -1};
	memcpy(source->service, file, length);
	return forwarder->sources = source;
}

/* Returns how many bytes of the file it has sent; -1: the connection has failed. */
static ssize_t send_portion(const struct forwarder *forwarder, struct source *source)
{
	static struct buffer frames;
	char text[PORTION_BYTES], message[2 * STORE_LINE_BYTES];
	const ssize_t n = pread(source->fd, text, sizeof(text), source->sent);
	char *line = text;

	if (n <= 0)
		return 0;
	FILE *to = buffer_begin(&frames);
	for (char *end = NULL; (end = memchr(line, '\n', (size_t)(text + n - line)));
	     line = end + 1) {
		*end = '\0';
		const int stamp = (int)strcspn(line, " ");
		/* 30 is daemon.info. */
		snprintf(message, sizeof(message), "<30>1 %.*s %s %.48s - - -%.2200s", stamp, line,
			 forwarder->node, source->service, line + stamp);
		fprintf(to, "%zu %s", strlen(message), message);
	}
	buffer_end(&frames);
	if (!socket_send_all(forwarder->server, frames.text, frames.size))
		return -1;
	source->sent += line - text;
	return line - text;
}

/* A file that was rotated is read to its end first. */
static ssize_t forward(const struct forwarder *forwarder, struct source *source,
		       const struct dirent *entry)
{
	const ssize_t sent = send_portion(forwarder, source);
	char older[NAME_MAX + 3];
	struct stat st = {0};

	if (sent != 0 || (fstat(source->fd, &st) == 0 && st.st_ino == entry->d_ino))
		return sent;
	if (source->fd >= 0)
		close(source->fd);
	/* If ours is gone, the older file is newer than ours. */
	snprintf(older, sizeof(older), "%s.1", entry->d_name);
	source->fd = st.st_nlink == 0 ? served_open(dirfd(forwarder->logs), older, 0) : -1;
	if (source->fd < 0)
		source->fd = served_open(dirfd(forwarder->logs), entry->d_name, 0);
	source->sent = 0;
	return send_portion(forwarder, source);
}

/* Until the connection ends. A server sends nothing, so anything to read is its end. */
static void follow(struct forwarder *forwarder)
{
	struct pollfd end = {.fd = forwarder->server, .events = POLLIN};

	for (int ms = 0; poll(&end, 1, ms) <= 0;) {
		ms = LOOK_MS;
		rewinddir(forwarder->logs);
		for (const struct dirent *entry = NULL; (entry = readdir(forwarder->logs));) {
			const char *suffix = strrchr(entry->d_name, '.');
			if (!suffix || strcmp(suffix, SUFFIX) != 0)
				continue;
			const ssize_t sent = forward(forwarder,
						     source_of(forwarder, entry->d_name,
							       (size_t)(suffix - entry->d_name)),
						     entry);
			if (sent < 0)
				return;
			ms = sent > PORTION_BYTES / 2 ? 0 : ms;
		}
	}
}

int syslog_worker(int argc, char **argv)
{
	static struct forwarder forwarder;
	const char *run = getenv("SUPERVISOR_RUN");

	forwarder.node = getenv("SUPERVISOR_NODE");
	if (argc != 3 || !run || !forwarder.node)
		return worker_usage("expected HOST PORT");
	if (chdir(run) < 0 || !(forwarder.logs = opendir("log")))
		fatal("open %s/log", run);
	for (uint64_t good_ms = loop_now_ms();; poll(NULL, 0, RETRY_MS)) {
		forwarder.server = dial(argv[1], argv[2]);
		if (forwarder.server >= 0) {
			worker_alarm("", false);
			follow(&forwarder);
			close(forwarder.server);
			good_ms = loop_now_ms();
		} else if (loop_now_ms() - good_ms >= ALARM_MS) {
			worker_alarm("syslog: the server cannot be reached", false);
		}
	}
}
