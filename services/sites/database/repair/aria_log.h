/*
 * Works around a fault of MariaDB (translog_init_with_table() in ma_loghandler.c).
 *
 * After a crash, Aria's newest log file may have only its header. The next server then continues the
 * previous file, but writes its pages into the newest. The server after that refuses to start.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_ARIA_LOG_H
#define SUPERVISOR_SERVICES_DATABASE_ARIA_LOG_H

/*
 * Makes the previous file the current one again, as if the crash had come a moment earlier. No
 * server may run. A control file of an unknown format is left alone. -1 with a message printed.
 */
int aria_log_forget_empty(const char *files);

#endif
