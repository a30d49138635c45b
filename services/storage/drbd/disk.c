/* The disk below DRBD: its metadata, how it is attached, and what is noted on it. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/drbd/metadata.h"
#include "services/storage/drbd/sizes.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/run_directory.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/kernel/blank.h"
#include "src/kernel/disks.h"
#include "src/worker/worker.h"

#define LEAVE_S	   120
#define RELEASE_MS 10000
#define RETRY_MS   20

int drbd_run(const char *what, char *const argv[])
{
	int rc = subprocess_run(argv);
	if (rc < 0)
		log_warn("%s: run %s", what, argv[0]);
	else if (rc != 0)
		log_warnx("%s: %s %s ended with %d", what, argv[0], argv[1], rc);
	return rc == 0 ? 0 : -1;
}

/* 1: the disk has DRBD's metadata, 0: it has not, -1: it could not be read (said). */
static int has_metadata(const char *disk)
{
	int fd = open(disk, O_RDONLY | O_EXCL | O_CLOEXEC);
	if (fd < 0) {
		log_warn("disk %s: open for exclusive use", disk);
		return -1;
	}
	int64_t size = blank_size(fd);
	int found = -1;
	if (size < 0)
		log_warn("disk %s: ask for its size", disk);
	else
		found = blank_holds(fd, (uint64_t)size, BLANK_KIND_DRBD);
	close(fd);
	return found;
}

static bool is_half_made(const char *disk)
{
	const int fd = open(disk, O_RDONLY | O_EXCL | O_CLOEXEC);
	const bool half = fd >= 0 && drbd_has_only_new_log(fd);

	if (fd >= 0)
		close(fd);
	return half;
}

static int make_metadata(const char *disk)
{
	char *const argv[] = {DRBD_META,    "--force",	DRBD_MINOR,  "v08",
			      (char *)disk, "internal", "create-md", NULL};

	if (!is_half_made(disk) && blank_check_path(disk) != 1) {
		log_warnx("disk %s: neither blank nor a disk of DRBD; wipe it by hand if its "
			  "content may go",
			  disk);
		return -1;
	}
	log_info("disk %s is blank: making DRBD's metadata", disk);
	return drbd_run("make metadata", argv);
}

/*
 * The term (src/cluster/fence.h, rule 13) has the place of the metadata's device-uuid, which the
 * kernel keeps as it is and nobody else reads; drbdmeta makes 0 of it. It can be reached only while
 * the disk is not attached; a file of this boot says what it was then.
 */
static char *term_path(char path[PATH_MAX])
{
	return run_path(path, "drbd-term");
}

uint32_t drbd_term(void)
{
	char path[PATH_MAX];

	return (uint32_t)small_file_number("%s", term_path(path));
}

static int remember_term(uint32_t term)
{
	char path[PATH_MAX];
	FILE *file = fopen(term_path(path), "we");
	const bool written = file && fprintf(file, "%u\n", term) > 0;

	if (file && fclose(file) == 0 && written)
		return 0;
	log_warn("write %s", path);
	return -1;
}

static int read_term(char *disk)
{
	char *const argv[] = {DRBD_META,  DRBD_MINOR,	   "v08", disk,
			      "internal", "read-dev-uuid", NULL};
	char text[256];
	char *end;

	if (drbd_ask(argv, text, sizeof(text)) < 0) {
		log_warn("disk %s: read the number of the last operator's word", disk);
		return -1;
	}
	const unsigned long long term = strtoull(text, &end, 16);
	if (end == text || term > UINT32_MAX) {
		log_warnx("disk %s: " DRBD_META
			  " read-dev-uuid: found \"%.20s\", expected a number "
			  "of 32 bits",
			  disk, text);
		return -1;
	}
	return remember_term((uint32_t)term);
}

int drbd_prepare_disk(char *disk)
{
	const int found = has_metadata(disk);

	if (found < 0 || (found == 0 && make_metadata(disk) < 0))
		return -1;
	return read_term(disk);
}

