#include "services/sites/database/name_set.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"

static int compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

void name_set_add(struct name_set *set, const char *name)
{
	char *copy = strdup(name);
	char *const *kept = copy ? tsearch(copy, &set->tree, compare) : NULL;

	if (!kept)
		fatal("keep the server's answer");
	if (*kept != copy)
		free(copy);
}

int name_set_ask(struct name_set *set, struct client *client, const char *query, int stop)
{
	char line[256];
	int answered = 0;

	fprintf(client->to, "%s;\nSELECT '';\n", query);
	while ((answered = client_answer(client, line, sizeof(line), stop, -1)) > 0 && *line)
		name_set_add(set, line);
	return answered;
}

bool name_set_has(const struct name_set *set, const char *name)
{
	return tfind(name, &set->tree, compare);
}

void name_set_free(struct name_set *set)
{
	tdestroy(set->tree, free);
	set->tree = NULL;
}
