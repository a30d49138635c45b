/* Setters of the keys that say how a service lives: its commands, readiness, restarts, checks. The
 * table is in service_keys.c. */
#include <stdlib.h>
#include <string.h>

#include "src/compile/service_keys.h"

static bool read_command(const struct place *place, const struct words *words,
			 struct command *command)
{
	char *program = words->word[0];
	struct command read = {.argv = *words, .builtin = program[0] == '@'};
	if (read.builtin) {
		size_t length = strspn(program + 1, "abcdefghijklmnopqrstuvwxyz0123456789-");
		if (length == 0 || program[1 + length])
			return place_expected(place, program,
					      "@ and the name of a built-in worker");
		read.argv.word[0] = program + 1;
	} else if (program[0] != '/') {
		return place_expected(place, program, "the program's absolute path, or @WORKER");
	} else if (!value_path(place, program)) {
		return false;
	}
	*command = read;
	return true;
}

bool key_command(struct service_reader *reader, const struct place *place,
		 const struct words *words, void *field)
{
	(void)reader;
	return read_command(place, words, field);
}

/* The words after the first, as a command. */
static bool rest_is_command(const struct place *place, const struct words *words,
			    struct command *command)
{
	const struct words rest = {words->word + 1, words->count - 1};
	return rest.count > 0 ? read_command(place, &rest, command)
			      : place_wrong(place, "found no program after command, expected one");
}

/* The worker `check` of this program with these arguments, all of which are checked already. */
static bool make_check(struct service_reader *reader, const struct place *place, const char *option,
		       const struct words *words, struct command *command)
{
	struct arena *arena = reader->loader->arena;
	struct command made = {.builtin = true};
	bool good = words_add(arena, &made.argv, (char *)"check");
	if (option)
		good = good && words_add(arena, &made.argv, (char *)(uintptr_t)option);
	for (size_t i = 0; i < words->count; i++)
		good = good && words_add(arena, &made.argv, words->word[i]);
	if (!good)
		return place_wrong(place, "out of memory");
	*command = made;
	return true;
}

/* Neither a second line of a request, nor a word too many in one. */
static bool goes_into_a_header(const char *text)
{
	const char *c = text;

	while (*c > ' ' && *c < 127)
		c++;
	return c > text && *c == 0;
}

#define ASKED                                                                              \
	"tcp ADDRESS:PORT, unix PATH, http ADDRESS:PORT /PATH [HOST], fcgi ADDRESS:PORT, " \
	"fcgi-unix PATH or command /PATH ARGUMENT…"

/*
 * How a service is asked: ASKED, of which all but a command is the worker `check`, with this option
 * (NULL: none). `others`: what else could stand here, for the message.
 */
static bool read_question(struct service_reader *reader, const struct place *place,
			  const struct words *words, const char *option, const char *others,
			  struct command *command)
{
	static const struct {
		const char *name, *socket;
		size_t least, most;
	} kinds[] = {{"tcp", "tcp", 2, 2},
		     {"unix", "unix", 2, 2},
		     {"http", "tcp", 3, 4},
		     {"fcgi", "tcp", 2, 2},
		     {"fcgi-unix", "unix", 2, 2}};
	const char *path = words->count > 2 ? words->word[2] : "/",
		   *host = words->count > 3 ? words->word[3] : "-";
	struct listen_def target;
	size_t i = 0;

	if (strcmp(words->word[0], "command") == 0)
		return rest_is_command(place, words, command);
	while (i < sizeof(kinds) / sizeof(kinds[0]) && strcmp(kinds[i].name, words->word[0]) != 0)
		i++;
	if (i == sizeof(kinds) / sizeof(kinds[0]) || words->count < kinds[i].least ||
	    words->count > kinds[i].most)
		return place_wrong(place, "found \"%s\", expected %s" ASKED, words->word[0],
				   others);
	if (path[0] != '/' || !goes_into_a_header(path))
		return place_expected(
			place, path, "a path to ask for, such as /, in plain ASCII without blanks");
	if (!goes_into_a_header(host))
		return place_expected(place, host, "the name of a host");
	return value_socket(reader->loader->arena, place, kinds[i].socket, words->word[1],
			    &target) &&
	       make_check(reader, place, option, words, command);
}

