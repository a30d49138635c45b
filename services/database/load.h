/*
 * Loads SQL into a site's database, in three steps:
 *
 *  1. The whole input is checked (dump_filter.h). A refusal changes nothing.
 *  2. The database is saved, as a file that restores it exactly when it is loaded.
 *  3. The `mariadb` client runs the statements as the site's user, up to the first error.
 *
 * A failed load is not undone automatically: that would also undo what the site has written since
 * step 2. The message says how far the load got, and gives the command that goes back.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_LOAD_H
#define SUPERVISOR_SERVICES_DATABASE_LOAD_H

#include <stdbool.h>

struct load_request {
	const char *socket, *site;
	const char *host; /* in place of `socket`: the caller is the site, in its directory */
	const char *database, *password; /* the user has the database's name */
	const char *file;		 /* plain or gzip; NULL: standard input */
	bool without_copy;		 /* skips step 2 */
	bool only_check;		 /* ends after step 1 */
};

/* -1 with a message printed that says what state the database is in. */
int load_database(const struct load_request *request);
/* Only step 2, into that file. Needs no password. -1 with a message printed. */
int load_write_copy(const struct load_request *request, int fd);

#endif
