#include "services/sites/mail/queue.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "services/sites/mail/feature.h"
#include "services/sites/mail/post.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/syntax/mail.h"

#define WAITING		".mail"
#define TRIED		".try-"
#define REFUSED		".refused"
#define STEM_MAX	200 /* leaves room for each of these endings */
#define TURN_MESSAGES	20
#define TURN_MS		10000 /* no further message is begun after that */
#define KEPT_S		(3L * 24 * 3600)
#define MESSAGE_MIB_MAX 64

struct message {
	char name[NAME_MAX + 1];
	int stem;	   /* bytes of NAME */
	uint64_t tried_ms; /* 0: new */
};

/* The first of the messages that are due, in order. */
struct batch {
	struct message message[TURN_MESSAGES];
	size_t count, due;
};

static bool parse_name(const char *name, struct message *message)
{
	const char *end = strrchr(name, '.');

	if (!end || end == name || strcmp(end, WAITING) != 0)
		return false;
	const char *tried = strstr(name, TRIED);
	message->stem = (int)((tried ? tried : end) - name);
	message->tried_ms = tried ? strtoull(tried + strlen(TRIED), NULL, 10) : 0;
	snprintf(message->name, sizeof(message->name), "%s", name);
	return message->stem <= STEM_MAX;
}

static bool is_due(const struct turn *turn, uint64_t tried_ms, uint64_t now_ms)
{
	/* The clock may have been set back since the start, or since the attempt. */
	const bool before_start = tried_ms < turn->started_ms && turn->started_ms <= now_ms;
	const uint64_t apart_ms = tried_ms < now_ms ? now_ms - tried_ms : tried_ms - now_ms;

	return tried_ms == 0 || (turn->retries && (before_start || apart_ms >= QUEUE_RETRY_MS));
}

/* mail() begins a name with the time. */
static bool goes_before(const struct message *a, const struct message *b)
{
	return a->tried_ms != b->tried_ms ? a->tried_ms < b->tried_ms
					  : strcmp(a->name, b->name) < 0;
}

static void insert(struct batch *batch, const struct message *message)
{
	size_t at = batch->count;

	batch->due++;
	if (batch->count < TURN_MESSAGES)
		batch->count++;
	for (; at > 0 && goes_before(message, &batch->message[at - 1]); at--)
		if (at < TURN_MESSAGES)
			batch->message[at] = batch->message[at - 1];
	if (at < TURN_MESSAGES)
		batch->message[at] = *message;
}

static void scan(const struct turn *turn, DIR *folder, struct batch *batch,
		 struct turn_report *report)
{
	const uint64_t now_ms = clock_now_ms(CLOCK_REALTIME);
	struct message message;
	size_t files = 0;

	for (const struct dirent *entry; !report->overfull && (entry = readdir(folder));) {
		report->overfull = ++files > QUEUE_FILES_MAX;
		if ((entry->d_type != DT_REG && entry->d_type != DT_UNKNOWN) ||
		    !parse_name(entry->d_name, &message))
			continue;
		report->waiting++;
		if (is_due(turn, message.tried_ms, now_ms))
			insert(batch, &message);
	}
}

/* Returns the offset of the text, where the file is left; -1 if there is no address. */
static off_t read_recipient(int fd, char to[MAIL_ADDRESS_BYTES])
{
	const ssize_t n = pread(fd, to, MAIL_ADDRESS_BYTES, 0);
	char *end = n > 0 ? memchr(to, '\n', (size_t)n) : NULL;

	if (!end)
		return -1;
	*end = '\0';
	return mail_address_is_good(to) ? lseek(fd, end + 1 - to, SEEK_SET) : -1;
}

