#include "services/storage/ocfs2/upgrade.h"

#include <endian.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/ocfs2/superblock.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/kernel/blank.h"
#include "src/worker/worker.h"

#define DEBUGFS	   "/usr/sbin/debugfs.ocfs2"
#define TUNEFS	   "/usr/sbin/tunefs.ocfs2"
#define LONGEST_MS (12 * 60 * 60 * 1000) /* all files are counted */

/* fs/ocfs2/ocfs2_fs.h: the copies of the superblock, for emergencies. */
#define COPY_AT (INT64_C(1) << 30) /* the first one; each next is four times as far */
#define COPIES	6

static bool look_at(const char *device, struct superblock *found)
{
	int fd = open(device, O_RDONLY | O_CLOEXEC);
	const bool good = fd >= 0 && superblock_read(fd, found) == 0;

	if (!good)
		log_warn("read the superblock of %s", device);
	if (fd >= 0)
		close(fd);
	return good;
}

/* One superblock: the place is a sector's, so it is written whole or not at all. */
static bool set_owner_at(int fd, int64_t at, bool one)
{
	char signature[sizeof(SUPER_SIGNATURE) - 1];
	uint32_t incompat;

	if (pread(fd, signature, sizeof(signature), at) != sizeof(signature) ||
	    memcmp(signature, SUPER_SIGNATURE, sizeof(signature)) != 0)
		return true; /* no copy here */
	if (pread(fd, &incompat, sizeof(incompat), at + INCOMPAT_AT) != sizeof(incompat))
		return false;
	incompat = le32toh(incompat) & ~(INCOMPAT_LOCAL | INCOMPAT_STACK);
	incompat = htole32(incompat | (one ? INCOMPAT_LOCAL : INCOMPAT_STACK));
	return pwrite(fd, &incompat, sizeof(incompat), at + INCOMPAT_AT) == sizeof(incompat);
}

/* To one machine, or to the cluster again. The copies come before the superblock that counts. */
static bool set_owner(const char *device, bool one)
{
	int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);
	const int64_t size = fd < 0 ? -1 : blank_size(fd);
	int64_t at = COPY_AT;
	bool good = size > 0;

	for (int i = 0; good && i < COPIES && at < size; i++, at *= 4)
		good = set_owner_at(fd, at, one);
	good = good && fsync(fd) == 0 && set_owner_at(fd, SUPER_AT, one) && fsync(fd) == 0;
	if (!good)
		log_warn("change the superblock of %s", device);
	if (fd >= 0)
		close(fd);
	return good;
}

/* Who has it mounted stands on the disk; so does who had when the power failed. */
static bool is_in_use(const char *device)
{
	char *const argv[] = {DEBUGFS, "-R", "slotmap", (char *)(uintptr_t)device, NULL};
	char answer[512];
	int slot, node;

	if (subprocess_capture_quietly(argv, answer, sizeof(answer)) != 0)
		return true;
	for (const char *line = answer; (line = strchr(line, '\n')); line++)
		if (sscanf(line, " %d %d", &slot, &node) == 2)
			return true;
	return false;
}

/* A peer that became primary first may have started alone. It then mounts without our consent. */
static bool peer_may_mount(void)
{
	char status[1024];

	return small_file_read(AT_FDCWD, "/proc/drbd", status, sizeof(status)) <= 0 ||
	       strstr(status, "/Primary ");
}

static int run(const char *program, const char *option, const char *more, const char *device)
{
	const char *const argv[] = {program, option, more, device, NULL};

	return subprocess_run((char *const *)(uintptr_t)argv);
}

int upgrade_filesystem(const char *device)
{
	struct superblock found;

	if (!look_at(device, &found))
		return -1;
	const bool left = found.local; /* in the middle */
	if (!left && (found.quotas || is_in_use(device) || peer_may_mount()))
		return 0;
	worker_extend(LONGEST_MS);
	if (!set_owner(device, true))
		return -1;
	if (left && run(FSCK, "-f", "-y", device) > FSCK_CORRECTED)
		log_warnx(FSCK " left errors on %s", device);
	if (!look_at(device, &found))
		return -1;
	if (!found.quotas && run(TUNEFS, "--yes", "--fs-features=usrquota", device) != 0)
		log_warnx("no quotas: " TUNEFS " failed");
	else if (!found.quotas)
		log_info("each site's files are counted from now on");
	return set_owner(device, false) ? 0 : -1;
}
