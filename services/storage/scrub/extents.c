#include "services/storage/scrub/extents.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <poll.h>
#include <stdint.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/storage/ocfs2/superblock.h"
#include "src/base/descriptor.h"
#include "src/base/tree.h"

#define BATCH_EXTENTS 128
#define PIECE_BYTES  (UINT64_C(4) << 20) /* the site's own access to the file waits for one piece */
#define FREE_PERCENT 12			 /* stays free: more than the alarm `nearly-full` needs */
#define RECALL_TRIES 50
#define RECALL_MS    100

/* Calls `each` for the shared extents until it returns other than 0. Returns that, or -1 with errno. */
static int each_shared(int file, int (*each)(int file, const struct fiemap_extent *extent))
{
	union {
		struct fiemap map;
		char room[sizeof(struct fiemap) + BATCH_EXTENTS * sizeof(struct fiemap_extent)];
	} request;

	for (uint64_t start = 0;;) {
		request.map = (struct fiemap){.fm_start = start,
					      .fm_length = FIEMAP_MAX_OFFSET - start,
					      .fm_extent_count = BATCH_EXTENTS};
		if (syscall(SYS_ioctl, file, FS_IOC_FIEMAP, &request.map) < 0)
			return -1;
		for (uint32_t i = 0; i < request.map.fm_mapped_extents; i++) {
			const struct fiemap_extent *extent = &request.map.fm_extents[i];
			const int result =
				extent->fe_flags & FIEMAP_EXTENT_SHARED ? each(file, extent) : 0;
			if (result != 0)
				return result;
			start = extent->fe_logical + extent->fe_length;
		}
		if (request.map.fm_mapped_extents < BATCH_EXTENTS)
			return 0;
	}
}

static int stop(int file, const struct fiemap_extent *extent)
{
	(void)file;
	(void)extent;
	return 1;
}

enum extents extents_check(int fd, const char *name, const struct stat *st)
{
	if (st->st_blocks * DEV_BSIZE < OCFS2_BLOCK_BYTES)
		return EXTENTS_SOUND; /* its data are in the inode */
	const int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	/* Without room for extents, the kernel only counts them. */
	struct fiemap count = {.fm_length = FIEMAP_MAX_OFFSET};

	if (file < 0)
		return errno == EIO ? EXTENTS_DAMAGED : EXTENTS_SOUND;
	const int result = fd_close(file, syscall(SYS_ioctl, file, FS_IOC_FIEMAP, &count) < 0
						  ? -1
						  : each_shared(file, stop));
	/* EROFS is how some checks of the extent tree fail. */
	if (result < 0 && (errno == EIO || errno == EROFS))
		return EXTENTS_DAMAGED;
	return result > 0 ? EXTENTS_SHARED : EXTENTS_SOUND;
}

static int unshare_extent(int file, const struct fiemap_extent *extent)
{
	struct statvfs disk;

	for (uint64_t done = 0; done < extent->fe_length; done += PIECE_BYTES)
		if (fstatvfs(file, &disk) < 0 ||
		    disk.f_bavail * 100 < disk.f_blocks * FREE_PERCENT ||
		    fallocate(file, FALLOC_FL_UNSHARE_RANGE | FALLOC_FL_KEEP_SIZE,
			      (off_t)(extent->fe_logical + done),
			      (off_t)MIN(PIECE_BYTES, extent->fe_length - done)) < 0)
			return -1;
	return 0;
}

bool extents_unshare(int fd, const char *name)
{
	for (int i = 0; i < RECALL_TRIES; i++) {
		const int file = openat(fd, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		if (file >= 0)
			return fd_close(file, each_shared(file, unshare_extent)) == 0;
		if (errno != EWOULDBLOCK)
			break;
		poll(NULL, 0, RECALL_MS); /* a client returns its NFS delegation */
	}
	return false;
}
