#include "src/cli/key_help.h"

#include <stdio.h>
#include <string.h>

#include "src/base/json.h"
#include "src/cli/answer.h"
#include "src/clusterfile/key_tables.h"
#include "src/compile/load.h"

/* *where: the file or section that it belongs to. */
static const struct key *find(size_t index, const char **where)
{
	const struct {
		const char *where;
		const struct key *keys;
	} tables[] = {
		{"cluster.conf", section_keys(SECTION_TOP)},
		{"[node NAME] of cluster.conf", section_keys(SECTION_NODE)},
		{"[address NAME] of cluster.conf", section_keys(SECTION_ADDRESS)},
		{"[site NAME] of cluster.conf", section_keys(SECTION_SHARE)},
		{"node.conf", identity_keys()},
		{"a profile", profile_keys},
		{"a service's file", service_keys},
	};

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		*where = tables[i].where;
		for (const struct key *key = tables[i].keys; key->name; key++)
			if (index-- == 0)
				return key;
	}
	return NULL;
}

const struct key *key_at(size_t index)
{
	const char *where;

	return find(index, &where);
}

static void print_key(const char *where, const struct key *key)
{
	const bool required = strcmp(key->help_default, "required") == 0;
	char text[512];

	snprintf(text, sizeof(text), "%s: %s\n  %s\n  %s%s%s", where, key->name, key->help,
		 required ? "" : "default: ", key->help_default,
		 key->flags & REPEATS ? "; may be repeated" : "");
	answer_line(text);
}

bool key_help(const char *name)
{
	const struct key *key;
	const char *where;
	bool any = false;

	for (size_t i = 0; (key = find(i, &where)); i++) {
		if (key_is_named(key, name)) {
			print_key(where, key);
			any = true;
		}
	}
	return any;
}

static void json_key(bool *first, const char *where, const struct key *key)
{
	json_open(first, NULL, '{');
	json_string(first, "where", where);
	json_string(first, "key", key->name);
	json_string(first, "default", key->help_default);
	json_string(first, "help", key->help);
	json_close(first, '}');
}

void key_help_all(bool json)
{
	const struct key *key;
	const char *where;
	bool first = true;

	if (json)
		json_open(&first, NULL, '[');
	for (size_t i = 0; (key = find(i, &where)); i++) {
		if (json)
			json_key(&first, where, key);
		else
			print_key(where, key);
	}
	if (json)
		json_close(&first, ']');
}
