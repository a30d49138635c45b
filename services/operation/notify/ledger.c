#include "services/operation/notify/ledger.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define RESERVED  256  /* entries that no flood of alarms can take from the nodes' deaths */
#define GAP_MS	  8000 /* a failing service looks well for a moment at each restart */
#define ADOPTED_S 60

static struct ledger_entry *find(struct ledger *ledger, const char *title)
{
	for (size_t i = 0; i < ledger->count; i++)
		if (strcmp(ledger->entry[i].problem.title, title) == 0)
			return &ledger->entry[i];
	return NULL;
}

void ledger_advance(struct ledger *ledger, uint64_t now_ms)
{
	size_t kept = 0;

	for (size_t i = 0; i < ledger->count; i++)
		if (ledger->entry[i].told || ledger->now_ms - ledger->entry[i].seen_ms < GAP_MS)
			ledger->entry[kept++] = ledger->entry[i];
	ledger->count = kept;
	ledger->now_ms = now_ms;
}

void ledger_note(void *owner, const struct problem *problem)
{
	struct ledger *ledger = owner;
	struct ledger_entry *entry = find(ledger, problem->title);

	if (!entry && ledger->count >= (problem->reported ? LEDGER_MAX - RESERVED : LEDGER_MAX))
		return;
	if (!entry) {
		entry = &ledger->entry[ledger->count++];
		*entry = (struct ledger_entry){.problem = *problem, .since_ms = ledger->now_ms};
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

enum news ledger_news(const struct ledger *ledger, size_t index, size_t target)
{
	const struct ledger_entry *entry = &ledger->entry[index];
	const uint64_t absent_ms = ledger->now_ms - entry->seen_ms;

	if (entry->told >> target & 1)
		return absent_ms / 1000 >= entry->problem.calm_s ? NEWS_RESOLVED : NEWS_NONE;
	return absent_ms == 0 && (ledger->now_ms - entry->since_ms) / 1000 >= entry->problem.after_s
		       ? NEWS_PROBLEM
		       : NEWS_NONE;
}

void ledger_delivered(struct ledger *ledger, size_t target)
{
	for (size_t i = 0; i < ledger->count; i++)
		if (ledger_news(ledger, i, target) != NEWS_NONE)
			ledger->entry[i].told ^= 1U << target;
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