uint64_t drbd_size_mib(const char *disk)
{
	const int fd = open(disk, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return 0;
	const int64_t bytes = blank_size(fd);
	close(fd);
	return bytes < 0 ? 0 : (uint64_t)bytes >> 20;
}

int drbd_attach(const char *disk, bool pair)
{
	char *path = (char *)disk, min_rate[32], extents[32];
	char *const log[] = {DRBD_META, DRBD_MINOR, "v08", path, "internal", "apply-al", NULL};
	/*
	 * The speed of a resync follows from how full the link is (1 MiB in flight), so that writers
	 * and mounts do not queue behind it. Each node adopts the peer's fill target and highest rate.
	 */
	char *const attach_argv[] = {DRBD_SETUP,
				     "attach",
				     DRBD_MINOR,
				     path,
				     path,
				     "internal",
				     "--c-plan-ahead=20",
				     "--c-fill-target=1M",
				     min_rate,
				     "--c-max-rate=400M",
				     "--resync-rate=10M",
				     extents,
				     pair ? "--fencing=resource-and-stonith"
					  : "--fencing=dont-care",
				     NULL};

	snprintf(min_rate, sizeof(min_rate), "--c-min-rate=%uM", drbd_min_rate(capacity_read()));
	snprintf(extents, sizeof(extents), "--al-extents=%u", drbd_al_extents(drbd_size_mib(disk)));
	if (drbd_run("apply the activity log", log) < 0)
		return -1;
	return drbd_run("attach the disk", attach_argv);
}

/* DRBD reports Diskless before it has closed the disk. False: still in use (logged). */
static bool wait_released(const char *disk)
{
	for (int waited_ms = 0;; waited_ms += RETRY_MS) {
		const int fd = open(disk, O_RDONLY | O_EXCL | O_CLOEXEC);
		if (fd >= 0) {
			close(fd);
			return true;
		}
		if (errno != EBUSY || waited_ms >= RELEASE_MS) {
			log_warn("disk %s: open for exclusive use", disk);
			return false;
		}
		poll(NULL, 0, RETRY_MS);
	}
}

int drbd_note(const struct worker_context *context, uint32_t term, bool behind)
{
	static char *const outdate[] = {DRBD_SETUP, "outdate", DRBD_MINOR, NULL};
	static char *const detach[] = {DRBD_SETUP, "detach", DRBD_MINOR, NULL};
	char disk[PATH_MAX], number[20];
	char *const write_term[] = {DRBD_META,	"--force",	  DRBD_MINOR, "v08", disk,
				    "internal", "write-dev-uuid", number,     NULL};

	if (behind && drbd_run("note on the disk that it is behind", outdate) < 0)
		return -1;
	if (term <= drbd_term())
		return 0;
	snprintf(number, sizeof(number), "%016x", term);
	if (disks_path(context->self->disk, disk, sizeof(disk)) < 0 ||
	    drbd_run("detach the disk", detach) < 0 || !wait_released(disk))
		return -1;
	const int written = drbd_run("note the operator's word on the disk", write_term);
	if (drbd_attach(disk, context->peer != NULL) < 0)
		return -1;
	return written < 0 ? -1 : remember_term(term);
}

/* One that gave errors looks the same to the kernel: a file of this boot tells them apart. */
static char *away_path(char path[PATH_MAX])
{
	return run_path(path, "drbd-away");
}

int drbd_put_away(int *pid)
{
	static char *const detach[] = {DRBD_SETUP, "detach", DRBD_MINOR, NULL};
	char path[PATH_MAX];
	const int fd = open(away_path(path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return -1;
	close(fd);
	return drbd_begin(detach, pid);
}

void drbd_keep_disk(void)
{
	char path[PATH_MAX];

	if (unlink(away_path(path)) < 0 && errno != ENOENT)
		log_warn("remove %s: errors of the disk will not be told", path);
}

bool drbd_is_put_away(void)
{
	char path[PATH_MAX];

	return access(away_path(path), F_OK) == 0;
}

int drbd_take_back(const struct worker_context *context, bool connected)
{
	static char *const outdate[] = {DRBD_SETUP, "outdate", DRBD_MINOR, NULL};
	char disk[PATH_MAX];

	drbd_keep_disk();
	if (disks_path(context->self->disk, disk, sizeof(disk)) < 0 || !wait_released(disk) ||
	    drbd_attach(disk, true) < 0)
		return -1;
	/* Connected, it is being synchronised already. */
	return connected ? 0 : drbd_run("note on the disk that it is behind", outdate);
}

static char *repair_path(char path[PATH_MAX])
{
	return run_path(path, "drbd-repair");
}

int drbd_request_repair(const uint64_t *block, size_t count)
{
	static const struct replace_options options = {.mode = 0600};
	char path[PATH_MAX], state[1024];

	for (int waited_s = 0;; waited_s++) {
		small_file_read(AT_FDCWD, "/proc/drbd", state, sizeof(state));
		if (strstr(state, " cs:StandAlone ") && strstr(state, " ds:Outdated/"))
			break;
		if (waited_s == LEAVE_S) {
			log_warnx("not repaired: this disk has not left the pair after %d s",
				  LEAVE_S);
			return -1;
		}
		sleep(1);
	}
	return replace_or_warn(repair_path(path), block, count * sizeof(*block), &options) ? 0 : -1;
}

static void mark_blocks(const char *disk, FILE *list)
{
	const int fd = open(disk, O_RDWR | O_DIRECT | O_CLOEXEC);
	struct drbd_layout layout;
	bool marked = fd >= 0 && drbd_read_layout(fd, &layout) == 0;

	for (uint64_t block; marked && fread(&block, sizeof(block), 1, list) == 1;)
		marked = drbd_mark_block(fd, &layout, block) == 0;
	if (marked && fsync(fd) == 0)
		log_info("the damaged blocks are marked for the resync");
	else
		log_warn("not repaired: mark the damaged blocks of %s", disk);
	if (fd >= 0)
		close(fd);
}

int drbd_repair(const struct worker_context *context, const struct drbd_state *state)
{
	static char *const detach[] = {DRBD_SETUP, "detach", DRBD_MINOR, NULL};
	char path[PATH_MAX], disk[PATH_MAX];
	FILE *list = fopen(repair_path(path), "re");
	int result = 0;

	if (!list)
		return 0;
	unlink(path);
	if (!drbd_is_behind(state) || drbd_is_primary(state)) {
		log_warnx("not repaired: found the disk %s, expected Outdated", state->disk);
	} else if (disks_path(context->self->disk, disk, sizeof(disk)) == 0 &&
		   drbd_run("detach the disk", detach) == 0) {
		if (wait_released(disk))
			mark_blocks(disk, list);
		result = drbd_attach(disk, true);
	}
	fclose(list);
	return result;
}
