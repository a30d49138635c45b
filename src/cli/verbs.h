/*
 * The verbs of the command line: one table, from which come the usage, `help`, which options a verb
 * knows, and what a shell completes. The manual page is checked against it
 * (tests/system/test_command_line.py).
 */
#ifndef SUPERVISOR_CLI_VERBS_H
#define SUPERVISOR_CLI_VERBS_H

/* Exit codes of every verb. */
enum { EXIT_FINE = 0, EXIT_NO = 1, EXIT_USAGE = 2 };

/* Which operator may use a row over SSH. VERB_LOCAL: none, because it starts another program. */
enum verb_role { VERB_ADMIN, VERB_READ, VERB_OPERATE, VERB_LOCAL };

/* What `supervisor -H --node=all` does with a row. A row with --yes asks, so it is VERB_ONCE too. */
enum verb_spread {
	VERB_EVERYWHERE,
	VERB_ONCE,     /* it is refused */
	VERB_DISRUPTS, /* it needs --yes */
};

struct verb {
	const char *name; /* NULL behind the last; "": the supervising process's own options */
	int (*run)(int argc, char **argv);
	const char *usage; /* what follows the name: words in capitals stand for others */
	const char *help;
	enum verb_role role;
	/*
	 * Where `supervisor -H` runs it: on "any" node, on a "data" or "php" node, on a data node that
	 * is an "operator", or on the NODE that is "named" in `usage`. NULL: it needs --node.
	 */
	const char *node;
	const char *service; /* must be ready on that node; may be NULL */
	enum verb_spread spread;
};

/* One that can be used in several ways has as many rows, one behind the other; this is the first.
 * NULL: there is none. */
const struct verb *verb_find(const char *name);
bool verb_is(const struct verb *row, const char *name);
const struct verb *verb_table(void);

/* A message, and how the verb is used, on standard error. Returns EXIT_USAGE. */
int usage_error(const char *verb, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* `supervisor VERB --help`. Returns an exit code. */
int verb_help(const char *name);
/* Runs what argv[0] names, and sees to it that its answer was written. */
int verb_run(int argc, char **argv);

#endif
