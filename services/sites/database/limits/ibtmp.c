#include "services/sites/database/limits/ibtmp.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/capability.h>
#include <sys/fanotify.h>
#include <sys/resource.h>
#include <unistd.h>

#include "services/sites/database/limits/usage.h"
#include "src/base/log.h"

#define UNENFORCED "temporary tables count for no site's limit"

void ibtmp_open(struct ibtmp *ibtmp)
{
	static const cap_value_t admin = CAP_SYS_ADMIN;

	ibtmp->events =
		fanotify_init(FAN_REPORT_TID | FAN_NONBLOCK | FAN_CLOEXEC, O_RDONLY | O_CLOEXEC);
	if (ibtmp->events < 0) {
		log_warn(UNENFORCED ": fanotify_init");
		return;
	}
	cap_t held = cap_get_proc();
	if (!held || cap_set_flag(held, CAP_EFFECTIVE, 1, &admin, CAP_CLEAR) < 0 ||
	    cap_set_flag(held, CAP_PERMITTED, 1, &admin, CAP_CLEAR) < 0 ||
	    cap_set_flag(held, CAP_INHERITABLE, 1, &admin, CAP_CLEAR) < 0 || cap_set_proc(held) < 0)
		fatal("drop the capability sys_admin");
	cap_free(held);
}

void ibtmp_measure(struct ibtmp *ibtmp, const char *directory, struct server_view *view)
{
	const uint64_t before = view->ibtmp_bytes;
	struct fanotify_event_metadata event[IBTMP_THREADS_MAX];
	char path[PATH_MAX];

	view->ibtmp_bytes = usage_of_file(directory, "ibtmp1");
	view->ibtmp_growth = before && view->ibtmp_bytes > before ? view->ibtmp_bytes - before : 0;
	ibtmp->count = 0;
	if (ibtmp->events < 0)
		return;
	/* The kernel merges the events of one thread, so one read has all. */
	const ssize_t bytes = read(ibtmp->events, event, sizeof(event));
	for (ssize_t i = 0; i < bytes / (ssize_t)sizeof(event[0]); i++) {
		ibtmp->thread[ibtmp->count++] = event[i].pid;
		if (event[i].fd >= 0)
			close(event[i].fd);
	}
	/* Each start of the server makes a new file. */
	snprintf(path, sizeof(path), "%s/files/ibtmp1", directory);
	if (fanotify_mark(ibtmp->events, FAN_MARK_ADD, FAN_MODIFY, AT_FDCWD, path) < 0 &&
	    errno != ENOENT) {
		log_warn(UNENFORCED ": watch %s", path);
		close(ibtmp->events);
		ibtmp->events = -1;
	}
}

void ibtmp_find_sessions(const struct ibtmp *ibtmp, struct server_view *view)
{
	view->ibtmp_writer_ended = false;
	for (const pid_t *thread = ibtmp->thread; thread < ibtmp->thread + ibtmp->count; thread++) {
		for (size_t i = 0; i < view->session_count; i++)
			view->session[i].extends |= view->session[i].thread == *thread;
		/* The others are InnoDB's own, which only write pages. */
		errno = 0;
		view->ibtmp_writer_ended |=
			getpriority(PRIO_PROCESS, (id_t)*thread) == -1 && errno == ESRCH;
	}
}
