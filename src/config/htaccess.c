#include "src/config/htaccess.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "src/config/lines.h"
#include "src/config/php_settings.h"
#include "src/config/share.h"
#include "src/config/text.h"

#define BLANKS	      " \t"
#define DAY_S	      86400
#define HSTS_MAX      730
#define SETTING_NAME  80
#define PASSWORD_FILE "/.htpasswd" /* of the site, wherever it was */

struct directive {
	const char *name, *text; /* text: all behind the name */
	struct words words;	 /* of the text */
	int number;
};

typedef bool taker(struct htaccess *htaccess, const struct directive *directive);

/* Says that this was not taken over; always false. */
__attribute__((format(printf, 3, 4))) static bool
leave(struct htaccess *htaccess, const struct directive *directive, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	config_report_add(htaccess->left, htaccess->file, directive->number, "%s %.80s: %s",
			  directive->name, directive->text, text);
	return false;
}

/* ---- lines of cluster.conf ---- */

/* One word as cluster.conf has it, in quotes where it needs them. */
static const char *quoted(struct htaccess *htaccess, const char *word)
{
	char *result = arena_alloc(htaccess->arena, 2 * strlen(word) + 3), *to = result;

	if (!result || (*word && !strpbrk(word, " \t#\"'\\")))
		return word;
	*to++ = '"';
	for (; *word; word++) {
		if (strchr("\"\\", *word))
			*to++ = '\\';
		*to++ = *word;
	}
	*to = '"';
	return result;
}

/* A line of a key that repeats. Files for several versions of Apache say all twice. */
static bool say(struct htaccess *htaccess, const char *key, const char *value)
{
	char *line = arena_printf(htaccess->arena, "%s = %s", key, value);

	for (size_t i = 0; line && i < htaccess->lines.count; i++)
		if (strcmp(htaccess->lines.word[i], line) == 0)
			return true;
	return words_add(htaccess->arena, &htaccess->lines, line);
}

/* Of a key that may be there once: the last line counts. */
static bool say_once(struct htaccess *htaccess, const char *key, const char *value)
{
	const size_t length = strlen(key);

	for (size_t i = 0; i < htaccess->lines.count; i++) {
		char **line = &htaccess->lines.word[i];
		char *now = strncmp(*line, key, length) == 0 && (*line)[length] == ' '
				    ? arena_printf(htaccess->arena, "%s = %s", key, value)
				    : NULL;
		if (now) {
			*line = now;
			return true;
		}
	}
	return say(htaccess, key, value);
}

static bool say_redirect(struct htaccess *htaccess, const char *from, const char *to, bool for_ever)
{
	char *value = arena_printf(htaccess->arena, "%s %s%s", quoted(htaccess, from),
				   quoted(htaccess, to), for_ever ? "" : " 302");

	return value && say(htaccess, "redirect", value);
}

/* ---- patterns ---- */

/*
 * The text that a regular expression stands for, from its beginning on; NULL: for more than one.
 * *open: anything may follow. People write "." for itself.
 */
static char *plain_pattern(struct htaccess *htaccess, const char *pattern, bool *open)
{
	char *text = arena_alloc(htaccess->arena, strlen(pattern) + 1), *to = text;

	*open = true;
	if (!text || *pattern++ != '^')
		return NULL;
	for (; *pattern; pattern++) {
		if (strcmp(pattern, "$") == 0 || strcmp(pattern, "/?$") == 0) {
			*open = false;
			return text;
		}
		if (strcmp(pattern, "(.*)$") == 0 || strcmp(pattern, "(.*)") == 0 ||
		    strcmp(pattern, ".*$") == 0 || strcmp(pattern, ".*") == 0)
			return text;
		if (*pattern == '\\' && pattern[1] && !isalnum((unsigned char)pattern[1]))
			pattern++;
		else if (strchr("[](){}*+?|^$\\", *pattern))
			return NULL;
		*to++ = *pattern;
	}
	return text;
}

