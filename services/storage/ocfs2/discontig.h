/*
 * Gives a mounted filesystem of format 6 or earlier the feature discontig-bg (free_space.h).
 *
 * 1. The module of an earlier release reads the features when it mounts. It would take a later
 *    discontiguous group for a contiguous one, and overwrite files. So the feature is enabled only
 *    while both data nodes have our module.
 * 2. The second data node proves that by storing its boot id, which is void after a reboot.
 * 3. Only the first data node writes the superblock. The second one follows when it sees the flag.
 * 4. Before the flag, all groups get a form that the earlier module accepts with the feature. So an
 *    earlier release can still mount the filesystem, and a power cut at any step loses nothing.
 */
#ifndef SUPERVISOR_SERVICES_OCFS2_DISCONTIG_H
#define SUPERVISOR_SERVICES_OCFS2_DISCONTIG_H

#include "src/worker/worker.h"

/* `directory` keeps the proof of rule 2. `on_disk`: the superblock has the flag. True: this node uses the feature. False: call it again
 * later; an error is logged. */
bool discontig_enable(const struct worker_context *context, const char *directory, bool on_disk);

#endif
