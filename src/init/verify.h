/*
 * `verify = COMMAND` of a service: the real program tries the service's templates before a reload
 * lets them count. They are written beside their places, as PATH.next. The command runs as the
 * service's user and in its sandbox, by the new definition, and has as long as a start.
 *
 * Process 1 never waits for it. The reload is put off, and whoever asked for it asks again once
 * verify_running() is false. One command runs at a time.
 */
#ifndef SUPERVISOR_INIT_VERIFY_H
#define SUPERVISOR_INIT_VERIFY_H

#include "src/init/supervise.h"

/*
 * Goes through the services whose templates `config` changes. A refusal is added to `report`.
 * False: a command is under way, and nothing is known yet.
 */
bool verify_config(struct supervisor *sv, const struct config *config,
		   struct config_report *report);
bool verify_running(void);
/* `call` follows the end of each command, from verify_timer(). */
void verify_on_end(void (*call)(void));
/* As helper_reaped(). */
bool verify_reaped(pid_t pid, int status);
void verify_timer(uint64_t now_ms);
/* When that is due; 0: never. */
uint64_t verify_next_ms(void);

#endif