static bool has_flag(const struct words *words, const char *flag)
{
	const char *at = words->count > 2 ? words->word[2] : "";
	const size_t length = strlen(flag);

	while (at += strspn(at, "[], \t"), *at) {
		if (strncasecmp(at, flag, length) == 0 && strchr(",] \t", at[length]))
			return true;
		at += strcspn(at, "], \t");
	}
	return false;
}

static bool is_web_address(const char *text)
{
	return strncasecmp(text, "http://", 7) == 0 || strncasecmp(text, "https://", 8) == 0;
}

/* ---- redirects ---- */

/* `open`: what follows the old path follows the new one. */
static bool redirect(struct htaccess *htaccess, const struct directive *directive, const char *from,
		     const char *to, bool open, bool for_ever)
{
	const char *star = open ? "*" : "";

	if (!is_web_address(to) && to[0] != '/')
		to = arena_printf(htaccess->arena, "/%s", to);
	from = arena_printf(htaccess->arena, "%s%s%s", from[0] == '/' ? "" : "/", from, star);
	if (!from || !to || strpbrk(from, " \"\\#") || strpbrk(to, "$ \"\\") || strstr(to, "%{"))
		return leave(htaccess, directive, "the site's own pages have to do that");
	to = arena_printf(htaccess->arena, "%s%s", to, star);
	return to && say_redirect(htaccess, from, to, for_ever);
}

/* Redirect [STATUS] /OLD NEW: what is below /OLD goes to the same place below NEW. */
static bool take_redirect(struct htaccess *htaccess, const struct directive *directive)
{
	const struct words *words = &directive->words;
	const char *status = words->count > 2 ? words->word[0] : "302";
	const bool for_ever = strcmp(status, "301") == 0 || strcasecmp(status, "permanent") == 0 ||
			      strcasecmp(directive->name, "RedirectPermanent") == 0;

	if (words->count < 2 || words->word[words->count - 2][0] != '/')
		return leave(htaccess, directive, "expected an old path and a new address");
	const char *from = words->word[words->count - 2], *to = words->word[words->count - 1];
	const char *last = strrchr(from, '/');
	const size_t length = strlen(to);

	if (from[1] && !redirect(htaccess, directive, from, to, false, for_ever))
		return false;
	if (strchr(last, '.')) /* a file */
		return true;
	from = last[1] ? arena_printf(htaccess->arena, "%s/", from) : from;
	to = arena_printf(htaccess->arena, "%s%s", to,
			  length > 0 && to[length - 1] == '/' ? "" : "/");
	return from && to && redirect(htaccess, directive, from, to, true, for_ever);
}

/* ---- rewriting ---- */

static bool take_condition(struct htaccess *htaccess, const struct directive *directive)
{
	const struct words *words = &directive->words;

	/* One that lacks its pattern is one all the same: the rule is not for everybody. */
	return words_add(htaccess->arena, &htaccess->conditions, words->word[0]) &&
	       words_add(htaccess->arena, &htaccess->conditions, words->word[words->count > 1]);
}

/* The pattern for what a condition looks at; NULL: none does. */
static const char *condition(const struct words *conditions, const char *about)
{
	for (size_t i = 0; i + 1 < conditions->count; i += 2)
		if (strstr(conditions->word[i], about))
			return conditions->word[i + 1];
	return NULL;
}

/* A file, or a directory and all in it. */
static bool say_closed(struct htaccess *htaccess, const char *path)
{
	size_t length = strlen(path);

	while (length > 0 && path[length - 1] == '/')
		length--;
	path = arena_printf(htaccess->arena, "/%.*s", (int)length, path);
	return path && say(htaccess, "closed", quoted(htaccess, path));
}

