/*
 * Finds the databases that a site has dropped or emptied, in the job that saves it.
 *
 * Other services create a dropped database again, without tables. So a record (record.h) keeps when
 * each database was last saved with tables.
 */
#ifndef SUPERVISOR_SERVICES_BACKUP_LOST_H
#define SUPERVISOR_SERVICES_BACKUP_LOST_H

#include "src/site/site.h"

struct lost {
	const char *tags;    /* for the snapshot (snapshot.h), each after a comma. NULL: none */
	const char *warning; /* NULL: none, or it has been given for long enough */
	const char *filled;  /* a line for each database that has tables */
	const char *earlier; /* the recorded lines of the lost ones */
};

/* Of the databases that the site's section names. */
struct lost lost_find(const struct cluster *cluster, const struct cluster_share *site);
/* After the snapshot is made. */
void lost_record(const struct cluster *cluster, const char *site, const struct lost *lost);

#endif
