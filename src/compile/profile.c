/* A profile: what a machine of a role is to run. */
#include <stddef.h>
#include <string.h>

#include "src/compile/load.h"
#include "src/syntax/keys.h"

#define WATCHDOG_MIN_MS 5000
#define WATCHDOG_MAX_MS 600000

/* A machine boots by the lines that are good: what is wrong leaves the profile as it was. */
struct profile_reader {
	struct loader *loader;
	struct profile *profile;
	const struct expand_scope *scope;
	int lines[TABLE_KEYS_MAX]; /* of its keys; 0: not given */
};

static bool add_words(struct profile_reader *reader, const struct place *place,
		      const struct words *from, struct words *to)
{
	for (size_t i = 0; i < from->count; i++) {
		if (!words_add(reader->loader->arena, to, from->word[i]))
			return place_wrong(place, "out of memory");
	}
	return true;
}

static bool set_modules(struct profile_reader *reader, const struct place *place,
			const struct words *words, void *field)
{
	for (size_t i = 0; i < words->count; i++) {
		const char *word = words->word[i];
		if (strspn(word, ALPHANUMERIC "_-") != strlen(word) || !*word)
			return place_expected(place, word, "the name of a kernel module");
	}
	return add_words(reader, place, words, field);
}

static bool set_services(struct profile_reader *reader, const struct place *place,
			 const struct words *words, void *field)
{
	for (size_t i = 0; i < words->count; i++) {
		if (!service_name_good(words->word[i]))
			return place_expected(place, words->word[i],
					      "the name of a service: NAME or NAME@INSTANCE");
	}
	reader->profile->services_line = place->line;
	return add_words(reader, place, words, field);
}

/* NAME=VALUE, NAME as sysctl(8) writes it: parts with dots, or with slashes where a part has a dot.
 */
static bool add_sysctl(struct profile_reader *reader, const struct place *place, char *word)
{
	struct profile *profile = reader->profile;
	char *equals = strchr(word, '=');
	size_t length = strspn(word, ALPHANUMERIC "_-./");
	if (!equals || equals == word || length != (size_t)(equals - word) || strstr(word, "..") ||
	    word[0] == '/' || word[0] == '.' || !equals[1])
		return place_expected(place, word, "NAME=VALUE such as fs.leases-enable=0");
	*equals = 0;
	for (size_t i = 0; i < profile->sysctl_count; i++) {
		if (strcmp(profile->sysctl[i].name, word) == 0)
			return place_wrong(place, "found %s a second time, expected once", word);
	}
	struct sysctl_def *grown = arena_grow(reader->loader->arena, profile->sysctl,
					      profile->sysctl_count, sizeof(*grown));
	if (!grown)
		return place_wrong(place, "out of memory");
	profile->sysctl = grown;
	profile->sysctl[profile->sysctl_count++] = (struct sysctl_def){word, equals + 1};
	return true;
}

static bool set_sysctl(struct profile_reader *reader, const struct place *place,
		       const struct words *words, void *field)
{
	(void)field;
	for (size_t i = 0; i < words->count; i++)
		if (!add_sysctl(reader, place, words->word[i]))
			return false;
	return true;
}

static bool set_role(struct profile_reader *reader, const struct place *place,
		     const struct words *words, void *field)
{
	char role[NAME_BYTES];

	(void)reader;
	if (!value_name(place, words->word[0], role))
		return false;
	*(const char **)field = words->word[0];
	return true;
}

/* "30s" or "/dev/watchdog1 30s": the hardware counts in seconds. */
static bool set_watchdog(struct profile_reader *reader, const struct place *place,
			 const struct words *words, void *field)
{
	static const char device[] = "/dev/watchdog0";
	struct watchdog_def def = {.device = device};

	(void)reader;
	if (words->count < 1 || words->count > 2)
		return place_wrong(place, "found %zu words, expected [DEVICE] DURATION",
				   words->count);
	const char *time = words->word[words->count - 1];
	if (words->count == 2) {
		if (strncmp(words->word[0], "/dev/", 5) != 0 || !value_path(place, words->word[0]))
			return place_expected(place, words->word[0], "a device below /dev");
		def.device = words->word[0];
	}
	if (!value_duration(place, time, &def.timeout_ms))
		return false;
	if (def.timeout_ms < WATCHDOG_MIN_MS || def.timeout_ms > WATCHDOG_MAX_MS ||
	    def.timeout_ms % 1000 != 0)
		return place_expected(place, time, "whole seconds, from 5s to 10m");
	*(struct watchdog_def *)field = def;
	return true;
}

