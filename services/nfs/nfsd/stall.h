/*
 * Whether the kernel's NFS server is stuck. Pure: the input is text from /proc.
 *
 * 1. A thread stalls while it sleeps uninterruptibly and is never scheduled. A busy thread is
 *    scheduled, so it does not stall.
 * 2. A stall counts only while the replicated disk is idle. While requests are open, or writes are
 *    suspended until the voters decide, the disk explains the wait and a reset would not end it.
 * 3. The server is stuck when as many threads as one server has (or all) have stalled for the
 *    limit, or one thread for STALL_LONE_FACTOR times the limit.
 * 4. Samples are counted, not time: a paused machine has not stalled.
 * 5. A thread spins while it runs in one export and never sleeps. That causes no reset, but can
 *    explain why others stall.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_STALL_H
#define SUPERVISOR_SERVICES_NFSD_STALL_H

#include <stddef.h>
#include <stdint.h>

#define STALL_LONE_FACTOR 5
#define STALL_THREADS_MAX 2048

struct stall_thread {
	int pid;
	uint32_t export; /* in which it runs, for the caller to set; 0: none */
	bool blocked;	 /* state D */
	bool running;	 /* state R */
	uint64_t switches, sleeps;
	unsigned samples; /* for which it has stalled */
	unsigned spins;	  /* samples for which it has spun */
};

struct stall_threads {
	size_t count;
	struct stall_thread thread[STALL_THREADS_MAX];
};

enum stall_verdict {
	STALL_NONE,
	STALL_SUSPECTED, /* a thread has stalled for half the limit */
	STALL_STUCK,
};

/* Any task, by its /proc/PID/status. All zero if it has ended. */
struct stall_thread stall_read_task(int pid, const char *status);
/* Adds a kernel thread by its /proc/PID/status, if it is one of nfsd. */
void stall_add_thread(struct stall_threads *threads, int pid, const char *status);
/* Sets `samples` and `spins` of the threads in `now`, from the sample before. */
void stall_advance(struct stall_threads *now, const struct stall_threads *before, bool disk_idle);
/* `limit` is a number of samples. */
enum stall_verdict stall_judge(const struct stall_threads *threads, unsigned limit);

#endif
