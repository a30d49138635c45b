/*
 * In whose name a site may write. All sites have one login at the relay, which signs for all their
 * domains, so only we can keep them apart. Pure.
 *
 * A domain belongs to the site with the longest host name that equals it or is its parent. A site
 * may also use the domain of its `mail-from`, which other sites then may not.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_SENDER_H
#define SUPERVISOR_SERVICES_MAIL_SENDER_H

#include "src/site/site.h"

/* For the envelope: a plain address in one of the site's own domains. */
bool sender_is_own(const struct cluster *cluster, const struct cluster_share *site,
		   const char *address);
/*
 * For the value of From and its kin: one address, in no domain of another site. Contact forms put
 * their visitors' addresses there. What two parsers could read differently is not allowed.
 */
bool sender_is_allowed(const struct cluster *cluster, const struct cluster_share *site,
		       const char *value);

#endif
