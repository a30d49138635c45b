/* Who may have what: mod_authz_core and mod_access_compat, and the guards that all denials become. */
#include <ctype.h>
#include <string.h>

#include "services/sites/import/htaccess_file.h"

enum verdict { OPEN, PARTLY, PASSWORD, DENIED }; /* PARTLY: it depends on the client */

static bool ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

bool htaccess_paths(struct htaccess_file *file, const char *prefix, const char *regex,
		    struct globs *out)
{
	size_t kept = 0;

	if (!globs_of_regex(file->arena, &file->budget, regex, out))
		return false;
	for (size_t i = 0; i < out->count; i++) {
		struct glob glob = out->glob[i];
		const bool open = !*prefix && strncmp(glob.text, "**", 2) == 0;
		glob.text = TEXT(file, "%s%s", open ? "/" : prefix, glob.text);
		glob.text += !*prefix && strncmp(glob.text, "*/", 2) == 0;
		if (glob.text[0] == '/' && !strstr(glob.text, "//"))
			out->glob[kept++] = glob;
	}
	out->count = kept;
	return true;
}

/* Whether no site serves these paths: they have a name that begins with a dot. */
static bool is_always_closed(const char *glob, bool spares_well_known)
{
	for (const char *at = glob; (at = strstr(at, "/.")) != NULL; at++) {
		char name[sizeof("/.well-known")] = "";
		const size_t length = 1 + strcspn(at + 1, "/*");
		if (length == sizeof(name) - 1 && strncmp(at, "/.well-known", length) == 0)
			continue;
		if (spares_well_known || length >= sizeof(name))
			return true;
		memcpy(name, at, length);
		if (strncmp(name, "/.well-known", at[length] == '*' ? length : sizeof(name)) != 0)
			return true;
	}
	return false;
}

/* As short as the key takes it: a pattern closes what is below, and a name is at any depth. */
static const char *shortest(struct htaccess_file *file, const char *glob)
{
	char *text = TEXT(file, "%s", glob);
	size_t length = strlen(text);

	if (ends_with(text, "**"))
		text[--length] = '\0';
	if (ends_with(text, "/*"))
		text[--length] = '\0';
	if (length > 1 && text[length - 1] == '/')
		text[--length] = '\0';
	if (strcmp(text, "/**") == 0)
		return "/";
	if (strncmp(text, "/**", 3) != 0)
		return text;
	const char *name = text + (text[3] == '/' ? 4 : 2);
	return strchr(name, '/') || strstr(name, "**") ? text : name;
}

/* Whether the key would also close a folder's content that Apache serves. A name with a dot is
 * taken for a file's. */
static bool closes_below(struct htaccess_file *file, const struct globs *paths, const char *glob)
{
	if (ends_with(glob, "**") || ends_with(glob, "/**/*") || strchr(strrchr(glob, '/'), '.'))
		return false;
	const char *below = TEXT(file, "%s%s**", glob, ends_with(glob, "/") ? "" : "/");
	for (size_t i = 0; i < paths->count; i++)
		if (strcmp(paths->glob[i].text, below) == 0)
			return false;
	return true;
}

bool htaccess_always_closed(const struct globs *paths)
{
	for (size_t i = 0; i < paths->count; i++)
		if (!is_always_closed(paths->glob[i].text, true))
			return false;
	return true;
}

static void guard_one(struct htaccess_file *file, const struct directive *directive,
		      const char *key, const struct globs *paths, const struct glob *glob)
{
	const char *pattern = shortest(file, glob->text);
	const char *line = TEXT(file, "%s = %s", key, htaccess_quote(file, pattern));

	if (glob->wider) {
		htaccess_lose(file, directive, "no pattern is the same; %s covers it, and more",
			      line);
		return;
	}
	const char *why = htaccess_add(file, line, 0);
	if (why)
		htaccess_lose(file, directive, "%s", why);
	else if (closes_below(file, paths, glob->text))
		htaccess_note(file, directive, "%s also covers all in a folder of that name", line);
	else if (file->folder_guessed && strcmp(pattern, "/") == 0)
		htaccess_note(
			file, directive,
			"%s is for the whole site. If this file is of a subfolder, import the "
			"site's directory",
			line);
}

void htaccess_guard(struct htaccess_file *file, const struct directive *directive, const char *key,
		    const struct globs *paths)
{
	bool loose_dot = false;

	file->guards = true;
	if (paths->count == 0)
		htaccess_note(file, directive, "no request matches it");
	for (size_t i = 0; !file->dry && i < paths->count; i++) {
		const struct glob *glob = &paths->glob[i];
		loose_dot |= glob->loose_dot;
		if (!is_always_closed(glob->text, paths->spares_well_known))
			guard_one(file, directive, key, paths, glob);
	}
	if (loose_dot)
		htaccess_lose(file, directive,
			      "its dot matches any character, and was taken as a dot. Write \\. "
			      "if that is meant");
}

