#include "src/cli/names.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "src/cli/answer.h"

static void note(void *owner, const struct control_record *record)
{
	struct names *all = owner;

	if (record->type != CONTROL_SERVICE_RECORD || all->count == SERVICES_MAX)
		return;
	snprintf(all->service[all->count++].name, SERVICE_NAME_BYTES, "%s", record->service.name);
}

static void add(struct names *names, const char *name, bool known)
{
	for (size_t i = 0; i < names->count; i++)
		if (strcmp(names->service[i].name, name) == 0)
			return;
	snprintf(names->service[names->count].name, SERVICE_NAME_BYTES, "%s", name);
	names->service[names->count++].known = known;
}

static bool is_meant(const char *word, const char *name)
{
	const size_t length = strlen(word);

	if (strpbrk(word, "*?["))
		return fnmatch(word, name, 0) == 0;
	/* The members of a pool are meant by the pool's name. */
	return strncmp(word, name, length) == 0 && name[length] == '@' && !strchr(name, ':');
}

int names_find(const struct client_options *options, int words, struct names *names)
{
	static struct names all;
	struct control_request request = {.verb = CONTROL_STATUS};

	names->count = all.count = 0;
	for (int i = 0; i < words; i++)
		if (client_name(&request, options->argument[i]) < 0)
			return EXIT_NO;
	request.name[0] = '\0';
	int code = client_call(options, &request, note, &all, NULL, 0);
	if (code != EXIT_FINE)
		return code;
	for (int i = 0; i < words; i++) {
		const char *word = options->argument[i];
		bool exact = false;
		for (size_t k = 0; k < all.count && !exact; k++)
			exact = strcmp(all.service[k].name, word) == 0;
		bool found = false;
		for (size_t k = 0; k < all.count && !exact; k++) {
			if (!is_meant(word, all.service[k].name))
				continue;
			add(names, all.service[k].name, true);
			found = true;
		}
		if (!found)
			add(names, word, exact);
	}
	return EXIT_FINE;
}

int names_call(struct client_options *options, int words, struct control_request *request)
{
	static struct names names;
	char said[CONTROL_TEXT_BYTES];
	int worst = names_find(options, words, &names);

	for (size_t i = 0; i < names.count; i++) {
		snprintf(request->name, sizeof(request->name), "%s", names.service[i].name);
		options->about = names.count > 1 ? request->name : NULL;
		int code = client_call(options, request, NULL, NULL, said, sizeof(said));
		if (code == EXIT_FINE && said[0])
			answer_line(said);
		worst = code > worst ? code : worst;
	}
	return worst;
}
