#include "src/cli/verbs.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "src/base/embedded.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/commands.h"
#include "src/cli/key_help.h"
#include "src/cli/options.h"
#include "src/feature/feature.h"
#include "src/syntax/values.h"

static int cmd_help(int argc, char **argv);
static int cmd_version(int argc, char **argv);

/* `help` lists these, then the features' verbs, then the others. */
static const struct verb first_verbs[] = {
	{"status", cmd_status, "[SERVICE...]", "show the services of this node", .role = VERB_READ},
	{"status", cmd_status, "--cluster", "show the whole cluster and its problems",
	 .role = VERB_LOCAL},
	{"members", cmd_members, "[--stats]", "show the nodes, as this node sees them",
	 .role = VERB_READ, .node = "any"},
	{"members", cmd_members, "--watch [--exec=PROGRAM]",
	 "print membership events as they happen", .role = VERB_READ, .node = "any"},
	{"why", cmd_why, "[SERVICE]", "show what a service or the node waits for",
	 .role = VERB_READ},
	{"lease", cmd_lease, "", "show which node holds each service address", .role = VERB_READ,
	 .node = "any"},
	{"lease", cmd_lease, "move LEASE [NODE] [--no-wait]",
	 "move a service address to another node", .role = VERB_OPERATE, .node = "operator",
	 .spread = VERB_ONCE},
	{"drain", cmd_drain, "[NODE] [--force] [--no-wait]",
	 "move all work off a node before it stops", .role = VERB_OPERATE, .node = "named",
	 .spread = VERB_DISRUPTS},
	{"undrain", cmd_drain, "[NODE] [--no-wait]", "return a drained node to service",
	 .role = VERB_OPERATE, .node = "named"},
	{"timers", cmd_timers, "[DIR]", "show the failover timers and their rules",
	 .role = VERB_READ, .node = "any"},
	{"start", cmd_operate, "SERVICE... [--force] [--no-wait]",
	 "start a service and what it requires", .role = VERB_OPERATE},
	{"stop", cmd_operate, "SERVICE... [--force] [--no-wait]",
	 "stop a service; --force: dependents too", .role = VERB_OPERATE, .spread = VERB_DISRUPTS},
	{"restart", cmd_operate, "SERVICE... [--force] [--no-wait]",
	 "stop a service, then start it", .role = VERB_OPERATE, .spread = VERB_DISRUPTS},
	{"reload", cmd_reload, "[SERVICE] [--no-wait]",
	 "apply changed files, or reload one service", .role = VERB_OPERATE},
	{"reload", cmd_reload, "--check [FILE|DIR]", "show what a reload would change",
	 .role = VERB_ADMIN},
	{"scale", cmd_scale, "SERVICE N|--default [--no-wait]", "resize a pool until the next boot",
	 .role = VERB_OPERATE},
	{"kill", cmd_kill, "SERVICE [SIGNAL]", "send a signal to its processes (TERM)",
	 .role = VERB_OPERATE, .spread = VERB_DISRUPTS},
	{"log", cmd_log, "SERVICE [--follow] [--lines=N] [--since=TIME] [--grep=PATTERN]",
	 "show the output of a service", .role = VERB_READ},
	{0},
};

static const struct verb last_verbs[] = {
	{"learn", cmd_learn, "SERVICE [SECONDS] [--force]", "record the system calls of a service",
	 .role = VERB_ADMIN},
	{"poweroff", cmd_shut_down, "", "stop all services, then power off", .role = VERB_OPERATE,
	 .spread = VERB_DISRUPTS},
	{"reboot", cmd_shut_down, "[--kexec]", "stop all services, then reboot",
	 .role = VERB_OPERATE, .spread = VERB_DISRUPTS},
	{"halt", cmd_shut_down, "", "stop all services, then halt", .role = VERB_OPERATE,
	 .spread = VERB_DISRUPTS},
	{"check", cmd_check, "[DIR] [--profile=NAME] [--node=NAME] [--accounts=DIR]",
	 "check a configuration for errors", .role = VERB_ADMIN},
	{"audit", cmd_audit,
	 "[SERVICE] [--profile=NAME] [--node=NAME] [--config=DIR] [--accounts=DIR]",
	 "rate the sandboxes of the services", .role = VERB_READ},
	{"keygen", cmd_keygen, "", "generate a key pair for a node", .role = VERB_ADMIN},
	{"image", cmd_tool, "--profile=ROLE --out=DIR", "build the VM image of a role",
	 .role = VERB_LOCAL},
	{"updates", cmd_tool, "DIR...", "list the security updates that images lack",
	 .role = VERB_LOCAL},
	{"demo", cmd_tool, "[VERB...]", "run a cluster of six VMs on this machine",
	 .role = VERB_LOCAL},
	{"completion", cmd_completion, "bash|zsh|fish", "print a shell completion script",
	 .role = VERB_ADMIN},
	{"version", cmd_version, "", "print the version", .role = VERB_READ},
	{"help", cmd_help, "[VERB|KEY]", "explain a verb or a configuration key", .role = VERB_READ,
	 .node = "any"},
	{"help", cmd_help, "keys", "list all configuration keys", .role = VERB_READ, .node = "any"},
	{"", NULL,
	 "--profile=NAME [--node=NAME] [--config=DIR] [--run=DIR] [--emergency-shell=PROGRAM]",
	 "supervise", .role = VERB_LOCAL},
	{0},
};

