#include "services/operation/settings/merge.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/site/site.h"
#include "src/syntax/lines.h"

enum side { BASE, MINE, THEIRS, SIDES };

struct pair {
	const char *key, *value;
	struct difference_text text; /* with the comments before it */
};

struct section {
	const char *id; /* "[site NAME]"; "" for the top */
	enum side side;
	/* Both begin with the comments before the header. `head` ends with the header. */
	struct difference_text head, text;
	struct pair *pair;
	size_t pairs;
	struct section *in[SIDES]; /* the same section in each file, or NULL */
	struct section *next;	   /* in the result */
};

struct file {
	struct section *section; /* the top is the first */
	size_t count;
	struct difference_text tail; /* comments after the last key */
};

struct merger {
	struct arena *arena;
	struct file file[SIDES];
	FILE *out;
	bool conflicts;
};

static void *allocated(void *memory)
{
	if (!memory)
		fatal("merge the cluster files");
	return memory;
}

static const char *id_of(struct arena *arena, const struct line *header)
{
	char name[NAME_BYTES];
	const bool is_site = strcmp(header->key, "site") == 0 || strcmp(header->key, "share") == 0;

	if (is_site && site_name(header->value, name))
		return allocated(arena_printf(arena, "[site %s]", name));
	return allocated(arena_printf(arena, "[%s %s]", header->key, header->value));
}

static struct section *add_section(struct merger *m, enum side side, const char *id,
				   struct difference_text head)
{
	struct file *file = &m->file[side];

	file->section =
		allocated(arena_grow(m->arena, file->section, file->count, sizeof(*file->section)));
	file->section[file->count] =
		(struct section){.id = id, .side = side, .head = head, .text = head};
	return &file->section[file->count++];
}

static void read_file(struct merger *m, enum side side, struct difference_text from)
{
	static struct config_report ignored;
	struct lines lines;
	struct line line;
	size_t at = 0;

	if (!lines_init(&lines, m->arena, &ignored, "", from.text ? from.text : "", from.size))
		fatalx("merge the cluster files: %s", ignored.latest);
	struct section *section = add_section(m, side, "", (struct difference_text){lines.text, 0});
	while (lines_next(&lines, &line)) {
		const size_t end = lines.at < lines.size ? lines.at : lines.size;
		const struct difference_text text = {lines.text + at, end - at};

		at = end;
		if (line.kind == LINE_SECTION) {
			section = add_section(m, side, id_of(m->arena, &line), text);
			continue;
		}
		section->pair = allocated(arena_grow(m->arena, section->pair, section->pairs,
						     sizeof(*section->pair)));
		section->pair[section->pairs++] = (struct pair){line.key, line.value, text};
		section->text.size += text.size;
	}
	m->file[side].tail = (struct difference_text){lines.text + at, lines.size - at};
}

static int by_id(const void *a, const void *b)
{
	return strcmp((*(struct section *const *)a)->id, (*(struct section *const *)b)->id);
}

/* Fills in `in` of all sections. */
static void match_sections(struct merger *m)
{
	const size_t count = m->file[BASE].count + m->file[MINE].count + m->file[THEIRS].count;
	struct section **all = allocated(arena_alloc(m->arena, count * sizeof(struct section *)));
	size_t used = 0;

	for (enum side side = BASE; side < SIDES; side++)
		for (size_t i = 0; i < m->file[side].count; i++)
			all[used++] = &m->file[side].section[i];
	qsort(all, count, sizeof(struct section *), by_id);
	for (size_t i = 0; i < count; i++)
		for (size_t k = i; k < count && by_id(&all[i], &all[k]) == 0; k++) {
			all[i]->in[all[k]->side] = all[k];
			all[k]->in[all[i]->side] = all[i];
		}
}

static bool same_text(struct difference_text a, struct difference_text b)
{
	return a.size == b.size && memcmp(a.text, b.text, a.size) == 0;
}

/* Moves *at past the key's next line, and returns its value. NULL: there is none. */
static const char *next_value(const struct section *section, const char *key, size_t *at)
{
	while (*at < section->pairs)
		if (strcmp(section->pair[(*at)++].key, key) == 0)
			return section->pair[*at - 1].value;
	return NULL;
}

static bool same_key(const struct section *a, const struct section *b, const char *key)
{
	for (size_t i = 0, k = 0;;) {
		const char *left = next_value(a, key, &i), *right = next_value(b, key, &k);
		if (!left || !right || strcmp(left, right) != 0)
			return !left && !right;
	}
}

