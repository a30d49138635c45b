/* Reads a .htaccess and its sections, and hands each directive to its translator. */
#include "services/sites/import/htaccess.h"

#include <stdlib.h>
#include <string.h>

#include "services/sites/import/htaccess_file.h"
#include "src/syntax/lines.h"

#define BLANKS	      " \t\r\f\v"
#define SECTIONS_MAX  32 /* within each other */
#define PATTERN_BYTES (4u << 20)

/* Those that hosts have. With mod_php5 or mod_php7 it was another PHP than ours. */
#define USUAL_MODULES                                                                            \
	"access_compat alias auth_basic authn_core authn_file authz_core authz_host authz_user " \
	"autoindex deflate dir env expires filter headers mime negotiation php php8 rewrite "    \
	"setenvif ssl version"

static translator refuse, of_password_file;

/* Without a translator it gets a note, unless its text is one of `same`, or that is "*". */
static const struct known {
	const char *names;
	translator *translate;
	const char *same, *why;
} known[] = {
	{"Redirect RedirectPermanent RedirectTemp RedirectMatch", .translate = htaccess_redirect},
	{"RewriteCond", .translate = htaccess_condition},
	{"RewriteRule", .translate = htaccess_rule},
	{"Order", .translate = htaccess_order},
	{"Allow Deny", .translate = htaccess_allow_deny},
	{"Require", .translate = htaccess_require},
	{"Satisfy", .translate = htaccess_satisfy},
	{"AuthUserFile", .translate = of_password_file},
	{"php_value php_flag php_admin_value php_admin_flag", .translate = htaccess_php},
	{"SetHandler AddHandler RemoveHandler ForceType AddType RemoveType",
	 .translate = htaccess_handler},
	{"Options", .translate = htaccess_options},
	{"ExpiresDefault ExpiresByType", .translate = htaccess_expires},
	{"Header", .translate = htaccess_header},
	{"SSLRequire SSLRequireSSL AllowMethods SecRule SecFilter SecFilterSelective",
	 .translate = refuse},
	{"ErrorDocument", .why = "404.html, 403.html and so on at the top of the site are shown"},
	{"AuthType", .same = "Basic", .why = "make a new file of passwords, by htpasswd"},
	{"AuthBasicProvider", .same = "file", .why = "passwords come from a file here"},
	{"DirectoryIndex", .same = "index.php index.html index.htm",
	 .why = "a directory shows its index.php, else its index.html or index.htm"},
	{"SetEnv", .why = "put it into the application's own settings"},
	{"LimitRequestBody", .why = "the key upload does that"},
	{"AcceptPathInfo DirectorySlash ExpiresActive CGIPassAuth", .same = "On"},
	{"AddDefaultCharset", .same = "utf-8"},
	{"AuthName RewriteEngine RewriteBase IndexIgnore IndexOptions ServerSignature",
	 .same = "*"},
	{"AddOutputFilterByType SetOutputFilter", .why = "text is compressed without being asked"},
};

bool htaccess_among(const char *word, const char *list)
{
	const size_t length = strlen(word);

	for (list += strspn(list, BLANKS); *list; list += strspn(list, BLANKS)) {
		const size_t here = strcspn(list, BLANKS);
		if (here == length && strncasecmp(list, word, length) == 0)
			return true;
		list += here;
	}
	return false;
}

const struct directive *htaccess_find(const struct htaccess_file *file, const char *name,
				      const char *word)
{
	for (size_t i = file->dry ? 0 : file->count; i-- > 0;) {
		const struct directive *directive = &file->directive[i];
		if (strcasecmp(directive->name, name) == 0 && directive->words.count > 0 &&
		    (!word || strcasecmp(directive->words.word[0], word) == 0))
			return directive;
	}
	return NULL;
}

static void refuse(struct htaccess_file *file, const struct directive *directive)
{
	htaccess_lose(file, directive, "no key does that");
}

