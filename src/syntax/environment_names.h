/* The names of environment variables. */
#ifndef SUPERVISOR_SYNTAX_ENVIRONMENT_NAMES_H
#define SUPERVISOR_SYNTAX_ENVIRONMENT_NAMES_H

#include <stddef.h>

/* How long the name at the beginning of `text` is; 0: there is none. */
size_t variable_name(const char *text);
/* What a service is told about its run has one source. */
bool variable_is_ours(const char *name, size_t length);

#endif
