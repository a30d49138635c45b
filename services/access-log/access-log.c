/*
 * The access log of a site, on its way from the web server to where it is kept:
 *
 *   supervisor worker access-log FILE ROOT SCRIPT PORT ADDRESS…
 *
 * lighttpd writes FILE, in memory: a web node has no disk, mounts the shares read-only,
 * and must not wait for a file server with each line. This passes the lines on, some seconds later
 * and many at once, to a PHP worker of the site at one of the addresses, which adds them to the
 * site's own log in its share (image/root/php/usr/share/supervisor/access-log.php); and to our own
 * log. What was passed on is taken out of the file as a hole, so that lighttpd can go on writing
 * behind it, and a successor of this process finds where to go on.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "src/base/fastcgi_call.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

#define COLLECT_MS    5000
#define RETRY_MS      10000
#define PATIENCE_S    10
#define AT_ONCE	      (256 * 1024)
#define BACKLOG_MAX   (4 * 1024 * 1024) /* while nobody takes it */
#define ADDRESSES_MAX 128

struct access_log {
	const char *root, *script;
	int fd;
	uint16_t port;
	struct in_addr address[ADDRESSES_MAX];
	size_t addresses;
};

static void forget(const struct access_log *log, off_t end)
{
	if (fallocate(log->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, end) < 0)
		log_warn("make room");
}

static int connect_to(struct in_addr address, uint16_t port)
{
	const struct sockaddr_in target = {
		.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = address};
	const struct timeval patience = {.tv_sec = PATIENCE_S};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0 &&
	    connect(fd, (const struct sockaddr *)&target, sizeof(target)) == 0)
		return fd;
	close(fd);
	return -1;
}

/* False: nobody has taken them. */
static bool pass_on(const struct access_log *log, const char *lines, size_t bytes)
{
	const struct fastcgi_call call = {.script = log->script,
					  .query = "",
					  .root = log->root,
					  .body = lines,
					  .body_bytes = bytes};

	for (size_t i = 0; i < log->addresses; i++) {
		int fd = connect_to(log->address[i], log->port);
		if (fd < 0)
			continue;
		const int status =
			fastcgi_ask(fd, &call) ? fastcgi_answer(fd, log->root, NULL, NULL) : 0;
		close(fd);
		if (status != 0 && status != 200)
			log_warnx("the site's log takes no lines: status %d", status);
		return status == 200;
	}
	return false;
}

/*
 * Passes on one portion of whole lines. 1: there were more than that; 0: no more; -1: nobody takes
 * it. What comes meanwhile is not more: on a site that always has visitors there would be no end,
 * and each portion keeps a PHP worker and waits for both disks.
 */
static int next(const struct access_log *log)
{
	static char text[AT_ONCE];
	const off_t data = lseek(log->fd, 0, SEEK_DATA);
	struct stat st;

	if (data < 0 || fstat(log->fd, &st) < 0)
		return 0;
	if (st.st_size - data > BACKLOG_MAX) {
		log_warnx("lines lost: nobody has taken them");
		forget(log, st.st_size - BACKLOG_MAX / 2);
		return 1;
	}
	const ssize_t n = pread(log->fd, text, sizeof(text), data);
	size_t begin = 0, end = n > 0 ? (size_t)n : 0;
	/* A hole begins and ends at pages; the rest of what was taken out reads as zeros. */
	while (begin < end && text[begin] == '\0')
		begin++;
	while (end > begin && text[end - 1] != '\n')
		end--;
	if (begin == end)
		return 0;
	if (!pass_on(log, text + begin, end - begin))
		return -1;
	if (write(STDOUT_FILENO, text + begin, end - begin) < 0)
		log_warn("our own log");
	forget(log, data + (off_t)end);
	return n == AT_ONCE;
}

/* True: told to stop. Returns also when the file changes, or after so long. */
static bool wait_for(int signals, int changes, int ms)
{
	struct pollfd wait[2] = {{.fd = signals, .events = POLLIN},
				 {.fd = changes, .events = POLLIN}};
	char events[1024];

	poll(wait, 2, ms);
	if (wait[1].revents != 0 && read(changes, events, sizeof(events)) < 0)
		log_warn("inotify");
	return wait[0].revents != 0;
}

/* Nothing wakes us while the site has no visitors. */
static void follow(const struct access_log *log, int signals, int changes)
{
	for (;;) {
		const int more = next(log);

		if (more > 0)
			continue;
		if (more < 0 ? wait_for(signals, -1, RETRY_MS)
			     : wait_for(signals, changes, -1) || wait_for(signals, -1, COLLECT_MS))
			break;
	}
	while (next(log) > 0)
		;
}

int access_log_worker(int argc, char **argv)
{
	static struct access_log log;
	char *end = NULL;
	const long port = argc > 5 ? strtol(argv[4], &end, 10) : 0;

	if (argc < 6 || *end || port < 1 || port > UINT16_MAX || argc - 5 > ADDRESSES_MAX) {
		log_warnx("usage: access-log FILE ROOT SCRIPT PORT ADDRESS…");
		return 2;
	}
	const char *path = argv[1];
	log.root = argv[2];
	log.script = argv[3];
	log.port = (uint16_t)port;
	for (int i = 5; i < argc; i++)
		if (inet_pton(AF_INET, argv[i], &log.address[log.addresses++]) != 1) {
			log_warnx("found \"%s\", expected an IPv4 address", argv[i]);
			return 2;
		}
	log.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
	const int changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (log.fd < 0 || changes < 0 || inotify_add_watch(changes, path, IN_MODIFY) < 0) {
		log_warn("open %s", path);
		return 1;
	}
	const int signals = worker_stop_signals();
	if (signals < 0)
		return 1;
	worker_ready();
	follow(&log, signals, changes);
	return 0;
}
