/*
 * How many PHP workers and how much memory a site has on a machine when cluster.conf does not say. Pure.
 *
 * A worker that waits (for a database, another site, the lock of a session) costs memory and no
 * processor. So memory bounds their number, and it is large: a visitor with many pages open, each
 * of which waits for the one before, must leave workers to the others.
 */
#ifndef SUPERVISOR_SERVICES_PHP_CGI_WORKERS_H
#define SUPERVISOR_SERVICES_PHP_CGI_WORKERS_H

#include <stddef.h>
#include <stdint.h>

#define WORKERS_MIN	      8
#define WORKERS_MAX	      64
#define WORKERS_PER_PROCESSOR 16
#define WORKER_BYTES	      (24u << 20) /* of one at work on a page of a larger application */

/* `memory_bytes` and `processors` of the machine, which serves `sites`, at least one. */
uint32_t workers_for(uint64_t memory_bytes, unsigned processors, size_t sites);

/*
 * The default of `open-files`. `workers` is the site's key, or 0. It is small because after a move of
 * the file server, all sites wait while the kernel reclaims each file and lock, one at a time.
 */
uint32_t workers_open_files(uint64_t memory_bytes, unsigned processors, uint32_t workers);

#define VERSION_BYTES	    (48ULL << 20)  /* the files of one PHP version, compressed */
#define PAGE_MEMORY_DEFAULT (128ULL << 20) /* of the key `memory` */

/*
 * The default of `total-memory`, in whole MiB. `page_bytes` is the site's `memory`. It depends on
 * the number of sites only in whether there is a neighbour, because a change restarts the workers.
 */
uint64_t workers_total_memory(uint64_t machine_bytes, uint64_t page_bytes, size_t sites);
/* The least memory of a php node for so many sites that never rest, and that can. */
uint64_t workers_node_memory(size_t standing, size_t resting);

#endif
