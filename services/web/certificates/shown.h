/*
 * Of a site's certificates in the store (pair.h), visitors see the best that is good: the operator's
 * own, the authority's, or one that is made here and signed by nobody.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_SHOWN_H
#define SUPERVISOR_SERVICES_CERTIFICATES_SHOWN_H

#include "services/web/certificates/state.h"

/* Makes those sites due whose files have changed. `seen`: the folders' times at the last call. */
void shown_find_changes(struct state *state, struct timespec seen[PAIR_KINDS]);
/* Reads the site's files into its state, and shows the best. It runs OpenSSL several times. */
void shown_update(const char *store, struct site_state *site);

#endif
