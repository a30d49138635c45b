#include "src/process/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/keyctl.h>
#include <linux/seccomp.h>
#include <linux/securebits.h>
#include <sched.h>
#include <stdio.h>
#include <sys/capability.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/process/landlock.h"
#include "src/process/learn.h"
#include "src/process/surroundings.h"

/*
 * Root's uid alone must give nothing: with the securebits that a service has unless it says others,
 * an exec by uid 0 does not fill the capability sets, and a change of uid does not touch them. What
 * remains is exactly what `capabilities =` says, through the ambient set. The locks keep it so for
 * all descendants.
 */
static bool confined(const struct service_def *service)
{
	return !service->all_capabilities;
}

int sandbox_optional_one(const struct cage *cage, uint32_t bits)
{
	bits &= cage->on;
	return bits && (bits & ~cage->optional) == 0 ? __builtin_ctz(bits) : -1;
}

int sandbox_prepare(const struct service_def *service, struct sandbox_plan *plan)
{
	*plan = (struct sandbox_plan){0};
	plan->restrict_length = restrict_program(&service->cage, plan->restrictions);
	plan->restrict_bit = sandbox_optional_one(&service->cage, restrict_bits(&service->cage));
	if (!confined(service))
		return 0;
	plan->mask = service->capabilities;
	/* A machine that is locked down has it no more: whoever loads modules finds those that are
	 * loaded, and is refused others. */
	if (prctl(PR_CAPBSET_READ, CAP_SYS_MODULE, 0, 0, 0) == 0)
		plan->mask &= ~(UINT64_C(1) << CAP_SYS_MODULE);
	cap_t set = cap_init();
	if (!set)
		return -1;
	for (cap_value_t cap = 0; cap < 64; cap++) {
		if (!(plan->mask >> cap & 1))
			continue;
		if (cap_set_flag(set, CAP_PERMITTED, 1, &cap, CAP_SET) < 0 ||
		    cap_set_flag(set, CAP_EFFECTIVE, 1, &cap, CAP_SET) < 0 ||
		    cap_set_flag(set, CAP_INHERITABLE, 1, &cap, CAP_SET) < 0) {
			int error = errno;
			cap_free(set);
			errno = error;
			return -1;
		}
	}
	plan->capabilities = set;
	return 0;
}

void sandbox_release(struct sandbox_plan *plan)
{
	if (plan->capabilities)
		cap_free(plan->capabilities);
	plan->capabilities = NULL;
}

/* Whether the process is in no supplementary group but the service's. */
static bool has_no_other_group(const struct service_def *service)
{
	gid_t held[SERVICE_GROUPS_MAX + 1];
	const int count = getgroups(SERVICE_GROUPS_MAX + 1, held);

	for (int i = 0; i < count; i++) {
		bool named = held[i] == service->gid;
		for (size_t k = 0; k < service->group_count; k++)
			named |= service->groups[k] == held[i];
		if (!named)
			return false;
	}
	return count >= 0;
}

/* An ordinary user may not call setgroups(2), not even to change nothing. That user's own services
 * keep the supervisor's groups, unless their key `groups` allows fewer. */
static bool may_keep_groups(const struct service_def *service)
{
	return service->uid != 0 && service->uid == geteuid() &&
	       (!service->has_groups || has_no_other_group(service));
}

/* Raw calls: the C libraries' own reach for all threads of the process and take locks to do so. */
static int drop_groups(const struct service_def *service)
{
	const bool may_keep = may_keep_groups(service);

	if (syscall(SYS_setgroups, service->group_count, service->groups) < 0 &&
	    !(errno == EPERM && may_keep))
		return -1;
	gid_t gid = service->gid;
	return (int)syscall(SYS_setresgid, gid, gid, gid);
}

static int drop_user(const struct service_def *service)
{
	uid_t uid = service->uid;
	return (int)syscall(SYS_setresuid, uid, uid, uid);
}

/* The bounding set first: shrinking it needs CAP_SETPCAP, which goes with the rest right after.
 * Ambient last: it may only hold what is permitted and inheritable by then. */
static int set_capabilities(const struct sandbox_plan *plan)
{
	for (cap_value_t cap = 0; cap < 64; cap++) {
		int has = prctl(PR_CAPBSET_READ, cap, 0, 0, 0);
		if (has < 0)
			break; /* past the kernel's last one */
		if (has > 0 && !(plan->mask >> cap & 1) && prctl(PR_CAPBSET_DROP, cap, 0, 0, 0) < 0)
			return -1;
	}
	if (cap_set_proc(plan->capabilities) < 0)
		return -1;
	if (prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0) < 0 && plan->mask != 0)
		return -1;
	for (cap_value_t cap = 0; cap < 64; cap++) {
		if ((plan->mask >> cap & 1) &&
		    prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0) < 0)
			return -1;
	}
	return 0;
}

/* We are an ordinary user's process: with no_new_privs, what follows can never gain anything. */
static bool nothing_to_take(const struct service_def *service, const struct sandbox_plan *plan)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3];

	return plan->mask == 0 && service->no_new_privileges &&
	       syscall(SYS_capget, &header, data) == 0 &&
	       (data[0].permitted | data[1].permitted) == 0;
}

/*
 * The uid and gid that it has by now are the only ones that mean anything in the new namespace; all
 * others, root's above all, are nobody's. `self`: /proc/self of a time when that was to be had.
 */
