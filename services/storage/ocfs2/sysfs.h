/* The control files of the mounted filesystem. They come with the patches in image/kernel/ocfs2. */
#ifndef SUPERVISOR_SERVICES_OCFS2_SYSFS_H
#define SUPERVISOR_SERVICES_OCFS2_SYSFS_H

#define OCFS2_SYSFS "/sys/fs/ocfs2/drbd0" /* exists while it is mounted */

#define OCFS2_CACHED_INODES	OCFS2_SYSFS "/cached_inodes"
#define OCFS2_MAX_CACHED_INODES OCFS2_SYSFS "/max_cached_inodes"
#define OCFS2_DISCONTIG		OCFS2_SYSFS "/discontig_bg"

#endif
