/* mod_rewrite and mod_alias: denials, redirects and front controllers. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/import/htaccess_file.h"

#define BY_PAGES "the site's own pages have to do that"

/* A RewriteRule, a Redirect or a RedirectMatch. */
struct rule {
	const struct directive *directive;
	const char *regex, *to;
	struct globs paths;
	bool understood, negated; /* the regex */
	int status;		  /* 0: the request goes on inside the server */
	bool last, chain, no_case, drops_query, other_flag;
	size_t skip;
	/* What its conditions ask for. */
	bool if_missing, if_no_folder, if_exists, if_http, if_other, any_of;
	const char *if_host;
	size_t conditions;
};

static int status_of(const char *word)
{
	static const struct {
		const char *name;
		int status;
	} names[] = {{"permanent", 301}, {"temp", 302}, {"seeother", 303}, {"gone", 410}};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcasecmp(word, names[i].name) == 0)
			return names[i].status;
	return strlen(word) == 3 && strspn(word, "0123456789") == 3 ? (int)strtol(word, NULL, 10)
								    : 0;
}

static bool is_web_address(const char *text)
{
	return strncasecmp(text, "http://", 7) == 0 || strncasecmp(text, "https://", 8) == 0;
}

static bool is_denial(const struct rule *rule)
{
	return rule->status != 0 && (rule->status < 300 || rule->status > 399);
}

static bool matches_all(const struct htaccess_file *file, const struct rule *rule)
{
	const size_t length = strlen(file->folder);

	for (size_t i = 0; rule->understood && !rule->negated && i < rule->paths.count; i++) {
		const struct glob *glob = &rule->paths.glob[i];
		if (!glob->wider && strncmp(glob->text, file->folder, length) == 0 &&
		    strcmp(glob->text + length, "/**") == 0)
			return true;
	}
	return false;
}

/* Whether Apache keeps clients from files by it: it sends all of a kind to one place, or all into
 * another folder. */
static bool hides_files(const struct htaccess_file *file, const struct rule *rule)
{
	const bool keeps_path = strchr(rule->to, '$') || strstr(rule->to, "%1") ||
				strstr(rule->to, "%{REQUEST_URI}");
	bool many = !rule->understood || rule->negated;

	if (rule->if_missing || strcmp(rule->to, "-") == 0)
		return false;
	for (size_t i = 0; rule->understood && i < rule->paths.count; i++) {
		const struct glob *glob = &rule->paths.glob[i];
		many |= strchr(glob->text, '*') || (rule->if_other && strchr(glob->text, '.'));
	}
	return keeps_path ? rule->status == 0 && rule->conditions == 0 && matches_all(file, rule)
			  : many;
}

static void leave(struct htaccess_file *file, const struct rule *rule, const char *why)
{
	if (hides_files(file, rule))
		htaccess_lose(file, rule->directive, "it hides files, which are served here; %s",
			      why);
	else
		htaccess_note(file, rule->directive, "%s", why);
}

/* ---- redirects */

static void say_redirect(struct htaccess_file *file, const struct rule *rule, const char *from,
			 const char *to)
{
	const bool for_ever = rule->status == 301 || rule->status == 308;
	const char *why = htaccess_add(file,
				       TEXT(file, "redirect = %s %s%s", htaccess_quote(file, from),
					    htaccess_quote(file, to), for_ever ? "" : " 302"),
				       0);

	if (why)
		leave(file, rule, why);
	else if (rule->status != 301 && rule->status != 302)
		htaccess_note(file, rule->directive, "its status is %d here", for_ever ? 301 : 302);
}

/* Whether $1 is the end of the path, and nothing else is captured. */
static bool captures_the_rest(const char *regex)
{
	const char *group = strchr(regex, '(');

	return group && htaccess_among(group, "(.*) (.*)$ (.+) (.+)$");
}

