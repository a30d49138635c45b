#include "src/syntax/difference.h"

#include <string.h>
#include <stdlib.h>

#include "src/syntax/lines.h"

/* The lines of a file, each with the head of its section. */
struct side {
	size_t count;
	struct said {
		const char *section, *line;
		int place;
		bool both; /* the other side has it, too */
	} *said;
};

static bool add(struct arena *arena, struct side *side, const char *section, const char *line)
{
	struct said *said = arena_grow(arena, side->said, side->count, sizeof(*said));

	if (!said || !line)
		return false;
	side->said = said;
	side->said[side->count] =
		(struct said){.section = section, .line = line, .place = (int)side->count};
	side->count++;
	return true;
}

/* A section's head is a line of it as well, so that an empty one is told. */
static void read_side(struct arena *arena, const struct difference_text *from, struct side *side)
{
	static struct config_report ignored;
	const char *section = "";
	struct lines lines;
	struct line line;
	bool good = from->text && lines_init(&lines, arena, &ignored, "", from->text, from->size);

	while (good && lines_next(&lines, &line)) {
		if (line.kind == LINE_SECTION) {
			section = arena_printf(arena, "[%s %s]", line.key, line.value);
			good = section && add(arena, side, section, section);
		} else {
			good = add(arena, side, section,
				   arena_printf(arena, "%s = %s", line.key, line.value));
		}
	}
}

static int compare(const struct said *a, const struct said *b)
{
	const int order = strcmp(a->section, b->section);

	return order ? order : strcmp(a->line, b->line);
}

static int by_place(const void *a, const void *b)
{
	return ((const struct said *)a)->place - ((const struct said *)b)->place;
}

static int by_text(const void *a, const void *b)
{
	const int order = compare(a, b);

	return order ? order : by_place(a, b);
}

static void sort(struct side *side, int (*order)(const void *, const void *))
{
	if (side->count > 0)
		qsort(side->said, side->count, sizeof(*side->said), order);
}

static void keep_unpaired(struct side *side)
{
	size_t kept = 0;

	for (size_t i = 0; i < side->count; i++)
		if (!side->said[i].both)
			side->said[kept++] = side->said[i];
	side->count = kept;
	sort(side, by_place);
}

/* Each line has one partner at most: the same key may be there several times. */
static void drop_pairs(struct side *old, struct side *new)
{
	sort(old, by_text);
	sort(new, by_text);
	for (size_t i = 0, j = 0; i < old->count && j < new->count;) {
		const int order = compare(&old->said[i], &new->said[j]);
		old->said[i].both = new->said[j].both = order == 0;
		i += order <= 0;
		j += order >= 0;
	}
	keep_unpaired(old);
	keep_unpaired(new);
}

struct telling {
	void (*each)(void *owner, char sign, const char *line);
	void *owner;
	const char *section; /* whose head was told last */
	size_t told;
};

static void tell(struct telling *telling, const struct side *side, const char *section, char sign)
{
	for (size_t i = 0; i < side->count; i++) {
		const struct said *said = &side->said[i];
		if (strcmp(said->section, section) != 0)
			continue;
		if (*section && said->line != section && strcmp(telling->section, section) != 0 &&
		    strcmp(said->line, section) != 0)
			telling->each(telling->owner, ' ', section);
		telling->section = section;
		telling->each(telling->owner, sign, said->line);
		telling->told++;
	}
}

/* Whether the section begins with that line of the side: each is told once. */
static bool is_first(const struct side *side, size_t at)
{
	for (size_t i = at; i-- > 0;)
		if (strcmp(side->said[i].section, side->said[at].section) == 0)
			return false;
	return true;
}

static bool has_section(const struct side *side, const char *section)
{
	for (size_t i = 0; i < side->count; i++)
		if (strcmp(side->said[i].section, section) == 0)
			return true;
	return false;
}

size_t difference(const struct difference_text *old, const struct difference_text *new,
		  void (*each)(void *owner, char sign, const char *line), void *owner)
{
	struct telling telling = {.each = each, .owner = owner, .section = ""};
	struct side before = {0}, after = {0};
	struct arena arena = {0};

	read_side(&arena, old, &before);
	read_side(&arena, new, &after);
	drop_pairs(&before, &after);
	for (size_t i = 0; i < before.count; i++) {
		if (!is_first(&before, i))
			continue;
		tell(&telling, &before, before.said[i].section, '-');
		tell(&telling, &after, before.said[i].section, '+');
	}
	for (size_t i = 0; i < after.count; i++)
		if (is_first(&after, i) && !has_section(&before, after.said[i].section))
			tell(&telling, &after, after.said[i].section, '+');
	arena_free(&arena);
	return telling.told;
}
