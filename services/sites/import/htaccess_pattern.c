#include "services/sites/import/htaccess_pattern.h"

#include <ctype.h>
#include <string.h>

#define DEPTH_MAX	  8
#define CLASS_MEMBERS_MAX 10 /* a larger class becomes a wildcard */

/* While an expression is read, an alternative is a text with these marks in it. */
#define BEGIN "\1"
#define END   "\2"
#define NAME  "\3" /* any characters but a slash */
#define ANY   "\4"
#define WIDER "\5"
#define LOOSE "\6"

struct set {
	const char *text[GLOBS_MAX];
	size_t count;
};

struct reader {
	struct arena *arena;
	size_t budget;
	const char *at;
	bool failed, spares_well_known;
};

/* Adds the two texts as one. */
static void add(struct reader *reader, struct set *set, const char *head, const char *tail)
{
	const size_t cost = strlen(head) + strlen(tail) + sizeof(max_align_t);

	reader->failed |= cost > reader->budget || set->count == GLOBS_MAX;
	if (reader->failed)
		return;
	reader->budget -= cost;
	set->text[set->count] = arena_printf(reader->arena, "%s%s", head, tail);
	if (set->text[set->count])
		set->count++;
	else
		reader->failed = true;
}

static void add_character(struct reader *reader, struct set *set, char c)
{
	const char text[] = {c, '\0'};

	/* No pattern has a plain star. */
	add(reader, set, c == '*' || (unsigned char)c < ' ' ? NAME WIDER : text, "");
}

static bool skip(struct reader *reader, const char *text)
{
	if (strncmp(reader->at, text, strlen(text)) != 0)
		return false;
	reader->at += strlen(text);
	return true;
}

/* Behind the `[`. */
static void read_class(struct reader *reader, struct set *out)
{
	bool member[256] = {false}, open = skip(reader, "^"), slash = false;
	const bool negated = open;
	const char *at = reader->at;
	size_t count = 0;

	for (; *at && (*at != ']' || at == reader->at); at++) {
		reader->failed |= at[0] == '[' && at[1] == ':';
		if (at[0] == '\\' && at[1] && isalnum((unsigned char)*++at)) {
			reader->failed |= !strchr("dws", *at);
			open = true;
			continue;
		}
		int first = (unsigned char)*at, last = first;
		if (at[1] == '-' && at[2] && at[2] != ']') {
			at += 2;
			last = (unsigned char)*at;
			reader->failed |= last == '\\';
		}
		for (int c = first; c <= last; c++) {
			count += !member[tolower(c)];
			member[tolower(c)] = true;
		}
	}
	reader->failed |= !*at;
	reader->at = at + (*at != '\0');
	slash = member['/'] != negated;
	if (open || count > CLASS_MEMBERS_MAX)
		add(reader, out, slash ? ANY : NAME, WIDER);
	for (int c = 1; !open && count <= CLASS_MEMBERS_MAX && c < 256; c++)
		if (member[c])
			add_character(reader, out, (char)c);
}

static void read_alternatives(struct reader *reader, struct set *out, int depth);

/* Behind the `(`. */
// NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX ends it
static void read_group(struct reader *reader, struct set *out, int depth)
{
	const bool well_known = strncmp(reader->at, "?!well-known", 12) == 0;
	const bool looks = skip(reader, "?!") || skip(reader, "?=") || skip(reader, "?<!") ||
			   skip(reader, "?<=");

	if (!looks && skip(reader, "?i)")) {
		add(reader, out, "", "");
		return;
	}
	if (!looks && !skip(reader, "?:"))
		skip(reader, "?i:");
	reader->failed |= depth == DEPTH_MAX;
	if (!reader->failed)
		read_alternatives(reader, out, depth + 1);
	reader->failed |= !skip(reader, ")");
	reader->spares_well_known |= well_known;
	if (looks) {
		out->count = 0;
		add(reader, out, well_known ? "" : WIDER, "");
	}
}

// NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX ends it
static void read_atom(struct reader *reader, struct set *out, int depth)
{
	if (skip(reader, ".*") || skip(reader, ".+")) {
		add(reader, out, ANY, "");
		skip(reader, "?");
		return;
	}
	if (skip(reader, "[^/]*") || skip(reader, "[^/]+")) {
		add(reader, out, NAME, "");
		skip(reader, "?");
		return;
	}
	const char c = *reader->at++, next = *reader->at;
	if (c == '(') {
		read_group(reader, out, depth);
	} else if (c == '[') {
		read_class(reader, out);
	} else if (c == '^' || c == '$') {
		add(reader, out, c == '^' ? BEGIN : END, "");
	} else if (c == '.') {
		const bool meant_as_dot =
			isalnum((unsigned char)next) || next == '(' || next == '[';
		add(reader, out, meant_as_dot ? "." LOOSE : next ? ANY WIDER : ANY, "");
	} else if (c == '\\' && next && strchr("dws", next)) {
		reader->at++;
		add(reader, out, NAME WIDER, "");
	} else if (c == '\\' && next && !isalnum((unsigned char)next)) {
		add_character(reader, out, *reader->at++);
	} else {
		reader->failed |= strchr("\\*+?{", c) != NULL;
		add_character(reader, out, c);
	}
}