static void redirect_paths(struct htaccess_file *file, const struct rule *rule, const char *base)
{
	const size_t length = strcspn(rule->to, "$");
	const bool follows = strcmp(rule->to + length, "$1") == 0 && captures_the_rest(rule->regex);
	const bool absolute = rule->to[0] == '/' || is_web_address(rule->to);
	const char *to = TEXT(file, "%s%s%.*s%s", absolute ? "" : base, absolute ? "" : "/",
			      (int)length, rule->to, follows ? "*" : "");
	bool plain = rule->understood && !rule->negated &&
		     (follows || (!rule->to[length] && !strchr(rule->regex, '+'))) &&
		     !strstr(rule->to, "%{") && !strchr(rule->to, '*');

	for (size_t i = 0; plain && i < rule->paths.count; i++) {
		const struct glob *glob = &rule->paths.glob[i];
		const char *star = strchr(glob->text, '*');
		plain = !glob->wider && !strpbrk(glob->text, "?%") &&
			(!star || strcmp(star, "**") == 0);
	}
	if (!plain || rule->paths.count == 0) {
		leave(file, rule, plain ? "no request matches it" : BY_PAGES);
		return;
	}
	for (size_t i = 0; i < rule->paths.count; i++) {
		const char *from = rule->paths.glob[i].text;
		say_redirect(file, rule, TEXT(file, "%.*s", (int)strcspn(from, "*") + 1, from), to);
	}
	if (rule->no_case || strchr(rule->regex, '[') || strstr(rule->regex, "(?i"))
		htaccess_note(file, rule->directive, "a redirect is for one case of letters here");
	if (rule->drops_query || strchr(to, '?'))
		htaccess_note(file, rule->directive, "the client's query is kept here");
}

/* The host of a target that keeps the request's path; NULL: it is no such target. */
static const char *host_of_target(struct htaccess_file *file, const struct rule *rule)
{
	if (!is_web_address(rule->to) || !matches_all(file, rule) || *file->folder)
		return NULL;
	const char *host = strstr(rule->to, "//") + 2;
	const char *path = strstr(host, "%{REQUEST_URI}");
	if (!path || strchr(host, '/'))
		path = captures_the_rest(rule->regex) ? strchr(host, '/') : NULL;
	return path && htaccess_among(path, "%{REQUEST_URI} /$1")
		       ? TEXT(file, "%.*s", (int)(path - host), host)
		       : NULL;
}

static void redirect_to_https(struct htaccess_file *file, const struct rule *rule, const char *host)
{
	htaccess_say(file, rule->directive, "https = redirect", 0);
	if (!rule->if_host && !htaccess_among(host, "%{HTTP_HOST} %{SERVER_NAME}"))
		htaccess_note(file, rule->directive,
			      "https = redirect keeps the client's host name");
	else if (rule->status != 301)
		htaccess_note(file, rule->directive, "its status is 301 here");
}

static bool has_line(const struct htaccess_file *file, const char *line)
{
	for (size_t i = 0; i < file->site->lines.count; i++)
		if (strcmp(file->site->lines.word[i], line) == 0)
			return true;
	return false;
}

/* Clients of one host name are sent to another one. */
static void redirect_host(struct htaccess_file *file, const struct rule *rule, const char *host)
{
	const char *regex = rule->if_host;
	struct globs old;

	if (strpbrk(host, "%$")) {
		leave(file, rule, "redirect = OTHER NAME does that, where NAME is the site's");
		return;
	}
	if (regex[0] == '!' && strncmp(host, "www.", 4) == 0) {
		say_redirect(file, rule, host + 4, host);
		htaccess_note(file, rule->directive, "each other host name needs such a line too");
		return;
	}
	if (regex[0] == '=')
		regex = TEXT(file, "^%s$", regex + 1);
	if (regex[0] != '^' || !globs_of_regex(file->arena, &file->budget, regex, &old))
		old.count = 0;
	if (old.count == 0)
		leave(file, rule, TEXT(file, "redirect = OTHER %s does that", host));
	for (size_t i = 0; i < old.count; i++) {
		const char *name = old.glob[i].text, *end = name + strcspn(name, "*");
		if (old.glob[i].wider ||
		    (*end && (end == name || end[-1] == '.' || strcmp(end, "**") != 0)))
			leave(file, rule, TEXT(file, "redirect = OTHER %s does that", host));
		else
			say_redirect(file, rule, TEXT(file, "%.*s", (int)(end - name), name), host);
	}
	if (old.count > 0 &&
	    !(strncasecmp(rule->to, "https", 5) == 0 && has_line(file, "https = redirect")))
		htaccess_note(file, rule->directive, "the client's scheme is kept here");
}

