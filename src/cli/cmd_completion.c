/*
 * supervisor completion bash|zsh|fish: a script for that shell. It asks `completion words WORD...`
 * what may stand in place of the last word: lines of a word, a tab and what it means. None: a file.
 */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/cli/key_help.h"

#define PATIENCE_MS 500

/* bash takes words apart at `:` and `=`, which are parts of ours. */
static const char bash[] = "_supervisor() {\n"
			   "\tlocal line=${COMP_LINE:0:COMP_POINT} last word words\n"
			   "\tread -ra words <<<\"$line\"\n"
			   "\t[[ $line != *[[:blank:]] ]] || words+=('')\n"
			   "\tlast=${words[-1]}\n"
			   "\tlast=${last%\"${last##*[:=]}\"}\n"
			   "\twhile IFS=$'\\t' read -r word _; do\n"
			   "\t\tCOMPREPLY+=(\"${word#\"$last\"}\")\n"
			   "\t\t[[ $word != *= ]] || compopt -o nospace\n"
			   "\tdone < <(\"$1\" completion words -- \"${words[@]:1}\" 2>/dev/null)\n"
			   "}\n"
			   "complete -o default -F _supervisor supervisor\n";

static const char zsh[] =
	"#compdef supervisor\n"
	"_supervisor() {\n"
	"\tlocal -a found\n"
	"\tfound=(\"${(@f)$(\"${words[1]}\" completion words -- \"${(@)words[2,CURRENT]}\" "
	"2>/dev/null)}\")\n"
	"\tfound=(\"${(@)found//:/\\\\:}\")\n"
	"\tfound=(\"${(@)found/$'\\t'/:}\")\n"
	"\tif [[ -n ${found[1]} ]]; then _describe -V supervisor found; else _files; fi\n"
	"}\n"
	"if [[ ${funcstack[1]} = _supervisor ]]; then _supervisor \"$@\"; else compdef _supervisor "
	"supervisor; fi\n";

static const char fish[] =
	"function __supervisor_words\n"
	"\tset -l typed (commandline -opc) (commandline -ct)\n"
	"\tset -l found ($typed[1] completion words -- $typed[2..] 2>/dev/null)\n"
	"\tif set -q found[1]\n"
	"\t\tprintf '%s\\n' $found\n"
	"\telse\n"
	"\t\t__fish_complete_path (commandline -ct)\n"
	"\tend\n"
	"end\n"
	"complete -c supervisor -f -a '(__supervisor_words)'\n";

/* What was typed: the words before the last one, and that one. */
struct typed {
	const char *const *word;
	int words;
	const char *last, *run_dir;
};

static void offer(const struct typed *typed, const char *word, const char *end, const char *help)
{
	if (strncmp(word, typed->last, strlen(typed->last)) == 0)
		printf("%s%s\t%s\n", word, end, help);
}

static void offer_verbs(const struct typed *typed)
{
	const char *before = "";

	for (const struct verb *row = verb_table(); row->run; row++) {
		if (strcmp(row->name, before) != 0)
			offer(typed, row->name, "", row->help);
		before = row->name;
	}
}

static void offer_keys(const struct typed *typed)
{
	const struct key *key;

	for (size_t i = 0; (key = key_at(i)); i++)
		if (!strchr(key->name, '*') && !verb_find(key->name))
			offer(typed, key->name, "", key->help);
}

static void offer_options(const struct typed *typed, const struct verb *row)
{
	for (size_t i = 0; option_at(i); i++) {
		const struct option *option = option_at(i);
		if (option_is_known(option, row->name))
			offer(typed, option->name, option->value ? "=" : "", option->help);
	}
}

static void offer_record(void *owner, const struct control_record *record)
{
	if (record->type == CONTROL_SERVICE_RECORD)
		offer(owner, record->service.name, "", record->service.state);
	else if (record->type == CONTROL_MEMBER_RECORD)
		offer(owner, record->member.view.name, "",
		      member_state_name(record->member.view.said.state));
	else if (record->type == CONTROL_LEASE_RECORD)
		offer(owner, record->lease.name, "", record->lease.address);
}

/* `word`: of a line of usage. In capitals it stands for what the supervisor knows, or for what only
 * the user does. */
static void offer_meant(struct typed *typed, const char *word, const char *help)
{
	static const struct {
		const char *word;
		enum control_verb verb;
	} known[] = {
		{"SERVICE", CONTROL_STATUS}, {"NODE", CONTROL_MEMBERS}, {"LEASE", CONTROL_LEASE}};
	struct control_request request = {0};

	if (strcmp(word, "VERB") == 0)
		offer_verbs(typed);
	else if (strcmp(word, "KEY") == 0)
		offer_keys(typed);
	else if (!isupper((unsigned char)word[0]))
		offer(typed, word, "", help);
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		if (strcmp(word, known[i].word) != 0)
			continue;
		request.verb = (uint16_t)known[i].verb;
		client_ask(typed->run_dir, &request, PATIENCE_MS, offer_record, typed);
	}
}

/* Goes along one line of usage, "move LEASE [NODE] [--no-wait]", as far as words were typed. */
static void offer_next(struct typed *typed, const struct verb *row)
{
	char usage[160], *rest, *more;
	int at = 1;

	snprintf(usage, sizeof(usage), "%s", row->usage);
	for (char *part = strtok_r(usage, " []", &rest); part;
	     part = strtok_r(NULL, " []", &rest)) {
		if (part[0] == '-')
			continue;
		while (at < typed->words && typed->word[at][0] == '-')
			at++;
		const bool repeats = strstr(part, "...") != NULL,
			   here = at >= typed->words || repeats;
		bool fits = isupper((unsigned char)part[0]);
		for (char *one = strtok_r(part, "|.", &more); one;
		     one = strtok_r(NULL, "|.", &more)) {
			if (here)
				offer_meant(typed, one, row->help);
			else
				fits = fits || strcmp(one, typed->word[at]) == 0;
		}
		if (here || !fits)
			return;
		at++;
	}
}

static int words(const struct client_options *options)
{
	struct typed typed = {.word = options->argument + 1,
			      .words = options->arguments - 2,
			      .run_dir = options->run_dir};

	if (typed.words < 0)
		return EXIT_USAGE;
	typed.last = typed.word[typed.words];
	for (int i = 0; i < typed.words; i++)
		if (strncmp(typed.word[i], "--run=", 6) == 0)
			typed.run_dir = typed.word[i] + 6;
	const struct verb *row = typed.words ? verb_find(typed.word[0]) : NULL;
	if (row && typed.last[0] == '-')
		offer_options(&typed, row);
	else if (!typed.words)
		offer_verbs(&typed);
	for (; row && typed.last[0] != '-' && verb_is(row, typed.word[0]); row++)
		offer_next(&typed, row);
	return EXIT_FINE;
}

int cmd_completion(int argc, char **argv)
{
	static const struct {
		const char *shell, *script;
	} known[] = {{"bash", bash}, {"zsh", zsh}, {"fish", fish}};
	struct client_options options;

	if (client_options(argc, argv, 1, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	if (strcmp(options.argument[0], "words") == 0)
		return words(&options);
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]) && options.arguments == 1; i++) {
		if (strcmp(options.argument[0], known[i].shell) != 0)
			continue;
		answer_is_whole();
		return fputs(known[i].script, stdout) < 0;
	}
	return usage_error(argv[0], "found %s, expected bash, zsh or fish", options.argument[0]);
}
