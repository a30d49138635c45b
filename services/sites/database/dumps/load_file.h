/*
 * Runs a file of SQL with the `mariadb` client, as the user of a database, up to the first error.
 *
 * The server keeps programs that it would not create again, such as a trigger that names a dropped
 * column. So our own dumps are loaded in two passes: first all tables, then the programs. A program
 * that fails is named and left out.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_LOAD_FILE_H
#define SUPERVISOR_SERVICES_DATABASE_LOAD_FILE_H

#include "services/sites/database/dumps/dump_filter.h"
#include "services/sites/database/dumps/facts.h"

enum {
	LOAD_SUSPENDED = 1,   /* the user lacks EVENT */
	LOAD_QUIET = 2,	      /* selected rows are not printed */
	LOAD_SEIZED = 4,      /* the password is that of seize_database() */
	LOAD_HAS_ROLE = 8,    /* the user lacks EVENT, but has its LOAD_ROLE already */
	LOAD_ONLY_DROPS = 16, /* of a copy: it only empties the database */
};

struct load_file {
	int fd;
	struct dump_filter filter;
	bool may_differ; /* from its checksums: a trial then only warns */

	/* Of the last run. */
	bool connected, incomplete; /* incomplete: a program was left out */
	unsigned long failed_line;  /* 0: unknown */
};

/*
 * Takes over a regular file, or -1, and checks all of it (dump_filter.h). It may call its database
 * `name`. -1 with a message printed. Close it in any case.
 */
int load_file_open(struct load_file *file, int fd, const char *name,
		   const struct database_facts *facts);
/* -1 with a message printed. */
int load_file_run(struct load_file *file, const struct database *database, unsigned flags);
void load_file_close(struct load_file *file);

#endif
