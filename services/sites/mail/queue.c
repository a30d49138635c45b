#include "services/sites/mail/queue.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/sites/mail/bounce.h"
#include "services/sites/mail/feature.h"
#include "services/sites/mail/headers.h"
#include "services/sites/mail/journal.h"
#include "services/sites/mail/post.h"
#include "services/sites/mail/sender.h"
#include "src/base/buffer.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/syntax/mail.h"

#define TURN_MESSAGES  20
#define TURN_MS	       10000 /* no further message is begun after that */
#define ARRIVAL_S      300   /* longer than a site needs to go live after the DNS change */
#define OVERDUE_S      3600
#define KEPT_S	       (3L * 24 * 3600)
#define BODY_BYTES_MAX (64L << 20) /* as in mail.php.in */

/* The first of the messages that are due, in order. */
struct batch {
	const struct turn *turn;
	uint64_t now_ms;
	struct queue_entry message[TURN_MESSAGES];
	size_t count, due;
	struct failure failure[TURN_MESSAGES];
	size_t failures;
	struct turn_report *report;
	int folder;
};

struct message {
	const struct queue_entry *entry;
	struct stat st;
	char to[MAIL_ADDRESS_BYTES], from[MAIL_ADDRESS_BYTES]; /* of the envelope */
	bool from_replaced;				       /* the header */
	struct headers headers;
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

	batch->report->now[entry->state]++;
	if (entry->state == QUEUE_WAITING && is_due(batch->turn, entry->tried_ms, batch->now_ms))
		insert(batch, entry);
}

