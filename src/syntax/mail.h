/* Where the sites' mail goes, and what an address is there. */
#ifndef SUPERVISOR_SYNTAX_MAIL_H
#define SUPERVISOR_SYNTAX_MAIL_H

#include <stdbool.h>

#include "src/config/cluster.h"
#include "src/syntax/lines.h"

#define MAIL_ADDRESS_BYTES 255 /* with its NUL: RFC 5321 */

/* NAME@HOST, in letters that need no quotes anywhere. */
bool mail_address_is_good(const char *text);
/* "smtp.example.org:587 USER", maybe with smtp:// or smtps:// before it. */
bool value_mail_relay(struct arena *arena, const struct place *place, const char *text,
		      struct mail_relay *out);

#endif
