/* Seeded chance. RANDOM_SEED=N runs one seed alone; RANDOM_FIRST and RANDOM_COUNT choose others. */
#ifndef SUPERVISOR_TESTS_UNIT_DICE_H
#define SUPERVISOR_TESTS_UNIT_DICE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static uint64_t dice_state, dice_seed;
static bool dice_tell;

static void dice_start(uint64_t seed)
{
	dice_seed = seed;
	dice_state = seed * 0x9e3779b97f4a7c15u + 1;
}

/* xorshift64*: Vigna, An experimental exploration of Marsaglia's xorshift generators (2016). */
static uint32_t dice(uint32_t below)
{
	dice_state ^= dice_state >> 12;
	dice_state ^= dice_state << 25;
	dice_state ^= dice_state >> 27;
	return (uint32_t)((dice_state * 0x2545f4914f6cdd1du) >> 32) % below;
}

/* One in `n`. */
static inline bool chance(uint32_t n)
{
	return dice(n) == 0;
}

/* Runs `play` for each seed. */
static inline void dice_all(void (*play)(void), uint64_t count)
{
	const char *only = getenv("RANDOM_SEED"), *many = getenv("RANDOM_COUNT");
	const char *first = getenv("RANDOM_FIRST");
	uint64_t from = first ? strtoull(first, NULL, 10) : 1;

	if (many)
		count = strtoull(many, NULL, 10);
	dice_tell = only != NULL;
	if (only) {
		dice_start(strtoull(only, NULL, 10));
		play();
		return;
	}
	for (uint64_t seed = from; seed < from + count; seed++) {
		dice_start(seed);
		play();
	}
	print_message("%llu sequences\n", (unsigned long long)count);
}

#endif
