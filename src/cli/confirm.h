/* Questions to the person who runs a verb. */
#ifndef SUPERVISOR_CLI_CONFIRM_H
#define SUPERVISOR_CLI_CONFIRM_H

#include <stdbool.h>
#include <stddef.h>

/* In the environment: a descriptor that carries what is typed at a terminal on another machine. */
#define CONFIRM_TERMINAL "SUPERVISOR_TERMINAL"

bool confirm_has_terminal(void);
/* One line from the terminal, without its newline, cut to fit. Empty at the end of the input. */
void confirm_read(char *line, size_t bytes);
/* Asks "QUESTION [y/N]". Otherwise logs `refusal` ("not applied"), and without a terminal also
 * `hint` ("--yes applies it"). */
bool confirm(const char *question, const char *refusal, const char *hint);

#endif