bool key_ready(struct service_reader *reader, const struct place *place, const struct words *words,
	       void *field)
{
	static const struct {
		const char *name;
		enum ready_mode mode;
		size_t words;
	} modes[] = {{"now", READY_NOW, 1},
		     {"exit", READY_EXIT, 1},
		     {"notify", READY_NOTIFY, 1},
		     {"fd", READY_FD, 2},
		     {"pid-file", READY_PID_FILE, 2}};
	struct service_def *def = &reader->draft->def;
	const char *mode = words->word[0];
	size_t i = 0, count = sizeof(modes) / sizeof(modes[0]);
	int64_t number;

	(void)field;
	while (i < count && (strcmp(modes[i].name, mode) != 0 || modes[i].words != words->count))
		i++;
	def->ready = i < count ? modes[i].mode : READY_PROBE;
	def->ready_text = words_join(reader->loader->arena, words);
	if (!def->ready_text)
		return place_wrong(place, "out of memory");
	switch (def->ready) {
	case READY_FD:
		if (!value_number(place, words->word[1], 3, READY_FD_MAX, &number))
			return false;
		def->ready_fd = (int)number;
		return true;
	case READY_PID_FILE:
		def->ready_path = words->word[1];
		return value_local_path(place, words->word[1]);
	case READY_PROBE:
		return read_question(reader, place, words, "--until-ready",
				     "now, exit, notify, fd NUMBER, pid-file PATH, ",
				     &def->ready_probe);
	default:
		return true;
	}
}

bool key_check(struct service_reader *reader, const struct place *place, const struct words *words,
	       void *field)
{
	struct service_def *def = &reader->draft->def;

	(void)field;
	def->check_text = words_join(reader->loader->arena, words);
	return def->check_text ? read_question(reader, place, words, NULL, "", &def->check)
			       : place_wrong(place, "out of memory");
}

bool key_success_exit(struct service_reader *reader, const struct place *place,
		      const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	if (words->count > sizeof(def->success_exit))
		return place_wrong(place, "found %zu exit codes, expected at most %zu",
				   words->count, sizeof(def->success_exit));
	for (size_t i = 0; i < words->count; i++) {
		int64_t code;
		if (!value_number(place, words->word[i], 1, 255, &code))
			return false;
		def->success_exit[def->success_exit_count++] = (uint8_t)code;
	}
	return true;
}

/* COUNT DURATION: more than COUNT restarts within DURATION are given up. */
bool key_restart_limit(struct service_reader *reader, const struct place *place,
		       const struct words *words, void *field)
{
	struct service_def *def = &reader->draft->def;
	int64_t count;
	uint32_t window_ms;

	(void)field;
	if (words->count != 2)
		return place_wrong(place, "found %zu words, expected COUNT DURATION: 5 1m",
				   words->count);
	if (!value_number(place, words->word[0], 1, RESTART_LIMIT_MAX, &count) ||
	    !value_duration(place, words->word[1], &window_ms))
		return false;
	if (window_ms == 0)
		return place_expected(place, words->word[1],
				      "a duration such as 500ms, 5s, 2m, 1h");
	def->limit_restarts = (uint32_t)count;
	def->limit_window_ms = window_ms;
	return true;
}

bool key_on_limit(struct service_reader *reader, const struct place *place,
		  const struct words *words, void *field)
{
	struct service_def *def = &reader->draft->def;

	(void)field;
	if (words->count == 1 && strcmp(words->word[0], "give-up") == 0)
		def->on_limit = LIMIT_GIVE_UP;
	else if (words->count == 1 && strcmp(words->word[0], "reboot") == 0)
		def->on_limit = LIMIT_REBOOT;
	else if (words->word[0][0] == '/' || words->word[0][0] == '@')
		def->on_limit = LIMIT_COMMAND;
	else
		return place_expected(place, words->word[0],
				      "give-up, reboot, /PATH ARGUMENT… or @WORKER");
	return def->on_limit != LIMIT_COMMAND || read_command(place, words, &def->limit_command);
}
