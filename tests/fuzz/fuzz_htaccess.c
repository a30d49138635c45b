/* Apache's rules for a site: whatever is in them, what comes out are single lines of clean text. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "services/sites/import/htaccess.h"
#include "src/syntax/text.h"
#include "tests/fuzz/quiet.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_lines(struct arena *arena, const struct words *lines)
{
	static struct config_report report;

	for (size_t i = 0; i < lines->count; i++) {
		size_t size = strlen(lines->word[i]);
		assert(!strchr(lines->word[i], '\n'));
		assert(text_plain(arena, &report, "x", lines->word[i], &size));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct arena arena = {0};
	struct htaccess site = {.arena = &arena};

	htaccess_import(&site, ".htaccess", size % 2 ? "/blog" : NULL, (const char *)data, size);
	assert_lines(&arena, &site.lines);
	assert_lines(&arena, &site.notes);
	arena_free(&arena);
	return 0;
}
