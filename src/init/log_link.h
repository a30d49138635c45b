/*
 * The supervising process's side of the log: who writes never waits for a log process that is
 * stopped, missing or hangs. Its lines stay in their pipe; when that is full they are thrown away
 * and counted.
 */
#ifndef SUPERVISOR_INIT_LOG_LINK_H
#define SUPERVISOR_INIT_LOG_LINK_H

#include "src/init/supervise.h"

/* Makes the directory, which services that start before the log process may have hidden. */
void log_link_prepare(const struct supervisor *supervisor);
void log_link_opened(struct supervisor *supervisor, struct instance *log);
/* A child was stopped, perhaps: a log process that is does nothing any more. */
void log_link_look(struct supervisor *supervisor);
/* It was started, and does not read yet: what was written before it would be lost with it. */
bool log_link_begins(const struct supervisor *supervisor);
/* Sees to the pipes while nobody reads them; when next, 0: somebody does. */
uint64_t log_link_next_ms(struct supervisor *supervisor);

/* Hands the read end of a service's output to the log process, if that runs. */
void log_link_add(struct supervisor *supervisor, const struct instance *instance);
/* A line of ours into a service's log, beside its own output; into our own if that is full. */
void log_link_write(const struct instance *instance, const char *line);

#endif
