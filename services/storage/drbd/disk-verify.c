/*
 * Compares the disks of the two data nodes, while they are in use.
 *
 *   supervisor worker disk-verify FOLDER SECONDS
 *
 * 1. The node with the lower id leads. It lists blocks in the file `request` of the shared FOLDER,
 *    and the other node writes their digests to `response`.
 * 2. The two read at different moments. So a block differs only if each disk shows the same content
 *    ROUNDS times. Each round writes to both disks, so no write stays in flight through all of them.
 * 3. Both versions of such a block are stored before it is recorded.
 * 4. Recorded blocks are compared again and again: a repair or any write ends a difference.
 * 5. Neither DRBD's state nor a compared block is changed. docs/operate/machines.md says why.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/drbd/feature.h"
#include "services/storage/drbd/metadata.h"
#include "services/storage/drbd/verify_disk.h"
#include "services/storage/drbd/verify_record.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/random.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/kernel/disks.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define STEP_BLOCKS 32768
#define ROUNDS	    16 /* a site may switch its blocks between two contents all the time */
#define SOON_MS	    20
#define IDLE_MS	    3000
#define DAY_S	    INT64_C(86400)
#define SETTLE_S    600 /* after a start, before a pass begins */
#define RECHECK_S   600
#define RETRY_S	    60
#define KEPT_S	    (90 * DAY_S)

/* Little-endian, as all nodes are. The file ends after `count` values. */
struct message {
	uint64_t id;
	uint32_t count, keep;
	uint64_t value[STEP_BLOCKS]; /* blocks, or their digests */
};

struct verifier {
	struct worker_context context;
	int64_t interval_s;
	int64_t settled_s, recheck_s; /* by uptime_s() */
	int disk, pause_ms;
	struct verify_record record;
	struct message request, response;
	uint64_t own[STEP_BLOCKS];
	struct difference suspect[STEP_BLOCKS]; /* for each block of the request */
	char failure[VERIFY_TEXT_BYTES], status[VERIFY_TEXT_BYTES], alarm[2 * VERIFY_TEXT_BYTES];
};

static int64_t uptime_s(void)
{
	return (int64_t)(clock_now_ms(CLOCK_MONOTONIC) / 1000);
}

static bool fail(struct verifier *v, const char *what)
{
	snprintf(v->failure, sizeof(v->failure), "%s: %s", what, strerror(errno));
	log_warnx("%s", v->failure);
	return false;
}

static void report(struct verifier *v)
{
	const struct verify_record *record = &v->record;
	char alarm[sizeof(v->alarm)] = "", status[sizeof(v->status)];

	if (record->count > 0)
		snprintf(alarm, sizeof(alarm),
			 "disks-differ: the data disks differ in %zu%s of their blocks: supervisor "
			 "verify",
			 record->count, record->count == VERIFY_DIFFERENCES_MAX ? " or more" : "");
	else if (*v->failure)
		snprintf(alarm, sizeof(alarm), "unverified: the disks are not compared: %s",
			 v->failure);
	else if (record->begun && time(NULL) - record->begun > MAX(v->interval_s, 7 * DAY_S))
		snprintf(alarm, sizeof(alarm),
			 "unverified: the comparison of the disks does not end: disk-verify must "
			 "run on both data nodes");
	if (strcmp(alarm, v->alarm) != 0)
		worker_alarm(memcpy(v->alarm, alarm, sizeof(alarm)), false);
	if (strcmp(verify_record_progress(record, status), v->status) != 0)
		worker_status("%s", (char *)memcpy(v->status, status, sizeof(status)));
}

/* Longer each time, until a message is sent. */
static void rest(struct verifier *v)
{
	report(v);
	poll(NULL, 0, v->pause_ms);
	v->pause_ms = MIN(v->pause_ms + v->pause_ms / 4, IDLE_MS);
}

static size_t message_bytes(const struct message *message)
{
	return offsetof(struct message, value) + message->count * sizeof(*message->value);
}

