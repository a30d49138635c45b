/*
 * When a site's certificate is ordered, and with which names. Pure.
 *
 * 1. An order is due when there is no certificate, in the last third of its life, and while it lacks
 *    a name of the site.
 * 2. A name that the authority refuses is left out, and the others are ordered.
 * 3. But not a name that the present certificate has, until the last twelfth of its life. A fault
 *    that passes costs no name, and one that stays does not let the other names expire.
 * 4. The implied name (www. before the site's) often has no DNS. It is never ordered alone. Where it
 *    is all that lacks, it is tried whenever the certificate's age in hours has doubled.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_RENEWAL_H
#define SUPERVISOR_SERVICES_CERTIFICATES_RENEWAL_H

#include "services/web/certificates/pair.h"

enum renewal_stage { RENEWAL_FRESH, RENEWAL_DUE, RENEWAL_URGENT, RENEWAL_EXPIRED };

struct renewal {
	struct pair present; /* zeroed: none */
	const char *implied; /* NULL: the site has no such name */
	time_t now;
	time_t looked; /* when the site was last looked at */
	bool forced;   /* an operator wants a new one */
};

enum renewal_stage renewal_stage(const struct renewal *renewal);
/* When the next stage begins; 0: never. */
time_t renewal_next_stage(const struct renewal *renewal);
/* Whether the present certificate has the name and has not expired. */
bool renewal_has(const struct renewal *renewal, const char *name);
/* Whether it takes a person if the authority refuses that name. */
bool renewal_needs(const struct renewal *renewal, const char *name);

bool renewal_is_due(const struct renewal *renewal, const struct words *names);
/*
 * After a refusal: removes from `names` what is to be left out, and returns whether to order the
 * rest. `refused`: one of them, or NULL where the authority has not said which.
 */
bool renewal_narrow(const struct renewal *renewal, struct words *names, const char *refused);

#endif
