#include "services/php/processes/process.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/small_file.h"
#include "src/worker/text.h"

/* Of /proc/PID/stat, as proc(5) counts them. */
enum { STATE = 3, PARENT, USER_TIME = 14, SYSTEM_TIME, START_TIME = 22, RESIDENT = 24 };

static bool read_process(pid_t pid, struct process *process)
{
	const uint64_t tick_ms = 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
	uint64_t field[RESIDENT + 1] = {0};
	char path[32], text[1024];

	snprintf(path, sizeof(path), "/proc/%d/stat", pid);
	small_file_read(AT_FDCWD, path, text, sizeof(text));
	char *at = strrchr(text, ')'); /* the name before it can have any byte */
	if (!at || strlen(at) < 3)
		return false;
	const char state = at[2];
	at += 3;
	for (int i = STATE + 1; i <= RESIDENT; i++)
		field[i] = strtoull(at, &at, 10);
	*process = (struct process){.pid = pid,
				    .parent = (pid_t)field[PARENT],
				    .state = state,
				    .cpu_ms = (field[USER_TIME] + field[SYSTEM_TIME]) * tick_ms,
				    .start_ms = field[START_TIME] * tick_ms,
				    .memory_bytes = field[RESIDENT] * (uint64_t)getpagesize()};
	return true;
}

struct processes processes_read(struct arena *arena, int cgroup)
{
	FILE *pids = fdopen(openat(cgroup, "cgroup.procs", O_RDONLY | O_CLOEXEC), "r");
	struct processes found = {0};
	char line[32];

	if (!pids)
		return found;
	while (fgets(line, sizeof(line), pids)) {
		struct process process;
		if (!read_process((pid_t)strtol(line, NULL, 10), &process))
			continue;
		found.all =
			text_allocated(arena_grow(arena, found.all, found.count, sizeof(process)));
		found.all[found.count++] = process;
	}
	fclose(pids);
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
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/cmdline", pid);
	ssize_t bytes = small_file_read(AT_FDCWD, path, text, PROCESS_COMMAND_BYTES);
	while (bytes > 0 && (text[bytes - 1] == '\0' || text[bytes - 1] == ' '))
		text[--bytes] = '\0';
	for (ssize_t i = 0; i < bytes && (text[i] || --words > 0); i++)
		if (text[i] < ' ' || text[i] > '~')
			text[i] = text[i] ? '?' : ' ';
}
