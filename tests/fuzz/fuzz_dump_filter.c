/* A dump that a site's owner has written: what passes the check can be adapted, and keeps its
 * number of lines. */
#include <stdint.h>
#include <stdlib.h>

#include "services/sites/database/dumps/dump_filter.h"
#include "tests/fuzz/quiet.h"

static size_t lines_of(const void *text, size_t size)
{
	size_t lines = 0;

	for (size_t i = 0; i < size; i++)
		lines += ((const char *)text)[i] == '\n';
	return lines;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct dump_filter filter = {.database = "new", .statement_limit = 200};
	char *text = NULL;
	size_t bytes = 0;

	if (size == 0)
		return 0;
	FILE *from = fmemopen((void *)(uintptr_t)data, size, "r");
	FILE *to = open_memstream(&text, &bytes);
	if (dump_filter_check(&filter, from) == 0) {
		rewind(from);
		if (dump_filter_copy(&filter, from, to) < 0 ||
		    lines_of(text, bytes) != lines_of(data, size))
			abort();
	}
	dump_filter_free(&filter);
	fclose(from);
	fclose(to);
	free(text);
	return 0;
}
