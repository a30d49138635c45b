#include "services/operation/site/site_edit.h"

#include <string.h>
#include <strings.h>

#include "src/base/log.h"
#include "src/clusterfile/document.h"
#include "src/clusterfile/sections.h"

static size_t key_length(const char *setting)
{
	return strspn(setting, ALPHANUMERIC "-_");
}

/* NULL: the setting is not exactly one line of a section. */
static const char *value_of(const char *setting)
{
	const char *value = setting + key_length(setting);

	value += strspn(value, " ");
	if (key_length(setting) == 0 || *value++ != '=' || strpbrk(value, "\r\n"))
		return NULL;
	value += strspn(value, " ");
	const char *backslash = strrchr(value, '\\');
	return *value && (!backslash || backslash[1 + strspn(backslash + 1, " \t")]) ? value : NULL;
}

static bool same_key(const char *a, const char *b)
{
	return key_length(a) == key_length(b) && strncasecmp(a, b, key_length(a)) == 0;
}

static bool is_given(const struct new_site *site, const char *key)
{
	for (size_t i = 0; i < site->settings; i++)
		if (same_key(site->setting[i], key))
			return true;
	return false;
}

bool site_edit_has_key(const struct words *settings, const char *key)
{
	for (size_t i = 0; i < settings->count; i++)
		if (same_key(settings->word[i], key))
			return true;
	return false;
}

static bool omits_usual(const struct new_site *site, const char *setting)
{
	return site_edit_has_key(&site->usual, setting) &&
	       strcmp(setting + key_length(setting), "=") == 0;
}

bool site_edit_may_be_usual(const char *setting)
{
	return value_of(setting) && !same_key(setting, "address") && !same_key(setting, "user") &&
	       !same_key(setting, "port");
}

static const char *with_line(struct arena *arena, const char *section, const char *setting)
{
	const char *value = value_of(setting);

	if (!value) {
		log_warnx("found \"%s\", expected KEY=VALUE on one line", setting);
		return NULL;
	}
	return allocated(arena_printf(arena, "%s%.*s = %s\n", section, (int)key_length(setting),
				      setting, value));
}

const struct cluster_address *site_edit_address(const struct cluster *cluster)
{
	const struct cluster_address *best = NULL;
	size_t fewest = SIZE_MAX;

	for (size_t i = 0; i < cluster->address_count; i++) {
		const struct cluster_address *address = &cluster->address[i];
		size_t sites = 0;
		for (size_t k = 0; k < cluster->share_count; k++)
			sites += cluster->share[k].address == address;
		if (strcmp(address->role, "data") == 0 && !address->database && sites < fewest) {
			best = address;
			fewest = sites;
		}
	}
	return best;
}

static bool is_port_taken(const struct cluster *cluster, uint16_t port)
{
	for (size_t i = 0; i < cluster->share_count; i++)
		if (cluster->share[i].port == port)
			return true;
	return port == cluster->gossip_port;
}

static struct part *read_file(struct arena *arena, const char *text)
{
	return document_read(arena, NULL, "", (struct span){text, strlen(text)});
}

const char *site_edit_add(struct arena *arena, const char *text, const struct cluster *cluster,
			  const struct new_site *site)
{
	const struct cluster_address *address = site_edit_address(cluster);
	const char *section = allocated(arena_printf(arena, "\n[site %s]\n", site->host));
	const uint16_t usual = cluster->ports_by_user ? site_port_of_user(site->user)
						      : cluster_share_port(site->name);
	uint16_t port = usual;

	if (address && !is_given(site, "address"))
		section =
			allocated(arena_printf(arena, "%saddress = %s\n", section, address->name));
	if (!is_given(site, "user"))
		section = allocated(arena_printf(arena, "%suser = %u\n", section, site->user));
	while (is_port_taken(cluster, port))
		port++;
	if (port != usual && !is_given(site, "port"))
		section = allocated(arena_printf(arena, "%sport = %u\n", section, port));
	for (size_t i = 0; section && i < site->usual.count; i++)
		if (!is_given(site, site->usual.word[i]))
			section = with_line(arena, section, site->usual.word[i]);
	for (size_t i = 0; section && i < site->settings; i++)
		if (!omits_usual(site, site->setting[i]))
			section = with_line(arena, section, site->setting[i]);
	struct part *file = section ? read_file(arena, text) : NULL;
	if (!file)
		return NULL;
	document_add(arena, file, section);
	return document_text(arena, file);
}

static struct part *find(const struct part *file, const char *name)
{
	struct part *section = file ? document_site(file, name) : NULL;

	if (!section)
		log_warnx("there is no site %s; `supervisor site list` shows them", name);
	return section;
}

const char *site_edit_remove(struct arena *arena, const char *text, const char *name)
{
	struct part *file = read_file(arena, text), *section = find(file, name);

	if (!section)
		return NULL;
	document_remove(arena, section);
	return document_text(arena, file);
}

const char *site_edit_keys(struct arena *arena, const char *text, const char *name,
			   const char *dropped)
{
	struct part *section = find(read_file(arena, text), name);

	if (!section)
		return NULL;
	section->comments = section->text = "";
	document_drop(section, dropped);
	return document_text(arena, section);
}

const char *site_edit_change(struct arena *arena, const char *text, const char *name,
			     const char *host, const char *dropped, const char *added)
{
	[[gnu::cleanup(arena_free)]] struct arena tree = {0}; /* a caller may change many sites */
	struct part *file = read_file(&tree, text), *section = find(file, name);

	if (!section)
		return NULL;
	if (host)
		section->text = allocated(arena_printf(arena, "[site %s]\n", host));
	document_drop(section, dropped);
	document_add(arena, section, added);
	return document_text(arena, file);
}

/* The parser would not see a mistyped key that is only removed. */
static bool is_settable(const char *key)
{
	static struct config_report report;
	const struct line line = {.kind = LINE_PAIR, .number = 1, .key = key};
	int lines[TABLE_KEYS_MAX] = {0};

	if (strcmp(key, "short-name") == 0)
		log_warnx("short-name: the site would lose its data; use `site rename`");
	else if (strcmp(key, "suspended") == 0)
		log_warnx("suspended: use `suspend` or `resume`");
	else if (!key_find(section_keys(SECTION_SHARE), &line,
			   &(struct place){&report, "site set", 0, key}, " in site", lines))
		log_warnx("%s", report.latest);
	else
		return true;
	return false;
}

const char *site_edit_set(struct arena *arena, const char *text, const char *name,
			  const char *const *setting, size_t settings)
{
	const char *dropped = "", *added = "";

	for (size_t i = 0; added && i < settings; i++) {
		const size_t length = key_length(setting[i]);
		char *key = arena_strndup(arena, setting[i], length);

		allocated(key);
		key_spell(key);
		if (!is_settable(key))
			return NULL;
		dropped = allocated(arena_printf(arena, "%s %s", dropped, key));
		if (strcmp(setting[i] + length, "=") != 0)
			added = with_line(arena, added, setting[i]);
	}
	return added ? site_edit_change(arena, text, name, NULL, dropped, added) : NULL;
}
