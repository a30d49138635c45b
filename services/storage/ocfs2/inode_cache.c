#include "services/storage/ocfs2/inode_cache.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "services/storage/ocfs2/sysfs.h"
#include "src/base/small_file.h"
#include "src/kernel/kernel_file.h"
#include "src/kernel/meminfo.h"
#include "src/worker/worker.h"

#define MEMORY_PER_INODE (32 << 10)
#define INODES_MAX	 250000
#define INODES_FEW	 256 /* left to umount(2) */
#define POLL_MS		 100
#define STALLED_POLLS	 200
#define UMOUNT_MS	 30000

void inode_cache_limit(void)
{
	uint64_t total, available, inodes = INODES_MAX;
	char text[24];

	if (meminfo_read("/proc/meminfo", &total, &available) && total / MEMORY_PER_INODE < inodes)
		inodes = total / MEMORY_PER_INODE;
	snprintf(text, sizeof(text), "%" PRIu64, inodes);
	kernel_file_writef(text, OCFS2_MAX_CACHED_INODES);
}

void inode_cache_empty(void)
{
	uint64_t least = small_file_number(OCFS2_CACHED_INODES);

	for (int stalled = 0; least > INODES_FEW && stalled < STALLED_POLLS; stalled++) {
		/* Each write starts a few passes, and a directory is unused only after its files. */
		kernel_file_write(OCFS2_MAX_CACHED_INODES, "0");
		poll(NULL, 0, POLL_MS);
		const uint64_t left = small_file_number(OCFS2_CACHED_INODES);
		if (left < least) {
			least = left;
			stalled = 0;
			worker_extend(UMOUNT_MS);
		}
	}
}
