/*
 * Writes the triggers, routines, events and views of a dump (dump.h), each with the settings that
 * it was created with. One that is dropped meanwhile is left out. Errors are the session's.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_PROGRAMS_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_PROGRAMS_H

#include "services/sites/database/dumps/session.h"

/* The settings of a dump's other statements. */
#define DUMP_SQL_MODE  "'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'"
#define DUMP_TIME_ZONE "'+00:00'"

void dump_programs_write_triggers(struct session *session, const char *table, FILE *to);
/* All but the triggers. */
void dump_programs_write(struct session *session, FILE *to);

#endif
