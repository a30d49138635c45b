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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config_report report;
	struct span rest = {size ? (const char *)data : "", size};
	const struct span base = take(&rest), mine = take(&rest), theirs = take(&rest);

	edit(base);
	assert(document_difference(NULL, base, mine) == document_difference(NULL, mine, base));
	report.count = report.seen = 0;
	const char *merged = document_merge(&arena, &report, base, mine, theirs);
	assert((merged != NULL) == (report.seen == 0));
	merged = document_merge(&arena, &report, base, base, theirs);
	assert(!merged || document_difference(NULL, span_of(merged), theirs) == 0);
	arena_free(&arena);
	return 0;
}
