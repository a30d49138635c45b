#include "src/cli/verbs.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/embedded.h"
#include "src/syntax/keys.h"
#include "src/syntax/values.h"
#include "src/cli/answer.h"
#include "src/cli/commands.h"
#include "src/cli/options.h"

static int cmd_help(int argc, char **argv);
static int cmd_version(int argc, char **argv);

static const struct verb verbs[] = {
	{"status", cmd_status, "[SERVICE...]", "services of this node and their states"},
	{"members", cmd_members, "[--stats]", "nodes of the cluster, seen from here"},
	{"members", cmd_members, "--watch [--exec=PROGRAM]", "what happens to them, as it happens"},
	{"why", cmd_why, "[SERVICE]", "what it waits for in the end; or all"},
	{"lease", cmd_lease, "", "who holds the service addresses"},
	{"lease", cmd_lease, "move LEASE [NODE] [--no-wait]", "have another node hold it"},
	{"drain", cmd_drain, "[NODE] [--force] [--no-wait]", "move all away, for switching it off"},
	{"undrain", cmd_drain, "[NODE] [--no-wait]", "it takes part again"},
	{"fence", cmd_fence, "", "which data node may write, and why"},
	{"fence", cmd_fence, "confirm NODE [--yes] [--no-wait]",
	 "say that the other data node is off"},
	{"fence", cmd_fence, "discard NODE [--yes] [--no-wait]",
	 "give up what only this node's disk has"},
	{"fence-peer", cmd_fence_peer, "[RESOURCE]", "DRBD's handler: 7 if the peer is fenced"},
	{"timers", cmd_timers, "[DIR]", "failover's times, and what they obey"},
	{"start", cmd_operate, "SERVICE... [--force] [--no-wait]", "start it and all it requires"},
	{"stop", cmd_operate, "SERVICE... [--force] [--no-wait]",
	 "stop it, by force what needs it too"},
	{"restart", cmd_operate, "SERVICE... [--force] [--no-wait]", "stop it, then start it"},
	{"reload", cmd_reload, "[SERVICE] [--no-wait]",
	 "change what changed in files; one service"},
	{"reload", cmd_reload, "--check [FILE|DIR]", "what it would do; FILE: as cluster.conf"},
	{"apply", cmd_apply, "FILE|DIR|- [--yes] [--force]",
	 "give the whole cluster other settings"},
	{"apply", cmd_apply, "--back [--yes]", "take the last ones back"},
	{"scale", cmd_scale, "SERVICE N|--default [--no-wait]",
	 "give a pool N members until it boots"},
	{"kill", cmd_kill, "SERVICE [SIGNAL]", "signal all its processes (TERM)"},
	{"log", cmd_log, "SERVICE [--follow] [--lines=N]", "what it wrote"},
	{"fill", cmd_fill, "SHARE[/PATH] [FILE|DIR] [--replace] [--link=NAME]",
	 "put files into a share"},
	{"database", cmd_database, "", "the sites' databases"},
	{"database", cmd_database, "access SITE", "where it is, and its password"},
	{"database", cmd_database, "dump SITE", "write one to standard output"},
	{"database", cmd_database, "load SITE [FILE] [--force]", "put such a file into one"},
	{"certificate", cmd_certificate, "", "the sites' certificates, and until when"},
	{"certificate", cmd_certificate, "put SITE [FILE...]", "take one's own: its key and chain"},
	{"certificate", cmd_certificate, "remove SITE", "do without one's own again"},
	{"certificate", cmd_certificate, "renew SITE", "get a new key and certificate now"},
	{"quota", cmd_quota, "", "what each site has filled, and may fill"},
	{"learn", cmd_learn, "SERVICE [SECONDS] [--force]", "which system calls it makes"},
	{"poweroff", cmd_shut_down, "", "stop all in order, then switch off"},
	{"reboot", cmd_shut_down, "[--kexec]", "likewise, then start again"},
	{"halt", cmd_shut_down, "", "likewise, then stand still"},
	{"check", cmd_check, "[DIR] [--profile=NAME] [--node=NAME] [--accounts=DIR]",
	 "find what is wrong in a configuration"},
	{"audit", cmd_audit,
	 "[SERVICE] [--profile=NAME] [--node=NAME] [--config=DIR] [--accounts=DIR]",
	 "what services may still do, as a score"},
	{"import", cmd_import, "FILE|DIR", "a systemd unit or .htaccess, in our words"},
	{"fcgi", cmd_fcgi, "ADDRESS:PORT SCRIPT [QUERY]", "ask one PHP node directly"},
	{"keygen", cmd_keygen, "", "make a node's pair of keys"},
	{"image", cmd_tool, "--profile=ROLE --out=DIR", "bake the VM image of a role"},
	{"demo", cmd_tool, "[VERB...]", "a cluster of six VMs on this machine"},
	{"completion", cmd_completion, "bash|zsh|fish", "a script that completes all this"},
	{"version", cmd_version, "", "this program's version"},
	{"help", cmd_help, "[VERB|KEY]", "this text, a verb's, a configuration key's"},
	{"", NULL,
	 "--profile=NAME [--node=NAME] [--config=DIR] [--run=DIR] [--emergency-shell=PROGRAM]",
	 "supervise"},
	{NULL, NULL, NULL, NULL},
};

