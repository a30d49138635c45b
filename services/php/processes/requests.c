#include "services/php/processes/requests.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/each.h"
#include "src/base/log.h"

#define TCP_OPEN       1
#define UNIX_OPEN      3
#define APACHE_SOCKETS " /run/php@" /* an accepted socket has the path of its listener */
#define DESCRIPTORS    32	    /* a worker accepts before a page opens anything */

static void add(struct requests *requests, struct connection connection)
{
	requests->all = allocated(
		arena_grow(requests->arena, requests->all, requests->count, sizeof(connection)));
	requests->all[requests->count++] = connection;
}

static void read_table(struct requests *requests, const char *path, bool tcp)
{
	FILE *table = fopen(path, "re");

	if (!table)
		fatal("open %s", path);
	FOR_EACH_LINE (line, table) {
		struct connection c = {0};
		unsigned state = 0;
		if (tcp ? sscanf(line.text, "%*s %*x:%lx %*s %x %*s %*s %*s %*s %*s %lu", &c.port,
				 &state, &c.inode) == 3 &&
				    state == TCP_OPEN
			: sscanf(line.text, "%*s %*s %*s %*s %*s %x %lu", &state, &c.inode) == 2 &&
				    state == UNIX_OPEN && strstr(line.text, APACHE_SOCKETS))
			add(requests, c);
	}
}

/* The child of the service's first process that it descends from. NULL: its parent has left it. */
static const struct process *worker_of(const struct processes *pages, const struct process *process)
{
	const struct process *first = process;

	for (size_t i = 0; i < pages->count; i++)
		if (pages->all[i].start_ms < first->start_ms ||
		    (pages->all[i].start_ms == first->start_ms && pages->all[i].pid < first->pid))
			first = &pages->all[i];
	for (size_t steps = 0; process && steps < pages->count; steps++) {
		if (process == first || process->parent == first->pid)
			return process;
		process = processes_find(pages, process->parent);
	}
	return NULL;
}

/* 0: it is no socket. */
static unsigned long socket_inode(pid_t pid, int fd)
{
	static const char prefix[] = "socket:[";
	char path[64], link[64] = "";

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", pid, fd);
	return readlink(path, link, sizeof(link) - 1) > 0 &&
			       strncmp(link, prefix, strlen(prefix)) == 0
		       ? strtoul(link + strlen(prefix), NULL, 10)
		       : 0;
}

unsigned long requests_find(struct requests *requests, const struct cluster_share *site,
			    const struct processes *pages, const struct process *process)
{
	const struct process *worker = worker_of(pages, process);
	bool any = false;

	if (!worker)
		return 0;
	if (!requests->is_read) {
		read_table(requests, "/proc/net/tcp", true);
		read_table(requests, "/proc/net/unix", false);
		requests->is_read = true;
	}
	/* A Unix socket's state does not show that its peer has closed it. */
	for (size_t i = 0; i < requests->count; i++)
		any |= requests->all[i].port == site->port;
	for (int fd = 0; any && fd < DESCRIPTORS; fd++) {
		const unsigned long inode = socket_inode(worker->pid, fd);
		for (size_t i = 0; inode && i < requests->count; i++)
			if (requests->all[i].inode == inode &&
			    (requests->all[i].port == site->port || requests->all[i].port == 0))
				return inode;
	}
	return 0;
}
