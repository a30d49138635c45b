#include "src/init/denials.h"

#include <errno.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <string.h>

#include "src/base/log.h"
#include "src/init/links.h"
#include "src/init/log_link.h"
#include "src/process/restrict.h"

/* What is told at once is no more than the ring holds; the rest comes in the next turn. */
#define AT_ONCE_MAX 64
#define LATER_MS    1000

static void write_log(const struct instance *instance, uint32_t process, const char *what,
		      const char *text)
{
	char line[DENIED_BYTES + 96];
	char who[24] = "a process";

	if (process)
		snprintf(who, sizeof(who), "process %u", process);
	snprintf(line, sizeof(line), "%s %s: %s\n", who, what, text);
	log_link_write(instance, line);
}

static void tell(struct supervisor *sv, const struct denied_event *event)
{
	for (size_t i = 0; i < sv->count; i++) {
		struct instance *instance = sv->instance[i];
		if (instance->denied_cgroup != event->cgroup)
			continue;
		char text[DENIED_BYTES];
		bool kill = event->action == SECCOMP_RET_KILL_PROCESS;
		denied_text(event, text, sizeof(text));
		/* What its main process died of stays the last. */
		if (kill || (event->action == SECCOMP_RET_ERRNO && !instance->denied_main))
			strcpy(instance->denied, text);
		instance->denied_main |=
			kill && (event->process == 0 || (pid_t)event->process == instance->pid);
		write_log(instance, event->process,
			  kill				       ? "killed for a denied system call"
			  : event->action == SECCOMP_RET_ERRNO ? "was refused a system call"
							       : "made a system call",
			  text);
		return;
	}
}

void denials_read(struct supervisor *sv)
{
	struct denied_event event;

	for (size_t i = 0; i < AT_ONCE_MAX && denied_next(&sv->denied, &event); i++)
		tell(sv, &event);
}

static void ring_ready(struct watch *watch, uint32_t events)
{
	(void)events;
	denials_read(watch->owner);
}

void denials_init(struct supervisor *sv)
{
	sv->denials = (struct watch){.fd = -1, .ready = ring_ready, .owner = sv};
	sv->denied =
		(struct denied){.ring_fd = -1, .counts_fd = -1, .link_fd = -1, .refusals_fd = -1};
	sv->denials_due_ms = loop_now_ms() + LATER_MS;
}

bool denials_tell_refusals(const struct supervisor *sv)
{
	return sv->denials_due_ms ? denied_sees_refusals() : sv->denied.refusals_fd >= 0;
}

/* Where the kernel does not tell, that is said. */
static void open_ring(struct supervisor *sv)
{
	sv->denials_due_ms = 0;
	if (sv->cgroups.fd < 0)
		return; /* that is said already */
	if (denied_open(&sv->denied) < 0) {
		log_info("denied system calls are not named: %s", strerror(errno));
		return;
	}
	if (sv->denied.refusals_fd < 0)
		log_info("system calls that are answered with an error are not told: %s",
			 errno == EBUSY ? "the kernel's audit is on" : strerror(errno));
	sv->denials.fd = sv->denied.ring_fd;
	if (loop_add(&sv->loop, &sv->denials, EPOLLIN) < 0)
		log_warn("watch for denied system calls");
	for (size_t i = 0; i < sv->count; i++)
		if (sv->instance[i]->denied_cgroup)
			denied_watch(&sv->denied, sv->instance[i]->denied_cgroup);
}

void denials_timer(struct supervisor *sv)
{
	if (sv->denials_due_ms && loop_now_ms() >= sv->denials_due_ms)
		open_ring(sv);
}

void denials_follow(struct instance *instance, uint64_t cgroup_id)
{
	const struct denied *denied = &instance->supervisor->denied;

	if (instance->denied_cgroup) {
		denials_read(instance->supervisor);
		instance->denied_before += denied_forget(denied, instance->denied_cgroup);
	}
	instance->denied_main = false;
	instance->denied_cgroup =
		instance->seccomp || restrict_bits(&instance->def->cage) ? cgroup_id : 0;
	if (instance->denied_cgroup && instance->supervisor->denials_due_ms &&
	    instance != instance->supervisor->log)
		open_ring(instance->supervisor);
	else if (instance->denied_cgroup)
		denied_watch(denied, cgroup_id);
}

uint64_t denials_count(const struct instance *instance)
{
	const struct denied *denied = &instance->supervisor->denied;

	return instance->denied_before +
	       (instance->denied_cgroup ? denied_count(denied, instance->denied_cgroup) : 0);
}
