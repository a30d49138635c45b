/* The keys of [site NAME] about PHP, its limits and its scheduled tasks. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/php/php-cgi/crontab.h"
#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/php_settings.h"
#include "services/php/php-cgi/workers.h"
#include "services/php/shell/feature.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"

#define CPU_PERCENT_MIN 5
#define CPU_PERCENT_MAX 102400
#define SETTINGS_MAX	128 /* they must fit into a command */
#define SETTING_BYTES	80  /* of a name that is looked up */

/* Settings of PHP that follow from other keys, or that the workers cannot do without. */
static const struct refused_name not_php[] = {
	{"memory_limit", "the key memory"},
	{"upload_max_filesize", "the key upload"},
	{"post_max_size", "the key upload"},
	{"cgi.fix_pathinfo", "it left alone: pictures would be run as pages"},
	{"pcre.jit", "it left alone: the workers may not make code"},
	{0},
};

static bool is_extension(const char *word)
{
	return strncmp(word, "extension=", 10) == 0 || strncmp(word, "zend_extension=", 15) == 0;
}

static bool check_name(const struct place *place, const char *word, size_t length)
{
	char name[SETTING_BYTES];
	const char *hint = NULL;

	snprintf(name, sizeof(name), "%.*s", (int)length, word);
	return php_setting_known(name, &hint) ||
	       place_wrong(place, "found \"%s\", which is no setting of PHP%s%s%s", name,
			   hint ? ", did you mean \"" : "", hint ? hint : "", hint ? "\"?" : "");
}

static bool check_setting(const struct php_site *entry, const struct place *place, const char *word)
{
	size_t length = strcspn(word, "=");

	if (!word[length] || length == 0 || strspn(word, ALPHANUMERIC "._-") != length)
		return place_expected(place, word, "NAME=VALUE, as php.ini has it");
	const char *instead = refused_name_instead(not_php, word, length);
	if (instead)
		return place_expected(place, word, "%s", instead);
	if (entry->ini.count == SETTINGS_MAX)
		return place_wrong(place, "found more than %d, expected fewer", SETTINGS_MAX);
	for (size_t i = 0; i < entry->ini.count; i++)
		if (strncmp(entry->ini.word[i], word, length + 1) == 0 && !is_extension(word))
			return place_wrong(place, "found %.*s a second time, expected once",
					   (int)length, word);
	return check_name(place, word, length);
}

static bool set_php(struct parser *parser, const struct place *place, const char *value)
{
	struct php_site *php = php_site(parser_site(parser));
	struct words words;

	if (!php->ini_line)
		php->ini_line = arena_alloc(parser->arena, SETTINGS_MAX * sizeof(*php->ini_line));
	if (!php->ini_line)
		return place_wrong(place, "out of memory");
	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		if (!check_setting(php, place, words.word[i]) ||
		    !cluster_add_word(parser, place, &php->ini, words.word[i]))
			return false;
		php->ini_line[php->ini.count - 1] = place->line;
	}
	return true;
}

/* "50%" of one processor; the sign may be left out. */
static bool set_cpu(struct parser *parser, const struct place *place, const char *value)
{
	char *end = NULL;
	const unsigned long percent = strtoul(value, &end, 10);

	if (strcmp(value, "none") != 0 && (percent < CPU_PERCENT_MIN || percent > CPU_PERCENT_MAX ||
					   strcmp(end, *end ? "%" : "") != 0))
		return place_expected(place, value, "%d%% to %d%% of one processor, or none",
				      CPU_PERCENT_MIN, CPU_PERCENT_MAX);
	php_site(parser_site(parser))->cpu_percent = (uint32_t)percent;
	return true;
}

static bool is_page(const struct place *place, const char *text)
{
	const char *ending = strrchr(text, '.');

	if (strcmp(text, "/") != 0 && (text[0] != '/' || !ending || strcmp(ending, ".php") != 0))
		return place_expected(place, text,
				      "/ or the path of a script, such as /shop/index.php");
	return value_site_path(place, text);
}

/* It is checked at the end: the key `shell` may follow. */
static bool set_cron(struct parser *parser, const struct place *place, const char *value)
{
	struct php_site *php = php_site(parser_site(parser));
	int *lines = arena_grow(parser->arena, php->cron_line, php->cron.count, sizeof(*lines));

	if (!lines)
		return place_wrong(place, "out of memory");
	php->cron_line = lines;
	lines[php->cron.count] = place->line;
	return cluster_add_word(parser, place, &php->cron, value);
}