static void redirect(struct htaccess_file *file, const struct rule *rule)
{
	const char *host = host_of_target(file, rule);
	const bool to_https = rule->if_http && strncasecmp(rule->to, "https://", 8) == 0;

	if (rule->conditions == 0) {
		redirect_paths(file, rule, file->rewriting.base);
	} else if (!host || rule->if_other || rule->if_missing || rule->if_no_folder ||
		   rule->if_exists || rule->if_http != to_https ||
		   (rule->if_http && rule->if_host && !rule->any_of)) {
		leave(file, rule,
		      to_https ? "https = redirect does that for the whole site" : BY_PAGES);
	} else {
		if (to_https)
			redirect_to_https(file, rule, host);
		if (rule->if_host)
			redirect_host(file, rule, host);
	}
}

/* ---- rewriting inside the server */

/* index.php, /index.php/$1 and so on: it finds the address where the client's browser left it. */
static bool leads_to_index(struct htaccess_file *file, const struct rule *rule)
{
	const char *index = TEXT(file, "%s/index.php", file->folder);
	const char *to = rule->to;

	if (strncmp(to, "%{ENV:BASE}/", 12) == 0)
		to += 12;
	to = to[0] == '/' ? to : TEXT(file, "%s/%s", file->rewriting.base, to);
	return strncmp(to, index, strlen(index)) == 0 &&
	       (!to[strlen(index)] || htaccess_among(to + strlen(index), "/$1 /$0 ?/$1 ?/$0"));
}

static void rewrite(struct htaccess_file *file, const struct rule *rule)
{
	const char *folder = strstr(rule->to, "/$1");

	if (!matches_all(file, rule) || !leads_to_index(file, rule)) {
		if (matches_all(file, rule) && folder && !strpbrk(rule->to, ".?"))
			htaccess_lose(
				file, rule->directive,
				"it hides all other files. Import that folder, and add root = "
				"%s%.*s",
				rule->to[0] == '/' ? "" : "/", (int)(folder - rule->to), rule->to);
		else
			leave(file, rule,
			      rule->understood && !strchr(rule->to, '$')
				      ? "only what is no file can lead to a page: rewrite = "
					"front-controller"
				      : BY_PAGES);
		return;
	}
	if (*file->folder && has_line(file, "rewrite = front-controller"))
		htaccess_say(file, rule->directive, "front-controllers = /", 0);
	htaccess_say(file, rule->directive,
		     *file->folder ? TEXT(file, "front-controllers = %s",
					  htaccess_quote(file, file->folder))
				   : "rewrite = front-controller",
		     0);
	if (!rule->if_missing)
		htaccess_lose(file, rule->directive,
			      "files that exist are served here, and do not go to index.php");
	else if (rule->if_other || rule->if_host || rule->if_http)
		htaccess_note(file, rule->directive, "all that is missing goes to index.php here");
	else if (!rule->if_no_folder)
		htaccess_note(file, rule->directive,
			      "folders that exist do not go to index.php here");
	if (rule->to[strcspn(rule->to, "$")])
		htaccess_note(file, rule->directive,
			      "index.php finds the path in REQUEST_URI here");
}

/* ---- the order of rules */

static void add_pass(struct rewriting *rewriting, const struct rule *rule, const char *glob,
		     bool negated)
{
	const bool full = rewriting->passes == PASSES_MAX;

	rewriting->passes += !full;
	rewriting->pass[rewriting->passes - 1] = (struct pass){
		.glob = full ? "**" : glob,
		.negated = negated && !full,
		.number = rule->directive->number,
		.until = rule->last || full ? SIZE_MAX : rewriting->rules + rule->skip};
}

