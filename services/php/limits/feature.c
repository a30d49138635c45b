#include "services/php/limits/feature.h"

#include <stdlib.h>
#include <string.h>

#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/workers.h"
#include "services/php/versions/feature.h"
#include "src/clusterfile/sections.h"

#define CPU_PERCENT_MIN 5
#define CPU_PERCENT_MAX 102400

static const struct limits_site defaults = {.processes = 512, .sockets = 2048};

/* "50%" of one processor; the sign may be left out. */
static bool set_cpu(struct parser *parser, const struct place *place, const char *value)
{
	char *end = NULL;
	const unsigned long percent = strtoul(value, &end, 10);

	if (strcmp(value, "none") != 0 && (percent < CPU_PERCENT_MIN || percent > CPU_PERCENT_MAX ||
					   strcmp(end, *end ? "%" : "") != 0))
		return place_expected(place, value, "%d%% to %d%% of one processor, or none",
				      CPU_PERCENT_MIN, CPU_PERCENT_MAX);
	limits_site(parser_site(parser))->cpu_percent = (uint32_t)percent;
	return true;
}

#define AT(member) offsetof(struct limits_site, member)
static const struct key keys[] = {
	{"total-memory", "automatic",
	 "memory limit of the site's PHP, tasks, transfers and /tmp together on each php node, 32M "
	 "or more",
	 0, KIND_SIZE, .at = AT(total_memory_bytes), .least = 32ll << 20, .most = 1ll << 40},
	{"cpu", "`none`",
	 "CPU limit on each php node, in percent of one processor, such as `50%` or `200%`",
	 .set = set_cpu},
	{"processes", "`512`",
	 "limit of processes and threads on each php node, for pages and for tasks separately, 128 "
	 "to 16384",
	 0, KIND_NUMBER, .at = AT(processes), .least = 2 * WORKERS_MAX, .most = 16384},
	{"open-files", "automatic",
	 "limit of the site's open files on each php node, and of its byte-range locks, 128 to "
	 "16384",
	 0, KIND_NUMBER, .at = AT(open_files), .least = 128, .most = 16384},
	{"sockets", "`2048`",
	 "limit of the site's network sockets on each php node, and a quarter of its UDP packets a "
	 "second, 128 to 16384",
	 0, KIND_NUMBER, .at = AT(sockets), .least = 128, .most = 16384},
	{0},
};

/* workers_total_memory() allows for one version. */
static uint64_t memory_without_further_versions(const struct cluster *cluster)
{
	uint64_t bytes = php_machine_memory() + VERSION_BYTES;

	for (size_t i = 0; php_version_at(i) && bytes > VERSION_BYTES; i++)
		if (php_version_sites(cluster, php_version_at(i)) > 0)
			bytes -= VERSION_BYTES;
	return bytes;
}

static bool read_total_memory(struct expansion *e)
{
	const uint64_t given = limits_site(e->site)->total_memory_bytes;

	if (given)
		return variable_add_number(e, given);
	if (e->suited)
		*e->suited = true;
	return variable_add_number(
		e, workers_total_memory(memory_without_further_versions(e->cluster),
					php_site(e->site)->memory_bytes, e->cluster->share_count));
}

static bool read_cpu(struct expansion *e)
{
	const uint32_t percent = limits_site(e->site)->cpu_percent;

	return percent ? variable_add_number(e, percent) : variable_add(e, "none");
}

static const struct variable variables[] = {
	{"share.total-memory", OF_SITE, FORM_VALUE, .read = read_total_memory},
	{"share.cpu", OF_SITE, FORM_VALUE, .read = read_cpu},
	{"share.processes", OF_SITE, FORM_NUMBER, .at = AT(processes)},
	{0},
};

static const struct worker workers[] = {
	{"old-logs", old_logs_worker},
	{"oom-order", oom_order_worker},
	{"site-limits", site_limits_worker},
	{0},
};

const struct feature limits_feature = {
	.keys[KEYS_SITE] = {keys, sizeof(struct limits_site), &defaults},
	.variables = variables,
	.workers = workers,
};
