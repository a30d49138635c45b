/*
 * A site may be called on the command line as its section is: by a long host name, with capitals or
 * umlauts. Verbs know it by its short name alone.
 */
#ifndef SUPERVISOR_CLI_SITE_ARGUMENTS_H
#define SUPERVISOR_CLI_SITE_ARGUMENTS_H

#include "src/cli/options.h"

/* Replaces the arguments that the verb's usage calls SITE or SHARE, and the instance of a SERVICE. */
void site_arguments_resolve(const char *verb, struct client_options *options);

#endif
