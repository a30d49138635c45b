#include "services/operation/operator/roles.h"

#include <stddef.h>
#include <string.h>
#include <strings.h>

#define ANY NULL

static const char *const role_name[] = {"read", "operate", "admin", "nobody"};

/*
 * No rule may allow an argument that is a path: error messages quote the file. An option with a
 * value is only safe in a rule with ANY, because the value looks like an argument here.
 */
static const struct rule {
	enum operator_role role;
	const char *verbs;
	const char *first;   /* the first argument; "": there is none */
	const char *options; /* besides --json and --help */
} rules[] = {
	{OPERATOR_READ, "status why help audit", ANY, ""},
	{OPERATOR_READ, "log events", ANY, "--follow -f --lines -n --since --grep"},
	{OPERATOR_READ, "dashboard diagram metrics backup", "", "--follow -f"},
	{OPERATOR_READ, "members", "", "--stats --watch"},
	{OPERATOR_READ,
	 "lease fence timers quota database certificate config host-key version machine", "", ""},
	{OPERATOR_READ, "site backup", "list", ""},
	{OPERATOR_READ, "verify", "", ""},
	{OPERATOR_OPERATE, "backup verify", "now", ""},
	{OPERATOR_OPERATE, "cache", "purge", ""},
	{OPERATOR_OPERATE, "notify", "test", ""},
	{OPERATOR_OPERATE, "start stop restart reload kill drain undrain", ANY,
	 "--force --no-wait"},
	{OPERATOR_OPERATE, "scale", ANY, "--default --no-wait"},
	{OPERATOR_OPERATE, "reboot poweroff halt", "", ""},
	{OPERATOR_OPERATE, "lease", "move", "--no-wait"},
};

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
	return is_listed("notify heartbeat php header cron", name);
}

static bool matches(const struct rule *rule, char *const word[])
{
	const char *first = NULL;

	if (!is_listed(rule->verbs, word[0]))
		return false;
	for (word++; *word; word++) {
		if (**word == '-' && !is_listed(rule->options, *word) &&
		    !is_listed("--json --help -h", *word))
			return false;
		if (strchr(*word, '/') && !is_listed("--grep", *word) &&
		    strcmp(word[-1], "--grep") != 0)
			return false;
		if (**word != '-' && !first)
			first = *word;
	}
	if (rule->first == ANY)
		return true;
	return first ? *first && strcmp(first, rule->first) == 0 : !*rule->first;
}

enum operator_role operator_role_needed(char *const word[])
{
	/* These would start a supervisor, a worker or another program: src/main.c. */
	if (word[0][0] == '-' ||
	    is_listed("worker demo image updates cluster node support top", word[0]))
		return OPERATOR_NOBODY;
	if (strcmp(word[0], "run") == 0)
		return OPERATOR_ADMIN; /* its options are the script's */
	for (char *const *at = word; *at; at++)
		if (is_listed("--exec --cluster", *at))
			return OPERATOR_NOBODY;
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
		if (matches(&rules[i], word))
			return rules[i].role;
	return OPERATOR_ADMIN;
}
