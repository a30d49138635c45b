#include "services/node/network/paths.h"

bool path_is_broken(const struct path *path)
{
	return path->only_small >= PATH_ROUNDS || path->blocked >= PATH_BLOCKED_ROUNDS;
}

static uint32_t next_lower(uint32_t mtu)
{
	static const uint32_t usual[] = {1500, 1450, 1400, 1350};

	for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++)
		if (usual[i] < mtu)
			return usual[i];
	return PATH_MTU_MIN;
}

static void end_round(struct path *path)
{
	path->silent = path->small || path->full ? 0 : path->silent + 1;
	path->blocked = path->silent && path->alive ? path->blocked + 1 : 0;
	path->only_small =
		path->full || path->silent >= PATH_ROUNDS ? 0 : path->only_small + path->small;
	path->confirmed = (path->confirmed || path->full) && !path_is_broken(path) &&
			  path->silent < PATH_ROUNDS;
	path->small = path->full = false;
}

enum paths_verdict paths_judge(struct path *paths, size_t count, uint32_t *mtu)
{
	size_t live = 0, confirmed = 0, broken = 0, narrow = 0;

	for (struct path *path = paths; path < paths + count; path++) {
		end_round(path);
		live += path->silent < PATH_ROUNDS || path->alive;
		narrow += path->only_small >= PATH_ROUNDS;
		confirmed += path->confirmed;
		broken += path_is_broken(path);
	}
	if (narrow > 0 && *mtu > PATH_MTU_MIN) {
		*mtu = next_lower(*mtu);
		for (size_t i = 0; i < count; i++)
			paths[i].only_small = 0;
		return PATHS_UNKNOWN;
	}
	if (2 * broken > live)
		return PATHS_BROKEN;
	return 2 * confirmed >= live ? PATHS_GOOD : PATHS_UNKNOWN;
}
