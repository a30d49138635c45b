/* PHP's settings, handlers and response headers. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/import/htaccess_file.h"
#include "services/web/lighttpd/feature.h"
#include "services/php/versions/php_settings.h"
#include "src/syntax/lines.h"

#define DAY_S	     86400
#define HSTS_MAX     730
#define SETTING_NAME 80

/* The keys are for all of a site. False, with a note, if the directive is not. */
static bool is_for_whole_site(struct htaccess_file *file, const struct directive *directive,
			      const char *line)
{
	const struct scope *scope = directive->scope;

	if (!*file->folder && !scope->files && !scope->condition && !scope->methods)
		return true;
	htaccess_note(file, directive, "%s would be for the whole site", line);
	return false;
}

/* Of lines that are the same up to the first `mark` behind the key, the last one counts. */
static bool set(struct htaccess_file *file, const struct directive *directive, const char *key,
		const char *value, const char *mark)
{
	const char *line = TEXT(file, "%s = %s", key, value);
	const size_t same = strlen(key) + strlen(" = ") + (*mark ? strcspn(value, mark) + 1 : 0);

	return is_for_whole_site(file, directive, line) &&
	       htaccess_say(file, directive, line, same);
}

/* Removes the line of a name that is set again, which may have other quotes than the new one. */
static void forget(struct htaccess_file *file, const char *key, const char *name)
{
	struct words *lines = &file->site->lines;
	const char *plain = TEXT(file, "%s = %s", key, name);
	const char *quoted = TEXT(file, "%s = \"%s", key, name);
	size_t found = lines->count;

	for (size_t i = 0; i < lines->count; i++) {
		if (strncasecmp(lines->word[i], plain, strlen(plain)) != 0 &&
		    strncasecmp(lines->word[i], quoted, strlen(quoted)) != 0)
			continue;
		if (found < lines->count) {
			lines->word[found] = lines->word[i];
			lines->word[--lines->count] = NULL; /* the new one is the last */
			return;
		}
		found = i;
	}
}

void htaccess_php(struct htaccess_file *file, const struct directive *directive)
{
	const struct words *words = &directive->words;
	const char *name = words->word[0], *value = words->word[1], *hint = NULL;

	if (words->count != 2) {
		htaccess_note(file, directive, "expected a name and a value");
	} else if (strcmp(name, "engine") == 0) {
		if (!htaccess_among(value, "on 1 true yes"))
			htaccess_guard_scope(file, directive, "no-php");
		else if (*file->folder || directive->scope->files)
			htaccess_note(file, directive, "no key makes an exception to no-php");
	} else if (strcmp(name, "upload_max_filesize") == 0 || strcmp(name, "memory_limit") == 0) {
		char *size = TEXT(file, "%s", htaccess_quote(file, value));
		for (char *c = size; *c; c++)
			*c = (char)toupper((unsigned char)*c);
		set(file, directive, name[0] == 'u' ? "upload" : "memory", size, "");
	} else if (strcmp(name, "post_max_size") == 0) {
		if (!htaccess_find(file, directive->name, "upload_max_filesize"))
			htaccess_note(file, directive, "it follows from the key upload");
	} else if (value[0] == '/') {
		htaccess_note(file, directive,
			      "that is a path of the old host. Here the site is in /srv/NAME");
	} else if (strlen(name) >= SETTING_NAME || !php_setting_known(name, &hint)) {
		htaccess_note(file, directive, "PHP has no such setting any more");
	} else {
		value = strcasecmp(value, "none") == 0 ? "" : value;
		if (set(file, directive, "php",
			htaccess_quote(file, TEXT(file, "%s=%s", name, value)), "="))
			forget(file, "php", TEXT(file, "%s=", name));
	}
}

/* SetHandler, ForceType, and the Add and Remove of handlers and types. */
void htaccess_handler(struct htaccess_file *file, const struct directive *directive)
{
	const bool removes = strncasecmp(directive->name, "Remove", 6) == 0;
	const bool all_files = htaccess_among(directive->name, "SetHandler ForceType");
	const bool of_php =
		htaccess_among(".php", directive->text) || htaccess_among("php", directive->text);
	const char *first = directive->words.word[0];
	/* A ForceType for some files is mostly about downloads. */
	const bool downloads = strcasecmp(directive->name, "ForceType") == 0 &&
			       directive->scope->files &&
			       !strcasestr(directive->scope->files->text, "ph");

	if (!removes && (strcasestr(first, "php") || strncasecmp(first, "proxy:", 6) == 0))
		htaccess_note(file, directive, "files .php alone are run, by the php image's PHP");
	else if ((all_files && !downloads) || of_php)
		htaccess_guard_scope(file, directive, "no-php");
	else if (strcasestr(directive->name, "Type"))
		htaccess_note(file, directive,
			      "a file's type follows from Debian's list of endings");
	else if (!removes)
		htaccess_note(file, directive, "no handler but PHP runs here");
}