/* Options that everybody tries, and the verbs that they mean. */
static const char *const alias[][2] = {
	{"--help", "help"}, {"-h", "help"}, {"--version", "version"}};

#define ROWS_MAX 192

/* Returns the new number of rows. */
static size_t append(struct verb *joined, size_t count, const struct verb *table)
{
	for (const struct verb *row = table; row && row->name; row++) {
		if (count + 1 == ROWS_MAX)
			fatalx("the features' verbs do not fit: raise ROWS_MAX");
		joined[count++] = *row;
	}
	return count;
}

const struct verb *verb_table(void)
{
	static struct verb joined[ROWS_MAX];

	if (joined->name)
		return joined;
	size_t count = append(joined, 0, first_verbs);
	for (const struct feature *const *feature = features; *feature; feature++)
		count = append(joined, count, (*feature)->verbs);
	append(joined, count, last_verbs);
	return joined;
}

bool verb_is(const struct verb *row, const char *name)
{
	return row->name && strcmp(row->name, name) == 0;
}

static const struct verb *find_row(const char *name)
{
	const struct verb *row = verb_table();

	while (row->name && strcmp(row->name, name) != 0)
		row++;
	return row->name ? row : NULL;
}

const struct verb *verb_find(const char *name)
{
	for (size_t i = 0; i < sizeof(alias) / sizeof(alias[0]); i++)
		if (strcmp(name, alias[i][0]) == 0)
			name = alias[i][1];
	const struct verb *row = find_row(name);
	return row && row->run ? row : NULL;
}

static void print_usage(FILE *to, const char *name)
{
	const char *lead = "usage:";

	for (const struct verb *row = find_row(name); row && verb_is(row, name); row++) {
		fprintf(to, "%s supervisor%s%s%s%s\n", lead, *name ? " " : "", name,
			*row->usage ? " " : "", row->usage);
		lead = "      ";
	}
}

int usage_error(const char *verb, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	log_warnx("%s", text);
	print_usage(stderr, verb);
	return EXIT_USAGE;
}

/* ---- help */

#define HELP_COLUMN 38

/* What an option is for tells `help VERB`: here they are left out, unless the row is about one. */
static void print_row(const struct verb *row)
{
	const char *option = strstr(row->usage, "[--");
	const int shown = (int)(option ? option - row->usage : (ptrdiff_t)strlen(row->usage));
	const int length =
		printf("  %s%s%.*s", row->name, *row->usage ? " " : "", shown, row->usage);

	/* What is too long for its column has a line of its own. */
	if (length > HELP_COLUMN - 2)
		printf("\n%*s%s\n", HELP_COLUMN, "", row->help);
	else
		printf("%*s%s\n", HELP_COLUMN - length, "", row->help);
}

static int help_all(void)
{
	fputs("usage: supervisor --profile=NAME [--node=NAME] [--config=DIR] [--run=DIR]\n"
	      "                  [--emergency-shell=PROGRAM]\n"
	      "       supervisor VERB [ARGUMENT...] [--run=DIR] [--json]\n"
	      "       supervisor -H CLUSTER [--node=NODE|all] VERB [ARGUMENT...]\n\n"
	      "Init, service supervisor and cluster member in one program. With --profile it\n"
	      "runs the profile's services: as PID 1 of a machine or container, or as an\n"
	      "ordinary process. A verb sends a command to that process:\n\n",
	      stdout);
	for (const struct verb *row = verb_table(); row->run; row++)
		print_row(row);
	fputs("\nsupervisor help VERB explains its options. Manual: supervisor(8).\n"
	      "The control socket is in --run=DIR, $SUPERVISOR_RUN or /run/supervisor.\n"
	      "Exit codes of a verb: 0 success, 1 failure, 2 wrong usage.\n"
	      "With --profile: 0 stopped as requested, 1 cannot run, 2 wrong usage,\n"
	      "3 stopped by force, 4 halt, 133 reboot, 128 + signal crashed.\n",
	      stdout);
	return EXIT_FINE;
}

