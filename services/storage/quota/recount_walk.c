#include "services/storage/quota/recount_walk.h"

#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/tree.h"
#include "src/site/quarantine.h"

#define CLUSTER_BYTES 4096
#define SECTOR_BYTES  512

struct walk {
	struct count *counts;
	size_t length;
};

static bool has_inline_extent(int directory_fd, const char *name)
{
	union {
		struct fiemap map;
		char room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
	} request = {.map = {.fm_length = CLUSTER_BYTES, .fm_extent_count = 1}};
	const int fd = openat(directory_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	if (fd < 0)
		return false;
	const bool is_inline = syscall(SYS_ioctl, fd, FS_IOC_FIEMAP, &request.map) == 0 &&
			       request.map.fm_mapped_extents == 1 &&
			       (request.map.fm_extents[0].fe_flags & FIEMAP_EXTENT_DATA_INLINE);
	close(fd);
	return is_inline;
}

/* stat(2) shows inline data as their size in sectors, which may look like one whole cluster. */
static uint64_t charged_bytes(int directory_fd, const char *name, const struct stat *st)
{
	const uint64_t bytes = (uint64_t)st->st_blocks * SECTOR_BYTES;

	if (bytes < CLUSTER_BYTES)
		return 0;
	if (bytes > CLUSTER_BYTES || st->st_size >= CLUSTER_BYTES ||
	    st->st_size <= CLUSTER_BYTES - SECTOR_BYTES)
		return bytes;
	if (S_ISDIR(st->st_mode) || (S_ISREG(st->st_mode) && has_inline_extent(directory_fd, name)))
		return 0;
	return bytes;
}

static void add(struct count *count, const struct stat *st, uint64_t bytes)
{
	const double links = S_ISDIR(st->st_mode) || st->st_nlink == 0 ? 1 : (double)st->st_nlink;
	const uint64_t changed_ns =
		(uint64_t)st->st_ctim.tv_sec * 1000000000 + (uint64_t)st->st_ctim.tv_nsec;

	count->bytes += (double)bytes / links;
	count->files += 1 / links;
	count->fingerprint += (2 * st->st_ino + 1) * changed_ns;
}

/* Never fails: one site's tree must not keep the others from being counted. */
static int visit(void *owner, int fd, const char *name, int depth)
{
	const struct walk *walk = owner;
	struct stat st;

	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return 0;
	const uint64_t bytes = charged_bytes(fd, name, &st);
	const bool failed =
		S_ISDIR(st.st_mode) && ((depth == 0 && quarantine_has(name)) ||
					tree_walk_below(fd, name, depth, owner, visit) < 0);
	for (size_t i = 0; i < walk->length; i++) {
		if (walk->counts[i].user != st.st_uid)
			continue;
		add(&walk->counts[i], &st, bytes);
		walk->counts[i].incomplete |= failed;
	}
	return 0;
}

int count_tree(const char *directory, struct count *counts, size_t length)
{
	struct walk walk = {counts, length};
	const int fd = tree_open(AT_FDCWD, directory);

	return fd < 0 ? -1 : fd_close(fd, tree_walk(fd, 0, &walk, visit));
}
