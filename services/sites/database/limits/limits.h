/*
 * What one site may take of the database server, and what follows when it takes more. Pure: watch.c
 * measures, and carries out the verdicts.
 *
 * 1. A database over its size loses the privileges that add data. At twice its size it also loses
 *    ALTER, which until then can shrink a table.
 * 2. While the disk is low, a database may grow by `growth_when_low` only. When it is full, none may.
 * 3. Temporary tables, sort files and undo records may take as much again as the size limit. Above
 *    that, and above the limits of memory, time, open tables and row locks, connections are killed.
 *    A site is charged only what it is known to have caused.
 * 4. A site's running queries together have the scheduling weight of `cpus` threads.
 * 5. A suspended site loses its sessions, and EVENT, without which the server runs none of its
 *    events. Only an operator can write then, so only the disk limits its size.
 * 6. The sessions of a trial (scratch.h) count as the site's, also while it is suspended.
 * 7. An owner can borrow one scratch database at a time. It counts as temporary data, and is the
 *    first to go. If it cannot be dropped, it counts for the site's size.
 * 8. Extra databases and users (extra.h) count for their site, and have the privileges of its main
 *    account.
 * 9. A site that is locked out (crashes.h), arriving or removed has no EVENT either.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_LIMITS_H
#define SUPERVISOR_SERVICES_DATABASE_LIMITS_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "services/sites/database/accounts/credentials.h"
#include "services/sites/database/feature.h"

#define MIB	     (UINT64_C(1) << 20)
#define WATCHED_MAX  (2 * CLUSTER_SHARES_MAX) /* accounts are never removed */
#define PREPARED_MAX 1000 /* XA transactions without a connection; each has one of InnoDB's slots */
#define SESSIONS_MAX 4096 /* running events do not count for max-connections */

/* Groups of privileges that a site can lose. */
enum { MAY_GROW = 1, MAY_ALTER = 2, MAY_TEMPORARY = 4, MAY_EVENT = 8, MAY_ALL = 15 };

/* Limits that a site reaches for a moment. */
enum excess {
	EXCESS_CONNECTIONS,
	EXCESS_EVENTS,
	EXCESS_CPUS,
	EXCESS_MEMORY,
	EXCESS_TIME,
	EXCESS_TEMPORARY,
	EXCESS_HISTORY,
	EXCESS_TABLES,
	EXCESS_LOCKS,
	EXCESS_DISK,
	EXCESSES
};

enum disk_state { DISK_WELL, DISK_LOW, DISK_FULL };

/* A scratch database that the site's owner has borrowed. loan.h ends all states but LOAN_OPEN. */
struct loan {
	enum { LOAN_NONE, LOAN_NEW, LOAN_OPEN, LOAN_ENDED, LOAN_STUCK } state;
	uint64_t borrower; /* the id of a session */
	uint64_t table_bytes, program_bytes;
	pid_t child;
};

struct watched_site {
	const struct cluster_share
		*share;		       /* NULL: an account that the cluster file does not name */
	struct database_limits limits; /* with the defaults */
	uint64_t allowance; /* replaces a smaller default size: the database is older than limits */

	/* Measured. */
	char name[DATABASE_NAME_BYTES]; /* "": it has no account yet */
	unsigned granted;		/* MAY_… */
	bool locked_out;
	uint32_t granted_connections, events;
	bool has_extra, extra_differs; /* a grant or an account differs from the main one */
	unsigned extra_granted;	       /* by any of those grants */
	uint64_t table_bytes, program_bytes, temporary_bytes;
	uint64_t open_tables; /* in use; 0 unless they were counted at this look */
	bool rests;	      /* on all php nodes */
	bool partial;	      /* table_bytes lacks files that are not measured yet */

	/* Kept by limits_judge(). */
	uint64_t undo_bytes, undo_rows; /* of its long transactions */
	uint64_t ibtmp_bytes;		/* what it has added to InnoDB's temporary file */
	uint64_t size_before_low;	/* its size when the disk was last well */
	uint64_t busy_since_ms;
	struct loan loan;
	uint64_t excess_until_ms[EXCESSES]; /* the alarm names it until then */

	/* Verdicts. */
	unsigned privileges;
	int nice;
};

/* A connection, or a running event. */
struct session {
	uint64_t id, memory_bytes, statement_ms, transaction_ms, rows_modified;
	uint64_t lock_bytes, temporary_bytes;
	pid_t thread;
	struct watched_site *site; /* NULL: not logged in */
	bool running, event, in_transaction;
	bool extends; /* it has extended InnoDB's temporary file */
	bool local;   /* by the socket file: an operator's `database load` */
	bool borrows; /* it runs SCRATCH_REQUEST */
	enum { TRIAL_NONE, TRIAL_OF_ROOT, TRIAL_OF_OWNER } trial;
	bool kill; /* verdict */
};

struct watched_extra {
	char name[65];
	struct watched_site *site; /* NULL: it was purged */
};

struct server_view {
	struct database_limits default_limits;
	uint64_t now_ms;
	enum disk_state disk;
	uint64_t growth_when_low, free_bytes, undo_bytes, memory_bytes;
	uint64_t pool_bytes, ibtmp_bytes, temporary_bytes, open_tables, prepared; /* of all sites */
	bool ibtmp_writer_ended; /* a connection that has ended has extended that file */
	uint64_t disk_growth, undo_growth, ibtmp_growth; /* bytes since the last view */
	/* Kept by limits_judge(). */
	bool no_temporary_tables;
	uint64_t flood_until_ms, prepared_until_ms;
	uint64_t oldest,
		history_bytes; /* a session, and the undo records that its transaction keeps */

	bool trial_has_events; /* enabled ones */
	size_t site_count, extra_count, session_count;
	struct watched_site site[WATCHED_MAX];
	struct watched_extra extra[WATCHED_MAX];
	struct session session[SESSIONS_MAX];
};

/* The site's keys, with defaults for a data node of these sizes. */
struct database_limits limits_of(const struct cluster *cluster, const struct cluster_share *share,
				 uint64_t disk_bytes, uint64_t memory_bytes);
/* How many connections a site may open from one php node, with or without a login. */
uint32_t limits_sockets(const struct cluster *cluster, const struct cluster_share *share);

/* The name of the site, or else of the account. */
const char *limits_site_name(const struct watched_site *site);

/* Whether the verdicts depend on the sessions' threads and memory. `idle_bytes`: the server's memory
 * without sessions. */
bool limits_need_threads(const struct server_view *view, uint64_t idle_bytes);

void limits_judge(struct server_view *view);
/* Whether a site has lost its temporary tables, until their file has shrunk. */
bool limits_await_shrinking(const struct server_view *view);

/* The site that has a database in that folder of the server, or NULL. */
const struct watched_site *limits_site_of_folder(const struct server_view *view,
						 const char *folder);

/* alarm_begin(), with the site's name as the first word. */
FILE *limits_begin_alarm(const char *kind, const struct watched_site *site);
/* Each names its site and its key. */
void limits_add_alarms(const struct server_view *view);

#endif
