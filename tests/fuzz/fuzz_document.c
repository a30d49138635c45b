/* Three cluster files with any bytes in them, parted by form feeds. No line is lost or made up. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "src/clusterfile/document.h"

static struct arena arena;

static struct span span_of(const char *text)
{
	return (struct span){text, strlen(text)};
}

static struct span take(struct span *rest)
{
	const char *start = rest->text, *end = memchr(start, '\f', rest->size);
	const size_t size = end ? (size_t)(end - start) : rest->size, used = size + (end != NULL);

	*rest = (struct span){start + used, rest->size - used};
	return (struct span){start, size};
}

static void edit(struct span text)
{
	static struct config_report report;

	report.count = report.seen = 0;
	struct part *file = document_read(&arena, &report, "", text);
	if (!file || report.seen > 0)
		return;
	assert(document_difference(NULL, text, span_of(document_text(&arena, file))) == 0);
	document_add(&arena, &file->part[file->count - 1], "added = 1\n");
	assert(document_difference(NULL, text, span_of(document_text(&arena, file))) == 1);
}

/* Such a file must not crash anything, but which of the two is whose partner is left open. */
static bool has_a_section_twice(struct span text)
{
	const struct part *file = document_read(&arena, NULL, "", text);

	for (size_t i = 0; file && i < file->count; i++)
		for (size_t k = 0; k < i; k++)
			if (strcmp(file->part[i].id, file->part[k].id) == 0)
				return true;
	return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config_report report;
	struct span rest = {size ? (const char *)data : "", size};
	const struct span base = take(&rest), mine = take(&rest), theirs = take(&rest);
	const bool twice = has_a_section_twice(base) || has_a_section_twice(mine) ||
			   has_a_section_twice(theirs);

	edit(base);
	assert(document_difference(NULL, base, mine) == document_difference(NULL, mine, base) ||
	       twice);
	report.count = report.seen = 0;
	const char *merged = document_merge(&arena, &report, base, mine, theirs);
	assert((merged != NULL) == (report.seen == 0));
	merged = document_merge(&arena, &report, base, base, theirs);
	assert(!merged || document_difference(NULL, span_of(merged), theirs) == 0 || twice);
	arena_free(&arena);
	return 0;
}
