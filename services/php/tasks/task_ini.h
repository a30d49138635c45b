/*
 * A task gets the site's settings as -d arguments. A PHP that the task starts itself (composer,
 * wp-cli) does not, so they are also written to an ini file that every PHP below us reads.
 */
#ifndef SUPERVISOR_SERVICES_TASKS_TASK_INI_H
#define SUPERVISOR_SERVICES_TASKS_TASK_INI_H

/* Writes each -dNAME=VALUE of `arguments` to a new directory in /tmp, and adds that to
 * PHP_INI_SCAN_DIR. 0, or -1 with errno. */
int task_ini_create(char *const *arguments);
void task_ini_remove(void);

#endif
