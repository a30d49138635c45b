#include "services/php/tasks/crontab.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "src/base/arena.h"

#define FIELDS	  5
#define ALL_HOURS 0xffffff
#define BLANKS	  " \t"
#define ZONE	  "CRON_TZ="
#define ZONE_FILE "/usr/share/zoneinfo/%s"

static const char *const month_names[] = {"january",  "february", "march",  "april",	 "may",
					  "june",     "july",	  "august", "september", "october",
					  "november", "december", NULL};
static const char *const day_names[] = {"sunday",   "monday", "tuesday",  "wednesday",
					"thursday", "friday", "saturday", NULL};

static const struct field {
	const char *what;
	long least, most;
	long period; /* so many different values */
	const char *const
		*names; /* the first one is `least`; whole, or their first three letters */
} fields[FIELDS] = {
	{"a minute", 0, 59, 60, NULL},		 {"an hour", 0, 23, 24, NULL},
	{"a day of the month", 1, 31, 31, NULL}, {"a month", 1, 12, 12, month_names},
	{"a weekday", 0, 7, 7, day_names}, /* both ends are Sunday */
};

static const struct {
	const char *name, *fields;
} shorthands[] = {
	{"@hourly", "0 * * * *"},   {"@daily", "0 0 * * *"},   {"@midnight", "0 0 * * *"},
	{"@weekly", "0 0 * * 0"},   {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"},
	{"@annually", "0 0 1 1 *"},
};

/* A number or a name at *at, which moves behind it. */
static bool take_value(const struct field *field, const char **at, long *out)
{
	char *end;

	for (int i = 0; field->names && field->names[i]; i++) {
		if (strncasecmp(*at, field->names[i], 3) != 0)
			continue;
		const size_t whole = strlen(field->names[i]);
		*at += strncasecmp(*at, field->names[i], whole) == 0 ? whole : 3;
		*out = field->least + i;
		return true;
	}
	if (**at < '0' || **at > '9')
		return false;
	*out = strtol(*at, &end, 10);
	*at = end;
	return *out >= field->least && *out <= field->most;
}

/* One of the parts between commas: "*", "5", "1-5", each maybe with "/2" behind it. */
static bool take_part(const struct field *field, const char **at, uint64_t *bits)
{
	long first = field->least, last = field->most, step = 1;

	if (**at == '*') {
		++*at;
	} else {
		if (!take_value(field, at, &first))
			return false;
		if (**at == '-') {
			++*at;
			if (!take_value(field, at, &last) || (last < first && !field->names))
				return false;
			if (last < first) /* sat-sun, nov-feb */
				last += field->period;
		} else if (**at != '/') {
			last = first;
		}
	}
	if (**at == '/') {
		char *end;
		step = strtol(++*at, &end, 10);
		if (end == *at || step < 1 || step > field->period)
			return false;
		*at = end;
	}
	for (long value = first; value <= last; value += step)
		*bits |= 1ull << (field->least + (value - field->least) % field->period);
	return true;
}

static bool take_field(const struct place *place, const struct field *field, const char *text,
		       uint64_t *bits)
{
	const char *at = text;

	*bits = 0;
	while (take_part(field, &at, bits)) {
		if (*at == '\0')
			return true;
		if (*at++ != ',')
			break;
	}
	return place_expected(place, text, "%s from %ld to %ld, or *, 1-5, 1,3,5, */2", field->what,
			      field->least, field->most);
}

static bool take_fields(const struct place *place, char *const word[FIELDS], struct cron *out)
{
	uint64_t bits[FIELDS];

	for (size_t i = 0; i < FIELDS; i++)
		if (!take_field(place, &fields[i], word[i], &bits[i]))
			return false;
	out->minutes = bits[0];
	out->hours = (uint32_t)bits[1];
	out->days = (uint32_t)bits[2];
	out->months = (uint32_t)bits[3];
	out->weekdays = (uint32_t)bits[4];
	out->either = word[2][0] != '*' && word[4][0] != '*';
	return true;
}

/* Takes the words that say when off `words`. */
static bool take_when(struct arena *arena, const struct place *place, struct words *words,
		      struct cron *out)
{
	struct words known;

	if (words->count == 0 || words->word[0][0] != '@') {
		if (words->count <= FIELDS)
			return place_wrong(place,
					   "found %zu words, expected five that say when (minute, "
					   "hour, day, month, weekday) and a command",
					   words->count);
		words->word += FIELDS;
		words->count -= FIELDS;
		return take_fields(place, words->word - FIELDS, out);
	}
	for (size_t i = 0; i < sizeof(shorthands) / sizeof(shorthands[0]); i++) {
		if (strcasecmp(words->word[0], shorthands[i].name) != 0)
			continue;
		words->word++;
		words->count--;
		return words_split(arena, place, shorthands[i].fields, &known) &&
		       take_fields(place, known.word, out);
	}
	return place_expected(place, words->word[0],
			      "@hourly, @daily, @weekly, @monthly, @yearly, or five fields");
}

/* What only a shell understands: ">/dev/null", "2>&1", "|", "&&". */
static bool is_for_a_shell(const char *word)
{
	const char *at = word + strspn(word, "0123456789&");

	return *at == '>' || *at == '<' || *word == '|' || *word == ';' ||
	       (*word == '&' && *at == '\0');
}

static bool check_command(const struct place *place, const struct cron *cron)
{
	const struct words *command = &cron->command;

	if (command->count == 0)
		return place_wrong(place, "found no command, expected one");
	for (size_t i = 0; i < command->count; i++)
		if (is_for_a_shell(command->word[i]))
			return place_expected(
				place, command->word[i],
				"words of the command alone: no shell reads them, and what it "
				"prints is kept in its log");
	if (command->word[0][0] != '/' && !cron_runs_php(cron))
		return place_expected(place, command->word[0],
				      CRON_PHP " with a script, or the path of a program");
	return true;
}

bool cron_parse(struct arena *arena, const struct place *place, const char *text, struct cron *out)
{
	struct words words;

	*out = (struct cron){0};
	if (!words_split(arena, place, text, &words) || !take_when(arena, place, &words, out))
		return false;
	out->command = words;
	return check_command(place, out);
}

static bool take_variable(struct arena *arena, const struct place *place, struct crontab *table,
			  const char *name, const char *value)
{
	const size_t length = strlen(value);
	const int quoted = length > 1 && strchr("\"'", *value) && value[length - 1] == *value;
	char *variable = arena_printf(arena, "%.*s=%.*s", (int)strcspn(name, BLANKS "="), name,
				      (int)length - 2 * quoted, value + quoted);

	if (!variable || !words_add(arena, &table->variables, variable))
		return place_wrong(place, "out of memory");
	if (strncmp(variable, ZONE, strlen(ZONE)) != 0)
		return true;
	const char *zone = variable + strlen(ZONE);
	if (!*zone || zone[strspn(zone, ALPHANUMERIC "/_+-")])
		return place_expected(place, zone, "a time zone, such as Europe/Berlin");
	table->zone = zone;
	return true;
}

static const char *skip(const char *text, size_t length)
{
	return text + length + strspn(text + length, BLANKS);
}

bool crontab_parse(struct arena *arena, const struct place *place, struct crontab *table,
		   const char *text, struct cron *out)
{
	const char *equals = skip(text, strspn(text, ALPHANUMERIC "_"));
	const bool is_variable = equals > text && *equals == '=';
	const size_t schedule = *text == '@' ? 1 : FIELDS;

	*out = (struct cron){.zone = table->zone};
	if (!table->shell && is_variable)
		return place_wrong(place, "found a variable, expected \"shell = yes\" too");
	if (!table->shell) {
		const bool good = cron_parse(arena, place, text, out);
		out->zone = table->zone;
		return good;
	}
	if (is_variable)
		return take_variable(arena, place, table, text, skip(equals, 1));
	for (size_t length = 0; *text; text = skip(text, length)) {
		length = strcspn(text, out->command.count < schedule ? BLANKS : "");
		char *word = arena_strndup(arena, text, length);
		if (!word || !words_add(arena, &out->command, word))
			return place_wrong(place, "out of memory");
	}
	return take_when(arena, place, &out->command, out) &&
	       (out->command.count > 0 || place_wrong(place, "found no command, expected one"));
}

bool cron_is_due(const struct cron *cron, const struct tm *at)
{
	const bool day = cron->days >> at->tm_mday & 1, weekday = cron->weekdays >> at->tm_wday & 1;

	return (cron->minutes >> at->tm_min & 1) && (cron->hours >> at->tm_hour & 1) &&
	       (cron->months >> (at->tm_mon + 1) & 1) &&
	       (cron->either ? day || weekday : day && weekday);
}

bool cron_runs_php(const struct cron *cron)
{
	const char *word = cron->command.word[0], *slash = strrchr(word, '/');
	const char *name = slash ? slash + 1 : word;

	return strncmp(name, CRON_PHP, 3) == 0 && name[3 + strspn(name + 3, "0123456789.")] == '\0';
}

static long offset_at(const struct cron *cron, time_t time)
{
	struct tm local = {0};

	return cron->zone && localtime_r(&time, &local) ? local.tm_gmtoff : 0;
}

static bool is_due_at(const struct cron *cron, time_t local)
{
	return cron_is_due(cron, gmtime_r(&local, &(struct tm){0}));
}

/* When the clocks change, a task with certain hours is neither skipped nor repeated. */
static bool is_due_in_zone(const struct cron *cron, time_t minute)
{
	const long now = offset_at(cron, minute);
	const long before = cron->hours == ALL_HOURS ? now : offset_at(cron, minute - 3600);

	if (before == now || offset_at(cron, minute - labs(now - before)) == now)
		return is_due_at(cron, minute + now);
	return now > before && (is_due_at(cron, minute + now) || is_due_at(cron, minute + before));
}

bool cron_has_zone(const struct cron *cron)
{
	char file[PATH_MAX];

	snprintf(file, sizeof(file), ZONE_FILE, cron->zone ? cron->zone : "");
	return !cron->zone || access(file, R_OK) == 0;
}

bool cron_was_due(const struct cron *cron, time_t after, time_t until)
{
	const char *own = getenv("TZ");
	char before[PATH_MAX], file[PATH_MAX];
	bool due = false;

	if (cron->zone) {
		snprintf(before, sizeof(before), "%s", own ? own : "");
		snprintf(file, sizeof(file), ZONE_FILE, cron->zone);
		setenv("TZ", file, 1);
		tzset();
	}
	for (time_t minute = after + 60; !due && minute <= until; minute += 60)
		due = is_due_in_zone(cron, minute);
	if (cron->zone && *before)
		setenv("TZ", before, 1);
	else if (cron->zone)
		unsetenv("TZ");
	return due;
}
