#include "services/php/limits/throttle.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>

#include "src/base/log.h"
#include "src/kernel/kernel_file.h"
#include "src/process/cgroup.h"

#define PAUSE_MS (3 * THROTTLE_RUN_MS)

static int set_frozen(int tree, const char *site, const char *value)
{
	char path[CGROUP_NAME_BYTES + sizeof("/cgroup.freeze")];

	snprintf(path, sizeof(path), CGROUP_SLICE "%s/cgroup.freeze", site);
	return kernel_file_write_at(tree, path, value);
}

void throttle_thaw(int tree, const char *site)
{
	set_frozen(tree, site, "0");
}

void throttle_pause(int tree, const char *const *sites, size_t count)
{
	static bool warned;
	sigset_t all, before;

	/* A stop of this service must not leave a site frozen. */
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	for (size_t i = 0; i < count; i++) {
		if (set_frozen(tree, sites[i], "1") < 0 && errno != ENOENT && !warned) {
			log_warn("throttle %s (key slice-freezer of its services)", sites[i]);
			warned = true;
		}
	}
	poll(NULL, 0, PAUSE_MS);
	for (size_t i = 0; i < count; i++)
		throttle_thaw(tree, sites[i]);
	sigprocmask(SIG_SETMASK, &before, NULL);
}
