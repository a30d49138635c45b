/* Worker `@access-log-store DIRECTORY`, and its client. The site may have put anything into its
 * folder of logs. */
#include "services/web/access-log/access-log-store.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "services/web/access-log/archive.h"
#include "services/web/access-log/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/site/budget.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/worker/worker.h"

#define PORT	     498
#define LISTENER     3
#define CONNECT_S    2
#define PATIENCE_S   20
#define CHILDREN_MAX 32
#define NAMES_MAX    1000 /* that are looked at in the folder */
#define DELETE_MS    3600000
#define RECALL_MS    100
#define RECALL_TRIES 20

struct head {
	char site[NAME_BYTES];
	uint32_t bytes;
};
static_assert(sizeof(struct head) == 36, "the format of access-log-store.h");

static enum store_result send_to(struct in_addr node, const struct head *head, const char *lines)
{
	const int fd = socket_connect_tcp(node, PORT, CONNECT_S);
	const struct timeval patience = {.tv_sec = PATIENCE_S};
	char response = 0;

	if (fd < 0)
		return errno == ECONNREFUSED ? STORE_ABSENT : STORE_ELSEWHERE;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	if (socket_send_all(fd, head, sizeof(*head)) &&
	    socket_send_all(fd, lines, ntohl(head->bytes)))
		(void)socket_receive(fd, &response, 1);
	close(fd);
	if (response == STORE_ELSEWHERE)
		return STORE_ELSEWHERE;
	return response == STORE_DONE ? STORE_DONE : STORE_FAILED;
}

enum store_result access_log_store(const struct in_addr *node, size_t nodes, const char *site,
				   const char *lines, size_t bytes)
{
	struct head head = {.bytes = htonl((uint32_t)bytes)};
	bool absent = nodes == 0;

	snprintf(head.site, sizeof(head.site), "%s", site);
	for (size_t i = 0; i < nodes; i++) {
		const enum store_result result = send_to(node[i], &head, lines);
		if (result == STORE_DONE || result == STORE_FAILED)
			return result;
		absent |= result == STORE_ABSENT;
	}
	return absent ? STORE_ABSENT : STORE_ELSEWHERE;
}

struct file_name {
	char text[32];
};

static struct file_name log_of_day(time_t when)
{
	struct file_name name;

	strftime(name.text, sizeof(name.text), "access-%F.log", gmtime(&when));
	return name;
}

static int delete_if_old(void *seen, int folder, const char *name, int depth)
{
	(void)depth;
	if (fnmatch("access-2*-*-*.log*", name, 0) == 0 &&
	    strcmp(name, log_of_day(time(NULL) - ARCHIVE_DAYS * DAY_S).text) < 0)
		unlinkat(folder, name, 0);
	return ++*(unsigned *)seen == NAMES_MAX;
}

/* EAGAIN: nfsd recalls the delegation of a client that has read the file. */
static int open_log(int folder, const char *name, uid_t user)
{
	struct stat st;

	if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !budget_has(&st, user))
		served_set_aside(folder, name, &st);
	for (int tries = 1;; tries++) {
		const int fd = openat(folder, name,
				      O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK,
				      BUDGET_MODE);
		if (fd >= 0 || errno != EAGAIN || tries == RECALL_TRIES)
			return fd;
		poll(NULL, 0, RECALL_MS);
	}
}

static bool is_named(void *wanted, const char *name)
{
	return strcmp(name, wanted) == 0;
}

/*
 * The owner's copy. The process ends afterwards. It changes its user so that the folder and the file
 * have their owners from the start. False with errno; EFBIG: today's log alone fills the budget.
 */