void htaccess_options(struct htaccess_file *file, const struct directive *directive)
{
	static const char *const same =
		"-Indexes -ExecCGI -Includes -IncludesNOEXEC -MultiViews FollowSymLinks "
		"+FollowSymLinks SymLinksIfOwnerMatch +SymLinksIfOwnerMatch";

	for (size_t i = 0; i < directive->words.count; i++)
		if (!htaccess_among(directive->words.word[i], same))
			htaccess_note(
				file, directive,
				"there are no listings, CGI, includes or MultiViews here, and "
				"links within the site are followed");
}

static void say_cache(struct htaccess_file *file, const struct directive *directive)
{
	if (!*file->folder && !directive->scope->condition)
		htaccess_say(file, directive, "cache = 24h", 0);
	htaccess_note(file, directive,
		      "the key cache is one time for all styles, scripts and media, 24h at most");
}

/* "access plus 1 month", "A2592000": most say so for each kind of file. */
void htaccess_expires(struct htaccess_file *file, const struct directive *directive)
{
	const char *text = directive->text;

	if (strstr(text, "text/html") || strstr(text, " 0 ") || strstr(text, "second") ||
	    strstr(text, "minute") || strstr(text, "hour") || strstr(text, "A0"))
		htaccess_note(file, directive, "the key cache has no time for one kind of file");
	else
		say_cache(file, directive);
}

static void say_hsts(struct htaccess_file *file, const struct directive *directive, long seconds)
{
	const long whole = seconds / DAY_S;
	const long days = whole < 1 ? 1 : whole > HSTS_MAX ? HSTS_MAX : whole;

	if (set(file, directive, "hsts", TEXT(file, "%ld", days), "") &&
	    (days * DAY_S != seconds || strchr(directive->text, ';')))
		htaccess_note(file, directive, "hsts is a max-age alone, of 1 to %d whole days",
			      HSTS_MAX);
}

static bool is_set_always(const struct htaccess_file *file, const char *name)
{
	for (size_t i = 0; i < file->always_set.count; i++)
		if (strcasecmp(file->always_set.word[i], name) == 0)
			return true;
	return false;
}

/* `value` NULL: the header is removed. */
static void say_header(struct htaccess_file *file, const struct directive *directive, bool always,
		       char *name, const char *value)
{
	const char *instead = web_header_instead(name, strlen(name));
	const char *text = value ? TEXT(file, "%s: %s", name, value) : TEXT(file, "%s:", name);

	if (instead) {
		htaccess_note(file, directive, "%s", instead);
	} else if (strchr(text, '%')) {
		htaccess_note(file, directive, "header = %s has no variables", text);
	} else if (!always && is_set_always(file, name)) {
		/* Apache keeps those of "always" in a table of their own. */
		if (value)
			htaccess_note(file, directive, "a header has one value here");
	} else if (set(file, directive, "header",
		       strpbrk(text, "#\\") ? htaccess_quote(file, text) : text, ":")) {
		forget(file, "header", TEXT(file, "%s:", name));
		if (always && value && !file->dry &&
		    !words_add(file->arena, &file->always_set, name))
			htaccess_need(NULL);
	}
}

/* [always] set NAME VALUE, or unset NAME. */
void htaccess_header(struct htaccess_file *file, const struct directive *directive)
{
	const struct words *words = &directive->words;
	const size_t skipped = htaccess_among(words->word[0], "always onsuccess");
	const bool always = strcasecmp(words->word[0], "always") == 0;
	char *const *word = words->word + skipped;
	const size_t count = words->count - skipped;
	const bool sets = count >= 3 && htaccess_among(word[0], "set append add merge");
	const char *age = sets ? strstr(word[2], "max-age=") : NULL;
	const long seconds = age ? strtol(age + strlen("max-age="), NULL, 10) : 0;

	if (seconds > 0 && strcasecmp(word[1], "Strict-Transport-Security") == 0) {
		say_hsts(file, directive, seconds);
	} else if (seconds >= DAY_S && strcasecmp(word[1], "Cache-Control") == 0) {
		say_cache(file, directive);
	} else if (count == 2 && strcasecmp(word[0], "unset") == 0) {
		say_header(file, directive, always, word[1], NULL);
	} else if (sets && count == 3) {
		say_header(file, directive, always, word[1], word[2]);
		if (strcasecmp(word[0], "set") != 0)
			htaccess_note(file, directive, "header replaces a value, it adds none");
	} else {
		htaccess_note(file, directive, "pages can send it themselves: header()");
	}
}
