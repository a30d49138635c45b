/*
 * What a share's site is in lighttpd's configuration, where that takes more than a word of the
 * cluster file: patterns, quoted so that no word gets out of them. Used by the variables of
 * templates.
 */
#ifndef SUPERVISOR_SERVICES_LIGHTTPD_SITE_H
#define SUPERVISOR_SERVICES_LIGHTTPD_SITE_H

#include "services/web/lighttpd/feature.h"
#include "src/base/arena.h"
#include "src/site/site.h"

#define SITE_FILE_BYTES (NAME_BYTES + PASSWORD_FILE_MAX + 1)

/*
 * Adds the host names by which visitors come to a site: its own first, then that with "www." unless
 * another site has it, those of `names`, wildcards too, and those that lead to another host. False:
 * out of memory.
 */
bool site_names(struct arena *arena, const struct cluster_share *share, struct words *out);

/*
 * A regular expression for the host names of a site, to stand between "^(?:" and ")(?::|$)". A name
 * that another site has itself is not this one's by "www." or a wildcard. The first share of the
 * file gets who asks for none of them: it is to be compared last.
 */
char *site_hosts(struct arena *arena, const struct cluster *cluster,
		 const struct cluster_share *share);
/* The same, but only its own names also for the first site. */
char *site_own_hosts(struct arena *arena, const struct cluster *cluster,
		     const struct cluster_share *share);
/*
 * What follows `$REQUEST_HEADER["Site-Password"] ==` for the site's password whose path has this
 * index. served.lua sets the header to the password's number. NULL: out of memory.
 */
char *site_password(struct arena *arena, const struct cluster_share *share, size_t index);
/* The name of the copy of its file on web nodes. */
void site_password_file(char name[SITE_FILE_BYTES], const struct cluster_share *share,
			size_t index);

#endif
