/*
 * What of a service's surroundings changes under its running process: the files of its
 * `live-template` lines, and the ports that its `tcp-bind`, `tcp-connect` and `deny-ports` list.
 */
#ifndef SUPERVISOR_INIT_LIVE_H
#define SUPERVISOR_INIT_LIVE_H

#include "src/init/supervise.h"

/* Whether a live template says something else. */
bool live_files_differ(const struct service_def *before, const struct service_def *now);
/* The service runs, and has another definition than `before`, which the same process does for. */
void live_change(struct instance *instance, const struct service_def *before);
/*
 * Its command is being executed. Until now that process could write the files, as they were
 * when it was made: what has changed since is written here.
 */
void live_executing(struct instance *instance);

#endif