static bool receive(const char *name, struct message *message)
{
	const ssize_t bytes = small_file_read_bytes(AT_FDCWD, name, message, sizeof(*message));

	return bytes == (ssize_t)message_bytes(message);
}

static bool publish(struct verifier *v, const char *name, const struct message *message)
{
	static const struct replace_options options = {.mode = 0600, .sync = true};

	v->pause_ms = SOON_MS;
	return replace_file(AT_FDCWD, name, message, message_bytes(message), &options) == 0 ||
	       fail(v, "write to the other node");
}

static bool digest_request(struct verifier *v, uint64_t *digest)
{
	return verify_disk_digest(v->disk, v->request.value, v->request.count, digest,
				  v->request.keep ? v->context.self->name : NULL) == 0 ||
	       fail(v, "store a block that differs");
}

static void follow(struct verifier *v)
{
	if (verify_record_read(&v->record) < 0 && errno != ENOENT)
		fail(v, "read the record");
	if (!receive("request", &v->request) || v->request.id == v->response.id ||
	    !verify_is_paired() || !digest_request(v, v->response.value))
		return;
	v->response.id = v->request.id;
	v->response.count = v->request.count;
	if (!publish(v, "response", &v->response))
		v->response.id = 0;
}

/* Fills `own` and `response`. False: it failed, or the link was lost. */
static bool exchange(struct verifier *v)
{
	v->request.id++;
	if (!publish(v, "request", &v->request) || !digest_request(v, v->own))
		return false;
	for (; verify_is_paired(); rest(v))
		if (receive("response", &v->response) && v->response.id == v->request.id)
			return true;
	return false;
}

/* Leaves the blocks that differ in `request` and `suspect`. Returns as exchange(). */
static bool compare(struct verifier *v)
{
	struct message *request = &v->request;

	request->count = (uint32_t)verify_disk_used(v->disk, request->value, request->count);
	for (int round = 1; round <= ROUNDS && request->count > 0; round++) {
		uint32_t left = 0;
		request->keep = round == ROUNDS;
		if (request->keep)
			request->count = MIN(request->count, VERIFY_DIFFERENCES_MAX);
		if (!exchange(v))
			return false;
		for (size_t i = 0; i < request->count; i++) {
			const struct difference now = {request->value[i],
						       {v->own[i], v->response.value[i]}};
			if ((now.digest[0] == now.digest[1] &&
			     now.digest[0] != DIGEST_UNREADABLE) ||
			    (round > 1 && memcmp(&now, &v->suspect[i], sizeof(now)) != 0))
				continue;
			v->suspect[left] = now;
			request->value[left++] = now.block;
		}
		request->count = left;
	}
	unlink("request");
	return true;
}

static bool save(struct verifier *v)
{
	return verify_record_write(&v->record) == 0 || fail(v, "write the record");
}

static void recheck(struct verifier *v)
{
	struct verify_record *record = &v->record;

	v->request.count = (uint32_t)record->count;
	for (size_t i = 0; i < record->count; i++)
		v->request.value[i] = record->difference[i].block;
	if (!compare(v))
		return;
	if (v->request.count < record->count)
		log_info("blocks that were repaired, overwritten or freed: %zu",
			 record->count - v->request.count);
	record->count = v->request.count;
	memcpy(record->difference, v->suspect, record->count * sizeof(*v->suspect));
	v->recheck_s = uptime_s() + MIN(v->interval_s, RECHECK_S);
	save(v);
}

static int expire(void *owner, int fd, const char *name, int depth)
{
	struct stat file;

	(void)owner;
	(void)depth;
	if (fstatat(fd, name, &file, 0) < 0 || time(NULL) - file.st_mtime < KEPT_S)
		return 0;
	return unlinkat(fd, name, 0);
}

static void end_pass(struct verify_record *record)
{
	record->completed = time(NULL);
	record->begun = 0;
	record->position = 0;
	log_info("the disks are compared; blocks that differ: %zu", record->count);
	if (record->count == 0 && tree_walk_below(AT_FDCWD, VERIFY_KEPT, 0, NULL, expire) < 0)
		log_warn("remove old files of " VERIFY_KEPT);
}

