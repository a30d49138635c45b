/*
 * The allocators of inodes and of extent blocks keep their groups (group.h) in linked chains.
 *
 * fsck.ocfs2 cuts a chain off at a damaged group, and frees the space of all groups behind the cut.
 * The files and directories in them still point there. It can then report a sound filesystem, in
 * which the next writes of any site overwrite those files. So the chains are restored before
 * fsck.ocfs2 may change them.
 *
 * The journals must have been replayed, and no node may have the filesystem mounted.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_CHAINS_H
#define SUPERVISOR_SERVICES_OCFS2_CHAINS_H

/* It reads only the descriptors. False also if the device cannot be read. */
bool chains_are_whole(const char *device);
/*
 * It may read the whole disk. It changes an allocator only if it has found exactly as many groups
 * as the allocator has counted. After a power cut it can be repeated. False after a message.
 */
bool chains_restore(const char *device);

#endif
