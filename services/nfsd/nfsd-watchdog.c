/*
 * Resets a data node whose NFS server is stuck in the kernel (stall.h).
 *
 *   supervisor worker nfsd-watchdog SECONDS
 *
 * Nothing else notices such a node: it gossips, renews its leases and feeds its hardware watchdog.
 * Moving its addresses would not help, because the stuck threads hold cluster locks that the other
 * node needs. After a reset the other node takes over as after a power cut.
 *
 * This process reads /proc only, so it cannot get stuck with the filesystem.
 */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "services/nfsd/feature.h"
#include "services/nfsd/stall.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define SAMPLE_MS      3000
#define LIMIT_MIN_S    12
#define LIMIT_MAX_S    86400
#define LAST_WORDS_MS  1000 /* for the log and the alarm to leave the machine */
#define SYSRQ	       "/proc/sysrq-trigger"
#define KERNEL_THREADS "/proc/2/task/2/children" /* no process can pose as one of these */

static void read_threads(struct stall_threads *threads)
{
	static char pids[64 << 10];
	char path[64], status[4096], *next = pids;

	threads->count = 0;
	small_file_read(AT_FDCWD, KERNEL_THREADS, pids, sizeof(pids));
	for (long pid; (pid = strtol(next, &next, 10)) > 0;) {
		snprintf(path, sizeof(path), "/proc/%ld/status", pid);
		small_file_read(AT_FDCWD, path, status, sizeof(status));
		stall_add_thread(threads, (int)pid, status);
	}
}

static bool disk_is_idle(void)
{
	char text[1024];

	small_file_read(AT_FDCWD, "/proc/drbd", text, sizeof(text));
	return stall_disk_is_idle(text);
}

/* Returns only if the kernel refuses. Keys: Documentation/admin-guide/sysrq.rst. */
static void reset_machine(int sysrq)
{
	log_warnx("the NFS server is stuck in the kernel; RESET");
	poll(NULL, 0, LAST_WORDS_MS);
	/* Print the stacks of all blocked tasks on the console, then reset without writing. */
	for (const char *key = "7wb"; *key; key++)
		if (write(sysrq, key, 1) != 1)
			log_warn("write %c to " SYSRQ, *key);
}

/* In a deadlock between the two nodes, the reset of the first one frees the second. */
static unsigned limit_in_samples(uint32_t limit_ms)
{
	struct worker_context context;
	const unsigned samples = limit_ms / SAMPLE_MS;

	worker_load_only(&context, NULL);
	return context.peer && context.self->id > context.peer->id ? samples + samples / 2
								   : samples;
}

int nfsd_watchdog_worker(int argc, char **argv)
{
	static const char alarm[] = "stuck: NFS threads hang in the kernel. This node resets "
				    "itself unless they go on";
	static struct stall_threads now, before;
	enum stall_verdict reported = STALL_NONE;
	int64_t seconds = 0;

	if (argc != 2 || !number_in(argv[1], LIMIT_MIN_S, LIMIT_MAX_S, &seconds)) {
		log_warnx("usage: nfsd-watchdog SECONDS, from %d to %d", LIMIT_MIN_S, LIMIT_MAX_S);
		return 2;
	}
	const unsigned limit = limit_in_samples((uint32_t)seconds * 1000);
	/* Now, so that a watchdog that could not do its job is seen to fail. */
	const int sysrq = open(SYSRQ, O_WRONLY | O_CLOEXEC);
	if (sysrq < 0 || access(KERNEL_THREADS, R_OK) < 0) {
		log_warn("open %s", sysrq < 0 ? SYSRQ : KERNEL_THREADS);
		return 1;
	}
	for (;;) {
		poll(NULL, 0, SAMPLE_MS);
		before = now;
		read_threads(&now);
		stall_advance(&now, &before, disk_is_idle());
		const enum stall_verdict verdict = stall_judge(&now, limit);
		if (verdict != reported)
			worker_alarm(verdict == STALL_NONE ? "" : alarm, false);
		reported = verdict;
		if (verdict == STALL_STUCK)
			reset_machine(sysrq);
	}
}
