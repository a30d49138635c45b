/*
 * Each backup and each command is a task: a process of its own, which may be killed at any time.
 * So its functions end the process with a message when they fail, and free nothing.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_TASK_H
#define SUPERVISOR_SERVICES_BACKUP_TASK_H

#include "services/operation/backup/feature.h"

/* Never NULL. */
char *task_text(const char *format, ...) __attribute__((format(printf, 1, 2)));
bool task_exists(const char *path);
/* It may exist. */
void task_make(const char *directory, mode_t mode, uid_t owner);
int task_open(const char *directory);
/* With all below it. It may be missing. */
void task_remove(const char *path);
void task_rename(const char *from, const char *to);
/* Atomically. */
void task_write(const char *path, const char *text, mode_t mode);
/* "" for a missing file. */
char *task_read(const char *path);
/* All earlier changes are on both disks. */
void task_sync(void);
/*
 * One task at a time works on a site. The lock ends with the descriptor. -1: it is taken. A task
 * that waits also claims the site.
 */
int task_lock(const char *site, bool wait);
/* Returns when the service has stopped the job (jobs.h) with that subject, until this task ends. */
void task_claim(const char *subject);
void task_begin_job(const char *subject);
const struct cluster_share *task_site(const struct cluster *cluster, const char *name);

/* For the service. Returns 0 in the new task, which leads a process group. */
pid_t task_fork(void);
bool task_is_claimed(const char *subject);
/* With all its processes. It may have ended. */
void task_kill(pid_t pid);

#endif
