/*
 * Worker `@fence`: between DRBD and the decision who may go on writing, which is taken in the
 * gossip process by both data nodes and the voters (src/cluster/fence.h). It tells the supervising
 * process how the replication stands, cuts and makes the link as it is told, and answers those who
 * wait on its socket (local.h): DRBD's handler, who is about to write, and the lock manager's
 * control.
 *
 * It decides nothing. If it ends, the next one is told all again; those who wait go on waiting.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "services/node/network/reach.h"
#include "services/storage/drbd/drbd.h"
#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/fence_disk.h"
#include "services/storage/drbd/fence_local.h"
#include "src/base/clock.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/run_directory.h"
#include "src/base/small_file.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/cluster/words.h"
#include "src/config/timers.h"
#include "src/kernel/disks.h"
#include "src/worker/worker.h"

#define CLIENTS_MAX 16
#define BACKLOG	    16
#define EVENT_MS    2000 /* the kernel tells of a change at once */
#define RETRY_MS    100

struct client {
	int fd;		 /* -1: a free place */
	uint32_t kind;	 /* 0: has not asked yet */
	uint64_t serial; /* of the facts that told of its question; 0: none has yet */
};

struct fencer {
	struct worker_context context;
	struct drbd_watch watch;
	int listen_fd, signal_fd;
	bool ready;
	struct fence_facts told;    /* as sent last; serial 0: never */
	struct fence_orders orders; /* magic 0: none yet */
	uint32_t order;		    /* carried out */
	uint64_t lost_ms;	    /* when this process last saw the link go */
	int tool_fd, tool_pid; /* DRBD's tool at a cut, or at putting the disk away; -1: is not */
	bool puts_away;	       /* … the latter */
	bool spared;	       /* that was tried, and the drain that it belongs to is not over */
	bool drained;	       /* as the supervising process had said at the last look */
	char disk[PATH_MAX];   /* its counts, in sysfs */
	struct disk_silence silence;
	struct disk_pace pace;
	struct disk_crawl crawl;
	bool crawls;
	struct timers timers;
	char alarm[128]; /* as told last */
	struct client client[CLIENTS_MAX];
};

/* Greater in each process of a boot than in the one before. */
static uint64_t now_us(void)
{
	return clock_now_us(CLOCK_BOOTTIME);
}

static bool somebody_is_about_to_write(const struct fencer *f)
{
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (f->client[i].fd >= 0 && f->client[i].kind == FENCE_CLIENT_WRITER)
			return true;
	return false;
}

/* What DRBD's metadata say of a peer that there is no connection with stands there only: "…
 * ds:MINE/PEER …". */
static void read_peer_disk(struct drbd_state *state)
{
	char *at;

	FOR_EACH_LINE (line, fopen("/proc/drbd", "re")) {
		if (!strstr(line.text, " 0: cs:") || !(at = strstr(line.text, " ds:")) ||
		    !(at = strchr(at, '/')))
			continue;
		at[1 + strcspn(at + 1, " \n")] = '\0';
		if (strlen(at + 1) < sizeof(state->peer_disk))
			strcpy(state->peer_disk, at + 1);
	}
}

/* Where the kernel counts what the disk does. */
static void find_counts(struct fencer *f)
{
	char disk[PATH_MAX];
	struct stat status;

	f->disk[0] = '\0';
	if (disks_path(f->context.self->disk, disk, sizeof(disk)) == 0 && stat(disk, &status) == 0)
		snprintf(f->disk, sizeof(f->disk), "/sys/dev/block/%u:%u/stat",
			 major(status.st_rdev), minor(status.st_rdev));
}

