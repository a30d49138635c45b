#include "services/node/network/reach.h"

#include <fcntl.h>
#include <limits.h>

#include "src/base/replace.h"
#include "src/base/run_directory.h"
#include "src/base/small_file.h"
#include "src/cluster/fence.h"

#define STALE_MS 10000 /* longer than a restart of the service */

struct reach {
	uint64_t round_ms, unreached;
};

void reach_publish(uint32_t unreached, uint64_t round_ms)
{
	const struct reach reach = {round_ms, unreached};
	char path[PATH_MAX];

	replace_or_warn(run_path(path, "reach"), &reach, sizeof(reach),
			&(struct replace_options){.mode = 0600});
}

uint32_t reach_read(uint64_t since_ms, uint64_t now_ms)
{
	struct reach reach;
	char path[PATH_MAX];

	if (small_file_read_bytes(AT_FDCWD, run_path(path, "reach"), &reach, sizeof(reach)) !=
	    sizeof(reach))
		return 0;
	if (reach.round_ms < since_ms || reach.round_ms + STALE_MS < now_ms ||
	    reach.unreached > FENCE_UNREACHED_ALL)
		return FENCE_UNREACHED_MOST;
	return (uint32_t)reach.unreached;
}
