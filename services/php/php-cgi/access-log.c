/*
 * The access log of a site, on its way from the web server to where it is kept:
 *
 *   supervisor worker access-log [--every=SECONDS] FILE ROOT SCRIPT PORT ADDRESS…
 *
 * lighttpd writes FILE, in memory: a web node has no disk, mounts the shares read-only,
 * and must not wait for a file server with each line. This shows the lines in our own log within
 * seconds, and passes them on to a PHP worker of the site at one of the addresses, which adds them
 * to the site's own log in its share (image/root/php/usr/share/supervisor/access-log.php).
 *
 * However few they are, that keeps a worker, asks the file server eight times and has both disks
 * flushed several times, for each site that has visitors. So it is done every half minute, and
 * sooner only with a full portion. What was passed on is taken out of the file as a hole, so that
 * lighttpd can go on writing behind it, and a successor of this process finds where to go on.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/full.h"
#include "src/base/fastcgi_call.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"
#include "services/php/php-cgi/access-log.h"
#include "src/worker/metrics.h"

#define EVERY	      "--every="
#define EVERY_S	      30
#define LOOK_MS	      5000
#define RETRY_MS      10000
#define PATIENCE_S    10
#define AT_ONCE	      (256 * 1024)
#define BACKLOG_MAX   (4 * 1024 * 1024) /* while nobody takes it */
#define BACKLOG_MIN   (64L * 1024)	/* while the file system, which is memory, is nearly full */
#define CUT_BYTES     4096		/* what is kept of a line that is longer than a portion */
#define LOST_ALARM_MS 600000

static void forget(const struct access_log *log, off_t end)
{
	if (fallocate(log->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, end) < 0)
		log_warn("make room");
}

/* Where the line that goes on at `from` has ended; 0: not by `until`. */
static off_t end_of_line(const struct access_log *log, off_t from, off_t until)
{
	char text[4096];

	for (ssize_t n = 0;
	     (n = pread(log->fd, text, (size_t)MIN(until - from, (off_t)sizeof(text)), from)) > 0;
	     from += n) {
		const char *end = memchr(text, '\n', (size_t)n);
		if (end)
			return from + (end - text) + 1;
	}
	return 0;
}

/* The lines that begin at `from` and end by `until`, as many as go at once. They are good until the
 * next call. */
static struct portion read_portion(const struct access_log *log, off_t from, off_t until,
				   struct traffic *traffic)
{
	static char text[AT_ONCE];
	const ssize_t n = pread(log->fd, text, (size_t)MIN(MAX(until - from, 0), AT_ONCE), from);
	size_t begin = 0, end = n > 0 ? (size_t)n : 0;

	/* A hole begins and ends at pages; the rest of what was taken out reads as zeros. */
	while (begin < end && text[begin] == '\0')
		begin++;
	while (end > begin && text[end - 1] != '\n')
		end--;
	const off_t long_end = end == begin && n == AT_ONCE ? end_of_line(log, from + n, until) : 0;
	if (long_end) {
		begin = MIN(begin, AT_ONCE - CUT_BYTES);
		end = begin + CUT_BYTES;
		text[end - 1] = '\n';
	}
	return (struct portion){
		.lines = text + begin,
		.bytes = traffic_take(traffic, text + begin, end - begin, time(NULL)),
		.end = long_end ? long_end : from + (off_t)end,
		.full = n == AT_ONCE};
}

static off_t backlog_max(const struct access_log *log)
{
	struct statvfs fs;

	return fstatvfs(log->fd, &fs) == 0 && fs.f_bavail * fs.f_frsize < 4 * (uint64_t)BACKLOG_MAX
		       ? BACKLOG_MIN
		       : BACKLOG_MAX;
}

struct portion access_log_look(struct access_log *log)
{
	off_t data = lseek(log->fd, 0, SEEK_DATA);
	struct stat st;

	if (data < 0 || fstat(log->fd, &st) < 0)
		return (struct portion){0};
	const off_t most = backlog_max(log);
	if (st.st_size - data > most) {
		log_warnx("%s: lines lost: nobody has taken them", log->site);
		log->lost_ms = loop_now_ms();
		data = end_of_line(log, st.st_size - most / 2, st.st_size);
		data = data ? data : st.st_size;
		forget(log, data);
	}
	for (;;) {
		const struct portion news =
			read_portion(log, MAX(data, log->shown), st.st_size, &log->traffic);

		if (news.bytes == 0)
			return read_portion(log, data, log->shown, NULL);
		if (write(STDOUT_FILENO, news.lines, news.bytes) < 0)
			log_warn("our own log");
		log->shown = news.end;
	}
}

