#include "src/init/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/init/helper.h"
#include "src/init/main_process.h"

#define COMPLAINT_EVERY_MS 1000

#define OF_SERVICE "service "

static enum control_right right_of(const struct instance *service, char who[CALLER_BYTES])
{
	snprintf(who, CALLER_BYTES, OF_SERVICE "%s", service->def->name);
	return service->def->control;
}

static bool has_ended(pid_t pid)
{
	return kill(pid, 0) < 0 && errno == ESRCH;
}

/* By the cgroup: a check or a reload command ("NAME:PURPOSE") has what its service has. */
static enum control_right by_cgroup(const struct supervisor *sv, char *name, char who[CALLER_BYTES])
{
	int index = supervise_find(sv, name);
	char *purpose = strrchr(name, ':');

	if (index < 0 && purpose) {
		*purpose = '\0';
		index = supervise_find(sv, name);
	}
	return index < 0 ? RIGHT_NONE : right_of(sv->instance[index], who);
}

static enum control_right look_up(const struct supervisor *sv, pid_t pid, char who[CALLER_BYTES])
{
	char name[HELPER_NAME_BYTES];

	if (pid <= 0 || pid == getpid())
		return RIGHT_ALL;
	snprintf(who, CALLER_BYTES, "process %d, which is left of some service", (int)pid);
	if (sv->cgroups.fd >= 0) {
		int found = cgroup_owner(&sv->cgroups, pid, name, sizeof(name));
		if (found == 0)
			return RIGHT_ALL;
		if (found > 0)
			return by_cgroup(sv, name, who);
	} else if (!has_ended(pid)) {
		const struct instance *service = main_process_owner(sv, pid);
		if (service)
			return right_of(service, who);
		return main_process_is_below_us(pid) ? RIGHT_NONE : RIGHT_ALL;
	}
	snprintf(who, CALLER_BYTES, "process %d, which has ended", (int)pid);
	return RIGHT_NONE;
}

/* For the file in /proc that tells who it is: an operator is to be known as one also when we have
 * run out of descriptors. */
static int spare_fd = -1;

void caller_open(void)
{
	if (spare_fd < 0)
		spare_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

enum control_right caller_right(const struct supervisor *sv, pid_t pid, char who[CALLER_BYTES])
{
	fd_drop(&spare_fd);
	enum control_right right = look_up(sv, pid, who);
	caller_open();
	return right;
}

int caller_service(const struct supervisor *sv, const char *who)
{
	const size_t length = strlen(OF_SERVICE);

	return strncmp(who, OF_SERVICE, length) == 0 ? supervise_find(sv, who + length) : -1;
}

void caller_refused(const char *what, const char *who)
{
	static uint64_t next_ms;

	if (loop_now_ms() < next_ms)
		return;
	next_ms = loop_now_ms() + COMPLAINT_EVERY_MS;
	log_warnx("%s refused: sent by %s", what, who);
}

bool caller_may_signal(const struct supervisor *sv, const struct signalfd_siginfo *info)
{
	char what[32];
	char who[CALLER_BYTES] = "somebody who hides";
	pid_t pid = (pid_t)info->ssi_pid;

	/* Of these only the kernel says from whom they come; sigqueue(3) lets everybody say what he
	 * likes, and who has a signal sent by a file or a timer is not known at all. */
	if (info->ssi_code == SI_KERNEL)
		return true;
	if (info->ssi_code == SI_USER || info->ssi_code == SI_TKILL) {
		if (caller_right(sv, pid, who) == RIGHT_ALL)
			return true;
		/* Elsewhere than on a machine of ours it may be kill(1), from outside. */
		if (!sv->machine && has_ended(pid))
			return true;
	}
	snprintf(what, sizeof(what), "signal %u", info->ssi_signo);
	caller_refused(what, who);
	return false;
}
