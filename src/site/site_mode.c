#include "src/site/site_mode.h"

#include <signal.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/site/site.h"

void site_mode_restore(const char *directory)
{
	struct stat st;

	if (stat(directory, &st) == 0 && (st.st_mode & 07777) != SHARE_MODE &&
	    chmod(directory, SHARE_MODE) < 0)
		log_warn("set the mode of %s back to %o", directory, SHARE_MODE);
}

[[noreturn]] static void watch(int events, const char *directory)
{
	char buffer[4096];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	while (read(events, buffer, sizeof(buffer)) > 0)
		site_mode_restore(directory);
	_exit(1);
}

pid_t site_mode_watch(const char *directory)
{
	const int events = inotify_init1(IN_CLOEXEC);
	const pid_t pid =
		events < 0 || inotify_add_watch(events, directory, IN_ATTRIB) < 0 ? -1 : fork();

	if (pid == 0)
		watch(events, directory);
	if (pid < 0)
		log_warn("watch the mode of %s", directory);
	if (events >= 0)
		close(events);
	return pid;
}

void site_mode_finish(pid_t watcher, const char *directory)
{
	if (watcher > 0 && kill(watcher, SIGKILL) == 0)
		subprocess_wait(watcher);
	site_mode_restore(directory);
}
