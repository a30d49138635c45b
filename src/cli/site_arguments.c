#include "src/cli/site_arguments.h"

#include <string.h>

#include "src/cli/client.h"
#include "src/cli/verbs.h"
#include "src/site/site.h"
#include "src/clusterfile/parse.h"
#include "src/config/config.h"
#include "src/syntax/file.h"

#define ASK_MS 2000

static struct arena arena; /* arguments live as long as the process */

/* Like site_name(), but a renamed site has the `short-name` of the running cluster file. */
static bool short_name(const char *run_dir, const char *typed, char name[NAME_BYTES])
{
	static struct config_report ignored;
	const char *path = arena_printf(&arena, "%s/" CLUSTER_COPY "/cluster.conf", run_dir);
	const struct cluster *cluster = NULL;
	struct file_text file;

	if (!site_name(typed, name))
		return false;
	if (path && file_read(&arena, path, &file) == 0)
		cluster = cluster_parse(&arena, path, file.text, file.size, &ignored);
	for (size_t i = 0; cluster && i < cluster->share_count; i++)
		if (strcmp(cluster->share[i].section, name) == 0)
			return memcpy(name, cluster->share[i].name, NAME_BYTES);
	return true;
}

/* The word with that name for what stands between `from` and one of `ends`, or the word itself. */
static const char *with_site_name(const char *run_dir, const char *word, size_t from,
				  const char *ends)
{
	const size_t length = strcspn(word + from, ends);
	const char *typed = arena_strndup(&arena, word + from, length), *changed = NULL;
	char name[NAME_BYTES];

	if (typed && short_name(run_dir, typed, name) && strcmp(typed, name) != 0)
		changed = arena_printf(&arena, "%.*s%s%s", (int)from, word, name,
				       word + from + length);
	return changed ? changed : word;
}

struct spellings {
	const char *typed, *of_site;
	bool typed_exists, of_site_exists;
};

static void compare(void *owner, const struct control_record *record)
{
	struct spellings *spellings = owner;

	if (record->type != CONTROL_SERVICE_RECORD)
		return;
	spellings->typed_exists |= strcmp(record->service.name, spellings->typed) == 0;
	spellings->of_site_exists |= strcmp(record->service.name, spellings->of_site) == 0;
}

/* Other services' instances may be long or have capitals too, so the supervisor is asked. */
static const char *service_of_site(const char *run_dir, const char *word)
{
	const char *at = strchr(word, '@');
	struct spellings spellings = {.typed = word};
	struct control_request request = {.verb = CONTROL_STATUS};

	spellings.of_site = at ? with_site_name(run_dir, word, (size_t)(at + 1 - word), ":") : word;
	if (spellings.of_site != word)
		client_ask(run_dir, &request, ASK_MS, compare, &spellings);
	return spellings.of_site_exists && !spellings.typed_exists ? spellings.of_site : word;
}

static void resolve_sites(const char *usage, struct client_options *options)
{
	for (int i = 0; i < options->arguments && *usage; i++) {
		const char *word = usage + (*usage == '['), *argument = options->argument[i];
		const size_t length = strcspn(word, " ]");
		if (strncmp(word, "SITE", 4) == 0)
			options->argument[i] = with_site_name(options->run_dir, argument, 0, "/");
		else if (strlen(argument) != length || strncmp(word, argument, length) != 0)
			return; /* another way to use the verb */
		usage = word + length + strspn(word + length, " ]");
	}
}

void site_arguments_resolve(const char *verb, struct client_options *options)
{
	for (const struct verb *row = verb_find(verb); row && verb_is(row, verb); row++) {
		resolve_sites(row->usage, options);
		for (int i = 0; strstr(row->usage, "SERVICE") && i < options->arguments; i++)
			options->argument[i] =
				service_of_site(options->run_dir, options->argument[i]);
	}
}