/* Visitors of one host name are sent to another one. */
static bool take_host(struct htaccess *htaccess, const struct directive *directive,
		      const char *pattern, const char *to, bool for_ever)
{
	const char *host = strstr(to, "//") ? strstr(to, "//") + 2 : "";
	const char *name = arena_strndup(htaccess->arena, host, strcspn(host, "/"));
	bool open;

	if (!name || !*name || strpbrk(name, "%$"))
		return leave(htaccess, directive,
			     "redirect = OTHER NAME does that, where NAME is the share's");
	if (pattern[0] == '!' && strncmp(name, "www.", 4) == 0)
		return say_redirect(htaccess, name + 4, name, for_ever);
	const char *old = plain_pattern(htaccess, pattern, &open);
	if (!old || open || !strchr(old, '.'))
		return leave(htaccess, directive, "redirect = OTHER %s does that", name);
	return say_redirect(htaccess, old, name, for_ever);
}

/* index.php, /index.php/$1 and so on, which finds the address where the visitor's browser left it.
 */
static bool is_front_controller(const char *to)
{
	to += to[0] == '/';
	return strncmp(to, "index.php", 9) == 0 &&
	       (!to[9] || to[9] == '/' || strncmp(to + 9, "?/", 2) == 0);
}

static bool take_rule(struct htaccess *htaccess, const struct directive *directive)
{
	const struct words *words = &directive->words, conditions = htaccess->conditions;
	const char *to = words->count > 1 ? words->word[1] : "-";
	const char *host = condition(&conditions, "HTTP_HOST");
	const bool for_ever = has_flag(words, "R=301") || has_flag(words, "R=permanent") ||
			      has_flag(words, "R=308");
	bool open, done = false;

	htaccess->conditions = (struct words){0};
	if (strcmp(to, "-") == 0 && !has_flag(words, "F") && !has_flag(words, "G"))
		return true;
	if (is_front_controller(to))
		return say_once(htaccess, "rewrite", "front-controller");
	if (strncasecmp(to, "https://", 8) == 0 &&
	    (condition(&conditions, "HTTPS") || condition(&conditions, "SERVER_PORT") ||
	     condition(&conditions, "REQUEST_SCHEME") || condition(&conditions, "Forwarded-Proto")))
		done = say_once(htaccess, "https", "redirect");
	if (host && is_web_address(to))
		return take_host(htaccess, directive, host, to, for_ever);
	if (done)
		return true;
	const char *from = plain_pattern(htaccess, words->word[0], &open);
	const size_t length = strlen(to);
	const bool follows = length > 2 && strcmp(to + length - 2, "$1") == 0;
	if (!from || conditions.count > 0 || (follows && !open))
		return leave(htaccess, directive, "the site's own pages have to do that");
	if (strcmp(to, "-") == 0)
		return say_closed(htaccess, from);
	if (!for_ever && !has_flag(words, "R") && !has_flag(words, "R=302") &&
	    !has_flag(words, "R=307") && !has_flag(words, "R=temp"))
		return leave(htaccess, directive,
			     "only what is no file can lead to a page: "
			     "rewrite = front-controller");
	to = arena_strndup(htaccess->arena, to, length - (follows ? 2 : 0));
	return to && redirect(htaccess, directive, from, to, follows, for_ever);
}

/* ---- who may see what ---- */

/* Also: with a password. */
static bool take_denial(struct htaccess *htaccess, const struct directive *directive)
{
	const char *files = htaccess->files, *what = directive->text;
	const bool password = strcasecmp(what, "valid-user") == 0;

	if (strcasecmp(what, "all granted") == 0)
		return true;
	if (!password && strcasecmp(what, "all denied") != 0 && strcasecmp(what, "from all") != 0)
		return leave(htaccess, directive,
			     "a part of a site can be closed, or open to all whom a file names: "
			     "closed = /PATH, password = /PATH " PASSWORD_FILE);
	if (!files && password)
		return say(htaccess, "password", "/ " PASSWORD_FILE);
	if (!files)
		return leave(htaccess, directive,
			     "closed = /DIRECTORY does that, with the "
			     "directory that this file lies in");
	if (files[0] == '.' || strncmp(files, "^\\.", 3) == 0)
		return true; /* no visitor gets these */
	if (strpbrk(files, "*?[]()|\\^$"))
		return leave(htaccess, directive, "%s does that, for each of %.60s",
			     password ? "password = /PATH " PASSWORD_FILE : "closed = /PATH",
			     files);
	if (!password)
		return say_closed(htaccess, files);
	files = arena_printf(htaccess->arena, "/%s", files);
	return files &&
	       say(htaccess, "password",
		   arena_printf(htaccess->arena, "%s " PASSWORD_FILE, quoted(htaccess, files)));
}

