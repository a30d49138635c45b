/*
 * lighttpd writes a site's log in memory: a web node has no disk, mounts the sites read-only, and
 * must not wait for a file server with each line. This shows the lines in our own log, and passes
 * them on to a data node (access-log-store.h). If none has that service, a PHP worker of the
 * site adds them to the owner's copy (image/root/php/usr/share/supervisor/access-log.php).
 *
 * What was passed on is taken out of the file as a hole, so that lighttpd can go on writing behind
 * it, and a successor of this process finds where to go on.
 */
#include "services/web/access-log/access-log.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/web/access-log/access-log-store.h"
#include "services/web/access-log/full.h"
#include "src/base/fastcgi_call.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/worker/alarms.h"

#define PATIENCE_S    10
#define AT_ONCE	      STORE_BYTES_MAX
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

static bool pass_to_php(const struct access_log *log, const struct portion *portion)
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
		if (status != 200 && status != 0)
			log_warnx("the site's log takes no lines: status %d", status);
		return status == 200;
	}
	return false;
}

/* False: nobody has taken them. */
static bool pass_on(const struct access_log *log, const struct portion *portion)
{
	const enum store_result result = access_log_store(log->store, log->stores, log->site,
							  portion->lines, portion->bytes);
	const bool taken =
		result == STORE_ABSENT ? pass_to_php(log, portion) : result == STORE_DONE;

	if (taken)
		forget(log, portion->end);
	return taken;
}

void access_log_add_alarms(const struct access_log *log)
{
	full_add_alarm(log->path, log->site, log->traffic.last_refusal);
	if (traffic_only_errors(&log->traffic, time(NULL)))
		alarm_add("errors", log->site,
			  "the pages of %s give only errors; `site show %s` has the last lines of "
			  "its logs php-cgi@ and apache@",
			  log->site, log->site);
	if (log->lost_ms && loop_now_ms() < log->lost_ms + LOST_ALARM_MS)
		alarm_add("access-log", log->site,
			  "lines of %s were lost, because they were not stored in time; check its "
			  "quota and its load",
			  log->site);
}

void access_log_pass_on_shown(const struct access_log *log)
{
	struct portion oldest;

	do
		oldest = read_portion(log, lseek(log->fd, 0, SEEK_DATA), log->shown, NULL);
	while (oldest.bytes > 0 && pass_on(log, &oldest) && oldest.full);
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
