/* Writes JSON (RFC 8259) to stdout, compact, valid for any bytes: what is not UTF-8 becomes U+FFFD.
 */
#ifndef SUPERVISOR_BASE_JSON_H
#define SUPERVISOR_BASE_JSON_H

#include <stdbool.h>
#include <stdint.h>

/* Whether anything was written. */
bool json_has_begun(void);
/* `first` starts as true and becomes false: it remembers whether a comma is due. key NULL: an
 * element of an array. */
void json_open(bool *first, const char *key, char bracket);
void json_close(bool *first, char bracket); /* with the end of the line, if that was all */
/* Jansson has a json_string() too, so the linker knows this one by another name. */
void json_string(bool *first, const char *key, const char *value) __asm__("json_write_string");
void json_number(bool *first, const char *key, int64_t value);
void json_bool(bool *first, const char *key, bool value);

#endif
