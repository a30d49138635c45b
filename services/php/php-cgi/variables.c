/* The variables about a site's PHP. */
#include <sys/sysinfo.h>
#include <unistd.h>
#include <string.h>
#include <sys/param.h>

#include "services/php/apache/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/workers.h"
#include "services/php/shell/feature.h"
#include "src/clusterfile/variables.h"

#define BUSY_SITES 4 /* of those that can rest, so many may have all their workers at once */

static uint64_t machine_memory(void)
{
	struct sysinfo machine = {0};

	sysinfo(&machine);
	return (uint64_t)machine.totalram * machine.mem_unit;
}

static bool read_workers(struct expansion *e)
{
	const uint32_t given = php_site(e->site)->workers;
	const long processors = sysconf(_SC_NPROCESSORS_ONLN);

	if (given)
		return variable_add_number(e, given);
	if (e->suited)
		*e->suited = true;
	return variable_add_number(
		e, workers_for(machine_memory(), processors > 0 ? (unsigned)processors : 1,
			       MIN(e->cluster->share_count,
				   site_can_rest(e->site) ? BUSY_SITES : SITES_STANDING_MAX)));
}

/* workers_total_memory() allows for one version. */
static uint64_t memory_without_further_versions(const struct cluster *cluster)
{
	uint64_t bytes = machine_memory() + VERSION_BYTES;

	for (size_t i = 0; php_version_at(i) && bytes > VERSION_BYTES; i++)
		if (php_version_sites(cluster, php_version_at(i)) > 0)
			bytes -= VERSION_BYTES;
	return bytes;
}

static bool read_version(struct expansion *e)
{
	return variable_add(e, php_version_of(e->cluster, e->site)->number);
}

static bool read_ini_folders(struct expansion *e)
{
	const char *version = php_version_of(e->cluster, e->site)->number;
	const char *list = arena_printf(e->arena, "/etc/php/%s/cgi/conf.d", version);
	const struct words *extensions = &php_site(e->site)->extensions;

	for (size_t i = 0; list && i < extensions->count; i++)
		if (!strstr(list, extensions->word[i]))
			list = arena_printf(e->arena, "%s:/etc/php/%s/optional/%s", list, version,
					    extensions->word[i]);
	return variable_add(e, list);
}

static bool read_total_memory(struct expansion *e)
{
	const struct php_site *php = php_site(e->site);

	if (php->total_memory_bytes)
		return variable_add_number(e, php->total_memory_bytes);
	return variable_add_number(
		e, workers_total_memory(memory_without_further_versions(e->cluster),
					php->memory_bytes, e->cluster->share_count));
}

static bool read_cpu(struct expansion *e)
{
	const uint32_t percent = php_site(e->site)->cpu_percent;

	return percent ? variable_add_number(e, percent) : variable_add(e, "none");
}

static bool read_post(struct expansion *e)
{
	return variable_add_number(e, php_post_bytes(e->site));
}

static bool read_post_kib(struct expansion *e)
{
	return variable_add_number(e, php_post_bytes(e->site) / 1024);
}

static bool has_fpm(const struct cluster_share *site)
{
	return site_can_rest(site) || site_has_apache(site);
}

static bool read_seccomp(struct expansion *e)
{
	if (site_has_shell(e->site))
		return variable_add(e, "@shell");
	return variable_add(e, arena_printf(e->arena, "@php%s%s", has_fpm(e->site) ? "-fpm" : "",
					    php_site(e->site)->programs.count > 0 ? "-exec" : ""));
}

/* With kill(2), unless that would reach another site. */
static bool read_command_seccomp(struct expansion *e)
{
	size_t alike = 0;

	if (site_has_shell(e->site))
		return read_seccomp(e);
	for (size_t i = 0; i < e->cluster->share_count; i++)
		alike += e->cluster->share[i].user == e->site->user;
	return variable_add(e, alike == 1 ? "@php-fpm-exec" : "@php-exec");
}

