#include "services/php/php-cgi/workers.h"

#define MIB	   (1ULL << 20)
#define NODE_BYTES (140 * MIB) /* the image, PHP's code, the kernel's tables, the node's services */
#define NODE_DIVISOR   16 /* and this part of the machine: the kernel's free reserve and caches */
#define TOTAL_MIN      (48 * MIB)   /* idle workers, their compile cache, and a small page */
#define TOTAL_MAX      (2048 * MIB) /* WORKERS_MAX busy workers, their compile cache, and /tmp */
#define BESIDE_BYTES   (64 * MIB)   /* the other workers, while one makes the largest page */
#define STANDING_BYTES (16 * MIB)   /* its idle workers, and a small application */
#define AWAKE_BYTES    (32 * MIB)
#define ONE_AWAKE_IN   50
#define FILES_MIN      256
#define WORKER_FILES   8 /* its script, a session, logs, an upload, and the three of SQLite */

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

uint32_t workers_for(uint64_t memory_bytes, unsigned processors, size_t sites)
{
	const uint64_t fit = memory_bytes / WORKER_BYTES / (sites ? sites : 1);
	const uint64_t wanted =
		smaller(fit, smaller((uint64_t)processors * WORKERS_PER_PROCESSOR, WORKERS_MAX));

	return wanted < WORKERS_MIN ? WORKERS_MIN : (uint32_t)wanted;
}

uint32_t workers_open_files(uint64_t memory_bytes, unsigned processors, uint32_t workers)
{
	const uint64_t most = larger(workers, workers_for(memory_bytes, processors, 1));

	return (uint32_t)larger(most * WORKER_FILES, FILES_MIN);
}

uint64_t workers_total_memory(uint64_t machine_bytes, uint64_t page_bytes, size_t sites)
{
	const uint64_t for_node = NODE_BYTES + machine_bytes / NODE_DIVISOR;
	const uint64_t for_sites = larger(machine_bytes, for_node) - for_node;
	uint64_t total = sites > 1 ? smaller(for_sites / 2, TOTAL_MAX) : for_sites;

	/* An operator who has raised `memory` wants such a page to run. */
	if (page_bytes > PAGE_MEMORY_DEFAULT)
		total = larger(total, page_bytes + BESIDE_BYTES);
	return larger(total, TOTAL_MIN) / MIB * MIB;
}

uint64_t workers_node_memory(size_t standing, size_t resting)
{
	return NODE_BYTES + standing * STANDING_BYTES +
	       (resting + ONE_AWAKE_IN - 1) / ONE_AWAKE_IN * AWAKE_BYTES;
}