static bool append(int root, const struct cluster_share *site, const char *lines, size_t bytes)
{
	struct file_name today = log_of_day(time(NULL));
	struct stat st;

	if (setgroups(0, NULL) < 0 || setgid(site->user) < 0 || setuid(site->user) < 0)
		return false;
	const int top = tree_open(root, site->name);
	if (top < 0 || (mkdirat(top, LOGS, 0750) < 0 && errno != EEXIST))
		return false;
	const int folder = tree_open(top, LOGS);
	if (folder < 0 || setuid(budget_user(site->user)) < 0)
		return false;
	tree_walk(folder, 0, &(unsigned){0}, delete_if_old);
	const uint64_t most = budget_of(folder) - bytes;
	if (budget_trim(folder, site->user, most, is_named, today.text) > most) {
		errno = EFBIG;
		return false;
	}
	const int fd = open_log(folder, today.text, site->user);
	if (fd < 0 || fstat(fd, &st) < 0)
		return false;
	const bool ours = budget_has(&st, site->user);
	errno = ours ? ENOSPC : EINVAL; /* a short write sets none */
	return ours && write(fd, lines, bytes) == (ssize_t)bytes && fsync(fd) == 0;
}

/* A site can make the owner's copy fail. That must not hold up the operator's. */
static bool store(int root, const struct cluster_share *site, const char *lines, size_t bytes)
{
	const int archive = archive_append(root, site->name, lines, bytes);
	bool stored = false;

	if (archive < 0 && errno != EFBIG)
		log_warn("%s: write into " ARCHIVE, site->name);
	if (!site->suspended && !quarantine_has(site->name)) {
		stored = append(root, site, lines, bytes);
		if (!stored && errno != EFBIG)
			log_warn("%s: write into " LOGS, site->name);
	}
	return (archive >= 0 && fsync(archive) == 0) || stored;
}

static enum store_result serve(int client, const struct cluster *cluster, const char *directory)
{
	static char lines[STORE_BYTES_MAX];
	struct head head;

	if (socket_receive_all(client, &head, sizeof(head)) <= 0 || head.site[NAME_BYTES - 1] ||
	    ntohl(head.bytes) > sizeof(lines) ||
	    socket_receive_all(client, lines, ntohl(head.bytes)) <= 0)
		return STORE_FAILED;
	const struct cluster_share *site = cluster_find_share(cluster, head.site);
	/* A restore is short, and the owner's copy gets the lines after it. */
	if (!site || site->suspended == SITE_RESTORING || !serving_is(site->address->name, NULL))
		return STORE_ELSEWHERE;
	const int root = tree_open_path(directory);
	return root >= 0 && store(root, site, lines, ntohl(head.bytes)) ? STORE_DONE : STORE_FAILED;
}

static int delete_old(const void *directory)
{
	archive_delete_old(tree_open_path(directory));
	return 0;
}

/* Whether a child was started. */
static bool accept_client(const struct cluster *cluster, const char *directory)
{
	const int client = accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC);

	if (client < 0)
		return false;
	const pid_t pid = subprocess_fork(SUBPROCESS_UNBLOCK);
	if (pid == 0) {
		alarm(PATIENCE_S);
		const char response = (char)serve(client, cluster, directory);
		_exit(!socket_send_all(client, &response, 1));
	}
	if (pid < 0)
		log_warn("fork");
	close(client);
	return pid > 0;
}

int access_log_store_worker(int argc, char **argv)
{
	const int signals = worker_signals();
	struct worker_context context;
	size_t children = 0;
	uint64_t delete_ms = 0;

	if (argc != 2 || signals < 0 || fcntl(LISTENER, F_SETFL, O_NONBLOCK) < 0)
		return worker_usage("expected DIRECTORY, and a socket");
	worker_load(&context);
	worker_hear_ends();
	worker_ready();
	while (worker_wait(&context, signals, 0) != WORKER_STOP) {
		if (children < CHILDREN_MAX)
			children += accept_client(context.cluster, argv[1]);
		if (loop_now_ms() >= delete_ms) {
			children += subprocess_call(delete_old, argv[1]) > 0;
			delete_ms = loop_now_ms() + DELETE_MS;
		}
		while (waitpid(-1, NULL, children < CHILDREN_MAX ? WNOHANG : 0) > 0)
			children--;
		poll((struct pollfd[]){{signals, POLLIN, 0}, {LISTENER, POLLIN, 0}}, 2, DELETE_MS);
	}
	return 0;
}
