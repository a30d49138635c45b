/*
 * The present problems, and which targets have been told of them. Pure.
 *
 * One cause can reach all sites, one after the other. So the problems of a group (problem_group())
 * wait for each other for some minutes, and after three messages a group gets one each half hour.
 */
#ifndef SUPERVISOR_SERVICES_NOTIFY_LEDGER_H
#define SUPERVISOR_SERVICES_NOTIFY_LEDGER_H

#include "services/operation/monitor/problems.h"
#include "services/operation/notify/feature.h"

#define LEDGER_MAX    16384
#define LEDGER_GROUPS 256

struct ledger_group {
	uint32_t key; /* 0: the place is free */
	uint64_t seen_ms;
	uint64_t grown_ms;		      /* when its newest problem came */
	uint64_t wave_ms[NOTIFY_TARGETS_MAX]; /* since when the target waits for the wave's end */
	uint64_t paid_ms[NOTIFY_TARGETS_MAX]; /* its messages have used up the time until then */
};

struct ledger_entry {
	struct problem problem;
	struct ledger_group *group; /* NULL: none */
	uint64_t since_ms, seen_ms;
	unsigned told; /* a bit for each target */
};

/* All zero at first. */
struct ledger {
	uint64_t now_ms;
	size_t count;
	struct ledger_entry entry[LEDGER_MAX];
	uint16_t
		index[2 * LEDGER_MAX]; /* a hash table of the titles: 1 + the entry's place, or 0 */
	struct ledger_group group[LEDGER_GROUPS];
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