/* Who is slow hinders both nodes alike: no address goes elsewhere for that. */
static void tell_alarm(struct fencer *f)
{
	char text[sizeof(f->alarm)] = "";

	if (f->silence.silent_ms >= f->timers.disk_patience)
		snprintf(text, sizeof(text), "disk: this node's disk does not answer");
	else if (f->spared && f->drained)
		snprintf(text, sizeof(text),
			 "disk: this node's disk is slow, and not used. Replace "
			 "it, or when it is well: supervisor undrain");
	else if (f->pace.slow_ms || f->crawls)
		snprintf(text, sizeof(text), "disk: this node's disk is slow");
	if (strcmp(text, f->alarm) == 0)
		return;
	if (f->pace.slow_ms)
		log_info("each request to the disk takes %u ms", f->pace.slow_ms);
	strcpy(f->alarm, text);
	worker_alarm(text, false);
}

/* Without counts a disk is taken for one that answers. */
static void look_at_disk(struct fencer *f)
{
	const uint64_t now_ms = now_us() / 1000;
	const uint32_t limit_ms = f->timers.disk_silent, last_ms = f->timers.disk_patience;
	struct disk_counts counts = {0};
	char line[256] = "";

	const uint64_t due_ms = disk_silence_next_ms(
		&f->silence, f->silence.silent_ms < limit_ms ? limit_ms : last_ms);
	if (now_ms < due_ms)
		return;
	f->crawl.late_ms += now_ms - due_ms;
	f->crawl.patience_ms = limit_ms;
	small_file_read(AT_FDCWD, f->disk, line, sizeof(line));
	if (!disk_counts_read(&counts, line))
		counts = (struct disk_counts){0};
	disk_silence_look(&f->silence, &counts, now_ms, limit_ms);
	disk_pace_look(&f->pace, &counts, now_ms);
	f->crawls = disk_crawl_look(&f->crawl, &counts, now_ms);
	tell_alarm(f);
}

static int until_next_look_ms(const struct fencer *f)
{
	const uint32_t limit_ms = f->timers.disk_silent;
	const uint64_t now_ms = now_us() / 1000;
	const uint64_t next_ms = disk_silence_next_ms(
		&f->silence, f->silence.silent_ms < limit_ms ? limit_ms : f->timers.disk_patience);

	return next_ms > now_ms ? (int)(next_ms - now_ms) : 0;
}

static bool stands_alone(const struct fencer *f)
{
	const char *connection = f->watch.state.connection;

	return connection[0] == '\0' || strcmp(connection, "StandAlone") == 0;
}

/* But for their serial. */
static bool same_facts(struct fence_facts a, const struct fence_facts *b)
{
	a.serial = b->serial;
	return memcmp(&a, b, sizeof(a)) == 0;
}

static void report(const struct fence_report *report)
{
	if (send(STATE_CHANNEL_FD, report, sizeof(*report), MSG_NOSIGNAL) < 0)
		fatal("tell the supervising process");
}

/*
 * DRBD's question may come before the news of the loss that it asks about. Facts in which the link
 * is still up do not tell of it: what was decided by them is no answer.
 */
static void number_questions(struct fencer *f)
{
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (f->client[i].kind == FENCE_CLIENT_PEER && f->client[i].serial == 0 &&
		    !f->told.connected)
			f->client[i].serial = f->told.serial;
}

/* Only while a vote may depend on it: each lost probe would be news otherwise. */
static uint32_t unreached(struct fencer *f, bool connected, uint64_t now_ms)
{
	const uint8_t state = f->orders.fence.kept.state;

	if (f->told.connected && !connected)
		f->lost_ms = now_ms;
	if (connected || state == FENCE_BOOT || state == FENCE_SOLO)
		return 0;
	return reach_read(f->lost_ms, now_ms);
}

/* `again`: also if nothing is new, since somebody asks. Nothing is told before it is known. */
static void tell_facts(struct fencer *f, bool again)
{
	struct drbd_state state = f->watch.state;
	struct fence_facts facts = {.order = f->order, .term = drbd_term()};
	const uint64_t now = now_us();

	if (!state.complete)
		return;
	if (stands_alone(f))
		read_peer_disk(&state);
	drbd_facts(&state, &facts);
	facts.writers |= somebody_is_about_to_write(f);
	facts.silent = f->silence.silent_ms >= f->timers.disk_silent;
	facts.unreached = unreached(f, facts.connected, now / 1000);
	if (!again && f->told.serial != 0 && same_facts(facts, &f->told))
		return;
	facts.serial = now > f->told.serial ? now : f->told.serial + 1;
	f->told = facts;
	report(&(struct fence_report){.magic = STATE_MAGIC, .facts = facts});
	number_questions(f);
	if (!f->ready)
		worker_ready();
	f->ready = true;
}

