/* The variables about a site's PHP. */
#include <sys/sysinfo.h>
#include <unistd.h>
#include <string.h>
#include <sys/param.h>

#include "services/php/apache/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/workers.h"
#include "services/php/shell/feature.h"
#include "services/php/time-zone/feature.h"
#include "services/php/versions/feature.h"
#include "src/clusterfile/variables.h"

#define BUSY_SITES 4 /* of those that can rest, so many may have all their workers at once */

uint64_t php_machine_memory(void)
{
	struct sysinfo machine = {0};

	sysinfo(&machine);
	return (uint64_t)machine.totalram * machine.mem_unit;
}

uint32_t php_workers(const struct cluster *cluster, const struct cluster_share *site)
{
	if (php_site(site)->workers)
		return php_site(site)->workers;
	const long processors = sysconf(_SC_NPROCESSORS_ONLN);
	return workers_for(
		php_machine_memory(), processors > 0 ? (unsigned)processors : 1,
		MIN(cluster->share_count, site_can_rest(site) ? BUSY_SITES : SITES_STANDING_MAX));
}

static bool read_workers(struct expansion *e)
{
	if (e->suited && !php_site(e->site)->workers)
		*e->suited = true;
	return variable_add_number(e, php_workers(e->cluster, e->site));
}

static bool read_post(struct expansion *e)
{
	return variable_add_number(e, php_post_bytes(e->site));
}

static bool read_post_kib(struct expansion *e)
{
	return variable_add_number(e, php_post_bytes(e->site) / 1024);
}

/* php-fpm signals its workers. The first two keys are refused without a user of the site's own. */
static bool has_fpm(const struct expansion *e)
{
	return site_can_rest(e->site) || site_has_apache(e->site) ||
	       (e->site->behind_nginx && site_has_own_user(e->cluster, e->site));
}

static bool read_seccomp(struct expansion *e)
{
	if (site_has_shell(e->site))
		return variable_add(e, "@shell");
	return variable_printf(e, "@php%s%s", has_fpm(e) ? "-fpm" : "",
			       php_site(e->site)->programs.count > 0 ? "-exec" : "");
}

static bool read_server(struct expansion *e)
{
	return variable_printf(e, has_fpm(e) ? "/usr/sbin/php-fpm%s" : "/usr/bin/php-cgi%s",
			       php_version_of(e->cluster, e->site)->number);
}

static bool read_fpm(struct expansion *e)
{
	return !has_fpm(e) || variable_add(e, "fpm");
}

static bool read_rests(struct expansion *e)
{
	return variable_add(e, site_can_rest(e->site) ? "yes" : "no");
}

/* After it, a worker finishes its request. */
static bool read_stop_signal(struct expansion *e)
{
	return variable_add(e, has_fpm(e) ? "QUIT" : "TERM");
}

/* The least and the most idle workers. php-fpm does not start if they exceed its limit. */
static bool read_spare_workers(struct expansion *e)
{
	const size_t given = e->scaled ? e->scaled : php_site(e->site)->workers;

	return variable_add_number(
		e, MIN(given ? given : WORKERS_MIN, strstr(e->name, "spare") ? 2U : 4U));
}

/*
 * A later one overrides an earlier one. mysqli resets a connection before it reuses it, and the
 * server then forgets the site's zone.
 */
static bool read_settings(struct expansion *e)
{
	const char *zone = site_time_zone(e->site);
	bool good = !zone || (variable_add_assignment(e, "date.timezone", zone) &&
			      variable_add(e, "mysqli.allow_persistent=0"));

	for (size_t i = 0; good && i < php_site(e->site)->ini.count; i++)
		good = variable_add(e, php_site(e->site)->ini.word[i]);
	return good;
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
	{"shares.warm-up", OF_CLUSTER, FORM_LIST, .read = read_sites_with_warm_up},
	{"share.programs", OF_SITE, FORM_WORDS, .at = offsetof(struct php_site, programs)},
	{"share.seccomp", OF_SITE, FORM_VALUE, .read = read_seccomp},
	{"share.php-server", OF_SITE, FORM_VALUE, .read = read_server},
	{"share.php-stop-signal", OF_SITE, FORM_VALUE, .read = read_stop_signal},
	{"share.fpm", OF_SITE, FORM_LIST, .read = read_fpm},
	{"share.rests", OF_SITE, FORM_VALUE, .read = read_rests},
	{"share.spare-workers", OF_SITE, FORM_VALUE, .read = read_spare_workers},
	{"share.idle-workers", OF_SITE, FORM_VALUE, .read = read_spare_workers},
	{"share.workers", OF_SITE, FORM_VALUE, .read = read_workers},
	{"share.memory", OF_SITE, FORM_BYTES, .at = offsetof(struct php_site, memory_bytes)},
	{"share.upload", OF_SITE, FORM_BYTES, .at = offsetof(struct php_site, upload_bytes)},
	{"share.post", OF_SITE, FORM_VALUE, .read = read_post},
	{"share.post-kib", OF_SITE, FORM_VALUE, .read = read_post_kib},
	{"share.php", OF_SITE, FORM_LIST, .read = read_settings},
	{"share.warm-up", OF_SITE, FORM_WORDS, .at = offsetof(struct php_site, warm_up)},
	{0},
};
