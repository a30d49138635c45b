#include "services/php/wake/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/php/processes/process.h"
#include "services/php/wake/steer.h"
#include "src/base/fastcgi_call.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/process/cgroup.h"

#define PATIENCE_S 5   /* without a response, all workers are busy */
#define RENEWAL_MS 500 /* for the new workers to start */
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
	const struct sockaddr_in own = socket_address(htonl(INADDR_LOOPBACK), STEER_UNSEEN);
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

static int open_cgroup(const char *site, const char *service)
{
	char path[CGROUP_NAME_BYTES];

	snprintf(path, sizeof(path), CGROUP_SLICE "%s/%s%s", site, service, service[0] ? site : "");
	return openat(STDIN_FILENO, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/*
 * As php-fpm itself ends an idle worker: one that has just accepted a request finishes it. The
 * master is the oldest process. False: there are other processes too, which a page has left behind.
 */
static bool replace_workers(const char *site)
{
	struct arena arena = {0};
	const struct processes all = processes_read(&arena, open_cgroup(site, "php-cgi@"));
	const struct process *const end = all.all + all.count, *master = NULL;
	size_t workers = 0;

	for (const struct process *p = all.all; p < end; p++)
		if (!processes_find(&all, p->parent) && (!master || p->start_ms < master->start_ms))
			master = p;
	for (const struct process *p = all.all; master && p < end; p++)
		if (p->parent == master->pid) {
			kill(p->pid, SIGQUIT);
			workers++;
		}
	arena_free(&arena);
	return workers + 1 >= all.count;
}

static int carry_out(const struct probe_order *order)
{
	alarm(PATIENCE_S);
	if (order->server && !is_idle(order->server))
		return PROBE_BUSY;
	alarm(0);
	if (order->verdict == VERDICT_REST)
		return PROBE_DONE;
	const bool only_workers = replace_workers(order->site);
	if (order->verdict == VERDICT_RENEW)
		return PROBE_DONE;
	poll(NULL, 0, RENEWAL_MS);
	return only_workers && swap_out(open_cgroup(order->site, "")) ? PROBE_DONE
								      : PROBE_CANNOT_SLEEP;
}

pid_t probe_start(const struct probe_order *order)
{
	const pid_t pid = subprocess_fork(SUBPROCESS_TIED | SUBPROCESS_UNBLOCK);

	if (pid != 0)
		return pid;
	dup2(order->cgroups, STDIN_FILENO);
	syscall(SYS_close_range, 3, ~0U, 0); /* the clients */
	_exit(carry_out(order));
}
