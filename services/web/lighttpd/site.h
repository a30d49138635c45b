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

/* Whoever gives out certificates asks by http, and knows no password. */
#define SITE_BY_HTTPS	"^(?!/\\.well-known/acme-challenge/)"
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
 * Only an operator's copy of an earlier lighttpd.conf.in uses the next two.
 *
 * Pair `index` of the share's redirects, as an element of url.redirect; of two host names, as what
 * follows `$HTTP["host"]`. NULL with errno ENOMEM.
 */
char *site_redirect(struct arena *arena, const struct cluster_share *share, size_t index);
/* Header `index` of the share, as an element of setenv.set-response-header. NULL with errno ENOMEM.
 */
char *site_header(struct arena *arena, const struct cluster_share *share, size_t index);
/*
 * Password `index` of the share (that of its path): a regular expression of what asks for it, and,
 * with that, what follows `$HTTP["url"] =~`. NULL with errno ENOMEM.
 */
char *site_guarded(struct arena *arena, const struct cluster_share *share, size_t index);
char *site_password(struct arena *arena, const struct cluster_share *share, size_t index);
/* The same for `$REQUEST_HEADER["Site-Password"] ==`: served.lua gives the password's number. */
char *site_numbered_password(struct arena *arena, const struct cluster_share *share, size_t index);
/* The name of the copy of its file on web nodes. */
void site_password_file(char name[SITE_FILE_BYTES], const struct cluster_share *share,
			size_t index);

#endif
