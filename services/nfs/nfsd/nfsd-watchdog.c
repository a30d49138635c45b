/*
 * Resets a data node whose NFS server has crashed, or is stuck in the kernel (stall.h).
 *
 *   supervisor worker nfsd-watchdog SECONDS
 *
 * Nothing else notices such a node: it gossips, renews its leases and feeds its hardware watchdog.
 * Moving its addresses would not help, because the dead or stuck threads hold cluster locks that
 * the other node needs. After a reset the other node takes over as after a power cut.
 *
 * The clients then repeat their requests there. So this process first records whose request it was
 * (culprit.h, faults.h). It never uses the filesystem, so it cannot get stuck with it.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/wait.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "services/nfs/nfsd/culprit.h"
#include "services/nfs/nfsd/faults_disk.h"
#include "services/nfs/nfsd/feature.h"
#include "services/nfs/nfsd/stall.h"
#include "services/node/kernel/kmsg.h"
#include "services/storage/drbd/proc.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/syntax/values.h"
#include "src/worker/kernel_watch.h"

#define KMSG	    "/dev/kmsg"
#define SAMPLE_MS   3000
#define LIMIT_MIN_S 12
#define LIMIT_MAX_S 86400
#define RECORD_MS   5000 /* the reset does not wait longer for the disks */
#define STEP_MS	    20

struct watchdog {
	int kmsg, sysrq;
	int page;	/* of faults.h */
	unsigned limit; /* in samples */
	struct stall_threads now, before;
	struct crash_report crash; /* the first one of this boot; later ones may follow from it */
	struct blocked_tasks blocked;
};

static void add_thread(void *threads, int pid, const char *status)
{
	stall_add_thread(threads, pid, status);
}

static bool disk_is_idle(void)
{
	char text[1024];

	small_file_read(AT_FDCWD, "/proc/drbd", text, sizeof(text));
	return drbd_proc_is_idle(text);
}

static void read_kernel_log(struct watchdog *watchdog)
{
	char record[KMSG_BYTES];
	struct kmsg message;

	for (;;) {
		const ssize_t n = read(watchdog->kmsg, record, sizeof(record) - 1);
		if (n < 0 && errno == EAGAIN)
			return;
		if (n < 0 && errno != EPIPE)
			fatal("read " KMSG);
		if (n < 0) { /* lines were overwritten */
			watchdog->blocked.incomplete = true;
			continue;
		}
		record[n] = '\0';
		/* A higher priority has a facility: a process has written that line. */
		if (!kmsg_parse(record, &message) || message.priority > LOG_DEBUG)
			continue;
		if (watchdog->crash.state != CRASH_COMPLETE)
			culprit_read_crash(&watchdog->crash, message.text);
		culprit_read_blocked(&watchdog->blocked, message.text);
	}
}

static bool server_has_crashed(const struct watchdog *watchdog)
{
	uint32_t export = 0;

	return watchdog->crash.state == CRASH_COMPLETE &&
	       culprit_is_nfsd(watchdog->crash.task.name, &export);
}

/* Ends early if the server crashes. */
static void wait_for_sample(struct watchdog *watchdog)
{
	struct pollfd wait = {.fd = watchdog->kmsg, .events = POLLIN};
	const uint64_t end_ms = loop_now_ms() + SAMPLE_MS;

	for (uint64_t now_ms = 0;
	     (now_ms = loop_now_ms()) < end_ms && !server_has_crashed(watchdog);)
		if (poll(&wait, 1, (int)(end_ms - now_ms)) > 0)
			read_kernel_log(watchdog);
}

/* How often the task was scheduled. 0: it is not blocked. */
static uint64_t switches_if_blocked(int pid)
{
	char status[4096];

	small_file_readf(status, sizeof(status), "/proc/%d/status", pid);
	const struct stall_thread task = stall_read_task(pid, status);
	return task.blocked ? task.switches : 0;
}

/* An NFS thread can be blamed, so it must have stalled for long. Other tasks can only excuse. */
static bool is_old_enough(const struct watchdog *watchdog, int pid)
{
	for (size_t i = 0; i < watchdog->now.count; i++)
		if (watchdog->now.thread[i].pid == pid)
			return 2 * watchdog->now.thread[i].samples >= watchdog->limit;
	return true;
}

