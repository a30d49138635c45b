#include "services/nfs/nfsd/culprit.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/affix.h"

enum {
	TRACED = 1, /* it has a call trace */
	WAITS = 2,  /* for another task, node or device */
	SHARED = 4, /* it uses something that all sites use */
	LENT = 8,   /* it does work that is not its request's */
};

/* The beginnings of the lines of a call trace. tests/vm/test_kernels.py looks for each in the kernel. */
static const struct {
	const char *frame;
	unsigned marks;
} frames[] = {
	{" rwsem_down_", WAITS},
	{" __mutex_lock", WAITS},
	{" bit_wait", WAITS},
	{" d_alloc_parallel", WAITS},
	{" __wait_on_freeing_inode", WAITS},
	{" nfsd4_cstate_assign_replay", WAITS},
	{" nfsd4_close+", WAITS}, /* in move_to_close_lru(), which is inlined */

	{" io_schedule", WAITS | SHARED},
	{" percpu_rwsem_wait", WAITS | SHARED},
	{" __flush_work", WAITS | SHARED},
	{" wb_wait_for_completion", WAITS | SHARED},
	{" synchronize_", WAITS | SHARED},
	{" start_this_handle", WAITS | SHARED},
	{" jbd2_log_wait_commit", WAITS | SHARED},
	{" jbd2_journal_wait_updates", WAITS | SHARED},
	{" jbd2_journal_release_jbd_inode", WAITS | SHARED},
	{" __ocfs2_cluster_lock", WAITS | SHARED},
	{" ocfs2_mark_lockres_freeing", WAITS | SHARED},
	{" ocfs2_drop_lock", WAITS | SHARED},
	{" ocfs2_wait_for_recovery", WAITS | SHARED},
	{" __cld_pipe_upcall", WAITS | SHARED},
	{" svc_set_num_threads", WAITS | SHARED},

	{" lock_rename", SHARED},
	{" jbd2_", SHARED},
	{" ocfs2_start_trans", SHARED},
	{" ocfs2_reserve_", SHARED},
	{" ocfs2_get_system_file_inode", SHARED},
	{" ocfs2_prepare_orphan_dir", SHARED},
	{" ocfs2_evict_inode", SHARED},
	{" ocfs2_remove_btree_range", SHARED},
	{" ocfs2_flush_truncate_log", SHARED},
	{" ocfs2_lock_global_qf", SHARED},
	{" dqget", SHARED},

	{" <IRQ>", LENT},
	{" <NMI>", LENT},
	{" <#MC>", LENT},
	{" try_to_free_pages", LENT},
	{" dlm_", WAITS | LENT},
	{" drbd_", WAITS | LENT},
	{" submit_bio", WAITS | LENT},
	{" __ocfs2_abort", LENT}, /* the journal has failed, in whichever task came next */
};

bool culprit_is_nfsd(const char *name, uint32_t *export)
{
	*export = starts_with(name, "nfsd/") ? (uint32_t)strtoul(name + 5, NULL, 10) : 0;
	return *export != 0 || strcmp(name, "nfsd") == 0;
}

/* The unwinder's guesses begin with " ? ", and match nothing. */
static void read_frame(struct task_trace *task, const char *line)
{
	if (strcmp(line, " </TASK>") == 0)
		task->marks |= TRACED;
	for (size_t i = 0; i < sizeof(frames) / sizeof(*frames); i++)
		if (starts_with(line, frames[i].frame))
			task->marks |= frames[i].marks;
}

void culprit_read_crash(struct crash_report *report, const char *line)
{
	struct task_trace *task = &report->task;

	if (fnmatch("Oops: * \\[#*", line, 0) == 0 || starts_with(line, "Kernel panic - ")) {
		*report = (struct crash_report){.state = CRASH_BEGUN};
	} else if (report->state == CRASH_BEGUN) {
		if (sscanf(line, "CPU: %*u UID: %*u PID: %*u Comm: %15s", task->name) == 1)
			report->state = CRASH_TASK_KNOWN;
	} else if (report->state == CRASH_TASK_KNOWN) {
		read_frame(task, line);
		if (task->marks & TRACED)
			report->state = CRASH_COMPLETE;
	}
}

static void add_task(struct blocked_tasks *tasks, const struct task_trace *task)
{
	if (tasks->count == BLOCKED_TASKS_MAX)
		tasks->incomplete = true;
	else
		tasks->task[tasks->count++] = *task;
}

/* "task:NAME state:D stack:0 pid:412 …", and then its call trace. */
void culprit_read_blocked(struct blocked_tasks *tasks, const char *line)
{
	struct task_trace task = {0};
	const char *pid = strstr(line, " pid:");

	if (pid && sscanf(line, "task:%15s", task.name) == 1) {
		task.pid = (int)strtol(pid + strlen(" pid:"), NULL, 10);
		add_task(tasks, &task);
	} else if (tasks->count > 0 && !(tasks->task[tasks->count - 1].marks & TRACED)) {
		read_frame(&tasks->task[tasks->count - 1], line);
	}
}

void culprit_add_spinning(struct blocked_tasks *tasks, uint32_t export)
{
	struct task_trace task = {.marks = TRACED, .stalled = true};

	snprintf(task.name, sizeof(task.name), "nfsd/%u", export);
	add_task(tasks, &task);
}

static uint32_t export_of(const struct task_trace *task)
{
	uint32_t export = 0;

	culprit_is_nfsd(task->name, &export);
	return task->marks & TRACED && !(task->marks & LENT) ? export : 0;
}

uint32_t culprit_of_crash(const struct crash_report *report)
{
	return export_of(&report->task);
}

uint32_t culprit_of_hang(const struct blocked_tasks *tasks)
{
	bool all_wait = true;
	uint32_t culprit = 0;

	for (size_t i = 0; i < tasks->count; i++)
		all_wait &= !tasks->task[i].stalled || tasks->task[i].marks & WAITS;
	for (size_t i = 0; i < tasks->count; i++) {
		const struct task_trace *task = &tasks->task[i];
		if (!task->stalled || (!all_wait && task->marks & WAITS))
			continue;
		const uint32_t export = all_wait && task->marks & SHARED ? 0 : export_of(task);
		if (export == 0 || (culprit != 0 && export != culprit))
			return 0;
		culprit = export;
	}
	return tasks->incomplete ? 0 : culprit;
}
