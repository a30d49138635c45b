#include <string.h>

#include "services/sites/share-files/old-sessions.h"

#define KEY	     "session.gc_maxlifetime"
#define LIFETIME_MAX (100ull * 365 * 24 * 60 * 60)

static bool is_one_of(char c, const char *characters)
{
	return c != '\0' && strchr(characters, c);
}

static const char *skip(const char *at, const char *end, const char *characters)
{
	while (at < end && is_one_of(*at, characters))
		at++;
	return at;
}

static uint64_t at_most(uint64_t value)
{
	return value < LIFETIME_MAX ? value : LIFETIME_MAX;
}

/* A number as PHP reads it: 86400, "86400", 24K. */
static uint64_t number(const char *at, const char *end)
{
	uint64_t value = 0;

	at = skip(at, end, " \t\"'");
	for (; at < end && *at >= '0' && *at <= '9'; at++)
		value = at_most(value * 10 + (uint64_t)(*at - '0'));
	if (at < end && is_one_of(*at, "kKmMgG"))
		value <<= is_one_of(*at, "kK") ? 10 : is_one_of(*at, "mM") ? 20 : 30;
	return at_most(value);
}

uint64_t session_lifetime(const char *text, size_t size)
{
	const char *const end = text + size;
	uint64_t longest = 0;

	for (const char *line = text, *next; line < end; line = next) {
		const char *newline = memchr(line, '\n', (size_t)(end - line));
		next = newline ? newline + 1 : end;
		const char *at = skip(line, next, " \t");
		if ((size_t)(next - at) < strlen(KEY) || memcmp(at, KEY, strlen(KEY)) != 0)
			continue;
		at = skip(at + strlen(KEY), next, " \t");
		if (at == next || *at != '=')
			continue;
		const uint64_t said = number(at + 1, next);
		longest = said > longest ? said : longest;
	}
	return longest;
}

bool session_is_old(const struct session_clock *clock, time_t used, uint64_t lifetime_s)
{
	if (lifetime_s < SESSION_LIFETIME_MIN_S)
		lifetime_s = SESSION_LIFETIME_MIN_S;
	if (used >= clock->now || (uint64_t)(clock->now - used) <= lifetime_s)
		return false;
	return clock->right || clock->watched_s > lifetime_s;
}
