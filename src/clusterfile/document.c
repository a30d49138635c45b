#include "src/clusterfile/document.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/clusterfile/key_tables.h"
#include "src/site/site.h"

enum side { BASE, MINE, THEIRS, SIDES };

static const struct part empty = {
	.line = {.key = "", .value = ""}, .id = "", .comments = "", .text = "", .after = ""};

/* ---- text */

static struct part *append(struct arena *arena, struct part *parent)
{
	parent->part = allocated(arena_grow(arena, parent->part, parent->count, sizeof(*parent)));
	parent->part[parent->count] = empty;
	return &parent->part[parent->count++];
}

static const char *id_of(struct arena *arena, const struct line *line)
{
	char name[NAME_BYTES];

	if (line->kind == LINE_PAIR)
		return allocated(arena_printf(arena, "%s = %s", line->key, line->value));
	if (section_kind(line) == SECTION_SHARE && site_name(line->value, name))
		return allocated(arena_printf(arena, "[site %s]", name));
	return allocated(arena_printf(arena, "[%s %s]", line->key, line->value));
}

struct part *document_read(struct arena *arena, struct config_report *report, const char *name,
			   struct span from)
{
	static struct config_report ignored;
	struct part *file = allocated(arena_alloc(arena, sizeof(*file)));
	struct lines lines;
	struct line line;

	if (!lines_init(&lines, arena, report ? report : &ignored, name, from.text ? from.text : "",
			from.size))
		return NULL;
	/* A last key that ends with a backslash takes this empty line, and not what is added later. */
	const char *end = lines.size > 0 && lines.text[lines.size - 1] != '\n' ? "\n\n" : "\n";
	lines.text = allocated(arena_printf(arena, "%.*s%s", (int)lines.size, lines.text, end));
	lines.size += strlen(end);
	*file = empty;
	struct part *section = append(arena, file);
	const char *at = lines.text;
	for (int number = 1; lines_next(&lines, &line); number = lines.number + 1) {
		struct part *part = line.kind == LINE_SECTION ? (section = append(arena, file))
							      : append(arena, section);
		const char *own = at, *next = lines.text + lines.at;
		for (; number < line.number; number++)
			own += strcspn(own, "\n") + 1;
		part->line = line;
		part->id = id_of(arena, &line);
		part->comments = allocated(arena_strndup(arena, at, (size_t)(own - at)));
		part->text = allocated(arena_strndup(arena, own, (size_t)(next - own)));
		at = next;
	}
	file->after = allocated(arena_strndup(arena, at, *at ? strlen(at) - 1 : 0));
	return file;
}

// NOLINTNEXTLINE(misc-no-recursion): the tree has three levels
static void print(FILE *to, const struct part *part)
{
	fprintf(to, "%s%s", part->comments, part->text);
	for (size_t i = 0; i < part->count; i++)
		print(to, &part->part[i]);
	fputs(part->after, to);
}

const char *document_text(struct arena *arena, const struct part *part)
{
	struct buffer result = {0};

	print(buffer_begin(&result), part);
	buffer_end(&result);
	const char *text = allocated(arena_strndup(arena, result.text, result.size));
	free(result.text);
	return text;
}

struct part *document_site(const struct part *file, const char *name)
{
	char id[sizeof("[site ]") + NAME_BYTES];

	snprintf(id, sizeof(id), "[site %s]", name);
	for (size_t i = 0; i < file->count; i++)
		if (strcmp(file->part[i].id, id) == 0)
			return &file->part[i];
	return NULL;
}

/* ---- edits */

void document_remove(struct arena *arena, struct part *section)
{
	const char *comments = section->comments;
	size_t length = strlen(comments);

	/* The empty line before the header goes too. */
	length -= length == 1 || (length > 1 && comments[length - 2] == '\n');
	*section = empty;
	section->comments = allocated(arena_strndup(arena, comments, length));
}

void document_drop(struct part *section, const char *keys)
{
	for (size_t length = 0; *keys; keys += length + strspn(keys + length, " ")) {
		length = strcspn(keys, " ");
		for (size_t i = 0; i < section->count; i++) {
			const char *key = section->part[i].line.key;
			if (strlen(key) == length && memcmp(key, keys, length) == 0)
				section->part[i].text = "";
		}
	}
}

