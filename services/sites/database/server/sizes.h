/* The server's settings for a machine (docs/reference/limits.md). Pure. */
#ifndef SUPERVISOR_SERVICES_DATABASE_SIZES_H
#define SUPERVISOR_SERVICES_DATABASE_SIZES_H

#include "src/kernel/capacity.h"

/* The options of a temporary server, which installs or upgrades the files. */
#define SIZES_SMALLEST "--innodb-log-file-size=32M", "--aria-pagecache-buffer-size=8M"

#define SIZES_CONNECTIONS_LEAST 500

struct server_sizes {
	unsigned pool_mib, aria_mib, connections;
	unsigned definitions, open_tables, table_files, descriptors;
	unsigned io_capacity, io_threads;
};

struct server_sizes sizes_of_server(struct capacity machine);

/*
 * The redo log follows the filesystem, which both nodes share: a server that finds another size
 * rebuilds the log before it responds. That needs room, so on a low disk the size stays.
 */
unsigned sizes_log_mib(uint64_t disk_mib, uint64_t free_mib, uint64_t present_mib);

#endif
