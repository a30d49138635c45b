/*
 * Whose request has crashed or hung the kernel. Pure: the input is lines of the kernel's log.
 *
 * An NFS thread is called "nfsd/ID" while it works in an export (image/kernel/nfsd). ID is
 * exports_share_id() of the site, whichever user asks. In doubt nobody is blamed.
 *
 * 1. A crash belongs to the task in which it happened. It belongs to nobody if that task was lent
 *    to an interrupt, to the reclaim of memory or to the disk.
 * 2. A hang belongs to the stalled tasks that wait for no other task and for no disk, if all of
 *    them work for one site. The tasks that queue behind their locks prove nothing.
 * 3. If every stalled task waits, it is a deadlock. It belongs to a site only if all of them work
 *    for that site, and none waits for something that sites share.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_CULPRIT_H
#define SUPERVISOR_SERVICES_NFSD_CULPRIT_H

#include <stddef.h>
#include <stdint.h>

#define TASK_NAME_BYTES	  16
#define BLOCKED_TASKS_MAX 1024

struct task_trace {
	int pid;
	char name[TASK_NAME_BYTES];
	unsigned marks; /* what its call trace shows; 0: nothing */
	bool stalled;	/* for the caller to set: it is not merely blocked at this moment */
};

/* The latest oops or panic. All zero at first. */
struct crash_report {
	enum { CRASH_NONE, CRASH_BEGUN, CRASH_TASK_KNOWN, CRASH_COMPLETE } state;
	struct task_trace task;
};

/* The response to sysrq-w. All zero at first. */
struct blocked_tasks {
	bool incomplete;
	size_t count;
	struct task_trace task[BLOCKED_TASKS_MAX];
};

/* Whether a task's name is that of an NFS thread. *export: 0 if it works in none. */
bool culprit_is_nfsd(const char *name, uint32_t *export);

/* A line has no time and no priority in front, and no newline. */
void culprit_read_crash(struct crash_report *report, const char *line);
void culprit_read_blocked(struct blocked_tasks *tasks, const char *line);
/* Adds a thread that runs for ever. It may hold a lock, but sysrq-w does not show it. */
void culprit_add_spinning(struct blocked_tasks *tasks, uint32_t export);

/* The id of the export; 0: it is not known. */
uint32_t culprit_of_crash(const struct crash_report *report);
uint32_t culprit_of_hang(const struct blocked_tasks *tasks);

#endif
