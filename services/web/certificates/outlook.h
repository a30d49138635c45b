/* What a person is told of the certificates: each site's next step, and the alarms. */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_OUTLOOK_H
#define SUPERVISOR_SERVICES_CERTIFICATES_OUTLOOK_H

#include "services/web/certificates/state.h"

/* Sets site->outlook. `plan` NULL: nothing is ordered for the site. */
void outlook_set(struct site_state *site, const struct renewal_plan *plan, time_t now);
/* Raises `expiry`, the soonest first, and `certificates`. */
void outlook_raise_alarms(const struct state *state, time_t now);
/* Sets the service's status. */
void outlook_tell(const struct state *state);

#endif
