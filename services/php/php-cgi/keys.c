/* The keys of [site NAME] about PHP and its workers. */
#include <stdio.h>
#include <string.h>

#include "services/php/php-cgi/feature.h"
#include "services/php/versions/php_settings.h"
#include "services/php/php-cgi/workers.h"
#include "services/php/versions/feature.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/values.h"

#define SETTINGS_MAX  128 /* they must fit into a command */
#define SETTING_BYTES 80  /* of a name that is looked up */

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

static bool is_page(const struct place *place, const char *text)
{
	const char *ending = strrchr(text, '.');

	if (strcmp(text, "/") != 0 && (text[0] != '/' || !ending || strcmp(ending, ".php") != 0))
		return place_expected(place, text,
				      "/ or the path of a script, such as /shop/index.php");
	return value_site_path(place, text);
}

#define AT(member) offsetof(struct php_site, member)
const struct key php_keys[] = {
	{"programs", "`none`",
	 "programs of the php image, or directories of programs, that the site may run",
	 .at = AT(programs), .each = value_path, .none = "none"},
	{"workers", "automatic", "number of PHP workers on each php node, 1 to 64", 0, KIND_NUMBER,
	 .at = AT(workers), .least = 1, .most = WORKERS_MAX},
	{"memory", "`128M`", "memory limit of one PHP request, 16M to 64G", 0, KIND_SIZE,
	 .at = AT(memory_bytes), .least = 16ll << 20, .most = 64ll << 30},
	{"upload", "`64M`", "largest file that a client may upload, 1M to 2G", 0, KIND_SIZE,
	 .at = AT(upload_bytes), .least = 1ll << 20, .most = 2ll << 30},
	{"php", "none", "php.ini settings as NAME=VALUE, such as `max_input_vars=5000`", REPEATS,
	 .set = set_php},
	{"warm-up", "none",
	 "pages that a php node requests before it serves clients: `/`, or scripts such as "
	 "`/shop/index.php`",
	 REPEATS, .at = AT(warm_up), .each = is_page},
	{0},
};
#undef AT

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
	}
}