static void print_option(const struct option *option)
{
	char text[48];

	snprintf(text, sizeof(text), "%s%s%s%s%s", option->brief ? option->brief : "",
		 option->brief ? ", " : "", option->name, option->value ? "=" : "",
		 option->value ? option->value : "");
	printf("  %-20s %s\n", text, option->help);
}

int verb_help(const char *name)
{
	print_usage(stdout, name);
	putchar('\n');
	for (const struct verb *row = verb_find(name); row && verb_is(row, name); row++)
		printf("%s\n", row->help);
	putchar('\n');
	for (size_t i = 0; option_at(i); i++)
		if (option_is_known(option_at(i), name))
			print_option(option_at(i));
	return EXIT_FINE;
}

static void json_row(bool *first, const struct verb *row)
{
	json_open(first, NULL, '{');
	json_string(first, "verb", row->name);
	json_string(first, "usage", row->usage);
	json_string(first, "help", row->help);
	json_string(first, "node", row->node ? row->node : "");
	json_string(first, "service", row->service ? row->service : "");
	json_bool(first, "once", row->spread == VERB_ONCE);
	json_bool(first, "disrupts", row->spread == VERB_DISRUPTS);
	json_open(first, "options", '[');
	for (size_t i = 0; option_at(i); i++)
		if (option_is_in(option_at(i), row->usage))
			json_string(first, NULL, option_at(i)->name);
	json_close(first, ']');
	json_close(first, '}');
}

/* The table itself, of one verb or all. */
static int help_json(const char *name)
{
	bool first = true;

	json_open(&first, NULL, '[');
	for (const struct verb *row = verb_table(); row->name; row++)
		if (!name || verb_is(row, name))
			json_row(&first, row);
	json_close(&first, ']');
	return EXIT_FINE;
}

/* For nearest(). */
static const char *name_at(size_t index, const void *or_key)
{
	for (const struct verb *row = verb_table(); row->run; row++)
		if (index-- == 0)
			return row->name;
	return or_key && key_at(index) ? key_at(index)->name : NULL;
}

/* `or_key`: " or key" where it could have been one, else NULL. */
static int refuse_verb(const char *name, const char *or_key)
{
	const char *hint = nearest(name, name_at, or_key);

	log_warnx("unknown verb%s %s%s%s; try: supervisor help", or_key ? or_key : "", name,
		  hint ? ", did you mean " : "", hint ? hint : "");
	return EXIT_USAGE;
}

static int cmd_help(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	char *name = options.arguments ? (char *)(uintptr_t)options.argument[0] : NULL;
	if (name && strcmp(name, "keys") == 0) {
		key_help_all(options.json);
		return EXIT_FINE;
	}
	if (name && !verb_find(name))
		key_spell(name);
	if (name && !verb_find(name))
		return key_help(name) ? EXIT_FINE : refuse_verb(name, " or key");
	if (options.json)
		return help_json(name);
	if (!name)
		return help_all();
	verb_help(name);
	key_help(name); /* there may be one of the same name */
	return EXIT_FINE;
}

static int cmd_version(int argc, char **argv)
{
	struct client_options options;
	bool first = true;

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	if (!options.json)
		return puts(supervisor_version) < 0;
	json_open(&first, NULL, '{');
	json_string(&first, "version", supervisor_version);
	json_close(&first, '}');
	return EXIT_FINE;
}

/* An answer that could not be written is none. */
static int written(int code)
{
	if (fflush(stdout) == 0 && !ferror(stdout))
		return code;
	log_warn("write to stdout");
	return code ? code : EXIT_NO;
}

/* Another feature may add an action to a verb: the row whose usage begins with that word. */
static const struct verb *row_of_action(const struct verb *verb, char **argv)
{
	while (*++argv)
		for (const struct verb *row = verb; verb_is(row, verb->name); row++)
			if (strlen(*argv) == strcspn(row->usage, " ") &&
			    strncmp(row->usage, *argv, strlen(*argv)) == 0)
				return row;
	return verb;
}

int verb_run(int argc, char **argv)
{
	const struct verb *verb = verb_find(argv[0]);

	/* What answers then is another program. */
	if (verb && verb->run == cmd_tool)
		return verb->run(argc, argv);
	answer_begin(argv);
	if (!verb)
		return written(answer_end(refuse_verb(argv[0], NULL)));
	argv[0] = (char *)(uintptr_t)verb->name;
	return written(answer_end(row_of_action(verb, argv)->run(argc, argv)));
}