void document_add(struct arena *arena, struct part *part, const char *lines)
{
	part->after = allocated(arena_printf(arena, "%s%s", part->after, lines));
}

/* ---- differences */

/* Gives each part of `a` one partner in `b`, if it has one. That is usually the next in line. */
static void match(struct part *a, enum side of_a, struct part *b, enum side of_b)
{
	for (size_t i = 0, next = 0; i < a->count; i++) {
		struct part *part = &a->part[i];
		part->in[of_a] = part;
		for (size_t tries = 0; tries < b->count && !part->in[of_b]; tries++) {
			struct part *other = &b->part[next++ % b->count];
			if (other->in[of_a] || strcmp(part->id, other->id) != 0)
				continue;
			part->in[of_b] = other;
			other->in[of_a] = part;
		}
	}
}

static size_t print_unmatched(FILE *to, const struct part *section, enum side other, char sign)
{
	size_t count = 0;

	for (size_t i = 0; i < section->count; i++) {
		const struct part *key = &section->part[i];
		count += !key->in[other];
		if (to && !key->in[other])
			fprintf(to, "%c %s\n", sign, key->id);
	}
	return count;
}

static size_t print_header(FILE *to, const struct part *section, char sign)
{
	if (to && *section->id)
		fprintf(to, "%c [%s %s]\n", sign, section->line.key, section->line.value);
	return *section->id != '\0';
}

/* Either may be NULL. */
static size_t print_section(FILE *to, struct part *old, struct part *new)
{
	struct part none = empty;
	size_t count = 0;

	old = old ? old : &none;
	new = new ? new : &none;
	match(old, BASE, new, MINE);
	if (strcmp(old->line.key, new->line.key) != 0 ||
	    strcmp(old->line.value, new->line.value) != 0) {
		count += print_header(to, old, '-');
		count += print_header(to, new, '+');
	} else if (print_unmatched(NULL, old, MINE, 0) || print_unmatched(NULL, new, BASE, 0)) {
		print_header(to, old, ' ');
	}
	count += print_unmatched(to, old, MINE, '-');
	return count + print_unmatched(to, new, BASE, '+');
}

size_t document_difference(FILE *to, struct span old, struct span new)
{
	struct arena arena = {0};
	struct part *a = document_read(&arena, NULL, "", old),
		    *b = document_read(&arena, NULL, "", new), none = empty;
	size_t count = 0;

	a = a ? a : &none;
	b = b ? b : &none;
	match(a, BASE, b, MINE);
	for (size_t i = 0; i < a->count; i++)
		count += print_section(to, &a->part[i], a->part[i].in[MINE]);
	for (size_t i = 0; i < b->count; i++)
		if (!b->part[i].in[BASE])
			count += print_section(to, NULL, &b->part[i]);
	arena_free(&arena);
	return count;
}

/* ---- merges */

/* Moves *at past the key's next line, and returns that. NULL: there is none. */
static const char *next_line(const struct part *section, const char *key, size_t *at)
{
	while (*at < section->count)
		if (strcmp(section->part[(*at)++].line.key, key) == 0)
			return section->part[*at - 1].id;
	return NULL;
}

static bool same_key(const struct part *a, const struct part *b, const struct part *key)
{
	for (size_t i = 0, k = 0;;) {
		const char *left = next_line(a, key->line.key, &i),
			   *right = next_line(b, key->line.key, &k);
		if (!left || !right || strcmp(left, right) != 0)
			return !left && !right;
	}
}

static bool same_keys(const struct part *a, const struct part *b)
{
	for (size_t i = 0; i < a->count; i++)
		if (!same_key(a, b, &a->part[i]))
			return false;
	return a->count == b->count;
}

