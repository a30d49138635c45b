/*
 * `standby = yes`: the process of a service that waits for a lease alone is there before, in its
 * cage, with its files read and its sockets open, and waits for one byte at its gate (worker.h:
 * worker_await_start). When the lease comes, the service is started by that byte: what costs time
 * in a takeover, a new process and what it reads first, has been done before.
 *
 * For the life cycle there is nothing of this: a service whose process waits is down, and starts as
 * any other. Without a waiting process, or with one that has ended, the start makes one.
 */
#ifndef SUPERVISOR_INIT_STANDBY_H
#define SUPERVISOR_INIT_STANDBY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct supervisor;
struct instance;
struct spawned;

struct standby {
	pid_t pid; /* 0: none */
	int pidfd, error_fd;
	int gate;	   /* a byte starts it, the end of file ends it; -1: none */
	bool leaving;	   /* it is to end, or has failed */
	uint64_t after_ms; /* none before */
};

void standby_init(struct instance *instance);
/* After all decisions are taken: whether there should be one, for each service. */
void standby_follow(struct supervisor *supervisor);
/* When to look again; 0: never. */
uint64_t standby_next_ms(const struct supervisor *supervisor);
/* It is to end: another definition, another cluster, no service any more. */
void standby_discard(struct instance *instance);
/* Likewise, and nothing more is to be known of it. */
void standby_forget(struct instance *instance);
/* Reaped. */
void standby_reaped(struct instance *instance);
/* The service starts: *spawned becomes the process that has been waiting. False: there is none. */
bool standby_use(struct instance *instance, struct spawned *spawned);
/* The byte, for a process at whose gate it waits; closes that. */
void standby_go(const struct instance *instance, int gate);

#endif
