#include "src/cli/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/option.h"
#include "src/cli/answer.h"
#include "src/cli/site_arguments.h"
#include "src/cli/verbs.h"
#include "src/syntax/values.h"

#define PLACE(member) offsetof(struct client_options, member)

static const struct option options[] = {
	{"--accounts", "DIR", NULL, PLACE(accounts), "directory of passwd and group (/etc)"},
	{"--as-of", "TIME", NULL, PLACE(as_of), "use the last backup up to this time, in UTC"},
	{"--at", "TIME", NULL, PLACE(at), "only within ten minutes of this time, in UTC"},
	{"--back", NULL, NULL, PLACE(back), "return to the previous state"},
	{"--check", NULL, NULL, PLACE(check), "only show what would change"},
	{"--cluster", NULL, NULL, PLACE(cluster), "ask all nodes, as -H does"},
	{"--config", "DIR", NULL, PLACE(config), "configuration directory (/etc/supervisor)"},
	{"--database", NULL, NULL, PLACE(database), "only the database"},
	{"--default", NULL, NULL, PLACE(as_default), "use the size from the service file"},
	{"--interim", NULL, NULL, PLACE(interim), "until the authority has issued a certificate"},
	{"--discard", NULL, NULL, PLACE(discard), "delete the previous states"},
	{"--emergency-shell", "PROGRAM", NULL, 0, "run it on the console if boot fails"},
	{"--exec", "PROGRAM", NULL, PLACE(program), "run the program for each event"},
	{"--follow", NULL, "-f", PLACE(follow), "keep printing new output"},
	{"--force", NULL, NULL, PLACE(force), "continue despite dependencies or warnings"},
	{"--grep", "PATTERN", NULL, PLACE(grep), "only lines that match this regular expression"},
	{"--data-disk", "DISK", NULL, PLACE(for_client), "disk for the data or cache, or `system`"},
	{"--images", "DIR", NULL, PLACE(for_client), "directory with the images data, php and web"},
	{"--kexec", NULL, NULL, PLACE(kexec), "boot the loaded kernel, without the firmware"},
	{"--keys", NULL, NULL, PLACE(keys), "the certificates and the SSH host key"},
	{"--lines", "N", "-n", PLACE(lines), "number of last lines to show (50)"},
	{"--link", "NAME", NULL, PLACE(link), "point this symbolic link at the new files"},
	{"--listed", NULL, NULL, PLACE(listed), "only the paths of the input, each ended by NUL"},
	{"--no-wait", NULL, NULL, PLACE(no_wait), "do not wait for the result"},
	{"--node", "NAME", NULL, PLACE(node), "act as this node of cluster.conf"},
	{"--old-data", NULL, NULL, PLACE(old_data), "give a removed site's data to the new one"},
	{"--path", "PATH", NULL, PLACE(path), "only this file or directory; / for all files"},
	{"--pause", "SECONDS", NULL, PLACE(for_client), "time for a load balancer to notice (60)"},
	{"--problems", NULL, NULL, PLACE(problems), "only the sites that have a problem"},
	{"--profile", "NAME", NULL, PLACE(profile), "use the services of this profile"},
	{"--purged", NULL, NULL, PLACE(purged), "use the backups of a purged site of this name"},
	{"--replace", NULL, NULL, PLACE(replace), "overwrite what has the same name"},
	{"--restore", "REPOSITORY", NULL, PLACE(for_client), "take all sites from these backups"},
	{"--since", "TIME", NULL, PLACE(since), "only lines from this time in UTC, or age (2h)"},
	{"--stats", NULL, NULL, PLACE(stats), "show round-trip times, losses and packet counts"},
	{"--suspended", NULL, NULL, PLACE(suspended), "leave the site suspended"},
	{"--timeout", "SECONDS", NULL, PLACE(for_client),
	 "time for a node to get ready (create: 900, upgrade: 600)"},
	{"--to", "TARGET", NULL, PLACE(to),
	 "the IP address of connections, or the cluster of a move"},
	{"--via", "ADDRESS", NULL, PLACE(for_client),
	 "forward a moved site's requests to this address"},
	{"--watch", NULL, NULL, PLACE(watch), "print events as they happen"},
	{"--yes", NULL, NULL, PLACE(yes), "do not ask for confirmation"},
	/* These are every verb's. */
	{"--run", "DIR", NULL, PLACE(run_dir), "directory of the control socket (/run/supervisor)"},
	{"--json", NULL, NULL, PLACE(json), "print JSON, for errors too"},
	{"--help", NULL, "-h", PLACE(help), "print this text"},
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
