#include "services/web/certificates/unprivileged.h"

#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/subprocess.h"

static int become_user(void)
{
	return getgid() == 0 ? 0 : setuid(getgid());
}

int unprivileged_enter(const struct landlock_rule *rule, size_t count)
{
	if (landlock_restrict_to_system(rule, count) < 0 || become_user() < 0)
		return -1;
	return prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
}

static int become_user_and_kill(const void *pid)
{
	return become_user() < 0 || kill(*(const pid_t *)pid, SIGKILL) < 0;
}

void unprivileged_kill(pid_t pid)
{
	if (subprocess_wait(subprocess_call(become_user_and_kill, &pid)) < 0)
		fatal("kill process %d", pid);
}