static void step(struct verifier *v)
{
	struct verify_record *record = &v->record;
	struct drbd_layout layout;
	uint64_t next = record->position;

	if (drbd_read_layout(v->disk, &layout) < 0) {
		fail(v, "read DRBD's metadata");
		return;
	}
	record->blocks = layout.blocks;
	for (v->request.count = 0; v->request.count < STEP_BLOCKS && next < record->blocks;)
		v->request.value[v->request.count++] = next++;
	if (!compare(v))
		return;
	for (size_t i = 0; i < v->request.count && verify_record_add(record, &v->suspect[i]); i++)
		v->recheck_s = uptime_s() + MIN(v->interval_s, RECHECK_S);
	/* A full record may lack blocks of this step, which is repeated after the repair. */
	if (record->count < VERIFY_DIFFERENCES_MAX)
		record->position = next;
	if (record->position >= record->blocks)
		end_pass(record);
	save(v);
}

static bool is_due(const struct verifier *v, int64_t now)
{
	const struct verify_record *record = &v->record;
	const int64_t age_s = now - (record->completed ? record->completed : record->created);

	/* An age below zero comes from a wrong clock. */
	return !record->begun && uptime_s() >= v->settled_s &&
	       (age_s < 0 ||
		age_s >= (record->completed ? v->interval_s : MIN(v->interval_s, DAY_S)));
}

static void lead(struct verifier *v)
{
	struct verify_record *record = &v->record;
	const int64_t now = time(NULL);

	if (verify_record_read(record) < 0) {
		if (errno != ENOENT) {
			log_warn("the comparison starts again: read the record");
			record->begun = now;
		}
		record->created = now;
		if (!save(v))
			return;
	}
	if (access(VERIFY_NOW, F_OK) == 0 || is_due(v, now)) {
		record->begun = now;
		record->position = 0;
		v->recheck_s = 0;
		if (!save(v))
			return;
		unlink(VERIFY_NOW);
	}
	if (!verify_is_paired())
		v->recheck_s = 0;
	else if (record->count > 0 && uptime_s() >= v->recheck_s)
		recheck(v);
	else if (record->begun && record->count < VERIFY_DIFFERENCES_MAX)
		step(v);
}

static bool prepare(struct verifier *v, const char *folder)
{
	char disk[PATH_MAX];

	if ((mkdir(folder, 0700) < 0 && errno != EEXIST) || chdir(folder) < 0 ||
	    (mkdir(VERIFY_KEPT, 0700) < 0 && errno != EEXIST))
		return fail(v, "make the folder");
	if (!random_at_once(&v->request.id, sizeof(v->request.id)))
		return fail(v, "get a random number");
	if (disks_path(v->context.self->disk, disk, sizeof(disk)) == 0)
		v->disk = open(disk, O_RDONLY | O_DIRECT | O_CLOEXEC);
	return v->disk >= 0 || fail(v, "open the disk");
}

int disk_verify_worker(int argc, char **argv)
{
	static struct verifier v;

	if (argc != 3 || !number_in(argv[2], 1, 366 * DAY_S, &v.interval_s))
		return worker_usage("usage: disk-verify FOLDER SECONDS, at most a year");
	worker_load_only(&v.context, NULL);
	if (!v.context.peer || access("/proc/drbd", F_OK) < 0)
		return drbd_idle("there is no second disk: nothing to compare");
	v.disk = -1;
	v.pause_ms = IDLE_MS;
	v.settled_s = uptime_s() + MIN(v.interval_s, SETTLE_S);
	for (;; rest(&v)) {
		*v.failure = '\0';
		if (v.disk >= 0 || prepare(&v, argv[1]))
			(v.context.self->id < v.context.peer->id ? lead : follow)(&v);
		if (*v.failure)
			v.pause_ms = (int)MIN(v.interval_s, RETRY_S) * 1000;
	}
}
