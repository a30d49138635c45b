#include "services/node/network/paths.h"

#include <string.h>

#include "src/cluster/fence.h"

bool path_is_broken(const struct path *path)
{
	return path->only_small >= PATH_ROUNDS || path->blocked >= PATH_BLOCKED_ROUNDS;
}

static bool is_live(const struct path *path)
{
	return path->silent < PATH_ROUNDS || path->alive;
}

uint32_t paths_unreached(const struct path *paths, size_t count)
{
	uint32_t clients = 0, missed = 0;

	for (const struct path *path = paths; path < paths + count; path++) {
		if (strcmp(path->role, "data") == 0 || !(path->full || path->alive))
			continue;
		clients++;
		missed += !path->full;
	}
	if (missed == 0)
		return 0;
	if (missed == clients)
		return FENCE_UNREACHED_ALL;
	const uint32_t quarters = (FENCE_UNREACHED_ALL * missed + clients - 1) / clients;
	return quarters < FENCE_UNREACHED_MOST ? quarters : FENCE_UNREACHED_MOST;
}

bool paths_miss_a_role(const struct path *paths, size_t count, const char *own_role)
{
	static const char *const roles[] = {"data", "php", "web"};

	for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++) {
		size_t live = 0, broken = 0;
		for (const struct path *path = paths; path < paths + count; path++) {
			if (strcmp(path->role, roles[i]) != 0)
				continue;
			live += is_live(path);
			broken += path_is_broken(path);
		}
		if (broken > 0 && broken == live && strcmp(roles[i], own_role) != 0)
			return true;
	}
	return false;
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
		live += is_live(path);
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
