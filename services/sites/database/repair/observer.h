/*
 * The process beside a running server. It passes the server's messages on to the log, and records
 * what the next server or an alarm must know: a failed start, a damaged table, a crash. The records
 * are in the server's directory, so they reach the other data node too.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_OBSERVER_H
#define SUPERVISOR_SERVICES_DATABASE_OBSERVER_H

/*
 * A pipe for a server's standard error. It keeps writes apart (error_log.h), and holds only one.
 * So the server cannot end, and have its reader killed, before the reader has acted on a message
 * that two more follow. -1 with a message printed.
 */
int observer_pipe(int ends[2]);

/* Returns when the server has ended. `traced`: it has started with the trace of crashes.h. */
void observer_run(int from, const char *directory, bool traced);

#endif
