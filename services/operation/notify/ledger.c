#include "services/operation/notify/ledger.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "src/base/crc32.h"

#define RESERVED  256  /* entries that no flood of alarms can take from the nodes' deaths */
#define GAP_MS	  8000 /* a failing service looks well for a moment at each restart */
#define ADOPTED_S 60
#define WAVE_MS	  300000
#define PACE_MS	  UINT64_C(1800000)
#define BURST	  3

static uint32_t hash(const char *text, size_t length)
{
	return crc32(0, (const uint8_t *)text, length);
}

/* The place of the title in the index, or the free one that it would get. */
static uint16_t *place_of(struct ledger *ledger, const char *title)
{
	const size_t places = sizeof(ledger->index) / sizeof(*ledger->index);
	size_t at = hash(title, strlen(title)) % places;

	while (ledger->index[at] &&
	       strcmp(ledger->entry[ledger->index[at] - 1].problem.title, title) != 0)
		at = (at + 1) % places;
	return &ledger->index[at];
}

static struct ledger_entry *find(struct ledger *ledger, const char *title)
{
	const uint16_t place = *place_of(ledger, title);

	return place ? &ledger->entry[place - 1] : NULL;
}

void ledger_advance(struct ledger *ledger, uint64_t now_ms)
{
	size_t kept = 0;

	memset(ledger->index, 0, sizeof(ledger->index));
	for (size_t i = 0; i < ledger->count; i++) {
		const struct ledger_entry *entry = &ledger->entry[i];
		if (!entry->told && ledger->now_ms - entry->seen_ms >= GAP_MS)
			continue;
		if (entry->group)
			entry->group->seen_ms = now_ms;
		ledger->entry[kept++] = *entry;
		*place_of(ledger, ledger->entry[kept - 1].problem.title) = (uint16_t)kept;
	}
	ledger->count = kept;
	ledger->now_ms = now_ms;
}

/* NULL: the problem is of no group, or there are too many. */
static struct ledger_group *join_group(struct ledger *ledger, const struct problem *problem)
{
	const size_t length = problem->outage ? 0 : problem_group(problem->title);
	const uint32_t key = hash(problem->title, length) | 1;
	struct ledger_group *group = NULL, *vacant = NULL;

	for (struct ledger_group *one = ledger->group;
	     length && one < ledger->group + LEDGER_GROUPS; one++)
		if (one->key == key)
			group = one;
		else if (!one->key || ledger->now_ms - one->seen_ms > BURST * PACE_MS)
			vacant = one;
	if (!group && !vacant)
		return NULL;
	if (!group)
		*(group = vacant) = (struct ledger_group){.key = key};
	for (size_t i = 0; i < NOTIFY_TARGETS_MAX; i++)
		if (!group->grown_ms || ledger->now_ms - group->grown_ms >= WAVE_MS)
			group->wave_ms[i] = ledger->now_ms;
	group->grown_ms = group->seen_ms = ledger->now_ms;
	return group;
}

void ledger_note(void *owner, const struct problem *problem)
{
	struct ledger *ledger = owner;
	struct ledger_entry *entry = find(ledger, problem->title);

	if (!entry && ledger->count >= (problem->reported ? LEDGER_MAX - RESERVED : LEDGER_MAX))
		return;
	if (!entry) {
		entry = &ledger->entry[ledger->count++];
		*entry = (struct ledger_entry){.problem = *problem,
					       .group = join_group(ledger, problem),
					       .since_ms = ledger->now_ms};
		*place_of(ledger, problem->title) = (uint16_t)ledger->count;
	}
	/* A node that has crashed and boots again is still worth the early message. */
	const uint32_t after_s = MIN(entry->problem.after_s, problem->after_s);
	entry->problem = *problem;
	entry->problem.after_s = after_s;
	entry->seen_ms = ledger->now_ms;
}

bool ledger_is_open(void *owner, const char *title)
{
	const struct ledger_entry *entry = find(owner, title);

	return entry && entry->told;
}

static bool is_growing(const struct ledger *ledger, const struct ledger_entry *entry, size_t target)
{
	return (ledger->now_ms - entry->group->grown_ms) / 1000 < entry->problem.after_s &&
	       ledger->now_ms - entry->group->wave_ms[target] < WAVE_MS;
}

/* Whether the target may get so many messages about the group now. */
static bool may_send(const struct ledger *ledger, const struct ledger_group *group, size_t target,
		     unsigned messages)
{
	return group->paid_ms[target] <= ledger->now_ms + (BURST - messages) * PACE_MS;
}

enum news ledger_news(const struct ledger *ledger, size_t index, size_t target)
{
	const struct ledger_entry *entry = &ledger->entry[index];
	const struct ledger_group *group = entry->group;
	const uint64_t absent_ms = ledger->now_ms - entry->seen_ms;

	/* Good news leaves a message for bad news. */
	if (entry->told >> target & 1)
		return absent_ms / 1000 >= entry->problem.calm_s &&
				       (!group || may_send(ledger, group, target, 2))
			       ? NEWS_RESOLVED
			       : NEWS_NONE;
	if (group && (is_growing(ledger, entry, target) || !may_send(ledger, group, target, 1)))
		return NEWS_NONE;
	return absent_ms == 0 && (ledger->now_ms - entry->since_ms) / 1000 >= entry->problem.after_s
		       ? NEWS_PROBLEM
		       : NEWS_NONE;
}

void ledger_delivered(struct ledger *ledger, size_t target)
{
	bool sent[LEDGER_GROUPS] = {0};

	for (size_t i = 0; i < ledger->count; i++) {
		struct ledger_entry *entry = &ledger->entry[i];
		if (ledger_news(ledger, i, target) == NEWS_NONE)
			continue;
		entry->told ^= 1U << target;
		if (entry->group)
			sent[entry->group - ledger->group] = true;
	}
	for (size_t i = 0; i < LEDGER_GROUPS; i++) {
		uint64_t *paid_ms = &ledger->group[i].paid_ms[target];
		if (!sent[i])
			continue;
		*paid_ms = MAX(*paid_ms, ledger->now_ms) + PACE_MS;
		ledger->group[i].wave_ms[target] = ledger->now_ms;
	}
}

void ledger_print(const struct ledger *ledger, const char *prefix, FILE *to)
{
	for (size_t i = 0; i < ledger->count; i++)
		if (ledger->entry[i].told)
			fprintf(to, "%s%u %s\n", prefix, ledger->entry[i].told,
				ledger->entry[i].problem.title);
}

void ledger_adopt(struct ledger *ledger, const char *prefix, const char *text)
{
	struct problem problem = {.after_s = ADOPTED_S, .calm_s = ADOPTED_S, .reported = true};
	char bits[TEXT_LINE_BYTES];

	for (size_t i = 0; i < ledger->count; i++)
		ledger->entry[i].told = 0;
	while (text_next(&text, prefix, bits)) {
		text_format(problem.title, sizeof(problem.title), "%s", text_split(bits));
		if (!find(ledger, problem.title))
			ledger_note(ledger, &problem);
		struct ledger_entry *entry = find(ledger, problem.title);
		if (entry)
			entry->told = (unsigned)strtoul(bits, NULL, 10);
	}
}
