/* Reads a unit file of systemd: the syntax of systemd.syntax(7), not what it means. */
#ifndef SUPERVISOR_SERVICES_IMPORT_UNIT_H
#define SUPERVISOR_SERVICES_IMPORT_UNIT_H

#include "src/base/arena.h"
#include "src/config/service.h"
#include "src/syntax/report.h"

#define UNIT_LINES_MAX 512

struct unit_line {
	const char *section, *key, *value;
	int number;
};

struct unit {
	struct arena *arena;
	const char *file;
	struct unit_line
		line[UNIT_LINES_MAX]; /* `KEY=` with nothing behind it has undone those before */
	size_t count;
};

/* False after a finding: it is no such file. */
bool unit_read(struct unit *unit, struct config_report *report, const char *text, size_t size);
/* The last value of the key, which counts where there can be one only; NULL: there is none. */
const char *unit_value(const struct unit *unit, const char *key);
/* Of a key whose lines add up: all values become the last one's. */
void unit_join(struct unit *unit, const char *key);
/* Whether the last value says yes. */
bool unit_yes(const struct unit *unit, const char *key);
/* The words of a value, without their quotes; escapes of C are undone. */
bool unit_words(struct arena *arena, const char *value, struct words *words);

#endif
