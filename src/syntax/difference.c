#include "src/syntax/difference.h"

#include <string.h>

#include "src/syntax/lines.h"

/* The lines of a file, each with the head of its section. */
struct side {
	size_t count;
	struct said {
		const char *section, *line;
		bool both; /* the other side has it, too */
	} * said;
};

static bool add(struct arena *arena, struct side *side, const char *section, const char *line)
{
	struct said *said = arena_grow(arena, side->said, side->count, sizeof(*said));

	if (!said || !line)
		return false;
	side->said = said;
	side->said[side->count++] = (struct said){.section = section, .line = line};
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

/* Each line has one partner at most: the same key may be there several times. */
static void pair(struct side *old, struct side *new)
{
	for (size_t i = 0; i < new->count; i++) {
		for (size_t j = 0; j < old->count && !new->said[i].both; j++) {
			if (old->said[j].both ||
			    strcmp(old->said[j].section, new->said[i].section) != 0 ||
			    strcmp(old->said[j].line, new->said[i].line) != 0)
				continue;
			old->said[j].both = new->said[i].both = true;
		}
	}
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
		if (said->both || strcmp(said->section, section) != 0)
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
	for (size_t i = 0; i < at; i++)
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
	pair(&before, &after);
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
