/* Host names as visitors' browsers send them (RFC 1123, RFC 3490). */
#ifndef SUPERVISOR_SYNTAX_HOST_H
#define SUPERVISOR_SYNTAX_HOST_H

#include <stdbool.h>
#include <stddef.h>

#include "src/config/cluster.h"
#include "src/syntax/lines.h"

#define HOST_BYTES    254 /* a name with its NUL */
#define SITE_HOST_MAX 64  /* of a section's name: ub-common-name, RFC 5280 */

/* The name in small letters, in its ASCII form ("xn--…"), without a final dot. False: it is none. */
bool host_normalize(const char *text, char out[HOST_BYTES]);
/* Likewise; false after having reported what is wrong with it. */
bool value_host(const struct place *place, const char *text, char out[HOST_BYTES]);
/* Ports and directories are derived from it: it must never change. */
uint32_t host_hash(const char *name);
/*
 * The name that the site [share TEXT] has in directories, services and logins: the text itself if
 * is_name(), else its host name. One that is too long is cut, and ends with a hash of the whole.
 * False: no site can be called so.
 */
bool site_name(const char *text, char name[NAME_BYTES]);

#endif
