#include "services/sites/mail/queue.h"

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

#define TURN_MESSAGES	20
#define TURN_MS		10000 /* no further message is begun after that */
#define KEPT_S		(3L * 24 * 3600)
#define MESSAGE_MIB_MAX 64

/* The first of the messages that are due, in order. */
struct batch {
	const struct turn *turn;
	uint64_t now_ms;
	struct queue_entry message[TURN_MESSAGES];
	size_t count, due;
	uint32_t waiting;
};

static bool is_due(const struct turn *turn, uint64_t tried_ms, uint64_t now_ms)
{
	/* The clock may have been set back since the start, or since the attempt. */
	const bool before_start = tried_ms < turn->started_ms && turn->started_ms <= now_ms;
	const uint64_t apart_ms = tried_ms < now_ms ? now_ms - tried_ms : tried_ms - now_ms;

	return tried_ms == 0 || (turn->retries && (before_start || apart_ms >= QUEUE_RETRY_MS));
}

static bool goes_before(const struct queue_entry *a, const struct queue_entry *b)
{
	return a->tried_ms != b->tried_ms ? a->tried_ms < b->tried_ms
					  : strcmp(a->name, b->name) < 0;
}

static void insert(struct batch *batch, const struct queue_entry *message)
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

static void add_to_batch(void *owner, const struct queue_entry *entry)
{
	struct batch *batch = owner;

	batch->waiting += !entry->refused;
	if (!entry->refused && is_due(batch->turn, entry->tried_ms, batch->now_ms))
		insert(batch, entry);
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

	const off_t length = folder_read_recipient(fd, to, &st);
	if (length < 0) {
		log_warnx("%s: refused: expected a file with an address in its first line, then a "
			  "message",
			  site);
		return POST_REFUSED;
	}
	if (st.st_size > (off_t)MESSAGE_MIB_MAX << 20) {
		log_warnx("%s: to %s: refused: larger than %d MiB", site, to, MESSAGE_MIB_MAX);
		return POST_REFUSED;
	}
	const enum posted result = post_send(&post, fd, (size_t)length, report->response);
	report->no_relay = result == POST_NO_RELAY;
	report->responded |= !report->no_relay;
	log_info("%s: to %s: %s: %s", site, to, outcome[result], report->response);
	if (result == POSTED || result == POST_REFUSED || st.st_mtime > time(NULL) - KEPT_S)
		return result;
	log_warnx("%s: to %s: given up after three days", site, to);
	return POST_REFUSED;
}

/*
 * The attempt is noted in the name first. So a message that breaks the relay off goes behind the
 * others, and one that could not be removed afterwards is not sent again and again.
 */
static void attempt(const struct turn *turn, int folder, const struct queue_entry *message,
		    struct turn_report *report)
{
	char tried[NAME_MAX + 1], refused[NAME_MAX + 1];

	snprintf(tried, sizeof(tried), "%.*s" QUEUE_TRIED "%llu" QUEUE_WAITING, message->id_bytes,
		 message->name, (unsigned long long)clock_now_ms(CLOCK_REALTIME));
	snprintf(refused, sizeof(refused), "%.*s" QUEUE_REFUSED, message->id_bytes, message->name);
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
	struct batch batch = {.turn = turn, .now_ms = clock_now_ms(CLOCK_REALTIME)};
	const long files = folder_walk(folder, add_to_batch, &batch);
	struct turn_report report = {.waiting = batch.waiting, .overfull = files > QUEUE_FILES_MAX};
	size_t done = 0;

	if (files < 0) {
		log_warn("%s: read " QUEUE_FOLDER, turn->site->name);
		return (struct turn_report){.failed = true};
	}
	const uint64_t end_ms = loop_now_ms() + TURN_MS;
	while (done < batch.count && done < turn->attempts && loop_now_ms() < end_ms &&
	       may_go_on(turn, &report))
		attempt(turn, folder, &batch.message[done++], &report);
	report.more = done < batch.due;
	return report;
}