/* False: nobody has taken them. */
static bool pass_on(const struct access_log *log, const struct portion *portion)
{
	const struct fastcgi_call call = {.script = log->script,
					  .query = "",
					  .root = log->root,
					  .body = portion->lines,
					  .body_bytes = portion->bytes};

	for (size_t i = 0; i < log->addresses; i++) {
		int fd = socket_connect_tcp(log->address[(log->first + i) % log->addresses],
					    log->port, PATIENCE_S);
		if (fd < 0)
			continue;
		const int status =
			fastcgi_ask(fd, &call) ? fastcgi_answer(fd, log->root, NULL, NULL) : 0;
		close(fd);
		if (status == 200)
			forget(log, portion->end);
		else if (status != 0)
			log_warnx("the site's log takes no lines: status %d", status);
		return status == 200;
	}
	return false;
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

const char *access_log_alarm(const struct access_log *log)
{
	static char errors[256], lost[256];
	const char *alarm = full_alarm(log->path, log->site, log->traffic.last_refusal);

	if (!alarm && traffic_only_errors(&log->traffic, time(NULL))) {
		snprintf(errors, sizeof(errors),
			 "errors: the pages of %s give only errors; see `log php-cgi@%s` on a php "
			 "node",
			 log->site, log->site);
		alarm = errors;
	}
	if (!alarm && log->lost_ms && loop_now_ms() < log->lost_ms + LOST_ALARM_MS) {
		snprintf(lost, sizeof(lost),
			 "access-log: lines of %s were lost, because its PHP did not store them in "
			 "time; check its quota and its load",
			 log->site);
		alarm = lost;
	}
	return alarm;
}

/* Returns whether there is an alarm. */
static bool publish(struct access_log *log)
{
	const char *alarm = access_log_alarm(log);

	traffic_print(&log->traffic, log->site, metrics_begin());
	metrics_publish();
	if (alarm != log->alarm)
		worker_alarm(alarm ? alarm : "", false);
	return (log->alarm = alarm);
}

/* Nothing wakes us while the site has no visitors. */
static void follow(struct access_log *log, int signals, int changes)
{
	uint64_t due_ms = 0;

	for (bool stop = false; !stop;) {
		const struct portion oldest = access_log_look(log);
		const uint64_t now_ms = loop_now_ms();
		const int rest_ms = publish(log) ? LOOK_MS : -1;

		if (oldest.bytes == 0)
			stop = wait_for(signals, changes, rest_ms) ||
			       wait_for(signals, -1, LOOK_MS);
		else if (!oldest.full && now_ms < due_ms)
			stop = wait_for(signals, -1, (int)MIN(due_ms - now_ms, LOOK_MS));
		else if (pass_on(log, &oldest))
			due_ms = loop_now_ms() + log->every_ms;
		else
			stop = wait_for(signals, -1, RETRY_MS);
	}
}

void access_log_pass_on_shown(const struct access_log *log)
{
	struct portion oldest;

	do
		oldest = read_portion(log, lseek(log->fd, 0, SEEK_DATA), log->shown, NULL);
	while (oldest.bytes > 0 && pass_on(log, &oldest) && oldest.full);
}

char **access_log_arguments(struct access_log *log, int argc, char **argv, int count)
{
	const bool given = argc > 1 && strncmp(argv[1], EVERY, strlen(EVERY)) == 0;
	int64_t every_s = EVERY_S;

	if (given && !number_in(argv[1] + strlen(EVERY), 1, UINT16_MAX, &every_s))
		return NULL;
	argc -= 1 + given;
	argv += 1 + given;
	if (argc <= count || argc - count > ADDRESSES_MAX)
		return NULL;
	log->script = argv[2];
	log->every_ms = (uint32_t)every_s * 1000;
	for (int i = count; i < argc; i++)
		if (inet_pton(AF_INET, argv[i], &log->address[log->addresses++]) != 1) {
			log_warnx("found \"%s\", expected an IPv4 address", argv[i]);
			return NULL;
		}
	return argv;
}

bool access_log_open(struct access_log *log, const char *path, const char *root)
{
	log->path = path;
	log->site = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	log->root = root;
	log->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
	if (log->fd < 0)
		log_warn("open %s", path);
	return log->fd >= 0;
}

int access_log_worker(int argc, char **argv)
{
	static struct access_log log;
	int64_t port;

	argv = access_log_arguments(&log, argc, argv, 4);
	if (!argv || !number_in(argv[3], 1, UINT16_MAX, &port)) {
		log_warnx("usage: access-log [" EVERY "SECONDS] FILE ROOT SCRIPT PORT ADDRESS…");
		return 2;
	}
	log.port = (uint16_t)port;
	if (!access_log_open(&log, argv[0], argv[1]))
		return 1;
	const int changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (changes < 0 || inotify_add_watch(changes, log.path, IN_MODIFY) < 0) {
		log_warn("watch %s", log.path);
		return 1;
	}
	const int signals = worker_stop_signals();
	if (signals < 0)
		return 1;
	worker_ready();
	follow(&log, signals, changes);
	access_log_look(&log);
	access_log_pass_on_shown(&log);
	return 0;
}