static bool take_kind(struct htaccess *htaccess, const struct directive *directive)
{
	return strcasecmp(directive->text, "Basic") == 0 ||
	       leave(htaccess, directive, "make a new file of passwords, by htpasswd");
}

/* ---- PHP ---- */

/* Sizes as ours: 64M. */
static bool take_size(struct htaccess *htaccess, const struct directive *directive, const char *key,
		      const char *value)
{
	const size_t digits = strspn(value, "0123456789");

	if (digits == 0 || !value[digits] || !strchr("mMgG", value[digits]) || value[digits + 1])
		return leave(htaccess, directive, "write it as %s = 128M", key);
	return say_once(htaccess, key,
			arena_printf(htaccess->arena, "%.*s%c", (int)digits, value,
				     toupper((unsigned char)value[digits])));
}

static bool take_php(struct htaccess *htaccess, const struct directive *directive)
{
	const struct words *words = &directive->words;
	const char *name = words->word[0], *hint = NULL;

	if (words->count != 2)
		return leave(htaccess, directive, "expected a name and a value");
	const char *value = words->word[1];
	if (strcmp(name, "upload_max_filesize") == 0)
		return take_size(htaccess, directive, "upload", value);
	if (strcmp(name, "memory_limit") == 0)
		return take_size(htaccess, directive, "memory", value);
	if (strcmp(name, "post_max_size") == 0) /* follows from `upload` */
		return true;
	if (value[0] == '/')
		return leave(htaccess, directive,
			     "that is a path of the old host. Here the site lies in /srv/NAME, "
			     "with the share's name");
	if (strlen(name) >= SETTING_NAME || !php_setting_known(name, &hint))
		return leave(htaccess, directive, "PHP has no such setting any more");
	value = arena_printf(htaccess->arena, "%s=%s", name, value);
	return value && say(htaccess, "php", quoted(htaccess, value));
}

/* AddHandler application/x-httpd-php74 .php */
static bool take_handler(struct htaccess *htaccess, const struct directive *directive)
{
	return !strcasestr(directive->text, "php") ||
	       leave(htaccess, directive, "files .php alone are run, by the php image's PHP");
}

static bool take_index(struct htaccess *htaccess, const struct directive *directive)
{
	return strncmp(directive->text, "index.php", 9) == 0 ||
	       strncmp(directive->text, "index.html", 10) == 0 ||
	       leave(htaccess, directive, "a directory shows its index.php, else its index.html");
}

/* ---- headers ---- */

/* "access plus 1 month", "A2592000": most say so for each kind of file. */
static bool take_age(struct htaccess *htaccess, const struct directive *directive)
{
	if (strstr(directive->text, "text/html") || strstr(directive->text, " 0 ") ||
	    strstr(directive->text, "second") || strstr(directive->text, "minute"))
		return true;
	return say_once(htaccess, "cache", "24h");
}

/* [always] set NAME VALUE, or unset NAME. */
static bool say_header(struct htaccess *htaccess, const struct directive *directive)
{
	const struct words *words = &directive->words;
	char *const *word = words->word + (strcasecmp(words->word[0], "always") == 0 ||
					   strcasecmp(words->word[0], "onsuccess") == 0);
	const size_t count = words->count - (size_t)(word - words->word);
	const bool unset = count == 2 && strcasecmp(word[0], "unset") == 0;

	if (!unset &&
	    (count != 3 || (strcasecmp(word[0], "set") != 0 && strcasecmp(word[0], "append") != 0 &&
			    strcasecmp(word[0], "add") != 0)))
		return leave(htaccess, directive, "pages can send it themselves: header()");
	const char *instead = share_header_instead(word[1], strlen(word[1]));
	if (instead)
		return leave(htaccess, directive, "%s", instead);
	const char *text = arena_printf(htaccess->arena, unset ? "%s:" : "%s: %s", word[1],
					unset ? "" : word[2]);
	if (htaccess->files || (text && strchr(text, '%')))
		return leave(htaccess, directive, "header = %s is for all answers alike", text);
	return text &&
	       say(htaccess, "header", strpbrk(text, "#\\") ? quoted(htaccess, text) : text);
}

