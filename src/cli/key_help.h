/* What `help` and completion say about the keys of all configuration files. */
#ifndef SUPERVISOR_CLI_KEY_HELP_H
#define SUPERVISOR_CLI_KEY_HELP_H

#include "src/syntax/keys.h"

/* The key at that index, over all files; NULL behind the last. */
const struct key *key_at(size_t index);
/* Explains the keys of that name, in each file that has one. False: there are none. */
bool key_help(const char *name);
/* `supervisor help keys`. */
void key_help_all(bool json);

#endif
