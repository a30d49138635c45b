/*
 * The sites' connections to the outside: the keys that limit them, and a record of each.
 *
 *   outgoing.nft.in  refuses, and reports the first packet of each connection (NFLOG)
 *   recorder.c       counts the reports in a table (table.h), and stores one file for each hour
 *   cmd_outgoing.c   searches the files
 *
 * The kernel knows a site by its user, so this covers all that runs as the site. Each php node keeps
 * its own records, where no site can reach them. On a plain network, and for a site that shares its
 * user, the site's sandboxes refuse instead (`tcp-connect`), and there is no record.
 *
 * An imported site is arriving while the old host still serves its names. It reaches nothing outside,
 * and its tasks, database events and mail ask site_is_arriving() too. operation/site/arrivals.c ends
 * that state.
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

/* While it is being imported, no host name ends the state. */
enum arrival { SITE_LIVE, SITE_ARRIVING, SITE_IMPORTING };

struct outgoing_site {
	enum arrival arrival;
	bool limited;
	struct words ports; /* TCP ports that a limited site may connect to */
};

static inline struct outgoing_site *outgoing_site(const struct cluster_share *site)
{
	return feature_settings(&outgoing_feature, KEYS_SITE, &site->settings);
}

static inline bool site_is_arriving(const struct cluster_share *site)
{
	return outgoing_site(site)->arrival != SITE_LIVE;
}

/* The only site with that user. NULL: there are none, or several. */
const struct cluster_share *outgoing_site_of(const struct cluster *cluster, uint32_t user);
/* The files of records, oldest first, as from scandir(3). */
int outgoing_list(const char *directory, struct dirent ***files);

int outgoing_worker(int argc, char **argv);
int cmd_outgoing(int argc, char **argv);

#endif
