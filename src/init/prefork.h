/*
 * A service whose program makes its processes itself, all from one (`prefork`), so that they share
 * what that one has in memory; and makes a new one for each that ends.
 *
 * It is ready with the first of them: a program that dies before it comes that far never is. To
 * stop it, its main process is killed, so that it makes no more, and the others get the stop signal
 * and finish what they do: until they have ended, or its sockets have no client any more. (A large
 * program takes long to tidy up, and all of them at once much longer.) Of these the kernel may kill
 * one for want of memory; that is told here, since nobody else sees it.
 *
 * All this takes a cgroup. Without one, only the main process is known.
 */
#ifndef SUPERVISOR_INIT_PREFORK_H
#define SUPERVISOR_INIT_PREFORK_H

#include <stddef.h>

#include "src/base/loop.h"

struct instance;
struct supervisor;

struct prefork {
	uint64_t look_at_ms;  /* for the first process, or for the last client; 0: no need */
	uint32_t pause_ms;    /* until the look after that */
	struct watch memory;  /* memory.events of its cgroup */
	unsigned long killed; /* for want of memory, in this run */
};

void prefork_init(struct instance *instance);
/* Whether this instance is one, and has a cgroup. */
bool prefork_is(const struct instance *instance);
/* Its main process executes. */
void prefork_executing(struct instance *instance);
/* For all whose look_at_ms has come. */
void prefork_timers(struct supervisor *sv, uint64_t now_ms);
/* Asks all of it to end. */
void prefork_stop(struct instance *instance);
/* Its run is over. */
void prefork_over(struct instance *instance);
/* "16 processes; 2 were killed for want of memory". */
void prefork_text(const struct instance *instance, char *text, size_t bytes);

#endif
