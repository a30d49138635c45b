#include "src/cli/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"
#include "src/syntax/values.h"
#include "src/cli/answer.h"
#include "src/cli/site_arguments.h"
#include "src/cli/verbs.h"

#define PLACE(member) offsetof(struct client_options, member)

static const struct option options[] = {
	{"--accounts", "DIR", NULL, PLACE(accounts), "where passwd and group are, if not in /etc"},
	{"--back", NULL, NULL, PLACE(back), "what was there before the last ones"},
	{"--check", NULL, NULL, PLACE(check), "only say what it would do"},
	{"--config", "DIR", NULL, PLACE(config), "the configuration, if not in /etc/supervisor"},
	{"--default", NULL, NULL, PLACE(as_default), "as many as its file says"},
	{"--emergency-shell", "PROGRAM", NULL, 0, "runs on the console when boot cannot go on"},
	{"--exec", "PROGRAM", NULL, PLACE(program), "run it for each event"},
	{"--follow", NULL, "-f", PLACE(follow), "go on with what it writes from now on"},
	{"--force", NULL, NULL, PLACE(force), "even if others need it or are in its way"},
	{"--kexec", NULL, NULL, PLACE(kexec), "into the kernel that is loaded, past the firmware"},
	{"--lines", "N", "-n", PLACE(lines), "so many of the last lines (50)"},
	{"--link", "NAME", NULL, PLACE(link), "have this symbolic link lead there at the end"},
	{"--no-wait", NULL, NULL, PLACE(no_wait), "return at once, not when it is done"},
	{"--node", "NAME", NULL, PLACE(node), "as this node of cluster.conf"},
	{"--profile", "NAME", NULL, PLACE(profile), "the services of this profile"},
	{"--replace", NULL, NULL, PLACE(replace), "in place of all that is there"},
	{"--stats", NULL, NULL, PLACE(stats), "round trips, losses, packets"},
	{"--watch", NULL, NULL, PLACE(watch), "events as they happen"},
	{"--yes", NULL, NULL, PLACE(yes), "do not ask"},
	/* These are every verb's. */
	{"--run", "DIR", NULL, PLACE(run_dir), "whom to ask, if not the one of /run/supervisor"},
	{"--json", NULL, NULL, PLACE(json), "answer in JSON, errors too"},
	{"--help", NULL, "-h", PLACE(help), "this text"},
};

#define COUNT	   (sizeof(options) / sizeof(options[0]))
#define EVERYWHERE 3

const struct option *option_at(size_t index)
{
	return index < COUNT ? &options[index] : NULL;
}

bool option_is_in(const struct option *option, const char *usage)
{
	const size_t length = strlen(option->name);

	if (option >= &options[COUNT - EVERYWHERE])
		return true;
	for (const char *at = usage; (at = strstr(at, option->name)) != NULL; at += length)
		if (at[length] == '\0' || strchr("= ]|", at[length]))
			return true;
	return false;
}

bool option_is_known(const struct option *option, const char *verb)
{
	for (const struct verb *v = verb_find(verb); v && verb_is(v, verb); v++)
		if (option_is_in(option, v->usage))
			return true;
	return false;
}

/* The names of the verb's options, for nearest(). */
static const char *name_at(size_t index, const void *verb)
{
	for (size_t i = 0; i < COUNT; i++)
		if (option_is_known(&options[i], verb) && index-- == 0)
			return options[i].name;
	return NULL;
}

static bool is_called(const struct option *option, const char *word)
{
	const size_t length = strlen(option->name);

	if (option->brief && strcmp(word, option->brief) == 0)
		return true;
	return strncmp(word, option->name, length) == 0 &&
	       (!word[length] || (word[length] == '=' && option->value));
}

static int refuse_option(const char *verb, const char *word)
{
	char name[32];

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(word, "="), word);
	const char *hint = nearest(name, name_at, verb);
	usage_error(verb, "unknown option %s%s%s%s", word, hint ? ", did you mean " : "",
		    hint ? hint : "", hint ? "?" : "");
	return -1;
}

bool option_value(char **argv, int *at, const char *name, const char **value)
{
	const size_t length = strlen(name);
	const char *word = argv[*at], *next = argv[*at + 1];

	if (strncmp(word, name, length) != 0 || (word[length] && word[length] != '='))
		return false;
	if (!word[length] && (!next || strncmp(next, "--", 2) == 0))
		return false;
	*value = word[length] ? word + length + 1 : next;
	*at += !word[length];
	return true;
}

/* The option at argv[*at]; -1 after a message. */
static int take(char **argv, int *at, struct client_options *o)
{
	const char *word = argv[*at], *value = NULL;
	const struct option *option = NULL;

	for (size_t i = 0; i < COUNT && !option; i++)
		if (is_called(&options[i], word) && option_is_known(&options[i], argv[0]))
			option = &options[i];
	if (!option)
		return refuse_option(argv[0], word);
	void *place = (char *)o + option->place;
	if (!option->value) {
		*(bool *)place = true;
		return 0;
	}
	if (option_value(argv, at, word[1] == '-' ? option->name : option->brief, &value) &&
	    *value) {
		*(const char **)place = value;
		return 0;
	}
	usage_error(argv[0], "%s: %s is missing", word, option->value);
	return -1;
}

int client_options(int argc, char **argv, int least, int most, struct client_options *o)
{
	const char *run = getenv("SUPERVISOR_RUN");
	bool words_only = false;

	*o = (struct client_options){.run_dir = run && *run ? run : "/run/supervisor"};
	for (int i = 1; i < argc; i++) {
		char *word = argv[i];
		if (!words_only && strcmp(word, "--") == 0) {
			words_only = true;
		} else if (!words_only && word[0] == '-' && word[1]) {
			if (take(argv, &i, o) < 0)
				return -1;
		} else if (o->arguments == most || o->arguments == CLIENT_ARGUMENTS_MAX) {
			usage_error(argv[0], "one argument too many: %s", word);
			return -1;
		} else {
			o->argument[o->arguments++] = word;
		}
	}
	if (o->help)
		exit(answer_end(verb_help(argv[0])));
	site_arguments_resolve(argv[0], o);
	if (o->arguments >= least)
		return 0;
	usage_error(argv[0], "an argument is missing");
	return -1;
}
