/*
 * Configuration files are written in Windows' editors, copied from web pages and mails, and typed
 * by people who know other programs' files. Each row is such a file beside the clean one that it
 * means.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "src/syntax/lines.h"

static struct config_report report;

/* What a reader gets of the text: "NUMBER key=<word><word>;" for each line. */
static const char *heard(struct arena *arena, const char *text)
{
	static char out[4096];
	struct lines lines;
	struct line line;
	size_t used = 0;

	memset(&report, 0, sizeof(report));
	out[0] = 0;
	if (!lines_init(&lines, arena, &report, "f", text, strlen(text)))
		return out;
	while (lines_next(&lines, &line)) {
		struct place place = {&report, "f", line.number, line.key};
		struct words words;
		used += (size_t)snprintf(out + used, sizeof(out) - used, "%d %s%s=", line.number,
					 line.kind == LINE_SECTION ? "section " : "", line.key);
		if (!words_split(arena, &place, line.value, &words))
			continue;
		for (size_t i = 0; i < words.count; i++)
			used += (size_t)snprintf(out + used, sizeof(out) - used, "<%s>",
						 words.word[i]);
		used += (size_t)snprintf(out + used, sizeof(out) - used, ";");
	}
	return out;
}

static const struct {
	int row;
	const char *what, *text, *means;
} saved[] = {
	{__LINE__, "line ends of Windows", "a = 1\r\nb = 2\r\n", "1 a=<1>;2 b=<2>;"},
	{__LINE__, "… and none at the end", "a = 1\r\nb = 2\r", "1 a=<1>;2 b=<2>;"},
	{__LINE__, "a byte order mark",
	 "\xef\xbb\xbf"
	 "a = 1\n",
	 "1 a=<1>;"},
	{__LINE__, "one where two files were put together",
	 "a = 1\n\xef\xbb\xbf"
	 "b = 2\n",
	 "1 a=<1>;2 b=<2>;"},
	{__LINE__, "no-break spaces of a web page", "a\xc2\xa0=\xc2\xa0x y\xc2\xa0z\n",
	 "1 a=<x><y><z>;"},
	{__LINE__, "… which stay what they are in quotes", "a = \"x\xc2\xa0y\"\n",
	 "1 a=<x\xc2\xa0y>;"},
	{__LINE__, "quotes that nothing needs", "a = \"1\"\nb = '2'\n", "1 a=<1>;2 b=<2>;"},
	{__LINE__, "single quotes around blanks and #", "a = sh -c 'x # y' z # why\n",
	 "1 a=<sh><-c><x # y><z>;"},
	{__LINE__, "an apostrophe", "a = it's Anna's # 'tis\n", "1 a=<it's><Anna's>;"},
	{__LINE__, "double quotes in single ones", "a = 'say \"no\"'\n", "1 a=<say \"no\">;"},
	{__LINE__, "keys as others write them", "Private_Tmp = yes\nKIND = x\n",
	 "1 private-tmp=<yes>;2 kind=<x>;"},
	{__LINE__, "sections with more blanks and quotes", "[ Node \"data1\" ]\n[node  data2]\n",
	 "1 section node=<data1>;2 section node=<data2>;"},
	{__LINE__, "a value that goes on", "a = 1 \\\n  2 \\\n  3\nb = 4\n",
	 "1 a=<1><2><3>;4 b=<4>;"},
	{__LINE__, "… with comments between", "a = 1 \\ # one\n  # two follows\n  2\nb = 4\n",
	 "1 a=<1><2>;4 b=<4>;"},
	{__LINE__, "… and a backslash too many before an empty line", "a = 1 \\\n  2 \\\n\nb = 4\n",
	 "1 a=<1><2>;4 b=<4>;"},
	{__LINE__, "… and one at the end of the file", "a = 1 \\\n  2 \\", "1 a=<1><2>;"},
	{__LINE__, "… with Windows' line ends", "a = 1 \\\r\n  2\r\n", "1 a=<1><2>;"},
};

