/*
 * Makes nginx take turns between responses.
 *
 * A worker of nginx compresses all that waits in its socket to lighttpd before it serves anybody
 * else, and the kernel lets that buffer grow to megabytes. nginx 1.26 has no setting for either.
 */
#ifndef SUPERVISOR_SERVICES_BACKENDS_TURNS_H
#define SUPERVISOR_SERVICES_BACKENDS_TURNS_H

/* For SO_RCVBUF or SO_SNDBUF, which the kernel doubles. Half as much would double the processor time
 * of a plain download. */
#define TURN_BYTES 32768

/* Gives the cgroup's connections to lighttpd that buffer, until this process ends. 0, or -1 with
 * errno. */
int turns_attach(int cgroup_fd);

#endif
