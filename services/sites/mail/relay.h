/* The values of the keys `mail-relay` and `mail-relay-key`. */
#ifndef SUPERVISOR_SERVICES_MAIL_RELAY_H
#define SUPERVISOR_SERVICES_MAIL_RELAY_H

#include "services/sites/mail/feature.h"
#include "src/syntax/lines.h"

/* "smtp.example.org:587 USER", maybe with smtp:// or smtps:// before it. False when reported. */
bool value_mail_relay(struct arena *arena, const struct place *place, const char *text,
		      struct mail_relay *out);
bool value_mail_relay_key(struct arena *arena, const struct place *place, const char *text,
			  struct mail_relay *out);

#endif