static bool is_optional_extension(const struct place *place, const char *name)
{
	const struct words *known = &php_version_default()->optional;

	for (size_t i = 0; i < known->count; i++)
		if (strcmp(known->word[i], name) == 0)
			return true;
	return place_expected(place, name, "one of those in `supervisor help php-extensions`");
}

#define AT(member) offsetof(struct php_site, member)
const struct key php_keys[] = {
	{"php-version", "as at the top", "PHP version of the site's pages and tasks",
	 .set = php_set_site_version},
	{"programs", "`none`",
	 "programs of the php image, or directories of programs, that the site may run",
	 .at = AT(programs), .each = value_path, .none = "none"},
	{"php-extensions", "`none`",
	 "extensions that only this site loads: `gmp`, `imagick`, `soap`", .at = AT(extensions),
	 .each = is_optional_extension, .none = "none"},
	{"workers", "automatic", "number of PHP workers on each php node, 1 to 64", 0, KIND_NUMBER,
	 .at = AT(workers), .least = 1, .most = WORKERS_MAX},
	{"memory", "`128M`", "memory limit of one PHP request, 16M to 64G", 0, KIND_SIZE,
	 .at = AT(memory_bytes), .least = 16ll << 20, .most = 64ll << 30},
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
	{"upload", "`64M`", "largest file that a client may upload, 1M to 2G", 0, KIND_SIZE,
	 .at = AT(upload_bytes), .least = 1ll << 20, .most = 2ll << 30},
	{"php", "none", "php.ini settings as NAME=VALUE, such as `date.timezone=Europe/Paris`",
	 REPEATS, .set = set_php},
	{"warm-up", "none",
	 "pages that a php node requests before it serves clients: `/`, or scripts such as "
	 "`/shop/index.php`",
	 REPEATS, .at = AT(warm_up), .each = is_page},
	{"cron", "none", "scheduled task, as a crontab line: `*/5 * * * * php wp-cron.php`",
	 REPEATS, .set = set_cron},
	{0},
};
#undef AT

static bool may_run(const struct cluster_share *site, const char *program)
{
	for (size_t i = 0; i < php_site(site)->programs.count; i++) {
		const char *allowed = php_site(site)->programs.word[i];
		const size_t length = strlen(allowed);
		if (strncmp(program, allowed, length) == 0 &&
		    (program[length] == '\0' || program[length] == '/'))
			return true;
	}
	return false;
}

static void check_tasks_of(struct parser *parser, const struct cluster_share *site, int line)
{
	const struct place place = {parser->report, parser->file, line, "cron"};
	struct crontab table = {.shell = site_has_shell(site)};
	struct cron cron;

	if (php_site(site)->cron.count > 0 && site->nearest)
		place_wrong(&place, "found it beside \"nfs = nearest\", expected one file server, "
				    "whose locks keep a task from running twice");
	for (size_t i = 0; i < php_site(site)->cron.count; i++) {
		const struct place own = {parser->report, parser->file,
					  php_site(site)->cron_line[i], "cron"};
		if (crontab_parse(parser->arena, &own, &table, php_site(site)->cron.word[i],
				  &cron) &&
		    !table.shell && !cron_runs_php(&cron) && !may_run(site, cron.command.word[0]))
			place_expected(&place, cron.command.word[0],
				       "php, or a program that the key programs allows");
	}
}

/* The version may be set below the settings. */
static void check_settings_of(struct parser *parser, const struct cluster_share *site)
{
	const struct php_version *version = php_version_of(parser->cluster, site);
	const struct php_site *php = php_site(site);
	char name[SETTING_BYTES];

	for (size_t i = 0; i < php->ini.count; i++) {
		const struct place place = {parser->report, parser->file, php->ini_line[i], "php"};
		const char *word = php->ini.word[i];
		snprintf(name, sizeof(name), "%.*s", (int)strcspn(word, "="), word);
		if (!php_setting_fits(name, version))
			place_expected(&place, name, "a setting that PHP %s has", version->number);
	}
}

void php_resolve(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++) {
		const struct cluster_share *site = &parser->cluster->share[i];
		if (site_can_rest(site) && php_site(site)->warm_up.count > 0)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "warm-up: found in a site that can rest, expected "
					  "\"idle-stop = never\"");
		check_settings_of(parser, site);
		check_tasks_of(parser, site, parser->entry_line[SECTION_SHARE][i]);
	}
}
