/* A point in time, as operators and RFC 3339 write it. Pure. */
#ifndef SUPERVISOR_SYNTAX_MOMENT_H
#define SUPERVISOR_SYNTAX_MOMENT_H

#include <time.h>

#define MOMENT_BYTES 24
#define MOMENT_FORMS "a time in UTC such as \"2026-12-24 18:00\", or an age such as 30m, 2h or 3d"

/* The first and the last second of what was named: a date means a whole day. */
struct moment {
	time_t first, last;
};

bool moment_parse(const char *text, time_t now, struct moment *moment);
/* "2026-12-24T18:00:00Z". Returns `text`. */
const char *moment_text(time_t time, char text[MOMENT_BYTES]);

#endif