static bool same_keys(const struct section *a, const struct section *b)
{
	for (size_t i = 0; i < a->pairs; i++)
		if (!same_key(a, b, a->pair[i].key))
			return false;
	return a->pairs == b->pairs;
}

static void put(struct merger *m, struct difference_text text)
{
	fwrite(text.text, 1, text.size, m->out);
	if (text.size > 0 && text.text[text.size - 1] != '\n')
		fputc('\n', m->out);
}

static void conflict(struct merger *m, const struct section *section, const char *key,
		     const char *what)
{
	log_warnx("conflict: %s%s%s: %s", section->id, *section->id && *key ? " " : "", key, what);
	m->conflicts = true;
}

static void put_keys(struct merger *m, struct section *const in[SIDES])
{
	const struct section *base = in[BASE], *mine = in[MINE], *theirs = in[THEIRS];

	for (size_t i = 0; i < base->pairs + mine->pairs; i++) {
		const char *key =
			(i < base->pairs ? base->pair[i] : mine->pair[i - base->pairs]).key;
		if (same_key(base, mine, key) || same_key(base, theirs, key) ||
		    same_key(mine, theirs, key))
			continue;
		conflict(m, mine, key, "a later change has set this key too");
		return;
	}
	put(m, same_text(base->head, mine->head) ? theirs->head : mine->head);
	for (size_t i = 0; i < mine->pairs; i++)
		if (same_key(base, theirs, mine->pair[i].key))
			put(m, mine->pair[i].text);
	for (size_t i = 0; i < theirs->pairs; i++)
		if (!same_key(base, theirs, theirs->pair[i].key))
			put(m, theirs->pair[i].text);
}

static void put_section(struct merger *m, const struct section *section)
{
	const struct section *base = section->in[BASE], *mine = section->in[MINE],
			     *theirs = section->in[THEIRS];

	if (!base && mine && theirs && !same_keys(mine, theirs))
		conflict(m, section, "", "a later change has added it with other keys");
	else if (!base)
		put(m, section->text);
	else if (mine && theirs && same_text(base->text, mine->text))
		put(m, theirs->text);
	else if (mine && theirs)
		put_keys(m, section->in);
	else if (!same_keys(base, section))
		conflict(m, section, "",
			 mine ? "a later change has removed or renamed it"
			      : "a later change has edited it, and this one removes it");
}

static bool has_reordered(const struct file *file)
{
	const struct section *last = NULL;

	for (size_t i = 0; i < file->count; i++) {
		const struct section *base = file->section[i].in[BASE];
		if (base && last && base < last)
			return true;
		last = base ? base : last;
	}
	return false;
}

/*
 * The order counts: the first site may be the default site, and a node's position is its number.
 * The result has the order of `leader`. Each other section follows all its predecessors, and what the
 * leader has added there.
 */
static const struct section *order_sections(struct merger *m, enum side leader, enum side other)
{
	struct file *file = &m->file[leader];
	struct section *last = file->section, *furthest = file->section;

	for (size_t i = 1; i < file->count; i++)
		file->section[i - 1].next = &file->section[i];
	for (size_t i = 0; i < m->file[other].count; i++) {
		struct section *section = &m->file[other].section[i];
		if (section->in[leader]) {
			if (section->in[leader] > furthest)
				last = furthest = section->in[leader];
			continue;
		}
		while (last->next && !last->next->in[BASE])
			last = last->next;
		section->next = last->next;
		last->next = section;
		last = section;
	}
	return file->section;
}

const char *merge(struct arena *arena, struct difference_text base, struct difference_text mine,
		  struct difference_text theirs)
{
	struct buffer result = {0};
	struct merger m = {.arena = arena, .out = buffer_begin(&result)};

	read_file(&m, BASE, base);
	read_file(&m, MINE, mine);
	read_file(&m, THEIRS, theirs);
	match_sections(&m);
	const bool reorders = has_reordered(&m.file[MINE]);
	if (reorders && has_reordered(&m.file[THEIRS]))
		conflict(&m, m.file[MINE].section, "order of the sections",
			 "a later change has moved sections too");
	for (const struct section *section = reorders ? order_sections(&m, MINE, THEIRS)
						      : order_sections(&m, THEIRS, MINE);
	     section; section = section->next)
		put_section(&m, section);
	put(&m, m.file[same_text(m.file[BASE].tail, m.file[MINE].tail) ? THEIRS : MINE].tail);
	buffer_end(&result);
	const char *text =
		m.conflicts ? NULL : allocated(arena_strndup(arena, result.text, result.size));
	free(result.text);
	return text;
}
