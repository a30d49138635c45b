#include "services/settings/site_edit.h"

#include <string.h>
#include <strings.h>

#include "src/base/log.h"
#include "src/syntax/lines.h"

static const char *allocated(const char *text)
{
	if (!text)
		fatal("edit the cluster file");
	return text;
}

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

static bool is_given(const struct new_site *site, const char *key)
{
	for (size_t i = 0; i < site->settings; i++)
		if (key_length(site->setting[i]) == strlen(key) &&
		    strncasecmp(site->setting[i], key, strlen(key)) == 0)
			return true;
	return false;
}

/* The file server's address with the fewest sites; NULL: there is none. */
static const struct cluster_address *least_used_address(const struct cluster *cluster)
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

const char *site_edit_add(struct arena *arena, const char *text, const struct cluster *cluster,
			  const struct new_site *site)
{
	const struct cluster_address *address = least_used_address(cluster);
	const char *section = allocated(arena_printf(arena, "\n[site %s]\n", site->host));
	uint16_t port = cluster_share_port(site->name);

	if (address && !is_given(site, "address"))
		section =
			allocated(arena_printf(arena, "%saddress = %s\n", section, address->name));
	if (!is_given(site, "user"))
		section = allocated(arena_printf(arena, "%suser = %u\n", section, site->user));
	while (is_port_taken(cluster, port))
		port++;
	if (port != cluster_share_port(site->name) && !is_given(site, "port"))
		section = allocated(arena_printf(arena, "%sport = %u\n", section, port));
	for (size_t i = 0; i < site->settings; i++) {
		const char *setting = site->setting[i], *value = value_of(setting);
		if (!value) {
			log_warnx("found \"%s\", expected KEY=VALUE on one line", setting);
			return NULL;
		}
		section = allocated(arena_printf(arena, "%s%.*s = %s\n", section,
						 (int)key_length(setting), setting, value));
	}
	return allocated(arena_printf(arena, "%s%s", text, section));
}

static bool is_section_of(const struct line *line, const char *name)
{
	char found[NAME_BYTES];

	return line->kind == LINE_SECTION &&
	       (strcmp(line->key, "site") == 0 || strcmp(line->key, "share") == 0) &&
	       site_name(line->value, found) && strcmp(found, name) == 0;
}

/* Where that line begins, or the empty line before it. */
static size_t section_start(const struct lines *lines, int number)
{
	size_t at = 0;

	while (number > 1)
		number -= lines->text[at++] == '\n';
	return at > 1 && lines->text[at - 2] == '\n' ? at - 1 : at;
}

const char *site_edit_remove(struct arena *arena, const char *text, const char *name)
{
	static struct config_report ignored;
	struct lines lines;
	struct line line;
	bool found = false;

	if (lines_init(&lines, arena, &ignored, "cluster.conf", text, strlen(text)))
		while (!found && lines_next(&lines, &line))
			found = is_section_of(&line, name);
	if (!found) {
		log_warnx("there is no site %s; `supervisor site list` shows them", name);
		return NULL;
	}
	const size_t start = section_start(&lines, line.number);
	size_t end = lines.at;
	while (lines_next(&lines, &line) && line.kind == LINE_PAIR)
		end = lines.at;
	end = end < lines.size ? end : lines.size;
	return allocated(arena_printf(arena, "%.*s%.*s", (int)start, lines.text,
				      (int)(lines.size - end), lines.text + end));
}
