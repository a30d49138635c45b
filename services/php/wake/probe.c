#include "services/php/wake/probe.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/php/processes/process.h"
#include "services/php/wake/steer.h"
#include "src/base/fastcgi_call.h"
#include "src/base/subprocess.h"

#define PATIENCE_S 5 /* without a response, all workers are busy */
#define STATE	   "\"state\":\""

/*
 * The page's sum of active workers can be too low, so this counts their states. An operator's own
 * fpm.conf.in may have no status page. The site can forge the response: it is only searched.
 */
static size_t count_busy(int fd)
{
	static char response[1 << 20];
	const struct fastcgi_call call = {.script = "/.status", .query = "json&full"};
	FILE *to = fmemopen(response, sizeof(response) - 1, "w");
	size_t busy = 0;

	if (!to)
		return SIZE_MAX;
	if (fastcgi_ask(fd, &call))
		fastcgi_answer(fd, "php-fpm's status", to, NULL);
	fclose(to);
	for (const char *at = response; (at = strstr(at, STATE)); at++)
		busy += strncmp(at + strlen(STATE), "Idle", 4) != 0;
	return busy;
}

static bool is_idle(const struct sockaddr_in *server)
{
	const struct sockaddr_in own = {.sin_family = AF_INET,
					.sin_port = htons(STEER_UNSEEN),
					.sin_addr = {htonl(INADDR_LOOPBACK)}};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) < 0 ||
	    bind(fd, (const struct sockaddr *)&own, sizeof(own)) < 0 ||
	    connect(fd, (const struct sockaddr *)server, sizeof(*server)) < 0)
		return errno == ECONNREFUSED;
	/* The next probe needs the same pair of ports, so no TIME_WAIT may remain. */
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
		   sizeof(struct linger));
	return count_busy(fd) <= 1; /* with this request */
}

/*
 * As php-fpm itself ends an idle worker: one that has just accepted a request finishes it. The master
 * is the oldest process. What a page has left behind is no child of it.
 */
static void replace_workers(int cgroup)
{
	struct arena arena = {0};
	const struct processes all = processes_read(&arena, cgroup);
	const struct process *const end = all.all + all.count, *master = NULL;

	for (const struct process *p = all.all; p < end; p++)
		if (!processes_find(&all, p->parent) && (!master || p->start_ms < master->start_ms))
			master = p;
	for (const struct process *p = all.all; master && p < end; p++)
		if (p->parent == master->pid)
			kill(p->pid, SIGQUIT);
	arena_free(&arena);
}

pid_t probe_start(const struct sockaddr_in *server, int cgroup)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (pid != 0)
		return pid;
	const bool renews = cgroup >= 0 && dup2(cgroup, STDIN_FILENO) >= 0;
	syscall(SYS_close_range, 3, ~0U, 0); /* the clients */
	alarm(PATIENCE_S);
	if (!is_idle(server))
		_exit(1);
	if (renews)
		replace_workers(STDIN_FILENO);
	_exit(0);
}