static void read_quantifier(struct reader *reader, struct set *atom)
{
	const char c = *reader->at;
	bool slash = false;

	if (!c || !strchr("?*+{", c))
		return;
	reader->at += c == '{' ? 1 + strspn(reader->at + 1, "0123456789,") : 1;
	reader->failed |= c == '{' && !skip(reader, "}");
	skip(reader, "?");
	if (c == '?') {
		add(reader, atom, "", "");
		return;
	}
	for (size_t i = 0; i < atom->count; i++)
		slash |= strpbrk(atom->text[i], "/" ANY LOOSE) != NULL;
	atom->count = 0;
	add(reader, atom, slash ? ANY : NAME, WIDER);
}

// NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX ends it
static void read_alternatives(struct reader *reader, struct set *out, int depth)
{
	do {
		struct set sequence = {.text = {""}, .count = 1};
		while (!reader->failed && *reader->at && !strchr("|)", *reader->at)) {
			struct set atom = {0}, longer = {0};
			read_atom(reader, &atom, depth);
			read_quantifier(reader, &atom);
			for (size_t i = 0; i < sequence.count; i++)
				for (size_t k = 0; k < atom.count; k++)
					add(reader, &longer, sequence.text[i], atom.text[k]);
			sequence = longer;
		}
		for (size_t i = 0; i < sequence.count; i++)
			add(reader, out, sequence.text[i], "");
	} while (!reader->failed && skip(reader, "|"));
}

/* Writes the marks in from[0..length) as stars. Wildcards in a row become one. */
static void spell(char *to, const char *from, size_t length, bool open_before, bool open_behind)
{
	const char *stars = open_before ? "**" : "";

	for (size_t i = 0; i < length; i++) {
		if (from[i] == *ANY) {
			stars = "**";
		} else if (from[i] == *NAME && !*stars) {
			stars = "*";
		} else if ((unsigned char)from[i] >= ' ') {
			to = stpcpy(to, stars);
			*to++ = from[i];
			stars = "";
		}
	}
	stpcpy(to, open_behind ? "**" : stars);
}

static bool may_be_empty(const char *text, size_t length)
{
	return strspn(text, BEGIN END NAME ANY WIDER) >= length;
}

static void finish(struct reader *reader, const char *text, struct globs *out)
{
	const char *begin = strrchr(text, *BEGIN), *from = begin ? begin : text;
	const char *end = strchr(from, *END);
	const size_t length = end ? (size_t)(end - from) : strlen(from);

	if (!may_be_empty(text, (size_t)(from - text)) || (end && !may_be_empty(end, strlen(end))))
		return; /* nothing stands before the beginning or behind the end */
	char *spelled = arena_alloc(reader->arena, 2 * length + sizeof("****"));
	reader->failed |= !spelled;
	if (!spelled)
		return;
	spell(spelled, from, length, !begin, !end);
	out->glob[out->count++] = (struct glob){.text = spelled,
						.wider = strchr(text, *WIDER) != NULL,
						.loose_dot = strchr(text, *LOOSE) != NULL};
}

bool globs_of_regex(struct arena *arena, size_t *budget, const char *regex, struct globs *out)
{
	struct reader reader = {.arena = arena, .budget = *budget, .at = regex};
	struct set set = {0};

	out->count = 0;
	read_alternatives(&reader, &set, 0);
	reader.failed |= *reader.at != '\0';
	for (size_t i = 0; !reader.failed && i < set.count; i++)
		finish(&reader, set.text[i], out);
	out->spares_well_known = reader.spares_well_known;
	*budget = reader.budget;
	return !reader.failed;
}

bool globs_may_overlap(const char *one, const char *other)
{
	size_t a = strlen(one), b = strlen(other);

	for (size_t i = 0; one[i] != '*' && other[i] != '*' && (one[i] || other[i]); i++)
		if (tolower((unsigned char)one[i]) != tolower((unsigned char)other[i]))
			return false;
	for (; a > 0 && b > 0 && one[a - 1] != '*' && other[b - 1] != '*'; a--, b--)
		if (tolower((unsigned char)one[a - 1]) != tolower((unsigned char)other[b - 1]))
			return false;
	return true;
}