static void remember_pass(struct htaccess_file *file, const struct rule *rule)
{
	if (rule->understood && rule->negated && rule->paths.count == 1)
		add_pass(&file->rewriting, rule, rule->paths.glob[0].text, true);
	else if (!rule->understood || rule->negated)
		add_pass(&file->rewriting, rule, "**", false);
	for (size_t i = 0; rule->understood && !rule->negated && i < rule->paths.count; i++)
		add_pass(&file->rewriting, rule, rule->paths.glob[i].text, false);
}

static bool may_pass(const struct pass *pass, const char *glob)
{
	const size_t length = strcspn(pass->glob, "*");

	if (!pass->negated)
		return globs_may_overlap(pass->glob, glob);
	return strcmp(pass->glob + length, "**") != 0 || strncmp(pass->glob, glob, length) != 0;
}

/* Keys have no order. */
static void note_passes(struct htaccess_file *file, const struct rule *rule)
{
	const struct rewriting *rewriting = &file->rewriting;

	for (size_t k = 0; k < rewriting->passes; k++) {
		const struct pass *pass = &rewriting->pass[k];
		for (size_t i = 0; rewriting->rules <= pass->until && i < rule->paths.count; i++) {
			if (!may_pass(pass, rule->paths.glob[i].text))
				continue;
			htaccess_note(file, rule->directive,
				      "here it also counts for requests that line %d keeps from it",
				      pass->number);
			return;
		}
	}
}

/* ---- RewriteCond, RewriteRule */

void htaccess_condition(struct htaccess_file *file, const struct directive *directive)
{
	struct rewriting *rewriting = &file->rewriting;

	if (rewriting->conditions < CONDITIONS_MAX)
		rewriting->condition[rewriting->conditions] = directive;
	rewriting->conditions++;
}

static bool asks_for_http(const char *about, const char *pattern)
{
	if (strcasecmp(about, "%{HTTPS}") == 0)
		return htaccess_among(pattern, "off =off ^off$ !on !=on !^on$");
	if (strcasecmp(about, "%{SERVER_PORT}") == 0)
		return htaccess_among(pattern, "80 =80 ^80$ !443 !=443 !^443$");
	return htaccess_among(about, "%{REQUEST_SCHEME} %{HTTP:X-Forwarded-Proto}") &&
	       htaccess_among(pattern, "=http ^http$ !https !=https !^https$");
}

static void read_condition(const struct directive *directive, struct rule *rule)
{
	const struct words *words = &directive->words;
	const char *about = words->word[0], *pattern = words->count > 1 ? words->word[1] : "";
	const bool of_file = htaccess_among(about, "%{REQUEST_FILENAME} %{SCRIPT_FILENAME}");

	rule->any_of |= words->count > 2 && strcasestr(words->word[2], "or");
	if (of_file && strcmp(pattern, "!-f") == 0)
		rule->if_missing = true;
	else if (of_file && strcmp(pattern, "!-d") == 0)
		rule->if_no_folder = true;
	else if (of_file && htaccess_among(pattern, "-f -s"))
		rule->if_exists = true;
	else if (of_file && htaccess_among(pattern, "-d -l !-l"))
		rule->if_other |= !rule->if_exists && !rule->if_missing;
	else if (asks_for_http(about, pattern))
		rule->if_http = true;
	else if (strcasecmp(about, "%{HTTP_HOST}") == 0 && !rule->if_host)
		rule->if_host = pattern;
	else
		rule->if_other = true;
}