static int private_users(const struct service_def *service, int self)
{
	char line[32];
	const struct {
		const char *name;
		long id; /* -1: the word instead */
	} maps[] = {{"setgroups", -1},
		    {"uid_map", (long)geteuid()},
		    {"gid_map", (long)(service->has_user ? service->gid : getegid())}};

	/* After a change of uid these files are root's until the next exec. */
	if (self < 0 || unshare(CLONE_NEWUSER) < 0 || prctl(PR_SET_DUMPABLE, 1, 0, 0, 0) < 0)
		return -1;
	for (size_t i = 0; i < sizeof(maps) / sizeof(maps[0]); i++) {
		int length = maps[i].id < 0 ? snprintf(line, sizeof(line), "deny")
					    : snprintf(line, sizeof(line), "%ld %ld 1", maps[i].id,
						       maps[i].id);
		int fd = openat(self, maps[i].name, O_WRONLY | O_CLOEXEC);
		if (fd < 0 || write(fd, line, (size_t)length) != length)
			return -1;
		close(fd);
	}
	close(self);
	return 0;
}

static int private_keyring(void)
{
	return (int)syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL);
}

/* Root's rights go. `self`: see private_users. */
static int drop_rights(const struct service_def *service, const struct sandbox_plan *plan, int self,
		       struct sandbox_failure *failure)
{
	bool confine = confined(service) && !nothing_to_take(service, plan);

	/* While CAP_SETPCAP is there; from here on the uid may change and the capabilities stay
	 * until we take them. */
	if (confine)
		STEP(STAGE_SECUREBITS,
		     prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP | service->securebits, 0, 0,
			   0));

	/* Groups before the user, who may not change them any more. Root's own supplementary groups
	 * go as well. */
	if (service->has_user) {
		STEP_OR(OPTIONAL_USER, STAGE_GROUPS, drop_groups(service));
		STEP_OR(OPTIONAL_USER, STAGE_USER, drop_user(service));
	}

	/* As the user, who is all that it knows; it begins with every capability over itself, and
	 * with securebits of its own. */
	if (self >= 0) {
		STEP_OF(CAGE_USERS, STAGE_PRIVATE_USERS, private_users(service, self));
		confine = confined(service) && !nothing_to_take(service, plan);
	}

	/* After the user, because changing uid and groups takes CAP_SETUID and CAP_SETGID. */
	if (confine) {
		STEP(STAGE_SECUREBITS, prctl(PR_SET_SECUREBITS, service->securebits, 0, 0, 0));
		STEP(STAGE_CAPABILITIES, set_capabilities(plan));
	}
	return 0;
}

int sandbox_apply(const struct sandbox *sandbox, uint64_t *ticket, struct sandbox_failure *failure)
{
	const struct service_def *service = sandbox->service;
	const struct sandbox_plan *plan = sandbox->plan;
	const struct cage *cage = &service->cage;
	int self = -1, rules = -1;

	/* Of the time before any mount. */
	if (cage->on >> CAGE_USERS & 1)
		STEP_OF(CAGE_USERS, STAGE_PRIVATE_USERS,
			self = open("/proc/self", O_PATH | O_DIRECTORY | O_CLOEXEC));
	/* As root, whose keys it then cannot reach; the new ring counts as root's, not the user's.
	 */
	if (cage->on >> CAGE_KEYRING & 1)
		STEP_OF(CAGE_KEYRING, STAGE_PRIVATE_KEYRING, private_keyring());
	if (surroundings_shape(service, sandbox->run_dir, sandbox->runtime_dir, failure) < 0)
		return -1;
	/* The rules' paths are those that the service sees; root finds them all. */
	if (cage->on >> CAGE_PATHS & 1)
		STEP_OF(CAGE_PATHS, STAGE_LANDLOCK,
			rules = landlock_prepare(cage, sandbox->program, sandbox->program_fd,
						 sandbox->config_dir, sandbox->run_dir,
						 &failure->index));
	failure->index = 0;
	if (drop_rights(service, plan, self, failure) < 0)
		return -1;

	/* Before rules and filters: without CAP_SYS_ADMIN only a process that can gain nothing may
	 * have them put on. */
	bool filtered = sandbox->seccomp && sandbox->seccomp->length > 0;
	bool learns = sandbox->learn_fd >= 0;
	if (service->no_new_privileges || filtered || learns || rules >= 0 ||
	    plan->restrict_length > 0)
		STEP(STAGE_NO_NEW_PRIVILEGES, prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	if (rules >= 0)
		STEP(STAGE_LANDLOCK, landlock_enter(rules));
	if (plan->restrict_length > 0)
		STEP_OF(plan->restrict_bit, STAGE_RESTRICT,
			seccomp_put_on(plan->restrictions, plan->restrict_length,
				       sandbox->refusals_told));

	/* Last: everything above would otherwise have to be allowed to the program as well. */
	*ticket = 0;
	if (filtered)
		STEP(STAGE_SECCOMP,
		     seccomp_install(sandbox->seccomp, sandbox->refusals_told, ticket));
	if (learns)
		STEP(STAGE_SECCOMP, learn_install(sandbox->learn_fd));
	failure->stage = STAGE_NONE;
	return 0;
}
