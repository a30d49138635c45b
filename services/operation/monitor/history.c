#include "services/operation/monitor/history.h"

#include <stdlib.h>
#include <string.h>

#include "services/operation/monitor/report.h"
#include "src/base/log.h"
#include "src/base/str.h"
#include "src/syntax/values.h"
#include "src/worker/events.h"

#define STAMP_LENGTH 24 /* 2026-01-31T12:34:56.789Z */

void history_add_lines(struct arena *arena, struct words *lines, const char *node, const char *text)
{
	char stamp[TEXT_LINE_BYTES];

	while (text_next(&text, node ? "event " : "", stamp)) {
		char *second = text_split(stamp), *kind = node ? second : text_split(second);
		const char *name = node ? node : second, *rest = text_split(kind);
		if (strspn(stamp, "0123456789-:.TZ") != STAMP_LENGTH || stamp[STAMP_LENGTH] ||
		    !is_name(name) || !STR_IS_IN(kind, event_kinds) ||
		    strlen(rest) >= EVENT_TEXT_BYTES)
			continue;
		if (!words_add(arena, lines,
			       arena_printf(arena, "%s %s %s %s", stamp, name, kind, rest)))
			allocated(NULL);
	}
}

void history_add_reports(struct arena *arena, struct words *lines, const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->node_count; i++) {
		const char *node = cluster->node[i].name;
		history_add_lines(arena, lines, node,
				  text_read(arena, REPORT_BYTES, NULL, REPORTS "/%s", node));
		history_add_lines(arena, lines, node,
				  text_read(arena, REPORT_BYTES, NULL, REPORTS "/%s~before", node));
	}
}

static int by_time(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* By node and kind. */
static int by_source(const void *a, const void *b)
{
	const char *source = *(char *const *)a + STAMP_LENGTH + 1;
	const size_t node = strcspn(source, " ") + 1;

	return strncmp(source, *(char *const *)b + STAMP_LENGTH + 1,
		       node + strcspn(source + node, " ") + 1);
}

static int by_source_newest_first(const void *a, const void *b)
{
	const int order = by_source(a, b);

	return order ? order : -by_time(a, b);
}

/* Removed nodes keep their allowances. A reader of too long a file would lose the newest lines. */
static void drop_oldest(struct words *lines)
{
	size_t first = lines->count, bytes = 0;

	while (first > 0 && (bytes += strlen(lines->word[first - 1]) + 1) <= HISTORY_BYTES)
		first--;
	lines->count -= first;
	memmove((void *)lines->word, (void *)(lines->word + first),
		lines->count * sizeof(*lines->word));
}

void history_settle(struct words *lines)
{
	char **line = lines->word;
	size_t kept = 1;

	if (lines->count == 0)
		return;
	qsort(line, lines->count, sizeof(*line), by_source_newest_first);
	for (size_t i = 1; i < lines->count; i++)
		if (by_time(&line[i], &line[kept - 1]) != 0 &&
		    (kept < HISTORY_KEPT || by_source(&line[i], &line[kept - HISTORY_KEPT]) != 0))
			line[kept++] = line[i];
	lines->count = kept;
	qsort(line, kept, sizeof(*line), by_time);
	drop_oldest(lines);
}

struct words history_load(struct arena *arena, const struct cluster *cluster)
{
	struct words lines = {0};

	history_add_lines(arena, &lines, NULL, text_read(arena, HISTORY_BYTES, NULL, HISTORY_COPY));
	history_add_reports(arena, &lines, cluster);
	history_settle(&lines);
	return lines;
}
