#include "services/storage/ocfs2/format.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/ocfs2/superblock.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/kernel/blank.h"

#define MKFS	       "/usr/sbin/mkfs.ocfs2"
#define SMALL_BYTES    (INT64_C(4) << 30)
#define MARK	       "supervisor: this device was blank, and is being formatted\n"
#define LINKS_AT       0x2a /* of an inode; 16 bits, little-endian */
#define NEW_ROOT_LINKS 3    /* its own two, and that of lost+found */

/* The label is not enough: an earlier release mounts whatever mkfs has left. */
static enum format_state state_of_root(int fd, uint64_t root)
{
	struct ocfs2_block block;

	if (ocfs2_read_block(fd, root, INODE_SIGNATURE, &block) < 0)
		return errno == EUCLEAN ? FORMAT_UNFINISHED : FORMAT_UNREADABLE;
	const unsigned links = block.byte[LINKS_AT] | (unsigned)block.byte[LINKS_AT + 1] << 8;
	return links > NEW_ROOT_LINKS ? FORMAT_MISLABELLED : FORMAT_UNFINISHED;
}

/* The mark is not enough either: the last block of a filesystem in use may be in a site's file. */
static enum format_state state_of_mark(int fd)
{
	static const struct ocfs2_block zeros;
	struct ocfs2_block block;
	const int64_t bytes = blank_size(fd);

	if (bytes < 0 || ocfs2_read_block(fd, SUPER_AT / OCFS2_BLOCK_BYTES, "", &block) < 0)
		return FORMAT_UNREADABLE;
	if (memcmp(&block, &zeros, sizeof(block)) != 0)
		return FORMAT_ABSENT;
	if (ocfs2_read_block(fd, (uint64_t)bytes / OCFS2_BLOCK_BYTES - 1, MARK, &block) == 0)
		return FORMAT_UNFINISHED;
	return errno == EUCLEAN ? FORMAT_ABSENT : FORMAT_UNREADABLE;
}

static enum format_state state_of(int fd)
{
	struct superblock super;

	if (superblock_read(fd, &super) < 0)
		return errno == EUCLEAN ? state_of_mark(fd) : FORMAT_UNREADABLE;
	return super.formatting ? state_of_root(fd, super.root) : FORMAT_DONE;
}

enum format_state format_state(const char *device)
{
	/* The other node's writes do not reach this one's page cache. */
	const int fd = open(device, O_RDONLY | O_DIRECT | O_CLOEXEC);
	const enum format_state state = fd < 0 ? FORMAT_UNREADABLE : state_of(fd);

	if (state == FORMAT_UNREADABLE)
		log_warn("look for a filesystem on %s", device);
	if (fd >= 0)
		close(fd);
	return state;
}

/* A block with that text, after all earlier writes are on the disk. False after a message. */
static bool write_text(const char *device, int64_t number, const char *text)
{
	struct ocfs2_block block = {0};
	const int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);

	memcpy(block.byte, text, strlen(text) + 1);
	const bool good = fd >= 0 && fdatasync(fd) == 0 &&
			  ocfs2_write_block(fd, (uint64_t)number, &block) == 0;
	if (!good)
		log_warn("write block %lld of %s", (long long)number, device);
	if (fd >= 0)
		close(fd);
	return good;
}

/* -1 after a message. */
static int64_t last_block(const char *device)
{
	const int fd = open(device, O_RDONLY | O_CLOEXEC);
	const int64_t bytes = fd < 0 ? -1 : blank_size(fd);

	if (bytes < 0)
		log_warn("ask for the size of %s", device);
	if (fd >= 0)
		close(fd);
	return bytes / OCFS2_BLOCK_BYTES - 1;
}

static bool run_mkfs(const char *device, const char *cluster, int64_t blocks)
{
	static const char stack[] = "--cluster-stack=" CLUSTER_STACK;
	char name[64], count[24];

	snprintf(name, sizeof(name), "--cluster-name=%s", cluster);
	snprintf(count, sizeof(count), "%lld", (long long)blocks);
	const char *const argv[] = {MKFS,
				    "-F",
				    "-b",
				    "4K",
				    "-C",
				    "4K",
				    "-N",
				    "2",
				    "-J",
				    blocks + 1 < SMALL_BYTES / OCFS2_BLOCK_BYTES ? "size=8M"
										 : "size=64M",
				    "-T",
				    "mail",
				    "--fs-features=discontig-bg,usrquota,norefcount",
				    stack,
				    name,
				    "-L",
				    FORMAT_LABEL,
				    device,
				    count,
				    NULL};
	const int rc = subprocess_run((char *const *)(uintptr_t)argv);
	if (rc < 0)
		log_warn("run " MKFS);
	else if (rc != 0)
		log_warnx(MKFS " ended with %d", rc);
	return rc == 0;
}

bool format_device(const char *device, const char *cluster)
{
	const bool again = format_state(device) == FORMAT_UNFINISHED;

	if (!again && blank_check_path(device) != 1)
		return false;
	log_info("%s %s: making an OCFS2 filesystem", device,
		 again ? "was left by an interrupted format" : "is blank");
	const int64_t last = last_block(device);
	/* mkfs would ask before it overwrites a superblock. */
	return last > 0 && write_text(device, last, MARK) &&
	       write_text(device, SUPER_AT / OCFS2_BLOCK_BYTES, "") &&
	       run_mkfs(device, cluster, last) && write_text(device, last, "") &&
	       superblock_set_owner(device, OWNER_CLUSTER);
}
