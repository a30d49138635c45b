/* The supervising process's directory of sockets and logs. */
#ifndef SUPERVISOR_BASE_RUN_DIRECTORY_H
#define SUPERVISOR_BASE_RUN_DIRECTORY_H

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* Each worker has the variable. A helper that the kernel starts has none. */
[[nodiscard]] static inline const char *run_directory(void)
{
	const char *run = getenv("SUPERVISOR_RUN");

	return run && *run ? run : "/run/supervisor";
}

static inline char *run_path(char path[PATH_MAX], const char *name)
{
	snprintf(path, PATH_MAX, "%s/%s", run_directory(), name);
	return path;
}

#endif
