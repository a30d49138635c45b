/* The person who runs a verb, and questions to that person. */
#ifndef SUPERVISOR_CLI_CONFIRM_H
#define SUPERVISOR_CLI_CONFIRM_H

#include <stddef.h>

/* In the environment: a descriptor that carries what is typed at a terminal on another machine. */
#define CONFIRM_TERMINAL "SUPERVISOR_TERMINAL"

/* In the environment of a command: the key that has sent it, and from where. */
#define OPERATOR_FINGERPRINT "SUPERVISOR_OPERATOR"
#define OPERATOR_ADDRESS     "SUPERVISOR_OPERATOR_ADDRESS"

bool confirm_has_terminal(void);
/* One line from the terminal, without its newline, cut to fit. Empty at the end of the input. */
void confirm_read(char *line, size_t bytes);
/* Asks "QUESTION [y/N]". Otherwise logs `refusal` ("not applied"), and without a terminal also
 * `hint` ("--yes applies it"). */
bool confirm(const char *question, const char *refusal, const char *hint);

#endif
