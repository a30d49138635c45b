#include "services/operation/monitor/digest.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"

#define NAMES_SHOWN 10

void digest_add(void *owner, const struct problem *problem)
{
	struct digest *digest = owner;

	digest->problem = allocated(
		arena_grow(&digest->arena, digest->problem, digest->problems, sizeof(*problem)));
	digest->problem[digest->problems++] = *problem;
	digest->outage |= problem->outage;
}

static struct digest_line *add_line(struct digest *digest, const char *title, const char *text)
{
	digest->line = allocated(
		arena_grow(&digest->arena, digest->line, digest->lines, sizeof(*digest->line)));
	digest->line[digest->lines] = (struct digest_line){title, text, {0}};
	return &digest->line[digest->lines++];
}

static void add_group(struct digest *digest, struct problem *const *member, size_t count)
{
	struct arena *arena = &digest->arena;
	const char *title = member[0]->title, *names = "";
	const int length = (int)problem_group(title);
	const bool services = title[length] != ' ';
	char site[NAME_BYTES];

	for (size_t i = 0; i < count && i < NAMES_SHOWN; i++)
		names = allocated(arena_printf(arena, "%s%s%s", names, i ? ", " : "",
					       problem_site(member[i]->title, site)));
	struct digest_line *line =
		add_line(digest,
			 allocated(arena_printf(arena, "%.*s %s %zu sites", length, title,
						services ? "fails for" : "of", count)),
			 allocated(arena_printf(
				 arena, "%s%s: see `site list --problems`. The first: %s", names,
				 count > NAMES_SHOWN ? " and others" : "", member[0]->text)));
	for (size_t i = 0; i < count; i++)
		if (!words_add(arena, &line->titles, member[i]->title))
			fatalx("out of memory");
}

/* By title, and equal ones in the order of their arrival. */
static int by_title(const void *a, const void *b)
{
	const struct problem *one = *(struct problem *const *)a,
			     *other = *(struct problem *const *)b;
	const int order = strcmp(one->title, other->title);

	return order ? order : (one > other) - (one < other);
}

static bool in_one_group(const char *one, const char *other)
{
	const size_t length = problem_group(one);

	return length == problem_group(other) && strncmp(one, other, length) == 0;
}

static void add_cluster_lines(struct digest *digest, bool outages)
{
	for (const struct problem *p = digest->problem; p && p < digest->problem + digest->problems;
	     p++)
		if (*p->title && (outages ? p->outage : !p->outage && !problem_group(p->title)))
			add_line(digest, p->title, p->text);
}

void digest_end(struct digest *digest)
{
	struct problem **sorted =
		allocated(arena_alloc(&digest->arena, (digest->problems + 1) * sizeof(void *)));
	size_t count = 0;

	for (size_t i = 0; i < digest->problems; i++)
		sorted[i] = &digest->problem[i];
	qsort(sorted, digest->problems, sizeof(void *), by_title);
	const char *previous = "";
	for (size_t i = 0; i < digest->problems; i++) {
		if (strcmp(sorted[i]->title, previous) == 0) {
			sorted[i]->title[0] = '\0';
			continue;
		}
		previous = sorted[i]->title;
		if (problem_group(previous) && !sorted[i]->outage)
			sorted[count++] = sorted[i];
	}
	add_cluster_lines(digest, true);
	add_cluster_lines(digest, false);
	for (size_t first = 0, end = 0; first < count; first = end) {
		while (end < count && in_one_group(sorted[first]->title, sorted[end]->title))
			end++;
		if (end - first > DIGEST_APART)
			add_group(digest, sorted + first, end - first);
		for (size_t i = first; end - first <= DIGEST_APART && i < end; i++)
			add_line(digest, sorted[i]->title, sorted[i]->text);
	}
}
