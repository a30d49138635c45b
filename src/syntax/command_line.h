/* The command line that a client of SSH sends. Pure. */
#ifndef SUPERVISOR_SYNTAX_COMMAND_LINE_H
#define SUPERVISOR_SYNTAX_COMMAND_LINE_H

#include <stddef.h>

#define COMMAND_WORDS 512

/* Whether that is its first word. */
bool command_runs(const char *command, const char *program);
/* Splits a line as a shell does, but knows nothing of it beyond quotes and backslashes. `line` is
 * changed. How many words, with a NULL behind them; 0: none, or too many. */
size_t command_split(char *line, char *word[COMMAND_WORDS + 1]);

#endif
