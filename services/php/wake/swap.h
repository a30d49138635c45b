/*
 * Where a sleeping site's memory goes: zswap compresses it, and keeps it in memory.
 *
 * zswap charges the compressed bytes to the site's cgroup, so `total-memory` still bounds what the
 * site takes of the node. It needs a swap device for its slots. That is zram, and nothing is written
 * to it. With vm.swappiness=0, only swap_out() swaps.
 */
#ifndef SUPERVISOR_SERVICES_WAKE_SWAP_H
#define SUPERVISOR_SERVICES_WAKE_SWAP_H

#include <stdint.h>

enum swap_state { SWAP_NONE, SWAP_HAS_ROOM, SWAP_FULL };

/* `cgroups`: the directory of cgroup_open_parent(). */
enum swap_state swap_state(int cgroups);
/* Pages a cgroup out, which can take seconds. False: it might take too much of the swap. */
bool swap_out(int cgroup);
/*
 * Call it with true while swap_out() runs anywhere. Otherwise the site would lose its cached file
 * names, and look each one up again. The setting is the whole kernel's, so it does not stay.
 */
void swap_keep_names(bool keep);

#endif