static void read_flag(struct rule *rule, const char *name, const char *value)
{
	if (htaccess_among(name, "F forbidden G gone"))
		rule->status = 403;
	else if (htaccess_among(name, "R redirect") && !is_denial(rule))
		rule->status = status_of(value) ? status_of(value) : 302;
	else if (htaccess_among(name, "L last END PT passthrough"))
		rule->last = true;
	else if (htaccess_among(name, "S skip"))
		rule->skip = (uint16_t)strtoul(value, NULL, 10);
	else if (htaccess_among(name, "C chain"))
		rule->chain = true;
	else if (htaccess_among(name, "NC nocase"))
		rule->no_case = true;
	else if (htaccess_among(name, "QSD qsdiscard"))
		rule->drops_query = true;
	else if (htaccess_among(name, "E env")) /* pages get that header anyway */
		rule->other_flag |= strncmp(value, "HTTP_AUTHORIZATION:", 19) != 0;
	else
		rule->other_flag |= !htaccess_among(name, "R redirect QSA qsappend NE noescape NS");
}

static void read_rule(struct htaccess_file *file, struct rule *rule)
{
	struct rewriting *rewriting = &file->rewriting;
	const struct words *words = &rule->directive->words;
	const struct scope *scope = rule->directive->scope;
	char *rest = NULL;

	rule->negated = words->word[0][0] == '!';
	rule->regex = words->word[0] + rule->negated;
	rule->to = words->count > 1 ? words->word[1] : "-";
	rule->understood =
		htaccess_paths(file, TEXT(file, "%s/", file->folder), rule->regex, &rule->paths);
	for (size_t i = 2; i < words->count; i++) {
		for (char *flag = strtok_r(TEXT(file, "%s", words->word[i]), "[], ", &rest); flag;
		     flag = strtok_r(NULL, "[], ", &rest)) {
			const char *name = strsep(&flag, "=");
			read_flag(rule, name, flag ? flag : "");
		}
	}
	if (rule->status == 0 && is_web_address(rule->to))
		rule->status = 302;
	for (size_t i = 0; i < rewriting->conditions && i < CONDITIONS_MAX; i++)
		read_condition(rewriting->condition[i], rule);
	if (rule->any_of && rule->if_missing) {
		rule->if_missing = false;
		rule->if_other = true;
	}
	rule->if_other |= rewriting->conditions > CONDITIONS_MAX || rewriting->chained ||
			  scope->files || scope->condition;
	rule->conditions = rewriting->conditions + rule->if_other;
	rewriting->conditions = 0;
	rewriting->chained = rule->chain;
	rewriting->rules++;
}

static void deny(struct htaccess_file *file, const struct rule *rule)
{
	const bool conditional = rule->if_other || rule->if_host || rule->if_http ||
				 rule->if_missing || rule->if_no_folder;

	if (!rule->understood || rule->negated)
		htaccess_lose(file, rule->directive, "write it as patterns of closed");
	else if (conditional && htaccess_always_closed(&rule->paths))
		return;
	else if (conditional)
		htaccess_lose(file, rule->directive, "closed has no conditions: " BY_PAGES);
	else
		htaccess_guard(file, rule->directive, "closed", &rule->paths);
	if (rule->if_exists)
		htaccess_note(file, rule->directive, "closed also covers files that do not exist");
}

void htaccess_rule(struct htaccess_file *file, const struct directive *directive)
{
	struct rule rule = {.directive = directive};
	const size_t lines = file->site->lines.count;

	read_rule(file, &rule);
	const bool stays = rule.status == 0 && strcmp(rule.to, "-") == 0;
	if (file->rewriting.off) {
		htaccess_note(file, directive, "left out: RewriteEngine is off");
		return;
	}
	if (is_denial(&rule)) {
		deny(file, &rule);
	} else if (rule.status != 0) {
		redirect(file, &rule);
	} else if (!stays) {
		rule.if_missing |= file->rewriting.files_pass;
		rule.if_no_folder |= file->rewriting.files_pass;
		rewrite(file, &rule);
	}
	if (rule.other_flag && !is_denial(&rule))
		htaccess_note(file, directive,
			      "no key sets variables, types or cookies, or proxies");
	if (rule.status != 0 && file->site->lines.count > lines)
		note_passes(file, &rule);
	if (rule.status == 0 && (rule.last || rule.skip > 0))
		remember_pass(file, &rule);
	file->rewriting.files_pass |= stays && rule.last && rule.if_exists && !rule.if_other &&
				      !rule.if_host && !rule.if_http && matches_all(file, &rule);
}

