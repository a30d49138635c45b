/* Files of lines that a less trusted process has written. A lack of memory ends the process. */
#ifndef SUPERVISOR_WORKER_TEXT_H
#define SUPERVISOR_WORKER_TEXT_H

#include <time.h>

#include "src/base/arena.h"

#define TEXT_LINE_BYTES 4200 /* an alarm fits */

/* Up to `most` bytes of a regular file, or "". No link is followed. `changed` may be NULL. */
const char *text_read(struct arena *arena, size_t most, time_t *changed, const char *path_format,
		      ...) __attribute__((format(printf, 4, 5)));
/* Finds the next whole line that begins with `prefix`, and copies the rest as printable text. */
bool text_next(const char **at, const char *prefix, char line[TEXT_LINE_BYTES]);
/* Ends the first word, and returns what follows it. */
char *text_split(char *line);
/* snprintf(3) with a printable result, also where it cuts a character. */
void text_format(char *text, size_t bytes, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#endif
