#include "services/php/php-cgi/feature.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>

#include "services/php/php-cgi/workers.h"
#include "src/cli/verbs.h"

static const struct php_site defaults = {.memory_bytes = PAGE_MEMORY_DEFAULT,
					 .upload_bytes = 64 << 20};

static const struct verb verbs[] = {
	{"fcgi", cmd_fcgi, "ADDRESS:PORT SCRIPT [QUERY]", "send a request directly to a php node",
	 .role = VERB_ADMIN},
	{0},
};

static const struct worker workers[] = {
	{"warm-up", warm_up_worker},
	{0},
};

static const char *warn_of_memory(const struct cluster *cluster, const struct cluster_node *self)
{
	static char text[200];
	struct sysinfo machine;
	size_t resting = 0;

	if (strcmp(self->role, "php") != 0 || sysinfo(&machine) < 0)
		return NULL;
	for (size_t i = 0; i < cluster->share_count; i++)
		resting += site_can_rest(&cluster->share[i]);
	const uint64_t needed = workers_node_memory(cluster->share_count - resting, resting);
	const uint64_t present = (uint64_t)machine.totalram * machine.mem_unit;
	snprintf(text, sizeof(text),
		 "%zu sites need at least %" PRIu64 " MiB of memory, and this node has %" PRIu64
		 " MiB%s",
		 cluster->share_count, needed >> 20, present >> 20,
		 resting ? "" : "; `idle-stop` lets unused sites rest");
	return needed > present ? text : NULL;
}

const struct feature php_cgi_feature = {
	.keys[KEYS_SITE] = {php_keys, sizeof(struct php_site), &defaults},
	.resolve = php_resolve,
	.warn_of_machine = warn_of_memory,
	.variables = php_variables,
	.verbs = verbs,
	.workers = workers,
};
