/*
 * Runs the nightly dumps (dump_folder.h), each in a process of its own, so that a site that holds a
 * lock delays neither the other sites nor the caller.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_DUMP_NIGHTLY_H
#define SUPERVISOR_SERVICES_DATABASE_DUMP_NIGHTLY_H

#include <stdint.h>
#include <sys/types.h>

#include "src/site/site.h"

#define NIGHTLY_REASON_BYTES 200

struct nightly_site {
	const char *name, *database;
	pid_t pid;    /* of its dump, and of that process group; 0: none runs */
	int messages; /* the dump's standard error */
	uint64_t started_ms, next_ms;
	unsigned tries;			   /* each begun within an hour of the one before */
	char reason[NIGHTLY_REASON_BYTES]; /* why the last dump failed; "": it did not */
};

struct nightly {
	const char *socket, *data;
	struct nightly_site site[CLUSTER_SHARES_MAX];
	size_t count;
};

/* The strings are not copied. */
void nightly_add(struct nightly *nightly, const char *site, const char *database);

/* Starts and collects dumps for `ms`. True: `stop` has become readable before that. */
bool nightly_run(struct nightly *nightly, int stop, int ms);
/* Ends the dumps that run. */
void nightly_stop(struct nightly *nightly);

/* One for each site whose dump has failed. */
void nightly_add_alarms(const struct nightly *nightly);

#endif
