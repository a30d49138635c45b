/* Finds the capabilities that lock-down must keep for services which are not loaded yet. */
#include <string.h>

#include "src/compile/load.h"
#include "src/syntax/file.h"

static uint64_t named_in_value(struct arena *arena, const struct place *place, const char *value)
{
	const char *list = list_without_commas(arena, value);
	struct words words = {0};
	uint64_t named = 0;

	if (!list || !words_split(arena, place, list, &words))
		return 0;
	for (size_t i = 0; i < words.count; i++) {
		int capability = 0;
		if (strcmp(words.word[i], "all") == 0)
			return UINT64_MAX;
		if (value_capability(place, words.word[i], &capability))
			named |= UINT64_C(1) << capability;
	}
	return named;
}

/* Errors in the file are reported when its service is loaded. */
static uint64_t named_in_file(struct arena *arena, const struct source_file *file)
{
	static struct config_report ignored;
	const struct place place = {&ignored, file->shown, 0, "capabilities"};
	struct file_text own = {0};
	struct lines lines;
	struct line line;

	if (file->problem || (!file->text && file_read(arena, file->shown, &own) != 0) ||
	    !lines_init(&lines, arena, &ignored, file->shown, file->text ? file->text : own.text,
			file->text ? file->size : own.size))
		return 0;
	while (lines_next(&lines, &line))
		if (line.kind == LINE_PAIR && strcmp(line.key, place.key) == 0)
			return named_in_value(arena, &place, line.value);
	return 0;
}

uint64_t capabilities_named(const struct loader *loader)
{
	uint64_t named = 0;

	if (loader->source->running)
		return loader->source->running->capabilities;
	for (size_t i = 0; i < loader->services.count; i++)
		named |= named_in_file(loader->scratch, &loader->services.file[i]);
	return named;
}