static bool take_header(struct htaccess *htaccess, const struct directive *directive)
{
	const char *age = strstr(directive->text, "max-age=");
	const long seconds = age ? strtol(age + strlen("max-age="), NULL, 10) : 0;
	char days[24];

	if (seconds > 0 && strcasestr(directive->text, "Strict-Transport-Security")) {
		const long whole = seconds / DAY_S;
		snprintf(days, sizeof(days), "%ld",
			 whole < 1	    ? 1
			 : whole > HSTS_MAX ? HSTS_MAX
					    : whole);
		return say_once(htaccess, "hsts", days);
	}
	if (seconds >= DAY_S && strcasestr(directive->text, "Cache-Control"))
		return say_once(htaccess, "cache", "24h");
	return say_header(htaccess, directive);
}

/* ---- the table ---- */

/* `take` NULL: left out with the reason, or, without one, so on every site. */
static const struct {
	const char *name;
	taker *take;
	const char *why;
} known[] = {
	{"Redirect", take_redirect, NULL},
	{"RedirectPermanent", take_redirect, NULL},
	{"RewriteCond", take_condition, NULL},
	{"RewriteRule", take_rule, NULL},
	{"Require", take_denial, NULL},
	{"Deny", take_denial, NULL},
	{"php_value", take_php, NULL},
	{"php_flag", take_php, NULL},
	{"ExpiresDefault", take_age, NULL},
	{"ExpiresByType", take_age, NULL},
	{"Header", take_header, NULL},
	{"RedirectMatch", NULL, "redirect = /OLD/* /NEW/* may do that"},
	{"ErrorDocument", NULL, "404.html, 403.html and so on at the top of the site are shown"},
	{"AuthType", take_kind, NULL},
	{"AuthUserFile", NULL, "copy that file into the site, as " PASSWORD_FILE},
	{"AddHandler", take_handler, NULL},
	{"SetHandler", take_handler, NULL},
	{"AddType", take_handler, NULL},
	{"DirectoryIndex", take_index, NULL},
	{"SetEnv", NULL, "put it into the application's own settings"},
	{"AuthName", NULL, NULL},
	{"AuthGroupFile", NULL, NULL},
	{"RewriteEngine", NULL, NULL},
	{"RewriteBase", NULL, NULL},
	{"RewriteOptions", NULL, NULL},
	{"Options", NULL, NULL},
	{"IndexIgnore", NULL, NULL},
	{"AcceptPathInfo", NULL, NULL},
	{"Order", NULL, NULL},
	{"Allow", NULL, NULL},
	{"Satisfy", NULL, NULL},
	{"AddCharset", NULL, NULL},
	{"AddDefaultCharset", NULL, NULL},
	{"AddEncoding", NULL, NULL},
	{"AddOutputFilterByType", NULL, NULL},
	{"SetOutputFilter", NULL, NULL},
	{"SetEnvIf", NULL, NULL},
	{"SetEnvIfNoCase", NULL, NULL},
	{"BrowserMatch", NULL, NULL},
	{"ExpiresActive", NULL, NULL},
	{"FileETag", NULL, NULL},
	{"ServerSignature", NULL, NULL},
	{"LimitRequestBody", NULL, NULL},
};

static void take(struct htaccess *htaccess, const struct directive *directive)
{
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		if (strcasecmp(known[i].name, directive->name) != 0)
			continue;
		if (known[i].take && directive->words.count > 0)
			known[i].take(htaccess, directive);
		else if (known[i].why)
			leave(htaccess, directive, "%s", known[i].why);
		return;
	}
	leave(htaccess, directive, "no key does that");
}

