#include "src/kernel/process_stat.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/small_file.h"

#define TICK_MS 10 /* USER_HZ */

enum { STATE = 3, PARENT, USER_TIME = 14, SYSTEM_TIME, START_TIME = 22, RESIDENT = 24 };

struct process_stat process_stat_read(pid_t pid)
{
	uint64_t field[RESIDENT + 1] = {0};
	char text[1024];

	small_file_readf(text, sizeof(text), "/proc/%d/stat", pid);
	char *end = strrchr(text, ')'); /* the name before it can have any byte */
	if (!end || strlen(end) < 3)
		return (struct process_stat){0};
	char *at = end + 3;
	for (int i = STATE + 1; i <= RESIDENT; i++)
		field[i] = strtoull(at, &at, 10);
	return (struct process_stat){end[2], (pid_t)field[PARENT],
				     (field[USER_TIME] + field[SYSTEM_TIME]) * TICK_MS,
				     field[START_TIME] * TICK_MS, field[RESIDENT]};
}