static void of_password_file(struct htaccess_file *file, const struct directive *directive)
{
	htaccess_note(file, directive, "copy that file into the site, as %s" PASSWORD_FILE,
		      file->folder);
}

/* Its words are the first ones of `same`, in that order. */
static bool is_same(const struct known *entry, const struct directive *directive)
{
	const size_t length = strlen(directive->text);

	return entry->same && (strcmp(entry->same, "*") == 0 ||
			       (strncasecmp(entry->same, directive->text, length) == 0 &&
				strchr(" ", entry->same[length])));
}

static void translate(struct htaccess_file *file, const struct directive *directive)
{
	const struct known *entry = known, *end = known + sizeof(known) / sizeof(known[0]);

	while (entry < end && !htaccess_among(directive->name, entry->names))
		entry++;
	if (entry < end && entry->translate &&
	    (directive->words.count > 0 || entry->translate == refuse))
		entry->translate(file, directive);
	else if (entry == end || !is_same(entry, directive))
		htaccess_note(file, directive, "%s",
			      entry < end && entry->why ? entry->why : "no key does that");
}

/* ---- sections */

/* Whether Apache reads a section's lines. UNSURE: that depends on the old host. */
enum activity { ACTIVE, UNSURE, INACTIVE };

struct section {
	const struct directive *head; /* NULL: the file */
	struct scope *scope;
	enum activity activity;
};

/* <IfModule [!]mod_NAME.c>, or NAME_module. */
static enum activity by_module(struct htaccess_file *file, const char *text)
{
	const bool negated = text[0] == '!';
	char *name = TEXT(file, "%s", text + negated), *end = strstr(name, "_module");

	if (end)
		*end = '\0';
	name[strcspn(name, ".")] = '\0';
	if (htaccess_among(strncmp(name, "mod_", 4) == 0 ? name + 4 : name, USUAL_MODULES))
		return negated ? INACTIVE : ACTIVE;
	return negated ? ACTIVE : UNSURE;
}

/* <IfVersion OPERATOR VERSION>, where the version tells 2.2 from 2.4. */
static enum activity by_version(const struct words *words)
{
	if (words->count != 2 || !htaccess_among(words->word[1], "2.3 2.4 2.3.0 2.4.0"))
		return UNSURE;
	if (strcmp(words->word[0], ">=") == 0)
		return ACTIVE;
	return strcmp(words->word[0], "<") == 0 ? INACTIVE : UNSURE;
}

static struct scope *narrower_scope(struct htaccess_file *file, const struct scope *outer,
				    const struct directive *head)
{
	struct scope *scope = htaccess_need(arena_alloc(file->arena, sizeof(*scope)));

	*scope = (struct scope){outer->files, outer->condition, outer->methods, {0}};
	if (htaccess_among(head->name, "<Files <FilesMatch") && !outer->files)
		scope->files = head;
	else if (htaccess_among(head->name, "<Limit <LimitExcept") &&
		 htaccess_among("GET", head->text) == (strcasecmp(head->name, "<Limit") == 0))
		scope->methods = head;
	else
		scope->condition = head;
	return scope;
}

static struct section enter(struct htaccess_file *file, const struct section *outer,
			    const struct directive *head)
{
	struct section section = {head, outer->scope, ACTIVE};
	struct access *access = &outer->scope->access;

	if (outer->activity == INACTIVE)
		section.activity = INACTIVE;
	else if (strcasecmp(head->name, "<IfModule") == 0 && head->words.count == 1)
		section.activity = by_module(file, head->words.word[0]);
	else if (strcasecmp(head->name, "<IfVersion") == 0)
		section.activity = by_version(&head->words);
	else if (strcasecmp(head->name, "<RequireAll") == 0)
		access->require_all = true;
	else if (strcasecmp(head->name, "<RequireNone") == 0)
		access->require_none = true;
	else if (strcasecmp(head->name, "<RequireAny") != 0)
		section.scope = narrower_scope(file, outer->scope, head);
	if (section.activity == UNSURE)
		htaccess_note(
			file, head,
			"that depends on the old host. Only the section's denials were taken");
	if (file->dry && section.activity == INACTIVE)
		section.activity = UNSURE; /* it may have counted on an older Apache */
	if (outer->activity > section.activity)
		section.activity = outer->activity;
	return section;
}

