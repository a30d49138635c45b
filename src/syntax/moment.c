#include "src/syntax/moment.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/clock.h"

#define DIGITS "0123456789"

/* One of the characters `before`, if there are any, and a number of exactly that width. */
static bool take(const char **at, const char *before, size_t width, int most, int *number)
{
	const char *digits = *at + (*before != '\0');

	if (!**at || (*before && !strchr(before, **at)) || strspn(digits, DIGITS) != width ||
	    strtol(digits, NULL, 10) > most)
		return false;
	*number = (int)strtol(digits, NULL, 10);
	*at = digits + width;
	return true;
}

static bool parse_age(const char *text, time_t now, struct moment *moment)
{
	static const char units[] = "smhdw";
	static const time_t seconds[] = {1, 60, 3600, 86400, 604800};
	const size_t digits = strspn(text, DIGITS);
	const char *unit = strchr(units, text[digits]);

	if (digits == 0 || digits > 6 || !unit || !*unit || text[digits + 1])
		return false;
	moment->first = moment->last = now - strtol(text, NULL, 10) * seconds[unit - units];
	return true;
}

static bool parse_zone(const char *at, time_t *offset)
{
	const time_t sign = *at == '-' ? -1 : 1;
	int hours = 0, minutes = 0;
	const bool good =
		!*at || strcmp(at, "Z") == 0 || strcmp(at, " UTC") == 0 ||
		(take(&at, "+-", 2, 14, &hours) && take(&at, ":", 2, 59, &minutes) && !*at);

	*offset = sign * (hours * 60 + minutes) * 60;
	return good;
}

bool moment_parse(const char *text, time_t now, struct moment *moment)
{
	struct tm tm = {0};
	const char *at = text;
	time_t span = 86400, offset = 0;

	if (!take(&at, "", 4, 9999, &tm.tm_year) || !take(&at, "-", 2, 12, &tm.tm_mon) ||
	    !take(&at, "-", 2, 31, &tm.tm_mday))
		return parse_age(text, now, moment);
	if (take(&at, "T ", 2, 23, &tm.tm_hour)) {
		if (!take(&at, ":", 2, 59, &tm.tm_min))
			return false;
		span = take(&at, ":", 2, 59, &tm.tm_sec) ? 1 : 60;
		if (span == 1 && *at == '.')
			at += 1 + strspn(at + 1, DIGITS);
	}
	if (!parse_zone(at, &offset))
		return false;
	tm.tm_year -= 1900;
	const int month = --tm.tm_mon;
	moment->first = timegm(&tm) - offset;
	moment->last = moment->first + span - 1;
	return tm.tm_mon == month; /* timegm(3) turns 30 February into March */
}

const char *moment_text(time_t time, char text[MOMENT_BYTES])
{
	return clock_utc(text, MOMENT_BYTES, "%FT%TZ", time);
}
