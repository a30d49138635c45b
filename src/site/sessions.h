/*
 * Ends a site's PHP sessions when its data is replaced. A session names rows by their numbers, and
 * older data gives those numbers out again: one customer's cookie would open another's account.
 *
 * The files are unlinked, and their folder stays. So a page that has one open cannot bring it back,
 * and no php node keeps an old folder in its cache.
 */
#ifndef SUPERVISOR_SITE_SESSIONS_H
#define SUPERVISOR_SITE_SESSIONS_H

#include "src/site/site.h"

struct sessions_request {
	uint32_t kind; /* SHARE_FILES_END_SESSIONS */
	char site[NAME_BYTES];
};

struct sessions_response {
	long count;
	int error;
};

/* `top`: the site's open directory. Returns how many there were; -1 with errno. */
long sessions_end(int top);
/* The same by the service share-files, for a verb, which may not change a site's files. */
long sessions_ask_end(const char *site);

#endif
