/*
 * Makes a running lighttpd read its configuration again.
 *
 * At SIGUSR1 it forks, and executes itself. The child, here the copy, keeps the old configuration
 * and takes new clients until it gets SIGINT. A second SIGINT would cut its downloads. lighttpd's
 * sandbox allows no signals, so we send that one.
 *
 * A lighttpd that waits for a file server may fork minutes later. So a reload is noted in the
 * directory `place` until its copy has had the signal, and outlives a restart of this service.
 */
#ifndef SUPERVISOR_SERVICES_HTTPS_RELOAD_H
#define SUPERVISOR_SERVICES_HTTPS_RELOAD_H

#include <sys/types.h>

/* Waits a few seconds for its end. Only an `urgent` one may cut off requests to make room for its
 * copy. False: it cannot begin now. */
bool reload_begin(const char *place, pid_t server, bool urgent);
/* Call this regularly. False: the old configuration may still get new clients. */
bool reload_finish(const char *place);

#endif
