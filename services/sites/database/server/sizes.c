#include "services/sites/database/server/sizes.h"

#include <limits.h>
#include <sys/param.h>

#define OTHERS_MIB	256 /* the kernel, this program and the other services */
#define LOG_LEAST_MIB	32
#define LOG_MOST_MIB	256
#define CACHE_INSTANCES 8 /* the default of table_open_cache_instances */

struct server_sizes sizes_of_server(struct capacity machine)
{
	const uint64_t mib = machine.memory_mib;
	struct server_sizes sizes = {
		/* The rest of the memory caches the sites' files. */
		.pool_mib = capacity_clamp((mib - MIN(mib, OTHERS_MIB)) / 4, 16, UINT_MAX),
		.aria_mib = capacity_clamp(mib / 256, 8, 128),
		.connections = capacity_clamp(mib / 16, SIZES_CONNECTIONS_LEAST, 3000),
		.definitions = capacity_clamp(mib, 400, 65536),
		.open_tables = capacity_clamp(mib / 2, 2000, 16384),
		.table_files = capacity_clamp(2 * mib, 2000, 65536),
		.io_capacity = capacity_clamp(200 * machine.processors, 200, 2000),
		.io_threads = capacity_clamp(machine.processors / 2, 4, 16),
	};

	/* The server shrinks its cache unless each table in it could have two descriptors. InnoDB's
	 * tables have none of their own, so that also covers table_files. */
	sizes.descriptors = 2 * CACHE_INSTANCES * sizes.open_tables + sizes.connections + 256;
	return sizes;
}

unsigned sizes_log_mib(uint64_t disk_mib, uint64_t free_mib, uint64_t present_mib)
{
	uint64_t mib = LOG_LEAST_MIB;

	while (mib < LOG_MOST_MIB && 2 * mib <= disk_mib / 512)
		mib *= 2;
	return capacity_clamp(free_mib / 16 < mib ? present_mib : mib, LOG_LEAST_MIB, UINT_MAX);
}
