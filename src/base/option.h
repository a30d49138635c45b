/* Options of the command line that have a value. */
#ifndef SUPERVISOR_BASE_OPTION_H
#define SUPERVISOR_BASE_OPTION_H

/* Whether argv[*at] is NAME=VALUE, or NAME with the value in the next word, which *at moves on to
 * then. A next word that is an option itself is no value. */
bool option_value(char **argv, int *at, const char *name, const char **value);

#endif
