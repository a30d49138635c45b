/*
 * supervisor worker document read NAME | edit BYTES: the client parses and edits no configuration
 * file itself (client/connection/document.py). The text comes on standard input.
 *
 * `read` prints it as JSON; messages call it NAME. For `edit`, edits follow its BYTES, each ended
 * by NUL. They count sections and keys from 0, as in the JSON. It prints the new text.
 *
 *   -SECTION:            removes the section
 *   +SECTION:LINES       adds lines to it
 *   =SECTION,KEY:LINES   replaces the lines of one key
 */
#include "src/clusterfile/document.h"

#include <stdlib.h>
#include <string.h>

#include "services/operation/operator/feature.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/key_tables.h"
#include "src/syntax/host.h"

static struct arena arena;

static void print_key(bool *first, const struct part *key)
{
	static struct config_report ignored;
	const struct line *line = &key->line;
	const char *list = line->was_quoted ? NULL : list_without_commas(&arena, line->value);
	struct words words = {0};

	json_open(first, NULL, '{');
	json_string(first, "name", line->key);
	json_string(first, "value", line->value);
	json_bool(first, "quoted", line->was_quoted);
	json_number(first, "line", line->number);
	json_string(first, "text", key->text);
	json_open(first, "words", '[');
	if (list && words_split(&arena, &(struct place){&ignored, "", 0, ""}, list, &words))
		for (size_t i = 0; i < words.count; i++)
			json_string(first, NULL, words.word[i]);
	else
		json_string(first, NULL, line->value);
	json_close(first, ']');
	json_close(first, '}');
}

static void print_json(const struct part *file)
{
	bool first = true;

	json_open(&first, NULL, '{');
	json_string(&first, "text", document_text(&arena, file));
	json_open(&first, "sections", '[');
	for (const struct part *section = file->part; section < file->part + file->count;
	     section++) {
		const struct line *header = &section->line;
		const bool is_site = section_kind(header) == SECTION_SHARE;
		char host[HOST_BYTES];

		json_open(&first, NULL, '{');
		json_string(&first, "kind", is_site ? "site" : header->key);
		json_string(&first, "name",
			    is_site && host_normalize(header->value, host) ? host : header->value);
		json_number(&first, "line", header->number);
		json_string(&first, "text", document_text(&arena, section));
		json_open(&first, "keys", '[');
		for (size_t i = 0; i < section->count; i++)
			print_key(&first, &section->part[i]);
		json_close(&first, ']');
		json_close(&first, '}');
	}
	json_close(&first, ']');
	json_close(&first, '}');
}

static void apply(struct part *file, const char *edit)
{
	char *end = NULL;
	const size_t number = strtoul(edit + (*edit != '\0'), &end, 10);
	const size_t key = *end == ',' ? strtoul(end + 1, &end, 10) : SIZE_MAX;
	struct part *section = number < file->count && *end == ':' ? &file->part[number] : NULL;

	if (section && *edit == '-')
		document_remove(&arena, section);
	else if (section && *edit == '+')
		document_add(&arena, section, end + 1);
	else if (section && *edit == '=' && key < section->count)
		section->part[key].text = end + 1;
	else
		fatalx("found \"%.*s\", expected an edit of this file", (int)(end - edit), edit);
}

int operator_document_worker(int argc, char **argv)
{
	static struct config_report report;
	const size_t room = (size_t)4 * FILE_BYTES_MAX;
	char *input = arena_alloc(&arena, room + 1);
	const bool edits = argc == 3 && strcmp(argv[1], "edit") == 0;

	if (!edits && (argc != 3 || strcmp(argv[1], "read") != 0))
		fatalx("expected read NAME, or edit BYTES");
	if (!input)
		fatal("read the input");
	const size_t used = fread(input, 1, room, stdin);
	const size_t size = edits ? strtoul(argv[2], NULL, 10) : used;
	if (!feof(stdin) || size > used)
		fatalx("%s: expected a file of at most %u bytes", argv[2], FILE_BYTES_MAX);
	struct part *file = document_read(&arena, &report, argv[2], (struct span){input, size});
	config_report_log(&report);
	if (!file || report.count > 0)
		return EXIT_NO;
	for (size_t at = size; at < used; at += strlen(input + at) + 1)
		apply(file, input + at);
	if (edits)
		fputs(document_text(&arena, file), stdout);
	else
		print_json(file);
	return fflush(stdout) == 0 && !ferror(stdout) ? EXIT_FINE : EXIT_NO;
}
