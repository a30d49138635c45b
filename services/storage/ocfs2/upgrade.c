#include "services/storage/ocfs2/upgrade.h"

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "services/storage/ocfs2/chains.h"
#include "services/storage/ocfs2/repair.h"
#include "services/storage/ocfs2/superblock.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/worker/worker.h"

#define DEBUGFS	   "/usr/sbin/debugfs.ocfs2"
#define LONGEST_MS (12 * 60 * 60 * 1000) /* all files are counted */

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

	if (!superblock_load(device, &found))
		return -1;
	if (found.owner == OWNER_REPAIR) {
		log_warnx("a repair runs on the other node, or was interrupted: "
			  "`supervisor cluster repair` finishes it");
		return -1;
	}
	const bool left = found.owner == OWNER_UPGRADE; /* in the middle */
	if (!left && (found.quotas || is_in_use(device) || peer_may_mount()))
		return 0;
	worker_extend(LONGEST_MS);
	if (!superblock_set_owner(device, OWNER_UPGRADE))
		return -1;
	if (left && (!chains_restore(device) || run(FSCK, "-f", "-y", device) > FSCK_CORRECTED))
		log_warnx(FSCK " left errors on %s", device);
	if (!superblock_load(device, &found))
		return -1;
	if (!found.quotas && run(TUNEFS, "--yes", "--fs-features=usrquota", device) != 0)
		log_warnx("no quotas: " TUNEFS " failed");
	else if (!found.quotas)
		log_info("each site's files are counted from now on");
	return superblock_set_owner(device, OWNER_CLUSTER) ? 0 : -1;
}
