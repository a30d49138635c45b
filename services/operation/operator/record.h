/* What the log and `events` keep of a command. The role `read` sees both. */
#ifndef SUPERVISOR_SERVICES_OPERATOR_RECORD_H
#define SUPERVISOR_SERVICES_OPERATOR_RECORD_H

#include "src/worker/events.h"

struct command_record {
	char who[128]; /* "": no command is recorded */
	char command[EVENT_TEXT_BYTES];
};

/*
 * Prints "..." for what can be secret: a script's arguments, and each value of KEY=VALUE but those
 * of site keys that the role `read` may see.
 */
void record_print(FILE *to, char *const word[]);
/* The event "WHO asked: COMMAND". Call it first: a command can stop the node. */
void record_request(struct command_record *record, char *const word[], const char *who);
/* The event "WHO succeeded: COMMAND", or "WHO failed …". Nothing without a request. */
void record_result(struct command_record *record, int exit_code);

#endif
