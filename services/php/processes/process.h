/* What /proc says about the processes of a cgroup. A site chooses their names and command lines. */
#ifndef SUPERVISOR_SERVICES_PROCESSES_PROCESS_H
#define SUPERVISOR_SERVICES_PROCESSES_PROCESS_H

#include <stdint.h>
#include <sys/types.h>

#include "src/base/arena.h"

#define PROCESS_COMMAND_BYTES 1024

struct process {
	pid_t pid, parent;
	char state;	   /* as in ps(1) */
	uint64_t cpu_ms;   /* of all its threads */
	uint64_t start_ms; /* since the boot */
	uint64_t memory_bytes;
};

struct processes {
	struct process *all;
	size_t count;
};

/* None if that cgroup is gone. */
struct processes processes_read(struct arena *arena, int cgroup);
/* NULL: none. */
const struct process *processes_find(const struct processes *processes, pid_t pid);
/* Its first words, in printable ASCII. This can wait for a file server. */
void process_command(pid_t pid, size_t words, char text[PROCESS_COMMAND_BYTES]);

#endif