static void merge_keys(struct arena *arena, struct config_report *report, struct part *merged)
{
	const struct part *base = merged->in[BASE], *mine = merged->in[MINE],
			  *theirs = merged->in[THEIRS];
	const bool same_head =
		strcmp(base->comments, mine->comments) == 0 && strcmp(base->text, mine->text) == 0;

	for (size_t i = 0; i < base->count + mine->count; i++) {
		const struct part *key =
			i < base->count ? &base->part[i] : &mine->part[i - base->count];
		if (!same_key(base, mine, key) && !same_key(base, theirs, key) &&
		    !same_key(mine, theirs, key))
			config_report_add(report, "conflict", 0,
					  "%s%s%s: a later change has set this key too", mine->id,
					  *mine->id ? " " : "", key->line.key);
	}
	*merged = same_head ? *theirs : *mine;
	merged->count = 0;
	for (size_t i = 0; i < mine->count; i++)
		if (same_key(base, theirs, &mine->part[i]))
			*append(arena, merged) = mine->part[i];
	for (size_t i = 0; i < theirs->count; i++)
		if (!same_key(base, theirs, &theirs->part[i]))
			*append(arena, merged) = theirs->part[i];
}

/* `section`: a copy of it in one of the files. */
static void merge_section(struct arena *arena, struct config_report *report, struct part *section)
{
	const struct part *base = section->in[BASE], *mine = section->in[MINE],
			  *theirs = section->in[THEIRS];
	const char *conflict = NULL;

	if (!base && mine && theirs && !same_keys(mine, theirs))
		conflict = "added it with other keys";
	else if (!base)
		return;
	else if ((!mine || !theirs) && !same_keys(base, section))
		conflict = mine ? "removed or renamed it" : "edited it, and this one removes it";
	else if (!mine || !theirs)
		*section = empty;
	else if (strcmp(document_text(arena, base), document_text(arena, mine)) == 0)
		*section = *theirs;
	else
		merge_keys(arena, report, section);
	if (conflict)
		config_report_add(report, "conflict", 0, "%s: a later change has %s", section->id,
				  conflict);
}

static bool has_reordered(const struct part *file)
{
	const struct part *last = NULL;

	for (size_t i = 0; i < file->count; i++) {
		const struct part *base = file->part[i].in[BASE];
		if (base && last && base < last)
			return true;
		last = base ? base : last;
	}
	return false;
}

/*
 * The order counts: the first site may be the default site, and a node's position is its number.
 * The result has the order of `leader`. Each section that only the other file has follows all its
 * predecessors, and what the leader has added there.
 */
static void join(struct arena *arena, struct part *merged, const struct part *leader,
		 enum side of_leader, const struct part *other)
{
	size_t next = 0;

	for (size_t i = 0; i < other->count; i++) {
		const struct part *known = other->part[i].in[of_leader];
		while (next < leader->count &&
		       (known ? &leader->part[next] <= known : !leader->part[next].in[BASE]))
			*append(arena, merged) = leader->part[next++];
		if (!known)
			*append(arena, merged) = other->part[i];
	}
	while (next < leader->count)
		*append(arena, merged) = leader->part[next++];
}

const char *document_merge(struct arena *arena, struct config_report *report, struct span base,
			   struct span mine, struct span theirs)
{
	const size_t before = report->seen;
	struct part *file[SIDES] = {document_read(arena, report, "base", base),
				    document_read(arena, report, "copy", mine),
				    document_read(arena, report, "present", theirs)},
		    merged = empty;

	if (!file[BASE] || !file[MINE] || !file[THEIRS])
		return NULL;
	for (enum side side = BASE; side < SIDES; side++)
		match(file[side], side, file[(side + 1) % SIDES], (side + 1) % SIDES);
	const bool reorders = has_reordered(file[MINE]);
	if (reorders && has_reordered(file[THEIRS]))
		config_report_add(report, "conflict", 0,
				  "order of the sections: a later change has moved sections too");
	const enum side leader = reorders ? MINE : THEIRS;
	join(arena, &merged, file[leader], leader, file[reorders ? THEIRS : MINE]);
	for (size_t i = 0; i < merged.count; i++)
		merge_section(arena, report, &merged.part[i]);
	merged.after =
		file[strcmp(file[BASE]->after, file[MINE]->after) == 0 ? THEIRS : MINE]->after;
	return report->seen == before ? document_text(arena, &merged) : NULL;
}
