/* A unit of systemd: whatever is in it, what comes out are lines that our own reader can read. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/import/import.h"
#include "src/syntax/lines.h"
#include "tests/fuzz/quiet.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config_report left, found;
	static struct import import;
	struct arena arena = {0};
	char *text = NULL;
	size_t bytes = 0;

	left = found = (struct config_report){0};
	import = (struct import){.unit = {.arena = &arena, .file = "x.service"},
				 .name = "x",
				 .out = open_memstream(&text, &bytes),
				 .left = &left};
	assert(import.out);
	const bool good =
		unit_read(&import.unit, &left, (const char *)data, size) && import_unit(&import);
	fclose(import.out);
	struct lines lines;
	struct line line;
	if (good && bytes < FILE_BYTES_MAX) {
		assert(lines_init(&lines, &arena, &found, "x", text, bytes));
		while (lines_next(&lines, &line))
			;
	}
	free(text);
	arena_free(&arena);
	return 0;
}
