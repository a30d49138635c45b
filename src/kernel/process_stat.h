/* /proc/PID/stat. Reading it does not touch the memory of the process, so no process can delay it. */
#ifndef SUPERVISOR_KERNEL_PROCESS_STAT_H
#define SUPERVISOR_KERNEL_PROCESS_STAT_H

#include <stdint.h>
#include <sys/types.h>

struct process_stat {
	char state; /* R, S, D, Z, … as in proc_pid_stat(5) */
	pid_t parent;
	uint64_t cpu_ms, start_ms, resident_pages;
};

/* All zero if there is no such process. */
[[nodiscard]] struct process_stat process_stat_read(pid_t pid);

#endif
