/*
 * Worker `@site-logs LOGS OWN-ADDRESS ADDRESS…`: `ssh SITE@HOST logs`. Each php node has only its own
 * part of a site's errors. A client sends the site's name and gets lines: the login shell gets those
 * of all nodes in the order of time, and another node gets this one's.
 */
#include <arpa/inet.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/ssh/feature.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

enum { DOOR = 3, NODES = 4 }; /* the listening sockets */

#define PORT	    496
#define PATIENCE_S  5
#define CLIENT_S    60
#define STAMP_BYTES 24

struct log {
	struct arena arena;
	size_t count;
	struct entry {
		const char *text;
		size_t number;
	} *entry;
};

static void add_lines(struct log *log, FILE *from)
{
	char line[4096];

	while (from && fgets(line, sizeof(line), from)) {
		log->entry = arena_grow(&log->arena, log->entry, log->count, sizeof(*log->entry));
		const char *text = arena_strndup(&log->arena, line, strlen(line));
		if (!log->entry || !text)
			fatal("read a log");
		log->entry[log->count] = (struct entry){text, log->count};
		log->count += !strstr(
			line, "failed to notify start to systemd"); /* php-fpm, at each start */
	}
	if (from)
		fclose(from);
}

static FILE *ask_node(const char *own, const char *address, const char *site)
{
	const struct sockaddr_in to = socket_address(inet_addr(address), PORT);
	const struct timeval patience = {.tv_sec = PATIENCE_S};
	const int fd = socket_reserved(inet_addr(own), 0);

	if (fd < 0)
		return NULL;
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	if (connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
	    socket_send_all(fd, site, NAME_BYTES))
		return fdopen(fd, "r");
	close(fd);
	return NULL;
}

static int by_time(const void *a, const void *b)
{
	const struct entry *one = a, *other = b;
	const int order = strncmp(one->text, other->text, STAMP_BYTES);

	return order ? order : one->number < other->number ? -1 : 1;
}

static void serve(int client, bool of_all, char **argv)
{
	static const char *const services[] = {"apache", "php-cgi", "cron"};
	static struct log log;
	char site[NAME_BYTES + 1] = "", path[PATH_MAX];

	alarm(CLIENT_S);
	if (socket_receive_all(client, site, NAME_BYTES) != 1 || !is_name(site))
		return;
	for (size_t i = 0; !of_all && i < 2 * sizeof(services) / sizeof(*services); i++) {
		snprintf(path, sizeof(path), "%s/%s@%s.log%s", argv[1], services[i / 2], site,
			 i % 2 ? "" : ".1");
		add_lines(&log, fopen(path, "re"));
	}
	for (char **address = argv + 3; of_all && *address; address++) {
		FILE *from = ask_node(argv[2], *address, site);
		if (!from)
			dprintf(client,
				"(one server does not respond, and its lines are missing)\n");
		add_lines(&log, from);
	}
	if (log.count > 0)
		qsort(log.entry, log.count, sizeof(*log.entry), by_time);
	for (size_t i = 0; i < log.count; i++)
		if (!socket_send_all(client, log.entry[i].text, strlen(log.entry[i].text)))
			break;
}

int site_logs_worker(int argc, char **argv)
{
	struct pollfd wait[] = {{DOOR, POLLIN, 0}, {NODES, POLLIN, 0}};

	if (argc < 4)
		return worker_usage("expected LOGS OWN-ADDRESS ADDRESS…");
	signal(SIGCHLD, SIG_IGN);
	while (poll(wait, 2, -1) > 0) {
		struct sockaddr_in from = {0};
		const bool of_all = wait[0].revents;
		const int client = accept4(of_all ? DOOR : NODES, (struct sockaddr *)&from,
					   &(socklen_t){sizeof(from)}, SOCK_CLOEXEC);
		if (client < 0)
			continue;
		if ((of_all || ntohs(from.sin_port) < IPPORT_RESERVED) && subprocess_fork(0) == 0) {
			serve(client, of_all, argv);
			_exit(0);
		}
		close(client);
	}
	fatal("poll");
}