/* The regular expression for a name with the wildcards of fnmatch(3). */
static const char *regex_of_wildcards(struct htaccess_file *file, const char *name)
{
	char *regex = htaccess_need(arena_alloc(file->arena, 4 * strlen(name) + 3)), *to = regex;
	bool in_class = false;

	*to++ = '^';
	for (; *name; name++) {
		if (in_class || *name == '[') {
			*to++ = (char)(in_class && name[-1] == '[' && *name == '!' ? '^' : *name);
			in_class = *name != ']';
		} else if (*name == '*' || *name == '?') {
			to = stpcpy(to, *name == '*' ? ".*" : "[^/]");
		} else {
			name += *name == '\\' && name[1];
			if (!isalnum((unsigned char)*name))
				*to++ = '\\';
			*to++ = *name;
		}
	}
	*to = '$';
	return regex;
}

/* The names that <Files NAME>, <Files ~ REGEX> or <FilesMatch REGEX> is about. */
static bool names_of_files(struct htaccess_file *file, const struct directive *files,
			   struct globs *out)
{
	const struct words *words = &files->words;
	const bool tilde = words->count == 2 && strcmp(words->word[0], "~") == 0;
	size_t kept = 0;

	if ((words->count != 1 && !tilde) || strlen(files->text) > file->budget)
		return false;
	file->budget -= strlen(files->text);
	const char *regex = tilde || strcasecmp(files->name, "<FilesMatch") == 0
				    ? words->word[tilde]
				    : regex_of_wildcards(file, words->word[0]);
	if (!globs_of_regex(file->arena, &file->budget, regex, out))
		return false;
	for (size_t i = 0; i < out->count; i++) {
		char *name = TEXT(file, "%s", out->glob[i].text);
		for (char *stars = name; (stars = strstr(stars, "**")) != NULL;)
			memmove(stars, stars + 1, strlen(stars));
		out->glob[i].text = name;
		if (!strchr(name, '/'))
			out->glob[kept++] = out->glob[i];
	}
	out->count = kept;
	out->spares_well_known = true; /* the names of the files in it have no dot in front */
	return true;
}

static void lose_to_condition(struct htaccess_file *file, const struct directive *directive)
{
	const struct directive *condition = directive->scope->condition;

	htaccess_lose(file, directive, "no key depends on %s> (line %d)", condition->name,
		      condition->number);
}

void htaccess_guard_scope(struct htaccess_file *file, const struct directive *directive,
			  const char *key)
{
	const struct scope *scope = directive->scope;
	struct globs paths = {.glob = {{.text = "*"}}, .count = 1};

	if (scope->condition) {
		lose_to_condition(file, directive);
		return;
	}
	if (scope->files && !names_of_files(file, scope->files, &paths)) {
		htaccess_lose(file, scope->files, "write it as patterns of %s", key);
		return;
	}
	for (size_t i = 0; i < paths.count; i++) {
		paths.glob[i].wider |= !*paths.glob[i].text; /* the addresses of folders */
		paths.glob[i].text = TEXT(file, "%s/**/%s", file->folder, paths.glob[i].text);
		if (ends_with(paths.glob[i].text, "/**/*"))
			paths.glob[i].text = TEXT(file, "%s/**", file->folder);
	}
	htaccess_guard(file, scope->files ? scope->files : directive, key, &paths);
}

static struct access *access_of(const struct directive *directive)
{
	directive->scope->access.last = directive;
	return &directive->scope->access;
}

void htaccess_order(struct htaccess_file *file, const struct directive *directive)
{
	(void)file;
	access_of(directive)->allow_first = strncasecmp(directive->words.word[0], "deny", 4) != 0;
}

void htaccess_allow_deny(struct htaccess_file *file, const struct directive *directive)
{
	struct access *access = access_of(directive);
	bool all = false;

	(void)file;
	for (size_t i = 1; i < directive->words.count; i++)
		all |= strcasecmp(directive->words.word[i], "all") == 0;
	if (strcasecmp(directive->name, "Allow") == 0)
		*(all ? &access->allow_all : &access->allow_some) = true;
	else
		*(all ? &access->deny_all : &access->deny_some) = true;
}

