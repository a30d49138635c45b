/*
 * The sites' connections to the outside: the keys that limit them, and a record of each.
 *
 *   outgoing.nft.in  refuses, and reports the first packet of each connection (NFLOG)
 *   recorder.c       counts the reports in a table (table.h), and stores one file for each hour
 *   cmd_outgoing.c   searches the files
 *
 * The kernel knows a site by its user, so this covers all that runs as the site. Each php node keeps
 * its own records, where no site can reach them.
 */
#ifndef SUPERVISOR_SERVICES_OUTGOING_FEATURE_H
#define SUPERVISOR_SERVICES_OUTGOING_FEATURE_H

#include "src/site/site.h"

/* A file's name begins with the time of its first record. It ends with that hour, or earlier. */
#define CACHE_DISK	  "/var/cache/fscache"
#define RECORDS_ON_DISK	  CACHE_DISK "/outgoing"
#define RECORDS_IN_MEMORY "/run/outgoing" /* of a node without a cache disk */
#define HOUR_S		  3600

struct dirent;

extern const struct feature outgoing_feature;

struct outgoing_settings {
	bool closes_smtp;
};

struct outgoing_site {
	bool limited;
	struct words ports; /* TCP ports that a limited site may connect to */
};

/* The only site with that user. NULL: there are none, or several. */
const struct cluster_share *outgoing_site_of(const struct cluster *cluster, uint32_t user);
/* The files of records, oldest first, as from scandir(3). */
int outgoing_list(const char *directory, struct dirent ***files);

int outgoing_worker(int argc, char **argv);
int cmd_outgoing(int argc, char **argv);

#endif