static void a_file_as_people_save_it_means_the_same(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(saved) / sizeof(saved[0]); i++) {
		struct arena arena = {0};
		const char *found = heard(&arena, saved[i].text);
		if (strcmp(found, saved[i].means) != 0 || report.count > 0)
			fail_msg("row %d, %s: found %s %s, expected %s", saved[i].row,
				 saved[i].what, found, report.finding[0], saved[i].means);
		arena_free(&arena);
	}
}

static const struct {
	int row;
	const char *text;
	size_t size; /* 0: its length */
	const char *finding;
} refused[] = {
	{__LINE__,
	 "\xff\xfe"
	 "a\0 \0=\0",
	 8,
	 "f:1: found UTF-16 (\"Unicode\" of Windows' editors), expected UTF-8: save the file as "
	 "UTF-8"},
	{__LINE__, "a = 1\nb = M\xfcller\n", 0,
	 "f:2: found bytes that are not UTF-8, expected UTF-8 (an old code page? save the file as "
	 "UTF-8)"},
	{__LINE__, "a = 1\rb = 2\r", 0,
	 "f:1: found a carriage return within a line, expected a newline (or both) at the end of "
	 "each line"},
};

static void a_file_that_cannot_be_read_is_told_why(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		struct arena arena = {0};
		struct lines lines;
		size_t size = refused[i].size ? refused[i].size : strlen(refused[i].text);
		memset(&report, 0, sizeof(report));
		assert_false(lines_init(&lines, &arena, &report, "f", refused[i].text, size));
		if (strcmp(report.finding[0], refused[i].finding) != 0)
			fail_msg("row %d: found %s", refused[i].row, report.finding[0]);
		arena_free(&arena);
	}
}

static void a_backslash_too_many_swallows_no_key(void **state)
{
	struct arena arena = {0};
	(void)state;
	heard(&arena, "a = 1 \\\n  2 \\\nb = 4\n");
	assert_string_equal(
		report.finding[0],
		"f:3: line: found \"b = 4\", expected more of the value that the line above "
		"ties to this one by \"\\\"");
	arena_free(&arena);
}

static void quotes_of_a_word_processor_are_named(void **state)
{
	struct place place = {&report, "f", 1, "role"};
	(void)state;
	memset(&report, 0, sizeof(report));
	place_expected(&place, "\xe2\x80\x9cweb\xe2\x80\x9d", "a name");
	assert_non_null(strstr(report.finding[0], "a word processor's"));
	memset(&report, 0, sizeof(report));
	place_expected(&place, "\"web\"", "a name");
	assert_null(strstr(report.finding[0], "a word processor's"));
}

static void a_command_may_be_long(void **state)
{
	static char text[LINE_BYTES_MAX + 64];
	struct arena arena = {0};
	struct lines lines;
	struct line line;

	(void)state;
	memset(&report, 0, sizeof(report));
	strcpy(text, "start = ");
	memset(text + 8, 'x', LINE_BYTES_MAX - 8);
	assert_true(lines_init(&lines, &arena, &report, "f", text, strlen(text)));
	assert_true(lines_next(&lines, &line));
	assert_int_equal(strlen(line.value), LINE_BYTES_MAX - 8);

	/* One more, also if it is in a line that is tied to it. */
	strcat(text, "\\\nx");
	assert_true(lines_init(&lines, &arena, &report, "f", text, strlen(text)));
	assert_false(lines_next(&lines, &line));
	assert_int_equal(report.count, 1);
	arena_free(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_file_as_people_save_it_means_the_same),
		cmocka_unit_test(a_file_that_cannot_be_read_is_told_why),
		cmocka_unit_test(a_backslash_too_many_swallows_no_key),
		cmocka_unit_test(quotes_of_a_word_processor_are_named),
		cmocka_unit_test(a_command_may_be_long),
	};
	return cmocka_run_group_tests_name("lines of files", tests, NULL, NULL);
}
