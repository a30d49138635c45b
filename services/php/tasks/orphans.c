#include "services/php/tasks/orphans.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "src/base/each.h"
#include "src/base/log.h"

void orphans_adopt(void)
{
	prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
}

/* False: none was killed. A child's number stays its own until it is waited for. */
static bool kill_children(void)
{
	bool any = false;

	FOR_EACH_ENTRY (entry, opendir("/proc")) {
		const pid_t pid = (pid_t)strtol(entry.name, NULL, 10);
		if (pid > 0 &&
		    waitid(P_PID, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0)
			any |= kill(pid, SIGKILL) == 0;
	}
	return any;
}

void orphans_kill(void)
{
	bool any = false;

	for (pid_t ended = 0; (ended = waitpid(-1, NULL, WNOHANG)) >= 0;) {
		if (ended > 0)
			continue;
		if (!kill_children()) {
			log_warnx("cannot end the processes of a command: its sandbox allows no "
				  "signals");
			return;
		}
		wait(NULL);
		any = true;
	}
	if (any)
		log_warnx("killed the background processes of a command that has ended");
}
