/* Host names as visitors' browsers send them (RFC 1123, UTS 46). */
#ifndef SUPERVISOR_SYNTAX_HOST_H
#define SUPERVISOR_SYNTAX_HOST_H

#include <stddef.h>

#include "src/syntax/lines.h"

#define HOST_BYTES 254 /* a name with its NUL */

/* The name in small letters, in its ASCII form ("xn--…"), without a final dot. False: it is none. */
bool host_normalize(const char *text, char out[HOST_BYTES]);
/* Likewise; false after having reported what is wrong with it. */
bool value_host(const struct place *place, const char *text, char out[HOST_BYTES]);

#endif