/* Whether the directive guards something. It is tried on copies. */
static bool is_guard(const struct htaccess_file *file, const struct directive *directive,
		     size_t *budget)
{
	struct htaccess site = {.arena = file->arena};
	struct htaccess_file trial = *file;
	struct scope scope = *directive->scope;
	struct directive copy = *directive;

	if (strcasecmp(directive->name, "Allow") == 0)
		return scope.access.allow_first;
	if (htaccess_among(directive->name, "Order Deny Require RewriteCond"))
		return !htaccess_among("granted", directive->text);
	trial.site = &site;
	trial.dry = true;
	trial.guards = false;
	copy.scope = &scope;
	translate(&trial, &copy);
	*budget = trial.budget;
	return trial.guards;
}

static void take(struct htaccess_file *file, const struct section *section,
		 struct directive *directive)
{
	directive->scope = section->scope;
	if (section->activity == ACTIVE ||
	    (section->activity == UNSURE && is_guard(file, directive, &file->budget)))
		translate(file, directive);
	else if (section->activity == UNSURE && strcasecmp(directive->name, "RewriteRule") == 0)
		file->rewriting.conditions = 0;
}

static void leave(struct htaccess_file *file, const struct section *section)
{
	if (section->scope != section[-1].scope)
		htaccess_access_end(file, section->scope);
}

static void go_through(struct htaccess_file *file)
{
	struct scope whole = {0};
	struct section sections[SECTIONS_MAX] = {{.scope = &whole}}, *section = sections;
	const struct directive *wrong = NULL;

	for (size_t i = 0; i < file->count && !wrong; i++) {
		struct directive *directive = &file->directive[i];
		const char *name = directive->name;
		if (name[0] != '<') {
			take(file, section, directive);
		} else if (name[1] != '/' && section < &sections[SECTIONS_MAX - 1]) {
			section[1] = enter(file, section, directive);
			section++;
		} else if (name[1] == '/' && section->head &&
			   strcasecmp(name + 2, section->head->name + 1) == 0) {
			leave(file, section--);
		} else {
			wrong = directive;
		}
	}
	if (wrong)
		htaccess_lose(file, wrong, "it fits no open section. The rest was not read");
	for (; section > sections; section--) {
		htaccess_note(file, section->head, "the section has no end");
		leave(file, section);
	}
	htaccess_access_end(file, &whole);
}

/* ---- the text */

/* One word from *at. A backslash of a pattern stays; it keeps a blank or a quote in the word. */
static char *take_word(struct arena *arena, const char **at)
{
	const char *from = *at;
	const char quote[] = {(char)(*from == '"' || *from == '\'' ? *from++ : '\0'), '\0'};
	const char *ends = *quote ? quote : BLANKS, *end = from;

	while (*end && !strchr(ends, *end))
		end += *end == '\\' && end[1] ? 2 : 1;
	char *word = htaccess_need(arena_alloc(arena, (size_t)(end - from) + 1)), *to = word;
	for (; from < end; from++) {
		if (*quote && *from == '\\' && from[1] == *quote)
			from++;
		*to++ = *from;
	}
	*at = end + (*end != '\0');
	return word;
}

static void trim(char *line, const char *characters)
{
	for (size_t length = strlen(line); length > 0 && strchr(characters, line[length - 1]);)
		line[--length] = '\0';
}

