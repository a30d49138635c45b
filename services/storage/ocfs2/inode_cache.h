/*
 * The limit of cached inodes. Each one holds three or four cluster locks, and the time of a takeover,
 * a rejoin and an unmount grows with the locks.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_INODE_CACHE_H
#define SUPERVISOR_SERVICES_OCFS2_INODE_CACHE_H

/* Sets the limit from the machine's memory. A failure is logged. */
void inode_cache_limit(void);
/* Evicts all unused inodes, many at a time, where umount(2) would wait for each lock in turn. Extends
 * the service's deadline while that makes progress. */
void inode_cache_empty(void);

#endif