/* Options that everybody tries, and the verbs that they mean. */
static const char *const alias[][2] = {
	{"--help", "help"}, {"-h", "help"}, {"--version", "version"}};

const struct verb *verb_table(void)
{
	return verbs;
}

bool verb_is(const struct verb *row, const char *name)
{
	return row->name && strcmp(row->name, name) == 0;
}

static const struct verb *find_row(const char *name)
{
	const struct verb *row = verbs;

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
	      "       supervisor VERB [ARGUMENT...] [--run=DIR] [--json]\n\n"
	      "Init, service supervisor and cluster member in one program. With --profile it\n"
	      "supervises: as PID 1 of a machine or of a container, or as any process. With a\n"
	      "verb it talks to the one that does:\n\n",
	      stdout);
	for (const struct verb *row = verbs; row->run; row++)
		print_row(row);
	fputs("\nsupervisor help VERB explains its options.\n"
	      "Which supervisor: --run=DIR, else $SUPERVISOR_RUN, else /run/supervisor.\n"
	      "Exit codes: 0 fine, 1 no, 2 wrong usage; of one that supervises: 0 stopped as\n"
	      "asked, 1 cannot run, 2 wrong usage, 3 stopped by force, 4 halt, 133 reboot,\n"
	      "128 + signal crashed. Manual: supervisor(8).\n",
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
	for (const struct verb *row = verbs; row->name; row++)
		if (!name || verb_is(row, name))
			json_row(&first, row);
	json_close(&first, ']');
	return EXIT_FINE;
}

#define VERBS (sizeof(verbs) / sizeof(verbs[0]) - 2)

/* For nearest(). */
static const char *name_at(size_t index, const void *or_key)
{
	if (index < VERBS)
		return verbs[index].name;
	return or_key ? key_name(index - VERBS) : NULL;
}

/* `or_key`: " or key" where it could have been one, else NULL. */
static int refuse_verb(const char *name, const char *or_key)
{
	const char *hint = nearest(name, name_at, or_key);

	log_warnx("unknown verb%s %s%s%s; try: supervisor help", or_key ? or_key : "", name,
		  hint ? ", did you mean " : "", hint ? hint : "");
	return EXIT_USAGE;
}

static void print_key(const char *where, const char *name, const char *help)
{
	char text[512];

	snprintf(text, sizeof(text), "%s: %s\n  %s", where, name, help);
	answer_line(text);
}

static int cmd_help(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	char *name = options.arguments ? (char *)(uintptr_t)options.argument[0] : NULL;
	if (name && !verb_find(name))
		key_spell(name);
	if (name && !verb_find(name))
		return key_help(name, print_key) ? EXIT_FINE : refuse_verb(name, " or key");
	if (options.json)
		return help_json(name);
	if (!name)
		return help_all();
	verb_help(name);
	key_help(name, print_key); /* there may be one of the same name */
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
	return written(answer_end(verb->run(argc, argv)));
}
