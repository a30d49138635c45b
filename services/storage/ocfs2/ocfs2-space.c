/*
 * Keeps an aged filesystem able to take new files: enables discontiguous groups (discontig.h), grows
 * into larger disks (grow.h), and raises an alarm before the free space is too fragmented (free_space.h).
 *
 *   supervisor worker ocfs2-space DEVICE DIRECTORY
 */
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "services/storage/ocfs2/discontig.h"
#include "services/storage/ocfs2/feature.h"
#include "services/storage/ocfs2/free_space.h"
#include "services/storage/ocfs2/grow.h"
#include "src/base/clock.h"
#include "src/base/log.h"

#define PAUSE_MS     15000
#define PAUSE_MAX_MS 600000
#define PAUSE_FACTOR 100 /* a large disk is read for a hundredth of the time */
#define NOT_GROWN \
	"not-grown: the filesystem cannot use the larger disks. See `supervisor log ocfs2-space`"

static const char *alarm_text(bool fragmented, bool discontiguous)
{
	if (!fragmented)
		return "";
	return discontiguous ? "fragmented: new files may soon be refused. Delete files, or get "
			       "larger disks"
			     : "fragmented: new files may soon be refused. Upgrade and start both "
			       "data nodes";
}

/* The first data node does it. False: it has failed. */
static bool grow(const struct worker_context *context, const char *path, const char *directory)
{
	if (context->peer && context->self->id > context->peer->id)
		return true;
	const int device = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
	const int folder = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int64_t added = filesystem_grow(device, folder);
	if (added < 0)
		log_warn("grow the filesystem on %s", path);
	if (added > 0)
		log_info("the filesystem has grown by %lld MiB", (long long)(added >> 20));
	close(folder);
	close(device);
	return added >= 0;
}

int ocfs2_space_worker(int argc, char **argv)
{
	struct worker_context context;
	struct superblock super;
	const char *reported = alarm_text(false, false);
	bool enabled = false, was_fragmented = false;

	if (argc != 3)
		return worker_usage("usage: ocfs2-space DEVICE DIRECTORY");
	worker_load_only(&context, NULL);
	/* The page cache does not show what the peer writes. */
	const int device = open(argv[1], O_RDONLY | O_DIRECT | O_CLOEXEC);
	while (device >= 0 && superblock_read(device, &super) == 0) {
		enabled = enabled || discontig_enable(&context, argv[2], super.discontiguous);
		super.discontiguous = enabled;

		const uint64_t begun_ms = clock_now_ms(CLOCK_MONOTONIC);
		const int fragmented = free_space_is_fragmented(device, &super, was_fragmented);
		if (fragmented < 0)
			break;
		was_fragmented = fragmented;
		const char *text = alarm_text(fragmented, enabled);
		if (!grow(&context, argv[1], argv[2]))
			text = NOT_GROWN;
		if (strcmp(text, reported) != 0)
			worker_alarm(text, false);
		reported = text;
		worker_status("%s", enabled ? "format 7"
					    : "format 6, until both data nodes run this release");

		const uint64_t pause_ms =
			PAUSE_MS + PAUSE_FACTOR * (clock_now_ms(CLOCK_MONOTONIC) - begun_ms);
		poll(NULL, 0, pause_ms < PAUSE_MAX_MS ? (int)pause_ms : PAUSE_MAX_MS);
	}
	log_warn("read the filesystem on %s", argv[1]);
	return 1;
}