/* ---- who waits here ---- */

static void drop(struct client *client)
{
	close(client->fd);
	*client = (struct client){.fd = -1};
}

static void tell_client(const struct fencer *f, struct client *client)
{
	const struct fence_view *fence = &f->orders.fence;
	const bool solo = fence->kept.state == FENCE_SOLO;
	const struct fence_word word = {
		.magic = FENCE_LOCAL_MAGIC,
		.state = fence->kept.state,
		.may_write = fence->may_write,
		.force = fence_may_force(&fence->kept),
		.resume = client->serial != 0 && !f->told.connected &&
			  fence->resumed >= client->serial,
		.lost_boot = solo ? fence->kept.lost_boot : 0,
	};

	if (f->orders.magic == 0 || client->kind == 0)
		return;
	if (send(client->fd, &word, sizeof(word), MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
		drop(client);
}

static void tell_clients(struct fencer *f)
{
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (f->client[i].fd >= 0)
			tell_client(f, &f->client[i]);
}

static void hear_client(struct fencer *f, struct client *client)
{
	struct fence_question question;
	ssize_t n = recv(client->fd, &question, sizeof(question), MSG_DONTWAIT | MSG_TRUNC);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n != sizeof(question) || question.magic != FENCE_LOCAL_MAGIC || client->kind != 0 ||
	    question.kind < FENCE_CLIENT_PEER || question.kind > FENCE_CLIENT_LOST) {
		drop(client);
		tell_facts(f, false);
		return;
	}
	if (question.kind == FENCE_CLIENT_LOST) {
		report(&(struct fence_report){.magic = STATE_MAGIC, .lost = 1});
		drop(client);
		return;
	}
	client->kind = question.kind;
	tell_facts(f, question.kind == FENCE_CLIENT_PEER);
	tell_client(f, client);
}

static void take_client(struct fencer *f)
{
	int fd = accept4(f->listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	for (size_t i = 0; fd >= 0 && i < CLIENTS_MAX; i++) {
		if (f->client[i].fd >= 0)
			continue;
		f->client[i] = (struct client){.fd = fd};
		return;
	}
	fd_close(fd, 0); /* it tries again */
}

static int open_socket(struct fencer *f)
{
	char path[PATH_MAX];

	f->listen_fd =
		socket_listen_private(run_path(path, FENCE_SOCKET_NAME), SOCK_SEQPACKET, BACKLOG);
	return f->listen_fd < 0 ? -1 : 0;
}

/* ---- what the supervising process says ---- */

/*
 * Until what the order has changed has been read: then it is reported. A link that came up and was
 * given up in one breath (two histories) is not waited for.
 */
static void wait_for_link(struct fencer *f, enum fence_action_type command)
{
	while (stands_alone(f) != (command == FENCE_CUT)) {
		const int got = drbd_watch_next(&f->watch, EVENT_MS);
		if (got < 0)
			fatalx(DRBD_SETUP " events2 ended");
		if (got == 0 && command == FENCE_CUT)
			fatalx("the link was cut, and nothing was heard of that for %d ms",
			       EVENT_MS);
		if (got == 0)
			return;
	}
}

/* The disk goes away for a moment, and comes back as what it was. */
static void wait_for_disk(struct fencer *f)
{
	struct fence_facts facts = {0};

	while (drbd_facts(&f->watch.state, &facts), !facts.consistent) {
		const int got = drbd_watch_next(&f->watch, EVENT_MS);
		if (got < 0)
			fatalx(DRBD_SETUP " events2 ended");
		if (got == 0)
			return;
	}
}

/* The kernel waits until the peer's writes are on this disk, or have failed: for ever, if it hangs.
 * So this goes on beside all else. */
static void begin_cut(struct fencer *f)
{
	const bool consents = f->orders.fence.kept.how & FENCE_CONSENTS;

	log_info(consents ? "this disk leaves %s" : "the link to %s is cut", f->context.peer->name);
	f->tool_fd = drbd_cut(&f->context, consents, &f->tool_pid);
	if (f->tool_fd < 0)
		fatal("run " DRBD_SETUP);
}

static void end_tool(struct fencer *f)
{
	char text[64];

	if (read(f->tool_fd, text, sizeof(text)) > 0)
		return;
	fd_drop(&f->tool_fd);
	const int code = subprocess_wait(f->tool_pid);
	if (f->puts_away) {
		f->puts_away = false;
		if (code != 0) {
			log_warnx("detach ended with %d: the disk stays", code);
			drbd_keep_disk();
		}
		return;
	}
	if (code != 0)
		fatalx("an order was not carried out: disconnect ended with %d", code);
	wait_for_link(f, FENCE_CUT);
}

/*
 * Both nodes' writers wait for the slower disk. One that hardly does anything is given up, as one
 * that gives errors is: the peer's alone is written to, and the supervising process drains the
 * node.
 *
 * One that is only slow is given up in a drain: then there is much to write, what clients claim
 * back and the journal. It comes back as one that is behind when the node has left, or when the
 * drain is over.
 */
static void spare_slow_disk(struct fencer *f)
{
	const struct fence_facts *facts = &f->told;
	const bool drains = f->orders.drains;
	const bool crawls = f->crawls && f->orders.fence.kept.state == FENCE_PAIRED;

	f->spared &= drains || !f->drained;
	f->drained = drains;
	if (f->tool_fd >= 0)
		return;
	if (!f->spared && facts->linked &&
	    (crawls || (drains && f->pace.slow_ms && facts->primary))) {
		log_info("this disk is slow: only that of %s is written to from now on",
			 f->context.peer->name);
		f->spared = f->puts_away = true;
		f->tool_fd = drbd_put_away(&f->tool_pid);
		if (f->tool_fd < 0)
			fatal("run " DRBD_SETUP);
	} else if (facts->diskless && drbd_is_put_away() &&
		   (facts->connected ? !drains && !f->spared
				     : stands_alone(f) && !facts->primary)) {
		log_info("this disk is taken back");
		drbd_take_back(&f->context, facts->connected); /* says what went wrong */
	}
}

/* What the disk is to know for good is noted before the link may come up. Whoever uses the disk is
 * in the way; then an order of the next boot does it. */
static bool has_to_note(const struct fencer *f, bool *behind)
{
	const struct fence_kept *order = &f->orders.fence.kept;
	struct fence_facts facts;

	drbd_facts(&f->watch.state, &facts);
	*behind = order->how & FENCE_FOLLOWS && facts.consistent && !facts.outdated;
	return !facts.primary && !facts.connected && (*behind || order->term > drbd_term());
}

static void note(struct fencer *f, bool behind)
{
	const uint32_t term = f->orders.fence.kept.term;
	struct fence_facts facts;

	drbd_facts(&f->watch.state, &facts);
	log_info("noted on the disk: %sfollows operators' word number %u",
		 behind ? "it is behind, and " : "", term);
	if (drbd_note(&f->context, term, behind) < 0)
		fatalx("an order was not carried out");
	if (facts.consistent)
		wait_for_disk(f);
}

/* After a link that the peer has closed, DRBD reports StandAlone before it frees the address. */
static int connect_link(struct fencer *f, bool discard)
{
	for (int pause_ms = RETRY_MS; pause_ms < EVENT_MS / 2; pause_ms *= 2) {
		if (drbd_connect(&f->context, discard) == 0)
			return 0;
		poll(NULL, 0, pause_ms);
	}
	return drbd_connect(&f->context, discard);
}

/* An order that failed is not reported as carried out; it comes again with the next process. */
static void carry_out(struct fencer *f)
{
	const struct fence_kept *order = &f->orders.fence.kept;
	const bool connects = order->command == FENCE_CONNECT;
	const bool discard = order->how & FENCE_DISCARDS;
	bool behind;

	if (order->order <= f->order || f->tool_fd >= 0)
		return;
	const bool notes = has_to_note(f, &behind);
	if (!stands_alone(f) && (!connects || notes || (discard && !f->told.connected))) {
		begin_cut(f);
		return;
	}
	if (notes)
		note(f, behind);
	if (connects && stands_alone(f)) {
		log_info("the link to %s may come up%s", f->context.peer->name,
			 discard ? ", and what only this disk has is given up" : "");
		if (drbd_repair(&f->context, &f->watch.state) < 0 || connect_link(f, discard) < 0)
			fatalx("an order was not carried out");
		wait_for_link(f, FENCE_CONNECT);
	}
	f->order = order->order;
	tell_facts(f, true);
	tell_clients(f);
}

static void hear_supervisor(struct fencer *f)
{
	struct fence_orders orders;
	char text[WORDS_BYTES];
	const ssize_t n = recv(STATE_CHANNEL_FD, &orders, sizeof(orders), MSG_DONTWAIT | MSG_TRUNC);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0)
		fatalx("the supervising process is gone");
	if (!fence_orders_valid(&orders, (size_t)n))
		fatalx("the supervising process sent an invalid message of %zd bytes", n);
	f->orders = orders;
	worker_status("%s", fence_text(&orders.fence, f->context.peer->name,
				       f->context.cluster->voter_count, text));
	tell_clients(f);
}

/* An order waits until it is known how the link stands: one process may have cut or made it before
 * it was replaced by this one. 1: told to end; -1: broken, said. */
static int turn(struct fencer *f)
{
	const int orders_fd = f->watch.state.complete ? STATE_CHANNEL_FD : -1;
	struct pollfd fds[5 + CLIENTS_MAX] = {{.fd = f->signal_fd, .events = POLLIN},
					      {.fd = orders_fd, .events = POLLIN},
					      {.fd = f->watch.fd, .events = POLLIN},
					      {.fd = f->listen_fd, .events = POLLIN},
					      {.fd = f->tool_fd, .events = POLLIN}};

	for (size_t i = 0; i < CLIENTS_MAX; i++)
		fds[5 + i] = (struct pollfd){.fd = f->client[i].fd, .events = POLLIN};
	if (poll(fds, 5 + CLIENTS_MAX, until_next_look_ms(f)) < 0)
		return errno == EINTR ? 0 : -1;
	if (fds[0].revents)
		return 1;
	if (fds[2].revents && drbd_watch_next(&f->watch, 0) < 0) {
		log_warnx(DRBD_SETUP " events2 ended");
		return -1;
	}
	look_at_disk(f);
	tell_facts(f, false);
	if (fds[1].revents)
		hear_supervisor(f);
	if (fds[4].revents)
		end_tool(f);
	carry_out(f);
	spare_slow_disk(f);
	if (fds[3].revents)
		take_client(f);
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (f->client[i].fd >= 0 && f->client[i].fd == fds[5 + i].fd && fds[5 + i].revents)
			hear_client(f, &f->client[i]);
	return 0;
}

int fence_worker(int argc, char **argv)
{
	static struct fencer f;
	int rc = 0;

	if (argc != 1)
		return worker_usage("expected no argument, found \"%s\"", argv[1]);
	worker_load_only(&f.context, NULL);
	if (!f.context.peer)
		return drbd_idle("there is no other data node: nothing to decide");
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		f.client[i].fd = -1;
	f.tool_fd = -1;
	timers_derive(&f.timers, f.context.cluster, 0);
	find_counts(&f);
	f.signal_fd = worker_stop_signals();
	if (f.signal_fd < 0 || open_socket(&f) < 0)
		return 1;
	if (drbd_watch_open(&f.watch) < 0) {
		log_warn("run " DRBD_SETUP " events2");
		return 1;
	}
	while (rc == 0)
		rc = turn(&f);
	drbd_watch_close(&f.watch);
	return rc < 0 ? 1 : 0;
}
