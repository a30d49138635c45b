/* The keys and variables of the extra databases (extra.h), for feature.c. */
#ifndef SUPERVISOR_SERVICES_DATABASE_EXTRA_KEYS_H
#define SUPERVISOR_SERVICES_DATABASE_EXTRA_KEYS_H

#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

bool extra_set_databases(struct parser *parser, const struct place *place, const char *value);
bool extra_set_user(struct parser *parser, const struct place *place, const char *value);
void extra_resolve(struct parser *parser);

bool extra_read_localhost(struct expansion *e);
bool extra_read_relay(struct expansion *e);
bool extra_read_relay_words(struct expansion *e);

#endif
