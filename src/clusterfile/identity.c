/* node.conf: which node this is, and its secrets. */
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "src/base/str.h"
#include "src/clusterfile/key_tables.h"
#include "src/clusterfile/parse.h"

#define AT(member) offsetof(struct node_identity, member)

static const struct key own_keys[] = {
	{"name", "required", "name of this machine's `[node NAME]` section in cluster.conf",
	 REQUIRED, KIND_NAME, .at = AT(name)},
	{"secret-key", "required",
	 "secret key from `supervisor keygen` (X25519, 32 bytes); its public key is the node's "
	 "`key`",
	 REQUIRED, KIND_KEY, .at = AT(secret_key)},
	{0},
};

const struct key *identity_keys(void)
{
	static struct key joined[TABLE_KEYS_MAX];

	return keys_join(joined, own_keys, KEYS_NODE, AT(secrets));
}

/* ", expected name, secret-key or …" */
static void list_keys(const struct key *keys, char *text, size_t bytes)
{
	snprintf(text, bytes, ", expected %s", keys->name);
	for (const struct key *key = keys + 1; key->name; key++)
		str_append(text, bytes, "%s%s", key[1].name ? ", " : " or ", key->name);
}

bool node_identity_parse(struct node_identity *identity, const char *file, const char *text,
			 size_t size, struct config_report *report)
{
	const struct key *keys = identity_keys();
	char expected[CONFIG_FINDING_BYTES];
	size_t before = report->seen;
	int key_lines[TABLE_KEYS_MAX] = {0};
	struct arena arena = {0};
	struct lines lines;
	struct line line;

	list_keys(keys, expected, sizeof(expected));
	memset(identity, 0, sizeof(*identity));
	bool good = lines_init(&lines, &arena, report, file, text, size);
	while (good && lines_next(&lines, &line)) {
		const struct place place = {report, file, line.number, line.key};
		const struct key *key = key_find(keys, &line, &place, expected, key_lines);
		if (key && key->kind == KIND_OWN)
			key->secret(&place, line.value, (char *)identity + key->at);
		else if (key)
			key_set(key, &place, line.value, (char *)identity + key->at);
		sodium_memzero((char *)(uintptr_t)line.value, strlen(line.value));
	}
	for (const struct key *key = keys; good && key->name; key++)
		if (key->flags & REQUIRED && key_lines[key - keys] == 0)
			config_report_add(report, file, 0, "found no key \"%s\", expected one",
					  key->name);
	/* A copy without carriage returns has the secret in it, too. */
	if (good && (lines.text < text || lines.text > text + size))
		sodium_memzero((char *)(uintptr_t)lines.text, lines.size);
	arena_free(&arena);
	if (report->seen != before)
		sodium_memzero(identity, sizeof(*identity));
	return report->seen == before;
}
