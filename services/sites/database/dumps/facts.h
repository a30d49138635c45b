/* What a copy or a load must know of the server and of one database. */
#ifndef SUPERVISOR_SERVICES_DATABASE_FACTS_H
#define SUPERVISOR_SERVICES_DATABASE_FACTS_H

#include "services/sites/database/client.h"

struct database_facts {
	size_t statement_limit; /* bytes */
	bool over_limit;	/* the user may drop tables, but not create any */
	bool suspended;		/* the user lacks only EVENT (limits.h) */
	char collation[65];	/* "": there is no such database */
	char data[1024];	/* the directory of the sites */
};

/* -1 with a message printed. */
int facts_ask(struct database_facts *facts, const struct database *database);

#endif