void htaccess_require(struct htaccess_file *file, const struct directive *directive)
{
	struct access *access = access_of(directive);
	char *const *word = directive->words.word;
	const bool all = directive->words.count == 2 && strcasecmp(word[0], "all") == 0;

	(void)file;
	if (all && strcasecmp(word[1], "granted") == 0)
		access->granted = true;
	else if (all && strcasecmp(word[1], "denied") == 0)
		access->denied = true;
	else if (strcasecmp(word[0], "valid-user") == 0)
		access->valid_user = true;
	else
		access->other_require = true;
}

void htaccess_satisfy(struct htaccess_file *file, const struct directive *directive)
{
	(void)file;
	access_of(directive)->satisfy_any = strcasecmp(directive->words.word[0], "any") == 0;
}

static enum verdict by_order(const struct access *access)
{
	if (access->allow_first) {
		if (access->deny_all || (!access->allow_all && !access->allow_some))
			return DENIED;
		return access->allow_all && !access->deny_some ? OPEN : PARTLY;
	}
	if (access->allow_all || (!access->deny_all && !access->deny_some))
		return OPEN;
	return access->deny_all && !access->allow_some ? DENIED : PARTLY;
}

/* One Require that holds is enough, but for those in <RequireAll> and <RequireNone>. */
static enum verdict by_require(const struct access *access)
{
	const int kinds =
		access->granted + access->denied + access->valid_user + access->other_require;

	if (access->require_none || (access->require_all && kinds > 1))
		return PARTLY;
	if (access->granted || kinds == 0)
		return OPEN;
	return access->valid_user ? PASSWORD : access->other_require ? PARTLY : DENIED;
}

static void say_password(struct htaccess_file *file, const struct directive *directive,
			 const char *path)
{
	const char *key = TEXT(file, "password = %s ", htaccess_quote(file, *path ? path : "/"));
	const char *users = htaccess_quote(file, TEXT(file, "%s" PASSWORD_FILE, file->folder));
	const char *why = htaccess_add(file, TEXT(file, "%s%s", key, users), 0);

	file->guards = true;
	if (why)
		htaccess_lose(file, directive, "%s", why);
}

static void ask_for_password(struct htaccess_file *file, const struct directive *directive)
{
	const struct directive *files = directive->scope->files;
	struct globs names;

	if (directive->scope->condition) {
		lose_to_condition(file, directive);
		return;
	}
	if (!files) {
		say_password(file, directive, file->folder);
		return;
	}
	if (!names_of_files(file, files, &names))
		names.count = 0;
	for (size_t i = 0; i < names.count; i++)
		if (*names.glob[i].text && !strchr(names.glob[i].text, '*'))
			say_password(file, files,
				     TEXT(file, "%s/%s", file->folder, names.glob[i].text));
	htaccess_lose(file, files,
		      "password takes paths, no names at any depth: each such file needs a line "
		      "password = /PATH " PASSWORD_FILE);
}

/* An exception matters where something around it may be guarded. */
static bool may_be_exception(const struct htaccess_file *file, const struct scope *scope)
{
	const struct access *access = &scope->access;

	return (access->granted || access->allow_all || access->satisfy_any) &&
	       (scope->files || scope->condition || scope->methods || *file->folder);
}

void htaccess_access_end(struct htaccess_file *file, const struct scope *scope)
{
	const struct access *access = &scope->access;
	const enum verdict order = by_order(access), require = by_require(access);
	const struct directive *last = access->last;

	if (!last)
		return;
	/* With "Satisfy any" one of the two is enough. What is left of that is stricter here. */
	if (order == OPEN && (require == OPEN || access->satisfy_any)) {
		if (may_be_exception(file, scope))
			htaccess_note(file, last,
				      "no key makes an exception to closed or password");
		return;
	}
	const bool either = access->satisfy_any && require == PASSWORD;
	if (!either && (order == DENIED || require == DENIED)) {
		htaccess_guard_scope(file, last, "closed");
	} else {
		if (require == PASSWORD)
			ask_for_password(file, last);
		if (require == PARTLY || (order == PARTLY && !either))
			htaccess_lose(
				file, scope->files ? scope->files : last,
				"no key tells clients apart. A part of a site can be closed, or "
				"open to all whom a file names: closed = /PATH, password = "
				"/PATH " PASSWORD_FILE);
		else if (order == PARTLY || access->other_require)
			htaccess_note(file, last, "every client needs the password here");
	}
	if (access->satisfy_any && !either)
		htaccess_note(file, last, "Satisfy any was taken as Satisfy all");
	if (scope->methods && !scope->condition)
		htaccess_note(file, scope->methods, "guards are for all methods here");
}
