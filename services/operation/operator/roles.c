#include "services/operation/operator/roles.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

#include "src/cli/options.h"
#include "src/cli/verbs.h"

/* With any verb. Most name files, which an error message could quote. */
#define ADMIN_OPTIONS "--run --config --accounts --profile --node --kexec"

static const char *const role_name[] = {"read", "operate", "admin", "nobody"};

const char *operator_role_name(enum operator_role role)
{
	return role_name[role];
}

bool operator_role_parse(const char *name, enum operator_role *role)
{
	for (*role = OPERATOR_READ; *role < OPERATOR_NOBODY; ++*role)
		if (strcasecmp(name, role_name[*role]) == 0)
			return true;
	return false;
}

/* Whether the word, up to any "=", is in the list. */
static bool is_listed(const char *list, const char *word)
{
	const size_t length = strcspn(word, "=");

	while (*list) {
		const size_t listed = strcspn(list, " ");
		if (listed == length && memcmp(list, word, length) == 0)
			return true;
		list += listed + (list[listed] == ' ');
	}
	return false;
}

bool operator_key_is_secret(const char *name)
{
	return is_listed(
		"notify heartbeat php header cron new-site database-user moved-to moved-from",
		name);
}

/* The option that `word` names, if a row of this verb and role has it. */
static const struct option *allowed_option(const struct verb *row, const char *word)
{
	const struct option *option = NULL;

	for (size_t i = 0; (option = option_at(i)); i++)
		if (is_listed(option->name, word) ||
		    (option->brief && strcmp(option->brief, word) == 0))
			break;
	if (!option || is_listed(ADMIN_OPTIONS, word))
		return NULL;
	for (const struct verb *other = verb_find(row->name); verb_is(other, row->name); other++)
		if (other->role == row->role && option_is_in(option, other->usage))
			return option;
	return NULL;
}

/* `first`: the first argument, or NULL. Only an admin may name a file. */
static bool takes_first(const char *usage, const char *first)
{
	const size_t length = strcspn(usage, " ");

	if (islower((unsigned char)*usage)) {
		const char *action = first ? first : "list";
		return strlen(action) == length && strncmp(usage, action, length) == 0;
	}
	return !first || (isupper((unsigned char)usage[*usage == '[']) &&
			  strncmp(usage, "[FILE", 5) != 0 && strncmp(usage, "[DIR", 4) != 0);
}

static bool matches(const struct verb *row, char *const word[])
{
	const char *first = NULL;

	for (word++; *word; word++) {
		const struct option *option = allowed_option(row, *word);
		if (**word == '-' && !option)
			return false;
		if (!option && !first)
			first = *word;
		if (option && option->value && !strchr(*word, '=') && word[1] && word[1][0] != '-')
			word++;
		if (strchr(*word, '/') && !(option && strcmp(option->name, "--grep") == 0))
			return false;
	}
	return takes_first(row->usage, first);
}

enum operator_role operator_role_needed(char *const word[])
{
	const struct verb *row = verb_find(word[0]);

	/* These would start a supervisor, a worker or another program: src/main.c. */
	if (word[0][0] == '-' || strcmp(word[0], "worker") == 0 || (row && row->role == VERB_LOCAL))
		return OPERATOR_NOBODY;
	if (strcmp(word[0], "run") == 0)
		return OPERATOR_ADMIN; /* its options are the script's */
	for (char *const *at = word; *at; at++)
		if (is_listed("--exec --cluster --problems", *at))
			return OPERATOR_NOBODY;
	for (; row && verb_is(row, word[0]); row++)
		if ((row->role == VERB_READ || row->role == VERB_OPERATE) && matches(row, word))
			return row->role == VERB_READ ? OPERATOR_READ : OPERATOR_OPERATE;
	return OPERATOR_ADMIN;
}