/* An arriving site's older mail is a test, or the old host has sent it too. The newest may be an order. */
static void hold_if_old(void *owner, const struct queue_entry *entry)
{
	const struct batch *batch = owner;
	struct queue_entry message = *entry;
	struct stat st;

	if (entry->state == QUEUE_WAITING &&
	    fstatat(batch->folder, entry->name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    st.st_mtime < time(NULL) - ARRIVAL_S &&
	    folder_set_state(batch->folder, &message, QUEUE_HELD, 0) < 0)
		log_warn("%s: rename a message in " QUEUE_FOLDER, batch->turn->site->name);
}

/* The rename at its refusal has set the ctime. */
static void requeue_if_recent(void *owner, const struct queue_entry *entry)
{
	const struct batch *batch = owner;
	struct stat st;

	if (entry->state == QUEUE_REFUSED &&
	    fstatat(batch->folder, entry->name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    st.st_ctime >= batch->turn->requeue_since && folder_requeue(batch->folder, entry) < 0)
		log_warn("%s: rename a message in " QUEUE_FOLDER, batch->turn->site->name);
}

/* Returns why it cannot be sent, or NULL. */
static const char *load(int fd, struct message *message)
{
	const off_t length = fd < 0 ? -1 : folder_read_recipient(fd, message->to, &message->st);

	if (length < 0) {
		strcpy(message->to, "nobody");
		return fd < 0 ? "its file cannot be opened"
			      : "expected a file with an address in its first line, then a message";
	}
	const bool has_headers = headers_read(&message->headers, fd, length);
	if (length > BODY_BYTES_MAX + HEADERS_BYTES)
		return "larger than 64 MiB";
	return has_headers ? NULL : "its headers are too long";
}

static enum posted post_message(const struct turn *turn, int fd, struct message *message,
				char response[POST_RESPONSE_BYTES])
{
	static struct buffer start;

	headers_get(&message->headers, HEADER_SENDER, message->from, sizeof(message->from));
	if (!sender_is_own(turn->cluster, turn->site, message->from))
		snprintf(message->from, sizeof(message->from), "%s", mail_site(turn->site)->from);
	message->from_replaced =
		headers_print(&message->headers, turn->cluster, turn->site, buffer_begin(&start));
	buffer_end(&start);
	const struct post post = {mail_relay(turn->cluster),
				  turn->password,
				  turn->site->name,
				  message->from,
				  message->to,
				  start.text};
	return post_send(&post, fd, (size_t)message->headers.unread, response);
}

/* What the relay's response says beyond this message. A message that blocks its site is deferred. */
static enum posted judge(const struct turn *turn, const struct message *message, enum posted result,
			 struct turn_report *report)
{
	const uint64_t tried_ms = message->entry->tried_ms;

	report->no_relay = result == POST_NO_RELAY;
	report->responded |= !report->no_relay;
	if (result == POSTED)
		report->refusals = report->failures = 0;
	if (result == POSTED || report->no_relay || post_is_about_message(report->response))
		return result;
	report->failures += tried_ms < turn->started_ms;
	report->overdue |= result == POST_LATER && tried_ms > 0 &&
			   message->st.st_mtime < time(NULL) - OVERDUE_S;
	report->blocked = (turn->relay_fails && report->taken == 0) ||
			  (result == POST_REFUSED && report->refusals >= QUEUE_REFUSALS);
	report->refusals += result == POST_REFUSED && !report->blocked;
	return report->blocked ? POST_LATER : result;
}

/* The site's own words come last, so that they cannot pass for the others. */
static void add_to_journal(const struct turn *turn, const struct message *message,
			   const char *outcome, const char *why)
{
	char script[HEADER_SCRIPT_BYTES], id[128], from[128], note[sizeof(from) + 32] = "";

	headers_get(&message->headers, HEADER_SCRIPT, script, sizeof(script));
	headers_get(&message->headers, "Message-ID", id, sizeof(id));
	if (message->from_replaced)
		snprintf(note, sizeof(note), "; replaced From: %s",
			 headers_get(&message->headers, "From", from, sizeof(from)));
	if (journal_add(turn->journal, "%s to %s: %s; script: %s; Message-ID: %s; file: %.*s%s",
			outcome, message->to, why, script[0] ? script : "none", id[0] ? id : "none",
			message->entry->id_bytes, message->entry->name, note) < 0)
		log_warn("%s: write its mail log", turn->site->name);
}

static void describe(const struct message *message, const char *why, struct failure *failure)
{
	snprintf(failure->to, sizeof(failure->to), "%s", message->to);
	headers_get(&message->headers, "From", failure->from, sizeof(failure->from));
	headers_get(&message->headers, "Subject", failure->subject, sizeof(failure->subject));
	snprintf(failure->why, sizeof(failure->why), "%s", why);
}

/* `fd` may be -1. Fills in `failure` for POST_REFUSED. */
static enum posted send_file(const struct turn *turn, int fd, const struct queue_entry *entry,
			     struct failure *failure, struct turn_report *report)
{
	static struct message message;
	enum posted result = POST_REFUSED;
	const char *outcome = "refused";

	memset(&message, 0, sizeof(message));
	message.entry = entry;
	const char *why = load(fd, &message);
	if (!why) {
		result = post_message(turn, fd, &message, report->response);
		result = judge(turn, &message, result, report);
		why = report->response;
	}
	if (result == POSTED) {
		outcome = "taken";
	} else if (result != POST_REFUSED && message.st.st_mtime > time(NULL) - KEPT_S) {
		outcome = "not taken now";
	} else if (result != POST_REFUSED) {
		outcome = "given up";
		result = POST_REFUSED;
	}
	log_info("%s: to %s: %s: %s%s", turn->site->name, message.to, outcome,
		 isdigit((unsigned char)*why) ? "the relay responded with " : "", why);
	if (result == POSTED || result == POST_REFUSED)
		add_to_journal(turn, &message, outcome, why);
	if (result == POST_REFUSED)
		describe(&message, why, failure);
	return result;
}

/* False: it stays as it is, or the site has removed it. */
static bool set_state(const struct batch *batch, struct queue_entry *entry, enum queue_state state,
		      uint64_t tried_ms)
{
	const enum queue_state before = entry->state;

	if (folder_set_state(batch->folder, entry, state, tried_ms) == 0) {
		batch->report->now[before]--;
		batch->report->now[state]++;
		return true;
	}
	if (errno != ENOENT) {
		batch->report->failed = true;
		log_warn("%s: rename a message in " QUEUE_FOLDER, batch->turn->site->name);
	}
	return false;
}

/*
 * The attempt is noted in the name first. So a message that breaks the relay off goes behind the
 * others, and one that could not be removed afterwards is not sent again and again.
 */
static void attempt(struct batch *batch, const struct queue_entry *message)
{
	struct turn_report *report = batch->report;
	struct failure *failure = &batch->failure[batch->failures];
	struct queue_entry tried = *message;

	if (!set_state(batch, &tried, QUEUE_WAITING, clock_now_ms(CLOCK_REALTIME)))
		return;
	const int fd = served_open(batch->folder, tried.name, 0);
	if (fd < 0)
		log_warn("%s: open a message", batch->turn->site->name);
	const enum posted result = send_file(batch->turn, fd, message, failure, report);
	if (fd >= 0)
		close(fd);
	report->taken += result == POSTED;
	report->refused += result == POST_REFUSED;
	report->deferred += result == POST_LATER;
	if (result == POSTED) {
		report->now[QUEUE_WAITING]--;
		unlinkat(batch->folder, tried.name, 0);
	} else if (result == POST_REFUSED && set_state(batch, &tried, QUEUE_REFUSED, 0)) {
		failure->entry = tried;
		batch->failures++;
	}
}

/* It is tried once. Whatever goes wrong, the messages stay refused, which is an alarm. */
static void bounce(struct batch *batch)
{
	static struct buffer text;
	const struct turn *turn = batch->turn;
	const char *site = turn->site->name, *address = mail_site(turn->site)->from;
	char response[POST_RESPONSE_BYTES];

	bounce_print(turn->site, batch->failure, batch->failures, clock_now_us(CLOCK_REALTIME),
		     buffer_begin(&text));
	buffer_end(&text);
	/* Not the null sender: a relay with a login refuses senders that it does not know. */
	const struct post post = {
		mail_relay(turn->cluster), turn->password, site, address, address, text.text};
	const bool taken = post_send(&post, -1, 0, response) == POSTED;
	const char *outcome = taken ? "taken" : "not taken";
	batch->report->bounces++;
	log_info("%s: bounce to %s: %s: %s", site, address, outcome, response);
	if (journal_add(turn->journal, "bounce %s to %s: %s", outcome, address, response) < 0)
		log_warn("%s: write its mail log", site);
	for (size_t i = 0; taken && i < batch->failures; i++)
		set_state(batch, &batch->failure[i].entry, QUEUE_BOUNCED, 0);
}

/* The address may leave meanwhile: the rest is for the next node to send. */
static bool may_send(const struct turn *turn, const struct turn_report *report)
{
	return !report->no_relay && serving_is(turn->site->address->name, NULL) &&
	       !quarantine_has(turn->site->name);
}

static bool may_go_on(const struct turn *turn, const struct turn_report *report)
{
	struct pollfd stop = {.fd = turn->stop, .events = POLLIN};

	return !report->blocked && !report->failed && poll(&stop, 1, 0) == 0 &&
	       may_send(turn, report);
}

struct turn_report queue_run(const struct turn *turn, int folder)
{
	struct turn_report report = {.refusals = turn->refusals};
	struct batch batch = {.turn = turn,
			      .now_ms = clock_now_ms(CLOCK_REALTIME),
			      .report = &report,
			      .folder = folder};
	size_t done = 0;

	if (turn->requeue_since)
		folder_walk(folder, requeue_if_recent, &batch);
	if (site_is_arriving(turn->site))
		folder_walk(folder, hold_if_old, &batch);
	const long files = folder_walk(folder, add_to_batch, &batch);
	report.overfull = files > QUEUE_FILES_MAX;
	report.failed = files < 0;
	if (report.failed)
		log_warn("%s: read " QUEUE_FOLDER, turn->site->name);
	const uint64_t end_ms = loop_now_ms() + TURN_MS;
	while (done < batch.count && done < turn->attempts && loop_now_ms() < end_ms &&
	       may_go_on(turn, &report))
		attempt(&batch, &batch.message[done++]);
	report.more = done < batch.due;
	if (batch.failures > 0 && turn->may_bounce &&
	    report.taken + report.refused < turn->attempts && may_send(turn, &report))
		bounce(&batch);
	return report;
}
