/* Ends what a command has left behind. The sandbox gives a command no cgroup or process group of its own. */
#ifndef SUPERVISOR_SERVICES_TASKS_ORPHANS_H
#define SUPERVISOR_SERVICES_TASKS_ORPHANS_H

/* From now on, descendants whose parents end become children of this process. */
void orphans_adopt(void);
/* Kills all descendants, and waits for them. Logs that, or that it is not allowed. */
void orphans_kill(void);

#endif
