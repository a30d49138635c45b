/* Compiles a profile and its service files into a struct config. */
#ifndef SUPERVISOR_COMPILE_COMPILE_H
#define SUPERVISOR_COMPILE_COMPILE_H

#include "src/config/config.h"

struct cluster_reader; /* load.h */

/* How many members a pool is to have in place of what its file says. */
struct pool_size {
	char name[SERVICE_NAME_BYTES];
	size_t members; /* 1 to POOL_MEMBERS_MAX */
};

struct config_source {
	/*
	 * NULL: /etc/supervisor. Holds services/, profiles/, cluster.conf, node.conf; any of them
	 * may be missing, and services and profiles then are the built-in ones.
	 */
	const char *directory;
	const char *profile;	  /* NULL: only the cluster and node files */
	const char *node;	  /* in place of node.conf's name; NULL: as node.conf says */
	const char *accounts;	  /* directory of passwd and group; NULL: /etc */
	const char *cluster_file; /* in place of cluster.conf, beside it; NULL: that */
	const struct cluster_reader *reader; /* required, except by config_load_boot() */
	bool with_site_files;		     /* sites/NAME.conf count as part of cluster.conf */
	/* Sites whose services are wanted although they can rest: AWAKE_LIST. NULL: the first one. */
	const char *awake;
	/* Only `awake` has changed since this one, which gives its cluster file and its services. */
	const struct config *running;
	bool skip_cluster_files; /* as if cluster.conf and node.conf did not exist */
	/*
	 * What only other modules can tell; NULL: not asked. Whether a built-in worker has that
	 * name, and whether `seccomp =` words make a filter (no: the reason goes to `error`).
	 */
	bool (*worker_known)(const char *name);
	bool (*filter_good)(const struct words *words, char *error, size_t error_bytes);
	/* A machine that boots: what is wrong with one service is reported, and that service
	 * `refused`; the rest is to run. */
	bool leave_out;
	const struct pool_size *pool_size; /* pools that are not listed have what their file says */
	size_t pool_size_count;
};

/*
 * NULL when anything was reported. Reports everything: unknown or doubled keys, bad values, missing
 * dependencies, cycles (with their path), unknown variables, unknown users.
 */
struct config *config_load(const struct config_source *source, struct config_report *report);

/*
 * Only the profile's boot part (boot_modules, watchdog): needs neither cluster nor node file. Same
 * ownership and errors.
 */
struct config *config_load_boot(const struct config_source *source, struct config_report *report);

#endif
