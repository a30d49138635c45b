#include "services/php/processes/process.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/kernel/process_stat.h"

static bool read_process(pid_t pid, struct process *process)
{
	const struct process_stat stat = process_stat_read(pid);

	*process = (struct process){.pid = pid,
				    .parent = stat.parent,
				    .state = stat.state,
				    .cpu_ms = stat.cpu_ms,
				    .start_ms = stat.start_ms,
				    .memory_bytes = stat.resident_pages * (uint64_t)getpagesize()};
	return stat.state != 0;
}

struct processes processes_read(struct arena *arena, int cgroup)
{
	struct processes found = {0};

	FOR_EACH_LINE (line, fdopen(openat(cgroup, "cgroup.procs", O_RDONLY | O_CLOEXEC), "r")) {
		struct process process;
		if (!read_process((pid_t)strtol(line.text, NULL, 10), &process))
			continue;
		found.all = allocated(arena_grow(arena, found.all, found.count, sizeof(process)));
		found.all[found.count++] = process;
	}
	return found;
}

const struct process *processes_find(const struct processes *processes, pid_t pid)
{
	for (size_t i = 0; i < processes->count; i++)
		if (processes->all[i].pid == pid)
			return &processes->all[i];
	return NULL;
}

void process_command(pid_t pid, size_t words, char text[PROCESS_COMMAND_BYTES])
{
	ssize_t bytes = small_file_readf(text, PROCESS_COMMAND_BYTES, "/proc/%d/cmdline", pid);
	while (bytes > 0 && (text[bytes - 1] == '\0' || text[bytes - 1] == ' '))
		text[--bytes] = '\0';
	for (ssize_t i = 0; i < bytes && (text[i] || --words > 0); i++)
		if (text[i] < ' ' || text[i] > '~')
			text[i] = text[i] ? '?' : ' ';
}
