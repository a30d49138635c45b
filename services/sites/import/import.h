/*
 * From a unit of systemd to a service file of ours that does the same. What has no key here is left
 * out and named, with what to do about it; what says nothing about the program itself (its
 * documentation, in which target it is) goes without a word.
 */
#ifndef SUPERVISOR_SERVICES_IMPORT_IMPORT_H
#define SUPERVISOR_SERVICES_IMPORT_IMPORT_H

#include <stdio.h>

#include "services/sites/import/unit.h"

struct import {
	struct unit unit;
	const char *name; /* of the service: that of the file without ".service" */
	FILE *out;
	struct config_report *left; /* what could not be taken over */
};

/* False: it is not for a service, which has been reported. */
bool import_unit(struct import *import);

/* ---- between its parts ---- */

/* Says that this was not taken over; always false. */
bool import_leave(struct import *import, const struct unit_line *line, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* The text with systemd's specifiers (`%i`, `%t`) as ours has them. */
const char *import_text(struct import *import, const struct unit_line *line, const char *text);
/* One word as a value has it, in quotes where it needs them, and a blank before it. */
void import_word(struct import *import, const char *word);
/* Whether it starts as root, perhaps to change that itself (`ExecStart=!…`). */
bool import_is_root(const struct unit *unit);
/* `start`, `stop`, `reload` and `stop-signal`, of all Exec… lines. False: there is no ExecStart. */
bool import_commands(struct import *import, bool oneshot);

#endif
