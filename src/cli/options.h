/* The options of the verbs: what they are called, what they mean, and how they are read. Which verb
 * knows which stands in its line of usage (src/cli/verbs.c). */
#ifndef SUPERVISOR_CLI_OPTIONS_H
#define SUPERVISOR_CLI_OPTIONS_H

#include <stddef.h>

#define CLIENT_ARGUMENTS_MAX 64

/* What was on the command line. A value that was not given is NULL. */
struct client_options {
	bool json, help, force, no_wait, check, follow, kexec, as_default, yes, replace, stats,
		watch, back, cluster, database, discard, interim, keys, listed, problems, purged,
		suspended, old_data;
	bool brief;	     /* no option: `apply` omits what each node would start */
	const char *run_dir; /* --run=DIR, $SUPERVISOR_RUN, /run/supervisor */
	const char *lines, *profile, *node, *accounts, *config, *link, *program;
	const char *since, *grep, *as_of, *at, *to, *path;
	const char *for_client; /* client/ reads these options itself */
	const char *about;	/* whom an answer is about, where that is not clear; else NULL */
	const char *argument[CLIENT_ARGUMENTS_MAX]; /* what is no option */
	int arguments;
};

struct option {
	const char *name;  /* "--run" */
	const char *value; /* "DIR"; NULL: it takes none */
	const char *brief; /* "-f", or NULL */
	size_t place;	   /* in struct client_options: of a bool, or of the value */
	const char *help;
};

/* The option at that index; NULL behind the last. */
const struct option *option_at(size_t index);
/* Whether a line of usage has it, or every verb does. */
bool option_is_in(const struct option *option, const char *usage);
/* Whether any line of usage of that verb has it. */
bool option_is_known(const struct option *option, const char *verb);

/*
 * Parses argv[1..] of the verb argv[0]. A value may stand behind `=` or be the next word; behind
 * `--` there are no options. Returns -1 after a message with the verb's usage: EXIT_USAGE is the
 * code then. Ends the process for --help.
 */
int client_options(int argc, char **argv, int least, int most, struct client_options *options);

#endif