static enum posted send_file(const struct turn *turn, int fd, struct turn_report *report)
{
	static const char *const outcome[] = {[POSTED] = "taken",
					      [POST_REFUSED] = "refused",
					      [POST_LATER] = "not taken now",
					      [POST_NO_RELAY] = "not taken now"};
	const char *site = turn->site->name;
	char to[MAIL_ADDRESS_BYTES];
	const struct post post = {turn->relay, turn->password, site, mail_site(turn->site)->from,
				  to};
	struct stat st;

	/* A second link could be to a file that the site itself may not read. */
	const bool plain = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1;
	const off_t text = plain ? read_recipient(fd, to) : -1;
	if (text < 0 || text >= st.st_size) {
		log_warnx("%s: refused: expected a file with an address in its first line, then a "
			  "message",
			  site);
		return POST_REFUSED;
	}
	if (st.st_size > (off_t)MESSAGE_MIB_MAX << 20) {
		log_warnx("%s: to %s: refused: larger than %d MiB", site, to, MESSAGE_MIB_MAX);
		return POST_REFUSED;
	}
	const enum posted result = post_send(&post, fd, (size_t)(st.st_size - text));
	report->no_relay = result == POST_NO_RELAY;
	report->responded |= !report->no_relay;
	log_info("%s: to %s: %s", site, to, outcome[result]);
	if (result == POSTED || result == POST_REFUSED || st.st_mtime > time(NULL) - KEPT_S)
		return result;
	log_warnx("%s: to %s: given up after three days", site, to);
	return POST_REFUSED;
}

/*
 * The attempt is noted in the name first. So a message that breaks the relay off goes behind the
 * others, and one that could not be removed afterwards is not sent again and again.
 */
static void attempt(const struct turn *turn, int folder, const struct message *message,
		    struct turn_report *report)
{
	char tried[NAME_MAX + 1], refused[NAME_MAX + 1];

	snprintf(tried, sizeof(tried), "%.*s" TRIED "%llu" WAITING, message->stem, message->name,
		 (unsigned long long)clock_now_ms(CLOCK_REALTIME));
	snprintf(refused, sizeof(refused), "%.*s" REFUSED, message->stem, message->name);
	if (renameat(folder, message->name, folder, tried) < 0) {
		report->failed = errno != ENOENT;
		if (report->failed)
			log_warn("%s: rename a message in " QUEUE_FOLDER, turn->site->name);
		return;
	}
	const int fd = served_open(folder, tried, 0);
	if (fd < 0)
		log_warn("%s: open a message", turn->site->name);
	const enum posted result = fd < 0 ? POST_LATER : send_file(turn, fd, report);
	if (fd >= 0)
		close(fd);
	report->taken += result == POSTED;
	report->refused += result == POST_REFUSED;
	report->deferred += result == POST_LATER;
	if (result != POSTED && result != POST_REFUSED)
		return;
	report->waiting--;
	if (result == POSTED || renameat(folder, tried, folder, refused) < 0)
		unlinkat(folder, tried, 0);
}

/* The address may leave meanwhile: the rest is for the next node to send. */
static bool may_go_on(const struct turn *turn, const struct turn_report *report)
{
	struct pollfd stop = {.fd = turn->stop, .events = POLLIN};

	return !report->no_relay && !report->failed && poll(&stop, 1, 0) == 0 &&
	       serving_is(turn->site->address->name, NULL);
}

struct turn_report queue_run(const struct turn *turn, int folder)
{
	struct turn_report report = {0};
	struct batch batch = {0};
	DIR *dir = fdopendir(folder);
	size_t done = 0;

	if (!dir) {
		log_warn("%s: read " QUEUE_FOLDER, turn->site->name);
		close(folder);
		return (struct turn_report){.failed = true};
	}
	scan(turn, dir, &batch, &report);
	const uint64_t end_ms = loop_now_ms() + TURN_MS;
	while (done < batch.count && done < turn->attempts && loop_now_ms() < end_ms &&
	       may_go_on(turn, &report))
		attempt(turn, folder, &batch.message[done++], &report);
	report.more = done < batch.due;
	closedir(dir);
	return report;
}
