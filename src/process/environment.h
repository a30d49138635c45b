/* The environment of a service's program, put together in its own process between fork and exec:
 * docs/advanced/services.md, "Environment". */
#ifndef SUPERVISOR_PROCESS_ENVIRONMENT_H
#define SUPERVISOR_PROCESS_ENVIRONMENT_H

#include "src/process/spawn.h"

struct environment_failure {
	enum spawn_stage stage;
	uint32_t index; /* STAGE_ENVIRONMENT_FILE: which of service->environment_file */
};

/* As execve(2) wants it; NULL with errno and *failure. `inherited`: ours, of which the service may
 * ask for some. */
char **environment_make(const struct service_def *service, const struct spawn_context *context,
			bool builtin, char **inherited, struct environment_failure *failure);

#endif