/* ---- the file ---- */

/* One word from *at. In quotes only these can be escaped; a backslash of a pattern stays. */
static char *take_word(struct arena *arena, const char **at)
{
	const char *from = *at;
	const char quote = *from == '"' || *from == '\'' ? *from++ : '\0';
	const char *end = from;

	while (*end && (quote ? *end != quote : !strchr(BLANKS, *end)))
		end += quote && *end == '\\' && end[1] == quote ? 2 : 1;
	char *word = arena_alloc(arena, (size_t)(end - from) + 1), *to = word;
	for (; word && from < end; from++) {
		if (quote && *from == '\\' && from[1] == quote)
			from++;
		*to++ = *from;
	}
	*at = end + (quote && *end);
	return word;
}

static bool split(struct arena *arena, const char *text, struct words *words)
{
	for (text += strspn(text, BLANKS); *text; text += strspn(text, BLANKS))
		if (!words_add(arena, words, take_word(arena, &text)))
			return false;
	return true;
}

/* <Files NAME>, <Files ~ PATTERN>, <FilesMatch PATTERN>. Others only say when their lines count. */
static void enter(struct htaccess *htaccess, char *line)
{
	struct words words = {0};

	line[strcspn(line, ">")] = '\0';
	if (strncasecmp(line, "</Files", 7) == 0)
		htaccess->files = NULL;
	else if (strncasecmp(line, "<Files", 6) == 0 && split(htaccess->arena, line, &words) &&
		 words.count > 1)
		htaccess->files = words.word[words.count - 1];
}

/* The next line with what `\` ties to it; NULL at the end. */
static char *next_line(struct arena *arena, const char **at, int *number)
{
	char *line = NULL;

	for (bool more = true; more && **at; ++*number) {
		size_t length = strcspn(*at, "\n");
		const char *from = *at;
		*at += length + (from[length] == '\n');
		more = length > 0 && from[length - 1] == '\\';
		line = arena_printf(arena, "%s%.*s", line ? line : "", (int)(length - more), from);
		if (!line)
			return NULL;
	}
	return line;
}

bool htaccess_is(const char *path)
{
	const char *slash = strrchr(path, '/');

	return strstr(slash ? slash : path, "htaccess") != NULL;
}

bool htaccess_import(struct htaccess *htaccess, const char *text, size_t size, FILE *out)
{
	struct arena *arena = htaccess->arena;
	const char *plain = text_plain(arena, htaccess->left, htaccess->file, text, &size),
		   *at = plain ? arena_strndup(arena, plain, size) : NULL;
	int next = 1, number = 1;

	for (char *line; at && (line = next_line(arena, &at, &next)); number = next) {
		line += strspn(line, BLANKS);
		const size_t length = strcspn(line, BLANKS);
		struct directive directive = {.number = number};
		if (line[0] == '<')
			enter(htaccess, line);
		if (strchr("#<", line[0])) /* an empty line, too */
			continue;
		directive.name = arena_strndup(arena, line, length);
		directive.text = line + length + strspn(line + length, BLANKS);
		if (directive.name && split(arena, directive.text, &directive.words))
			take(htaccess, &directive);
	}
	for (size_t i = 0; i < htaccess->lines.count; i++)
		fprintf(out, "%s\n", htaccess->lines.word[i]);
	return at != NULL;
}

bool htaccess_denies(const char *text, size_t size)
{
	static const char *const signs[] = {"deny", "denied", "require ", "[F",	  ",F",
					    "[G",   "=40",    " 40",	  "gone", "engine off"};
	char *copy = strndup(text, size);
	bool denies = !copy || strlen(copy) != size;

	for (size_t i = 0; !denies && i < sizeof(signs) / sizeof(signs[0]); i++)
		denies = strcasestr(copy, signs[i]) != NULL;
	free(copy);
	return denies;
}
