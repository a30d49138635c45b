#include "src/cli/answer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/json.h"
#include "src/base/log.h"

struct lines {
	char text[4096];
	size_t used;
};

static bool is_due; /* JSON is wanted, and there is none yet */
static struct lines said, errors;
static const char *result;

static void add(struct lines *lines, const char *text)
{
	const size_t room = sizeof(lines->text) - lines->used;
	const int n =
		snprintf(lines->text + lines->used, room, "%s%s", lines->used ? "\n" : "", text);

	if (n > 0)
		lines->used += (size_t)n < room ? (size_t)n : room - 1;
}

static void add_error(const char *text)
{
	add(&errors, text);
}

/* After fatal(), which ends the process where it is. */
static void at_exit(void)
{
	answer_end(1);
}

void answer_begin(char **argv)
{
	for (; *argv && strcmp(*argv, "--") != 0; argv++)
		is_due = is_due || strcmp(*argv, "--json") == 0;
	if (is_due && atexit(at_exit) == 0)
		log_also(add_error);
}

void answer_line(const char *text)
{
	if (is_due)
		add(&said, text);
	else
		puts(text);
}

void answer_is_whole(void)
{
	is_due = false;
}

void answer_result(const char *word)
{
	result = word;
}

static void print_json(int code, const char *text)
{
	bool first = true;

	json_open(&first, NULL, '{');
	json_number(&first, "code", code);
	json_string(&first, "text", text);
	json_string(&first, "error", errors.text);
	if (result)
		json_string(&first, "result", result);
	json_close(&first, '}');
}

void answer_text(const char *text)
{
	if (is_due)
		print_json(0, text);
	else
		puts(text);
}

int answer_end(int code)
{
	if (is_due && !json_has_begun())
		print_json(code, said.text);
	is_due = false;
	return code;
}
