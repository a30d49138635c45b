/*
 * `database load`. The first three steps change nothing.
 *
 *  1. The whole input is checked (dump_filter.h).
 *  2. A copy of the database and then the input are loaded into a scratch database (scratch.h).
 *  3. The site has gone on writing, so a second copy is made, and kept for a week (copy.h).
 *  4. The input runs in the site's database (load_file.h).
 *  5. The second copy is tried too. Only then is the first one removed.
 *  6. If step 4 has failed, what it has left is saved, and the second copy is loaded.
 *
 * A file that replaces tables or rows ends the site's sessions: before step 4, and again at the end,
 * because the site stays online. So does a load that has failed in step 4.
 *
 * The node may die. So the command that goes back is printed before step 4, and the copy is pinned
 * until the database is whole. Each later load names a pinned copy, and an operator's raises an alarm.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_LOAD_H
#define SUPERVISOR_SERVICES_DATABASE_LOAD_H

#include <time.h>

#include "services/sites/database/client.h"

struct load_request {
	const char *site, *extra; /* `extra` NULL: its main database */
	struct database database; /* with `host`, the working directory is the site's */
	const char *file;	  /* plain or gzip; NULL: standard input */
	time_t back;		  /* in place of `file`: the last copy up to this time */
	bool force;		  /* skips step 2, and goes on if step 3 fails */
};

/* Sets `back` from the options. `as_of` may be NULL. False: they are not valid. */
bool load_take_back(struct load_request *request, bool back, const char *as_of);
/* -1 with a message printed that says what state the database is in. */
int load_database(const struct load_request *request);

#endif