static uint32_t examine_hang(struct watchdog *watchdog)
{
	static uint64_t switches[BLOCKED_TASKS_MAX];
	struct blocked_tasks *blocked = &watchdog->blocked;

	/* A task that has crashed may have died with the lock that all wait for. */
	if (watchdog->crash.state != CRASH_NONE || watchdog->kmsg < 0)
		return 0;
	blocked->count = 0;
	/* /proc/PID/stack omits the functions that tell a lock from another wait. */
	blocked->incomplete = write(watchdog->sysrq, "w", 1) != 1;
	read_kernel_log(watchdog);
	for (size_t i = 0; i < blocked->count; i++)
		switches[i] = switches_if_blocked(blocked->task[i].pid);
	poll(NULL, 0, SAMPLE_MS);
	for (size_t i = 0; i < blocked->count; i++) {
		struct task_trace *task = &blocked->task[i];
		task->stalled = switches[i] != 0 && switches[i] == switches_if_blocked(task->pid) &&
				is_old_enough(watchdog, task->pid);
	}
	for (size_t i = 0; i < watchdog->now.count; i++)
		if (2 * watchdog->now.thread[i].spins >= watchdog->limit)
			culprit_add_spinning(blocked, watchdog->now.thread[i].export);
	return culprit_of_hang(blocked);
}

static void record_and_reset(const struct watchdog *watchdog, enum fault_kind kind, uint32_t export)
{
	const struct fault fault = {.time = time(NULL), .kind = kind, .export = export};
	char why[128];

	const pid_t writer = watchdog->kmsg < 0 ? -1 : subprocess_fork(0);
	if (writer == 0)
		_exit(!faults_record(watchdog->page, fault));
	for (int ms = 0; writer > 0 && ms < RECORD_MS && waitpid(writer, NULL, WNOHANG) == 0;
	     ms += STEP_MS)
		poll(NULL, 0, STEP_MS);
	const int used = snprintf(why, sizeof(why), "the NFS server %s in the kernel",
				  kind == FAULT_CRASH ? "has crashed" : "is stuck");
	if (export != 0)
		snprintf(why + used, sizeof(why) - (size_t)used, ", in a request of nfsd/%u",
			 export);
	kernel_watch_reset(watchdog->sysrq, why);
}

/* Only this file has the present name of a kernel thread. */
static void find_export(struct stall_thread *thread)
{
	char name[TASK_NAME_BYTES + 1];

	small_file_readf(name, sizeof(name), "/proc/%d/sched", thread->pid);
	culprit_is_nfsd(name, &thread->export);
}

static enum stall_verdict take_sample(struct watchdog *watchdog)
{
	watchdog->before = watchdog->now;
	watchdog->now.count = 0;
	kernel_watch_threads(add_thread, &watchdog->now);
	for (size_t i = 0; i < watchdog->now.count; i++)
		if (watchdog->now.thread[i].running)
			find_export(&watchdog->now.thread[i]);
	stall_advance(&watchdog->now, &watchdog->before, disk_is_idle());
	return stall_judge(&watchdog->now, watchdog->limit);
}

int nfsd_watchdog_worker(int argc, char **argv)
{
	static const char alarm[] = "stuck: NFS threads hang in the kernel. This node resets "
				    "itself unless they go on";
	static struct watchdog watchdog;
	struct worker_context context;
	enum stall_verdict reported = STALL_NONE;
	int64_t seconds = 0;

	if (argc != 2 || !number_in(argv[1], LIMIT_MIN_S, LIMIT_MAX_S, &seconds))
		return worker_usage("usage: nfsd-watchdog SECONDS, from %d to %d", LIMIT_MIN_S,
				    LIMIT_MAX_S);
	worker_load_only(&context, NULL);
	watchdog.page = faults_own_page(&context);
	watchdog.limit = (unsigned)seconds * 1000 / SAMPLE_MS;
	/* In a deadlock between the two nodes, the reset of the first one frees the second. */
	if (context.peer && context.self->id > context.peer->id)
		watchdog.limit += watchdog.limit / 2;
	watchdog.sysrq = kernel_watch_open();
	if (watchdog.sysrq < 0)
		return 1;
	watchdog.kmsg = open(KMSG, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (watchdog.kmsg < 0)
		log_warn("open " KMSG ", to find the site that causes a fault");
	for (;;) {
		wait_for_sample(&watchdog);
		if (server_has_crashed(&watchdog)) {
			record_and_reset(&watchdog, FAULT_CRASH, culprit_of_crash(&watchdog.crash));
			break;
		}
		const enum stall_verdict verdict = take_sample(&watchdog);
		if (verdict != reported)
			worker_alarm(verdict == STALL_NONE ? "" : alarm, false);
		reported = verdict;
		if (verdict == STALL_STUCK) {
			record_and_reset(&watchdog, FAULT_HANG, examine_hang(&watchdog));
			break;
		}
	}
	/* The kernel has refused the reset. A restart would record the same fault again. */
	worker_alarm("stuck: the NFS server has failed, and this node cannot reset itself", false);
	for (;;)
		poll(NULL, 0, -1);
}