/* ---- Redirect, RedirectMatch */

/* Their paths begin at the top of the site, but count only within the file's folder. */
static bool keep_to_folder(struct htaccess_file *file, struct globs *paths)
{
	const char *inside = TEXT(file, "%s/", file->folder);

	for (size_t i = 0; *file->folder && i < paths->count; i++) {
		const char *glob = paths->glob[i].text, *star = glob + strcspn(glob, "*");
		const size_t length = (size_t)(star - glob);
		if (strncmp(glob, inside, strlen(inside)) == 0 || strcmp(glob, file->folder) == 0)
			continue;
		if (strncmp(glob, inside, length) != 0 || strncmp(star, "**", 2) != 0 ||
		    strpbrk(star + 2, "/*"))
			return false;
		paths->glob[i].text = TEXT(file, "%s%s", inside, star);
	}
	return true;
}

/* Redirect /OLD NEW: what is below /OLD goes to the same place below NEW. */
static void redirect_prefix(struct htaccess_file *file, const struct rule *rule)
{
	const char *from = rule->regex, *last = strrchr(from, '/');

	if (strpbrk(from, "*?%") || strchr(rule->to, '*') || strstr(rule->to, "%{")) {
		leave(file, rule, BY_PAGES);
		return;
	}
	if (last[1])
		say_redirect(file, rule, from, rule->to);
	if (!strchr(last, '.') && !strpbrk(rule->to, "?#")) {
		const bool has_slash = *rule->to && rule->to[strlen(rule->to) - 1] == '/';
		say_redirect(file, rule, TEXT(file, "%s%s*", from, last[1] ? "/" : ""),
			     TEXT(file, "%s%s*", rule->to, has_slash || !last[1] ? "" : "/"));
	} else if (!strchr(last, '.')) {
		htaccess_note(file, rule->directive, "what is below it is not redirected here");
	}
}

static bool paths_of_prefix(struct htaccess_file *file, const char *from, struct globs *out)
{
	const bool has_slash = from[strlen(from) - 1] == '/';

	out->glob[0] = (struct glob){.text = TEXT(file, "%s%s**", from, has_slash ? "" : "/")};
	out->count = 1;
	return from[0] == '/';
}

/* [STATUS] [PATH|REGEX] [TARGET] */
void htaccess_redirect(struct htaccess_file *file, const struct directive *directive)
{
	const struct scope *scope = directive->scope;
	const int given = status_of(directive->words.word[0]);
	char *const *word = directive->words.word + (given != 0);
	const bool by_regex = strcasecmp(directive->name, "RedirectMatch") == 0;
	struct rule rule = {.directive = directive, .regex = word[0], .status = given};

	if (!given)
		rule.status = strcasecmp(directive->name, "RedirectPermanent") == 0 ? 301 : 302;
	if (!word[0] && is_denial(&rule)) {
		htaccess_guard_scope(file, directive, "closed");
		return;
	}
	if (!word[0] || !*word[0] || (!word[1] && !is_denial(&rule))) {
		htaccess_note(file, directive, "expected an old path and a new address");
		return;
	}
	rule.to = word[1] ? word[1] : "-";
	rule.if_other = scope->files || scope->condition;
	rule.understood = (by_regex ? htaccess_paths(file, "", rule.regex, &rule.paths)
				    : paths_of_prefix(file, rule.regex, &rule.paths)) &&
			  keep_to_folder(file, &rule.paths);
	if (is_denial(&rule))
		deny(file, &rule);
	else if (rule.if_other || !rule.understood ||
		 (!by_regex && strncmp(rule.regex, file->folder, strlen(file->folder)) != 0))
		leave(file, &rule, BY_PAGES);
	else if (by_regex)
		redirect_paths(file, &rule, file->folder);
	else
		redirect_prefix(file, &rule);
}