static void add_directive(struct htaccess_file *file, char *line, int number)
{
	struct directive directive = {.number = number};

	line += strspn(line, BLANKS);
	if (!line[0] || line[0] == '#')
		return;
	if (line[0] == '<' && strchr(line, '>'))
		*strrchr(line, '>') = '\0';
	trim(line, BLANKS);
	const size_t length = strcspn(line, BLANKS);
	directive.name = htaccess_need(arena_strndup(file->arena, line, length));
	directive.text = line + length + strspn(line + length, BLANKS);
	/* Apache knows no comment behind a directive, but most directives overlook one. */
	for (const char *at = directive.text; *at && (*at != '#' || directive.words.count < 2);
	     at += strspn(at, BLANKS))
		if (!words_add(file->arena, &directive.words, take_word(file->arena, &at)))
			htaccess_need(NULL);
	file->directive = htaccess_need(
		arena_grow(file->arena, file->directive, file->count, sizeof(directive)));
	file->directive[file->count++] = directive;
}

/* Any encoding will do that has ASCII in it. A backslash at its end ties a line to the next. */
static void read_directives(struct htaccess_file *file, const char *text, size_t size)
{
	char *copy = htaccess_need(arena_strndup(file->arena, text, size));
	char *line = copy, *to = copy;
	int number = 1, first = 1;

	for (const char *at = copy + (strncmp(copy, "\xef\xbb\xbf", 3) == 0 ? 3 : 0); *at; at++) {
		if (at[0] == '\r' && at[1] == '\n')
			continue;
		if (*at != '\n') {
			*to++ = *at;
			continue;
		}
		number++;
		if (to > line && to[-1] == '\\') {
			to--;
			continue;
		}
		*to++ = '\0';
		add_directive(file, line, first);
		line = to;
		first = number;
	}
	*to = '\0';
	add_directive(file, line, first);
}

/* RewriteEngine and RewriteBase count for the whole file, wherever they stand. */
static void prepare_rewriting(struct htaccess_file *file)
{
	const struct directive *engine = htaccess_find(file, "RewriteEngine", NULL);
	const struct directive *base = htaccess_find(file, "RewriteBase", NULL);
	char *path =
		base ? TEXT(file, "%.255s", base->words.word[0]) : TEXT(file, "%s", file->folder);

	trim(path, "/");
	file->rewriting.off = engine && strcasecmp(engine->words.word[0], "off") == 0;
	file->rewriting.base = path;
	if (file->folder_guessed && path[0] == '/') {
		file->folder = path;
		htaccess_note(file, base, "the file was taken as that of the folder %s", path);
	}
}

static bool import(struct htaccess_file *file, const char *text, size_t size)
{
	if (memchr(text, '\0', size)) {
		htaccess_lose(file, NULL, "found a NUL byte, expected text (is it UTF-16?)");
		return false;
	}
	file->budget = PATTERN_BYTES;
	read_directives(file, text, size);
	prepare_rewriting(file);
	go_through(file);
	return true;
}

bool htaccess_is(const char *path)
{
	const char *slash = strrchr(path, '/');

	return strstr(slash ? slash : path, "htaccess") != NULL;
}

bool htaccess_import(struct htaccess *site, const char *name, const char *folder, const char *text,
		     size_t size)
{
	struct htaccess_file file = {.site = site,
				     .arena = site->arena,
				     .name = name,
				     .folder = folder ? folder : "",
				     .folder_guessed = !folder};

	if (*file.folder && htaccess_denies(text, size))
		htaccess_comment(&file, TEXT(&file, "%s denies something:", name));
	return import(&file, text, size);
}

void htaccess_unreadable(struct htaccess *site, const char *name, const char *why)
{
	struct htaccess_file file = {.site = site, .arena = site->arena, .name = name};

	htaccess_lose(&file, NULL, "cannot be read: %s", why);
}

bool htaccess_denies(const char *text, size_t size)
{
	struct arena arena = {0};
	struct htaccess site = {.arena = &arena};
	struct htaccess_file file = {
		.site = &site, .arena = &arena, .name = "", .folder = "", .dry = true};

	import(&file, text, size);
	arena_free(&arena);
	return file.guards;
}
