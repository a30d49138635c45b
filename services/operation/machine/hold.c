#include "services/operation/machine/hold.h"

#include <unistd.h>

#include "services/operation/machine/feature.h"
#include "services/operation/machine/stored.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/clusterfile/current.h"

#define FILE_NAME "hold"

bool hold_is_on(void)
{
	return access(MACHINE_CONFIG "/" FILE_NAME, F_OK) == 0;
}

bool hold_set(int disk, bool on)
{
	return stored_replace(disk, FILE_NAME, on ? "" : NULL);
}

bool hold_store(int disk)
{
	static struct arena arena;
	char *text = arena_alloc(&arena, MIB + 1);

	if (!hold_is_on()) {
		log_warnx("only a held node does this: a running one takes `apply`");
		return false;
	}
	if (!text || small_file_fill(STDIN_FILENO, text, MIB) < 0)
		fatal("read standard input");
	return current_parse(&arena, "cluster.conf", text) &&
	       stored_replace(disk, "cluster.conf", text);
}
