/*
 * Worker `@ocfs2 format|mount DIR|umount DIR|check`: the filesystem that both data nodes have
 * mounted, on the DRBD device, with the kernel's userspace cluster stack (fs/ocfs2/stack_user.c)
 * and our own DLM control.
 *
 * Only the node with the lower id ever formats, and it does so before its DLM control starts; the
 * other node's DLM control is ready only when it has met that one. If the first node dies meanwhile,
 * the other one refuses to mount until the format is finished (format.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <time.h>
#include <unistd.h>

#include "services/storage/drbd/drbd.h"
#include "services/storage/ocfs2/feature.h"
#include "services/storage/ocfs2/format.h"
#include "services/storage/ocfs2/inode_cache.h"
#include "services/storage/ocfs2/repair.h"
#include "services/storage/ocfs2/superblock.h"
#include "services/storage/ocfs2/upgrade.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/kernel/kernel_file.h"
#include "src/worker/worker.h"

#define CLUSTER_NAME_MAX 16 /* OCFS2_CLUSTER_NAME_LEN */
#define WINDOW_PART	 64
#define WINDOW_MAX_MIB	 64
#define UMOUNT_RETRIES	 50
#define UMOUNT_RETRY_MS	 100

static int format(void)
{
	struct worker_context context;

	worker_load_only(&context, NULL);
	if (strlen(context.cluster->name) > CLUSTER_NAME_MAX) {
		log_warnx("cluster name \"%s\": OCFS2 takes at most %d letters",
			  context.cluster->name, CLUSTER_NAME_MAX);
		return 1;
	}
	if (context.peer && context.self->id > context.peer->id)
		return 0;
	switch (format_state(DRBD_DEVICE)) {
	case FORMAT_UNREADABLE:
		return 1;
	case FORMAT_DONE:
		return upgrade_filesystem(DRBD_DEVICE) < 0;
	case FORMAT_MISLABELLED:
		return !superblock_set_owner(DRBD_DEVICE, OWNER_CLUSTER);
	default:
		return !format_device(DRBD_DEVICE, context.cluster->name);
	}
}

/*
 * Each node sets a piece of the free space aside for what its files hold: by itself up to half of a
 * small disk, or 110 MiB. What both have set aside is free, but no new file can have it, since its
 * inode comes from what is left: a new disk of 128 MiB took 2,000 files. The size counts from the
 * next mount on.
 */
static int window_mib(void)
{
	const int64_t mib = (int64_t)drbd_size_mib(DRBD_DEVICE) / WINDOW_PART;

	return mib < 1 ? 1 : mib > WINDOW_MAX_MIB ? WINDOW_MAX_MIB : (int)mib;
}

static int mount_filesystem(const char *directory)
{
	char options[128];

	const enum format_state state = format_state(DRBD_DEVICE);
	if (state == FORMAT_ABSENT)
		log_warnx(DRBD_DEVICE " holds no OCFS2 filesystem");
	if (state == FORMAT_UNFINISHED)
		log_warnx(DRBD_DEVICE " is not formatted yet: the first data node does that");
	if (state != FORMAT_DONE && state != FORMAT_MISLABELLED)
		return 1;
	if (kernel_file_writef(CLUSTER_STACK, "/sys/fs/ocfs2/cluster_stack") < 0)
		return 1;
	if (!tree_make(directory, 0755))
		return 1;
	/*
	 * localflocks: locks are those of the server that a share's clients all use; with
	 * cluster-wide POSIX locks nfsd could not tell waiters that a lock is free.
	 * barrier: unlike other filesystems, OCFS2 by itself never has a disk's cache flushed, not
	 * for fsync(2) and not for its journal.
	 */
	snprintf(options, sizeof(options),
		 "cluster_stack=" CLUSTER_STACK ",localflocks,barrier=1,localalloc=%d",
		 window_mib());
	if (mount(DRBD_DEVICE, directory, "ocfs2", MS_NOATIME | MS_NOSUID | MS_NODEV, options) <
	    0) {
		log_warn("mount " DRBD_DEVICE " on %s", directory);
		return 1;
	}
	inode_cache_limit();
	return 0;
}

/* Something may just be letting go of it; how long to wait is bounded by the service's stop-timeout
 * as well. */
static int umount_filesystem(const char *directory)
{
	const struct timespec pause = {0, UMOUNT_RETRY_MS * 1000000L};

	inode_cache_empty();
	for (int i = 0; i < UMOUNT_RETRIES; i++) {
		if (umount2(directory, UMOUNT_NOFOLLOW) == 0 || errno == EINVAL || errno == ENOENT)
			return 0; /* it was not mounted */
		if (errno != EBUSY)
			break;
		nanosleep(&pause, NULL);
	}
	log_warn("unmount %s", directory);
	inode_cache_limit();
	return 1;
}

/* Whether anybody could have it mounted, or mount it meanwhile: said. */
static bool is_in_use(void)
{
	struct worker_context context;
	struct drbd_watch watch;

	worker_load_only(&context, NULL);
	const int fd = open(DRBD_DEVICE, O_RDWR | O_EXCL | O_CLOEXEC);
	if (fd < 0) {
		log_warn("open " DRBD_DEVICE " for this alone (is it mounted? supervisor stop "
			 "ocfs2)");
		return true;
	}
	close(fd);
	if (!context.peer)
		return false;
	if (drbd_watch_open(&watch) < 0) {
		log_warn("run " DRBD_SETUP " events2");
		return true;
	}
	while (!watch.state.complete && drbd_watch_next(&watch, -1) >= 0)
		;
	const bool linked = !watch.state.complete || drbd_is_connected(&watch.state);
	drbd_watch_close(&watch);
	if (linked)
		log_warnx("%s is linked, and may have it mounted: supervisor drain %s",
			  context.peer->name, context.peer->name);
	return linked;
}

int ocfs2_worker(int argc, char **argv)
{
	const char *verb = argc >= 2 ? argv[1] : "";

	if (argc == 2 && strcmp(verb, "format") == 0)
		return format();
	if (argc == 3 && strcmp(verb, "mount") == 0)
		return mount_filesystem(argv[2]);
	if (argc == 3 && strcmp(verb, "umount") == 0)
		return umount_filesystem(argv[2]);
	if (argc == 2 && strcmp(verb, "check") == 0)
		return is_in_use() || !repair_filesystem(DRBD_DEVICE);
	log_warnx("expected format, mount DIR, umount DIR, or check; found \"%s\"", verb);
	return 2;
}
