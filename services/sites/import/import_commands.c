/* The commands of a unit: several become one script, and so does one whose words hold variables. */
#include <stdlib.h>
#include <string.h>

#include "services/sites/import/import.h"
#include "src/syntax/lines.h"

struct command_line {
	const struct unit_line *line;
	struct words words;
	bool may_fail, as_root; /* `-`; `+` and `!` */
};

static bool parse(struct import *import, const struct unit_line *line, struct command_line *command)
{
	const char *value = line->value;

	command->line = line;
	command->may_fail = command->as_root = false;
	for (; *value && strchr("-+!:@", *value); value++) {
		command->may_fail = command->may_fail || *value == '-';
		command->as_root = command->as_root || *value == '+' || *value == '!';
		if (*value == '@') {
			import_leave(import, line, "a program's argv[0] cannot be chosen here");
			return false;
		}
	}
	return unit_words(import->unit.arena, value, &command->words) && command->words.word;
}

static bool is_plain(const char *word)
{
	return *word && word[strspn(word, ALPHANUMERIC "_-+=./:,@%")] == '\0';
}

/* `$NAME` alone is split into words by systemd as by the shell; `${NAME}` by neither. */
static bool is_split(const char *word)
{
	return word[0] == '$' && word[1] != '{' && word[1] != '$' && is_plain(word + 1);
}

/* Whether systemd would put something in its place. */
static bool has_variable(const struct words *words)
{
	for (size_t i = 0; i < words->count; i++)
		if (is_split(words->word[i]) || strstr(words->word[i], "${"))
			return true;
	return false;
}

/* `$$` stands for one. */
static const char *undoubled(char *word)
{
	for (char *at = word; (at = strstr(at, "$$")); at++)
		memmove(at, at + 1, strlen(at));
	return word;
}

static void write_shell_word(FILE *to, const char *word)
{
	if (is_plain(word) || is_split(word)) {
		fputs(word, to);
		return;
	}
	putc('"', to);
	for (; *word; word++) {
		if (strchr("\"\\`", *word) || (*word == '$' && word[1] != '{'))
			putc('\\', to);
		if (*word == '$' && word[1] == '$')
			word++; /* stands for one */
		putc(*word, to);
	}
	putc('"', to);
}

static void write_shell(FILE *to, const struct command_line *command)
{
	for (size_t i = 0; i < command->words.count; i++) {
		putc(' ', to);
		write_shell_word(to, command->words.word[i]);
	}
}

/* All commands, one after another; the last one is what runs then. */
static void write_script(struct import *import, const struct command_line *command, size_t count)
{
	char *script = NULL;
	size_t bytes = 0;
	FILE *to = open_memstream(&script, &bytes);

	if (!to)
		return;
	for (size_t i = 0; i + 1 < count; i++) {
		fputs(command[i].may_fail ? "{" : "", to);
		write_shell(to, &command[i]);
		fputs(command[i].may_fail ? " || :; } &&" : " &&", to);
	}
	fputs(" exec", to);
	write_shell(to, &command[count - 1]);
	fclose(to);
	fputs(" /bin/sh -c", import->out);
	import_word(import, import_text(import, command[0].line, script + (script[0] == ' ')));
	free(script);
}

static void write_commands(struct import *import, const char *key,
			   const struct command_line *command, size_t count)
{
	const struct words *only = &command[0].words;

	if (count == 0)
		return;
	fprintf(import->out, "%s =", key);
	if (count > 1 || has_variable(only) || only->word[0][0] != '/')
		write_script(import, command, count);
	else
		for (size_t i = 0; i < only->count; i++)
			import_word(import,
				    import_text(import, command[0].line, undoubled(only->word[i])));
	putc('\n', import->out);
}

#define COMMANDS_MAX 16

/* Those of this key, behind what is there already. */
static size_t collect(struct import *import, const char *key, struct command_line *command,
		      size_t count)
{

	for (size_t i = 0; i < import->unit.count; i++) {
		const struct unit_line *line = &import->unit.line[i];
		if (strcmp(line->key, key) != 0)
			continue;
		if (count == COMMANDS_MAX)
			import_leave(import, line, "too many commands");
		else if (!parse(import, line, &command[count]))
			continue;
		else if (command[count].as_root && !import_is_root(&import->unit))
			import_leave(
				import, line,
				"runs as root, and the service does not: make a oneshot service of "
				"it that this one requires");
		else
			count++;
	}
	return count;
}

/* "/bin/kill -HUP $MAINPID": the signal's name; NULL: it is something else. */
static const char *signal_sent(const struct command_line *command)
{
	const struct words *words = &command->words;
	const char *program = words->word[0], *slash = strrchr(program, '/');
	const bool apart = words->count == 4 && strcmp(words->word[1], "-s") == 0;
	const char *last = words->word[words->count - 1];

	if (strcmp(slash ? slash + 1 : program, "kill") != 0 || (words->count != 3 && !apart) ||
	    (strcmp(last, "$MAINPID") != 0 && strcmp(last, "${MAINPID}") != 0))
		return NULL;
	const char *name = words->word[apart ? 2 : 1] + (!apart && words->word[1][0] == '-');
	name += strncmp(name, "SIG", 3) == 0 ? 3 : 0;
	return name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ12")] ? NULL : name;
}

static void import_reload(struct import *import)
{
	struct command_line command[COMMANDS_MAX];
	const size_t count = collect(import, "ExecReload", command, 0);
	const char *name = count == 1 ? signal_sent(&command[0]) : NULL;

	if (name)
		fprintf(import->out, "reload-signal = %s\n", name);
	else
		write_commands(import, "reload", command, count);
}

/* A daemon is asked by a signal to end here; what its stop command does is for when that failed. */
static void import_stop(struct import *import, bool oneshot)
{
	struct command_line command[COMMANDS_MAX];
	const size_t count = collect(import, "ExecStop", command, 0);
	const char *name = count == 1 ? signal_sent(&command[0]) : NULL;

	if (oneshot)
		write_commands(import, "stop", command, count);
	else if (name)
		fprintf(import->out, "stop-signal = %s\n", name);
	for (size_t i = 0; i < count && !oneshot && !name; i++)
		import_leave(
			import, command[i].line,
			"a daemon is ended by stop-signal here: see which one it takes for that");
}

bool import_commands(struct import *import, bool oneshot)
{
	struct command_line command[COMMANDS_MAX];
	const size_t before = collect(import, "ExecStartPre", command, 0);
	const size_t count = collect(import, "ExecStart", command, before);

	if (count == before)
		return false;
	write_commands(import, "start", command, count);
	if (!oneshot)
		import_reload(import);
	import_stop(import, oneshot);
	return true;
}
