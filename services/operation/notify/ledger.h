/* The present problems, and which targets have been told of them. Pure. */
#ifndef SUPERVISOR_SERVICES_NOTIFY_LEDGER_H
#define SUPERVISOR_SERVICES_NOTIFY_LEDGER_H

#include "services/operation/monitor/problems.h"

#define LEDGER_MAX 1024

struct ledger_entry {
	struct problem problem;
	uint64_t since_ms, seen_ms;
	unsigned told; /* a bit for each target */
};

/* All zero at first. */
struct ledger {
	uint64_t now_ms;
	size_t count;
	struct ledger_entry entry[LEDGER_MAX];
};

enum news { NEWS_NONE, NEWS_PROBLEM, NEWS_RESOLVED };

/* Begins a round, in which each present problem is noted again. */
void ledger_advance(struct ledger *ledger, uint64_t now_ms);
/* For struct problem_search. */
void ledger_note(void *owner, const struct problem *problem);
bool ledger_is_open(void *owner, const char *title);

enum news ledger_news(const struct ledger *ledger, size_t index, size_t target);
/* The target has got all its news. */
void ledger_delivered(struct ledger *ledger, size_t target);

/* Who has been told, as lines "PREFIX BITS TITLE". */
void ledger_print(const struct ledger *ledger, const char *prefix, FILE *to);
void ledger_adopt(struct ledger *ledger, const char *prefix, const char *text);

#endif