static bool read_server(struct expansion *e)
{
	return variable_add(
		e, arena_printf(e->arena,
				has_fpm(e->site) ? "/usr/sbin/php-fpm%s" : "/usr/bin/php-cgi%s",
				php_version_of(e->cluster, e->site)->number));
}

static bool read_fpm(struct expansion *e)
{
	return !has_fpm(e->site) || variable_add(e, "fpm");
}

static bool read_rests(struct expansion *e)
{
	return variable_add(e, site_can_rest(e->site) ? "yes" : "no");
}

/* After it, a worker finishes its request. */
static bool read_stop_signal(struct expansion *e)
{
	return variable_add(e, has_fpm(e->site) ? "QUIT" : "TERM");
}

/* The least and the most idle workers. php-fpm does not start if they exceed its limit. */
static bool read_spare_workers(struct expansion *e)
{
	const size_t given = e->scaled ? e->scaled : php_site(e->site)->workers;

	return variable_add_number(
		e, MIN(given ? given : WORKERS_MIN, strstr(e->name, "spare") ? 2U : 4U));
}

static bool has_tasks(const struct cluster_share *site)
{
	return php_site(site)->cron.count > 0;
}

static bool read_sites_with_tasks(struct expansion *e)
{
	return variable_add_sites(e, has_tasks);
}

static bool has_warm_up(const struct cluster_share *site)
{
	return php_site(site)->warm_up.count > 0;
}

static bool read_sites_with_warm_up(struct expansion *e)
{
	return variable_add_sites(e, has_warm_up);
}

const struct variable php_variables[] = {
	{"shares.cron", OF_CLUSTER, FORM_LIST, .read = read_sites_with_tasks},
	{"shares.warm-up", OF_CLUSTER, FORM_LIST, .read = read_sites_with_warm_up},
	{"share.programs", OF_SITE, FORM_WORDS, .at = offsetof(struct php_site, programs)},
	{"share.seccomp", OF_SITE, FORM_VALUE, .read = read_seccomp},
	{"share.command-seccomp", OF_SITE, FORM_VALUE, .read = read_command_seccomp},
	{"share.php-server", OF_SITE, FORM_VALUE, .read = read_server},
	{"share.php-stop-signal", OF_SITE, FORM_VALUE, .read = read_stop_signal},
	{"share.fpm", OF_SITE, FORM_LIST, .read = read_fpm},
	{"share.rests", OF_SITE, FORM_VALUE, .read = read_rests},
	{"share.spare-workers", OF_SITE, FORM_VALUE, .read = read_spare_workers},
	{"share.idle-workers", OF_SITE, FORM_VALUE, .read = read_spare_workers},
	{"share.workers", OF_SITE, FORM_VALUE, .read = read_workers},
	{"share.memory", OF_SITE, FORM_BYTES, .at = offsetof(struct php_site, memory_bytes)},
	{"share.total-memory", OF_SITE, FORM_VALUE, .read = read_total_memory},
	{"share.cpu", OF_SITE, FORM_VALUE, .read = read_cpu},
	{"share.processes", OF_SITE, FORM_NUMBER, .at = offsetof(struct php_site, processes)},
	{"share.upload", OF_SITE, FORM_BYTES, .at = offsetof(struct php_site, upload_bytes)},
	{"share.post", OF_SITE, FORM_VALUE, .read = read_post},
	{"share.post-kib", OF_SITE, FORM_VALUE, .read = read_post_kib},
	{"share.php", OF_SITE, FORM_WORDS, .at = offsetof(struct php_site, ini)},
	{"share.php-version", OF_SITE, FORM_VALUE, .read = read_version},
	{"share.php-ini-folders", OF_SITE, FORM_VALUE, .read = read_ini_folders},
	{"share.cron", OF_SITE, FORM_WORDS, .at = offsetof(struct php_site, cron)},
	{"share.warm-up", OF_SITE, FORM_WORDS, .at = offsetof(struct php_site, warm_up)},
	{0},
};
