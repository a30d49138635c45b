/*
 * Who asks the supervising process for something, at the control socket or by a signal. Many
 * workers have root's number, and nothing else is needed for either. What a service's processes may
 * have is in its file (`control`); whoever is of no service may have everything.
 */
#ifndef SUPERVISOR_INIT_CALLER_H
#define SUPERVISOR_INIT_CALLER_H

#include <sys/signalfd.h>

#include "src/init/supervise.h"

#define CALLER_BYTES 96

/* Once, before anybody asks. */
void caller_open(void);
/* What that process may ask for; if not for everything, `who` says which it is. 0: the kernel, or
 * somebody beyond our PID namespace. */
enum control_right caller_right(const struct supervisor *supervisor, pid_t pid,
				char who[CALLER_BYTES]);
/* The service that `who` names; -1: none. */
int caller_service(const struct supervisor *supervisor, const char *who);
/* Says so, once a second at most: whoever is refused may try again and again. */
void caller_refused(const char *what, const char *who);
/* Whether a signal is to be obeyed; if not, that is said. */
bool caller_may_signal(const struct supervisor *supervisor, const struct signalfd_siginfo *info);

#endif
