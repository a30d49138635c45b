/* The scheduled tasks of a site with `shell = yes`. */
#ifndef SUPERVISOR_SERVICES_TASKS_SHELL_TASK_H
#define SUPERVISOR_SERVICES_TASKS_SHELL_TASK_H

#include "services/php/tasks/crontab.h"
#include "src/base/subprocess.h"

/* False: out of memory. */
bool shell_task_arguments(struct arena *arena, const struct crontab *table, const struct cron *cron,
			  struct words *arguments);
/* As subprocess_start(), in a process that ends whatever the program leaves behind. */
pid_t shell_task_start(const struct subprocess *program);

#endif