static bool set_ends_with(struct profile_reader *reader, const struct place *place,
			  const struct words *words, void *field)
{
	(void)reader;
	if (!service_name_good(words->word[0]))
		return place_expected(place, words->word[0],
				      "the name of a service: NAME or NAME@INSTANCE");
	*(const char **)field = words->word[0];
	return true;
}

#define AT(member) offsetof(struct profile, member)

const struct key profile_keys[] = {
	{"description", "none", "free text that describes the profile", .kind = KIND_TEXT},
	{"role", "any", "role that a node must have in cluster.conf to run this profile",
	 ONE | BARE, .at = AT(role), .profile = set_role},
	{"boot-modules", "none",
	 "kernel modules to load before the config disk is read; repeatable", BARE | REPEATS,
	 .at = AT(boot_modules), .profile = set_modules},
	{"sysctl", "none", "kernel parameters, as `NAME=VALUE` words; repeatable", REPEATS,
	 .profile = set_sysctl},
	{"watchdog", "none",
	 "`[DEVICE] DURATION`: the hardware watchdog resets the machine if the supervisor hangs "
	 "this long",
	 BARE, .at = AT(watchdog), .profile = set_watchdog},
	{"services", "none",
	 "services to run, together with all that they require or want; repeatable", REPEATS,
	 .at = AT(services), .profile = set_services},
	{"on-request", "none", "services that run only after `supervisor start NAME`; repeatable",
	 REPEATS, .at = AT(on_request), .profile = set_services},
	{"shutdown-timeout", "`60s`",
	 "time allowed for all services together to stop; the rest is then killed", 0, KIND_TIME,
	 .at = AT(shutdown_timeout_ms)},
	{"lock-down", "`no`",
	 "`yes`: once all services are up, forbid loading kernel modules and drop unused "
	 "capabilities",
	 0, KIND_BOOL, .at = AT(lock_down)},
	{"ends-with", "none",
	 "main service of a container; when it ends for good, the supervisor exits with its exit "
	 "code",
	 ONE | BARE, .at = AT(ends_with), .profile = set_ends_with},
	{0},
};

static bool set_key(struct profile_reader *reader, const struct line *line,
		    const struct place *place, bool boot_only)
{
	struct loader *loader = reader->loader;
	const struct key *key = key_find(profile_keys, line, place, "", reader->lines);
	struct words raw, words;

	if (!key)
		return false;
	const bool expands = key->kind == KIND_OWN && !(key->flags & BARE);
	void *field = (char *)reader->profile + key->at;
	if (key->kind == KIND_TEXT || (expands && boot_only)) /* a text is for people alone */
		return true;
	if (!words_split(loader->arena, place, line->value, &raw))
		return false;
	if (!expands)
		words = raw;
	else if (!expand_words(loader->arena, loader->scratch, place, reader->scope, &raw, &words))
		return false;
	if ((key->kind != KIND_OWN || key->flags & ONE) && words.count != 1)
		return place_wrong(place, "found %zu words, expected one", words.count);
	return key->profile ? key->profile(reader, place, &words, field)
			    : key_set(key, place, words.word[0], field);
}

bool profile_read(struct loader *loader, struct source_file *file, bool boot_only,
		  struct profile *profile)
{
	size_t before = loader->report->seen;
	struct profile_reader reader = {
		.loader = loader, .profile = profile, .scope = &loader->scope};
	struct lines lines;
	struct line line;

	*profile = (struct profile){0};
	if (!source_file_load(loader, file))
		return false;
	profile->file = file->shown;
	if (!lines_init(&lines, loader->scratch, loader->report, file->shown, file->text,
			file->size))
		return false;
	while (lines_next(&lines, &line)) {
		const struct place place = {loader->report, file->shown, line.number, line.key};
		set_key(&reader, &line, &place, boot_only);
	}
	/* A machine that boots goes by what it does say. */
	return loader->report->seen == before || loader->source->leave_out;
}
