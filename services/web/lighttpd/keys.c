/* The keys of cluster.conf about the web server. */
#include <stdio.h>
#include <string.h>

#include "services/web/lighttpd/feature.h"
#include "src/clusterfile/sections.h"
#include "src/syntax/host.h"
#include "src/syntax/values.h"

#define BALANCE_WORDS "least-connection sticky"
#define REQUESTS_MAX  100000
#define HSTS_DAYS_MAX 730

#define EACH_HAS_ITS_OWN "none of what each answer says for itself"

static const struct refused_name not_header[] = {
	{"Strict-Transport-Security", "the key hsts"},
	{"Cache-Control", "the key cache"},
	{"Expires", "the key cache"},
	{"Location", "the key redirect"},
	{"WWW-Authenticate", "the key password"},
	{"Connection", EACH_HAS_ITS_OWN},
	{"Content-Encoding", EACH_HAS_ITS_OWN},
	{"Content-Length", EACH_HAS_ITS_OWN},
	{"Content-Range", EACH_HAS_ITS_OWN},
	{"Content-Type", EACH_HAS_ITS_OWN},
	{"Date", EACH_HAS_ITS_OWN},
	{"Set-Cookie", EACH_HAS_ITS_OWN},
	{"Trailer", EACH_HAS_ITS_OWN},
	{"Transfer-Encoding", EACH_HAS_ITS_OWN},
	{"Upgrade", EACH_HAS_ITS_OWN},
	{0},
};

static bool read_name(const struct place *place, const char *text, char name[2 + HOST_BYTES])
{
	const size_t star = strncmp(text, "*.", 2) == 0 ? 2 : 0;

	memcpy(name, text, star);
	return value_host(place, text + star, name + star);
}

static bool set_names(struct parser *parser, const struct place *place, const char *value)
{
	struct words words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		char name[2 + HOST_BYTES];

		if (!read_name(place, words.word[i], name) ||
		    !cluster_add_word(parser, place, &web_site(parser_site(parser))->names, name))
			return false;
	}
	return true;
}

/* A path, or a name at any depth. Either may have wildcards. */
static bool is_site_pattern(const struct place *place, const char *text)
{
	char path[LINE_BYTES_MAX + 2];

	if (text[0] == '/')
		return value_site_path(place, text);
	if (strchr(text, '/') || !text[0])
		return place_expected(place, text,
				      "a path such as /private, or a name such as *.sql");
	snprintf(path, sizeof(path), "/%s", text);
	return value_site_path(place, path);
}

/* "60/1m" and "60/m" give "60/60000". NULL after a finding. */
static const char *parse_rate(struct parser *parser, const struct place *place, const char *text)
{
	char count[8], time[16] = "1", more = 0;
	int64_t requests = 0;
	uint32_t ms = 0;

	if (sscanf(text, "%7[0-9]/%14s%c", count, time + 1, &more) != 2) {
		place_expected(place, text, "REQUESTS/TIME, such as 60/1m");
		return NULL;
	}
	if (!value_number(place, count, 1, REQUESTS_MAX, &requests) ||
	    !value_duration(place, time + !strchr("smh", time[1]), &ms))
		return NULL;
	if (ms < 1000) {
		place_expected(place, text, "a time of at least 1s");
		return NULL;
	}
	const char *rate = arena_printf(parser->arena, "%d/%u", (int)requests, ms);
	if (!rate)
		place_wrong(place, "out of memory");
	return rate;
}

static bool set_rate_limit(struct parser *parser, const struct place *place, const char *value)
{
	char rule[LINE_BYTES_MAX + 32];
	struct words words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count != 2)
		return place_expected(place, value, "a path and a rate, such as /search 60/1m");
	const char *rate = parse_rate(parser, place, words.word[1]);
	if (!rate || !is_site_pattern(place, words.word[0]))
		return false;
	snprintf(rule, sizeof(rule), "%s %s", rate, words.word[0]);
	return cluster_add_word(parser, place, &web_site(parser_site(parser))->rate_limits, rule);
}

static bool set_login_limit(struct parser *parser, const struct place *place, const char *value)
{
	const char **limit = parser->section == SECTION_TOP
				     ? &web_settings(parser->cluster)->login_limit
				     : &web_site(parser_site(parser))->login_limit;
	const bool none = strcasecmp(value, "none") == 0;

	*limit = none ? NULL : parse_rate(parser, place, value);
	return none || *limit;
}

static bool set_root(struct parser *parser, const struct place *place, const char *value)
{
	if (strcmp(value, "/") != 0)
		web_site(parser_site(parser))->root = value;
	return value_site_path(place, value);
}

static bool set_host_root(struct parser *parser, const struct place *place, const char *value)
{
	struct words words, *all = &web_site(parser_site(parser))->host_roots;
	char rule[2 + HOST_BYTES + LINE_BYTES_MAX];

	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count < 2)
		return place_expected(place, value,
				      "host names and a path, such as shop.example /shop");
	const char *path = words.word[words.count - 1];
	for (size_t i = 0; i + 1 < words.count; i++) {
		if (!value_site_path(place, path) || !read_name(place, words.word[i], rule))
			return false;
		const size_t length = strlen(rule);
		snprintf(rule + length, sizeof(rule) - length, "%s", path);
		for (size_t k = 0; k < all->count; k++)
			if (strncmp(all->word[k], rule, length + 1) == 0)
				return place_expected(place, words.word[i], "each host name once");
		if (!cluster_add_word(parser, place, all, rule))
			return false;
	}
	return true;
}

/* The path of an address on the web, as a browser sends it: what is not ASCII as %XX. `code`:
 * FOR_NOW, or "". */
static bool add_target(struct parser *parser, const struct place *place, const char *code,
		       const char *text)
{
	char sent[sizeof(FOR_NOW) + 3 * LINE_BYTES_MAX];
	size_t used = (size_t)sprintf(sent, "%s", code);

	for (; *text; text++) {
		if ((unsigned char)*text < 0x80)
			sent[used++] = *text;
		else
			used += (size_t)snprintf(sent + used, 4, "%%%02X", (unsigned char)*text);
	}
	sent[used] = 0;
	return cluster_add_word(parser, place, &web_site(parser_site(parser))->redirects, sent);
}

static bool redirect_path(struct parser *parser, const struct place *place, const char *code,
			  const char *from, const char *to)
{
	const char *star = strchr(from, '*'), *to_star = strchr(to, '*');
	const char *host = strncmp(to, "http://", 7) == 0    ? to + 7
			   : strncmp(to, "https://", 8) == 0 ? to + 8
							     : NULL;

	if (strpbrk(from, " \"\\#") || (star && star[1]))
		return place_expected(place, from, "a path, with * at its end alone");
	if (to[0] == '/' ? to[1] == '/' : !host || !*host || *host == '/')
		return place_expected(place, to, "/PATH or http://… or https://…");
	if (strpbrk(to, " \"\\") || (to_star && (to_star[1] || !star)))
		return place_expected(place, to,
				      "an address with * at its end alone, and only after a path "
				      "that ends with *");
	return add_target(parser, place, "", from) && add_target(parser, place, code, to);
}

static bool set_redirect(struct parser *parser, const struct place *place, const char *value)
{
	struct words words;
	char from[HOST_BYTES], to[HOST_BYTES];

	if (!words_split(parser->arena, place, value, &words))
		return false;
	const char *code = words.count == 3 && strcmp(words.word[2], "302") == 0 ? FOR_NOW : "";
	if (words.count != (*code ? 3 : 2))
		return place_expected(place, value,
				      "two words: the old path or host, the new one; behind them "
				      "302 if that is not for ever");
	if (words.word[0][0] == '/')
		return redirect_path(parser, place, code, words.word[0], words.word[1]);
	return value_host(place, words.word[0], from) && value_host(place, words.word[1], to) &&
	       add_target(parser, place, "", from) && add_target(parser, place, code, to);
}

/* The page of a directory is also had by the directory's own address. */
static bool is_index(const char *path)
{
	const char *name = strrchr(path, '/') + 1;

	return strcmp(name, "index.php") == 0 || strcmp(name, "index.html") == 0;
}

static bool set_password(struct parser *parser, const struct place *place, const char *value)
{
	struct words *passwords = &web_site(parser_site(parser))->passwords, words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count != 2)
		return place_expected(place, value,
				      "two words: the path that visitors ask for, and the file of "
				      "the share that has the passwords");
	const char *path = words.word[0], *file = words.word[1];
	if (!value_site_path(place, path) || !value_site_path(place, file))
		return false;
	if (is_index(path))
		return place_expected(place, path, "the directory that this is the page of");
	/* The copy on web nodes is one file with colons in its name: services/web/lighttpd. */
	if (strrchr(file, '/')[1] != '.' || strchr(file, ':') || strlen(file) > PASSWORD_FILE_MAX)
		return place_expected(place, file,
				      "a name that begins with a dot, such as /.htpasswd, for no "
				      "visitor gets these; at most %d bytes, no colon",
				      PASSWORD_FILE_MAX);
	for (size_t i = 0; i < passwords->count; i += 2)
		if (strcmp(passwords->word[i], path) == 0)
			return place_wrong(place, "found %s a second time, expected once", path);
	if (!cluster_add_word(parser, place, passwords, path) ||
	    !cluster_add_word(parser, place, passwords, file))
		return false;
	/* lighttpd goes by the last one that fits: that is to be the longest. */
	for (char **pair = passwords->word + passwords->count - 2;
	     pair > passwords->word && strlen(pair[-2]) > strlen(pair[0]); pair -= 2) {
		char *const before[] = {pair[-2], pair[-1]};
		memcpy(pair - 2, pair, sizeof(before));
		memcpy(pair, before, sizeof(before));
	}
	return true;
}

/* The rest of the line as it is: people bring values along that have quotes of their own. */
static bool set_header(struct parser *parser, const struct place *place, const char *value)
{
	struct words *headers = &web_site(parser_site(parser))->headers, words;

	if (strchr("\"'", value[0])) {
		if (!words_split(parser->arena, place, value, &words))
			return false;
		value = words.count == 1 ? words.word[0] : value;
	}
	const size_t length = strspn(value, ALPHANUMERIC "-_"), size = strlen(value);
	const char *instead = refused_name_instead(not_header, value, length);
	if (length == 0 || value[length] != ':')
		return place_expected(place, value,
				      "NAME: VALUE, such as X-Frame-Options: SAMEORIGIN");
	if (instead)
		return place_expected(place, value, "%s", instead);
	for (const char *at = value; *at; at++)
		if ((*at < ' ' && *at != '\t') || *at == 0x7f)
			return place_wrong(place, "found something that is not ASCII, such as a "
						  "word processor's quote, expected ASCII alone");
	if (value[size - 1] == '\\')
		return place_expected(place, value, "no \\ at its end");
	for (size_t i = 0; i < headers->count; i++)
		if (strncasecmp(headers->word[i], value, length + 1) == 0)
			return place_wrong(place, "found %.*s a second time, expected once",
					   (int)length, value);
	return cluster_add_word(parser, place, headers, value);
}

#define AT(member) offsetof(struct web_settings, member)
const struct key web_top_keys[] = {
	{"balance", "`least-connection`",
	 "how a php node is chosen: `least-connection`, or `sticky` (the same node for each client "
	 "address)",
	 0, KIND_WORD, .at = AT(balance), .words = BALANCE_WORDS,
	 .parts = PART(CLUSTER_SETTINGS) | PART(CLUSTER_SHARES)},
	{"front-proxy", "`no`",
	 "`yes` puts nginx in front of lighttpd; `idle-stop` and `page-cache` imply it", 0,
	 KIND_BOOL, .at = AT(front), .parts = PART(CLUSTER_SETTINGS) | PART(CLUSTER_SHARES)},
	{"unknown-hosts", "`by-address`",
	 "requests for no site that the first site gets: `by-address`, `first-site` (all) or "
	 "`refuse` (none)",
	 0, KIND_ENUM, .at = AT(unknown_hosts), .words = "by-address first-site refuse",
	 .parts = PART(CLUSTER_SETTINGS) | PART(CLUSTER_SHARES)},
	{"htaccess-deny", "`no`", "has no effect: access rules always close their folder", 0,
	 KIND_BOOL, .at = AT(htaccess_deny),
	 .parts = PART(CLUSTER_SETTINGS) | PART(CLUSTER_SHARES)},
	{"trusted-proxy", "none",
	 "addresses or networks of proxies whose X-Forwarded-For and X-Forwarded-Proto headers are "
	 "trusted",
	 .at = AT(proxies), .each = value_network},
	{"client-requests", "`none`",
	 "limit of concurrent requests of one client address on each web node, over all sites", 0,
	 KIND_NUMBER, .at = AT(client_requests), .least = 1, .most = UINT16_MAX, .none = "none",
	 .words = "requests"},
	{"client-connections", "`none`",
	 "limit of open connections of one client address on each web node; implies `front-proxy`",
	 0, KIND_NUMBER, .at = AT(client_connections), .least = 1, .most = UINT16_MAX,
	 .none = "none", .words = "connections",
	 .parts = PART(CLUSTER_SETTINGS) | PART(CLUSTER_SHARES)},
	{"login-limit", "`none`",
	 "login attempts of one client address over all sites, such as `60/10m`",
	 .set = set_login_limit},
	{0},
};
#undef AT

#define AT(member) offsetof(struct web_site, member)
const struct key web_site_keys[] = {
	{"names", "none", "more host names of the site; `*.example.org` matches one more label",
	 REPEATS | COMMAS, .set = set_names},
	{"rewrite", "`none`",
	 "`front-controller`: requests for paths that do not exist go to an index.php", 0,
	 KIND_EITHER, .at = AT(front_controller), .words = "none front-controller"},
	{"root", "`/`",
	 "document root: the directory of the site that clients see, such as `/public`",
	 .set = set_root},
	{"host-root", "none",
	 "more host names and their own document root: `blog.example www.blog.example /blog`",
	 REPEATS | COMMAS, .set = set_host_root},
	{"front-controllers", "`/` and top folders",
	 "folders whose index.php gets the requests for missing paths, such as `/ /blog`; implies "
	 "`rewrite`",
	 REPEATS, .at = AT(front_controllers), .each = value_site_path},
	{"closed", "none", "paths and patterns that are never served, such as `/private *.sql`",
	 REPEATS, .at = AT(closed), .each = is_site_pattern},
	{"no-php", "none",
	 "paths and patterns below which no PHP script is run, such as upload folders", REPEATS,
	 .at = AT(no_php), .each = is_site_pattern},
	{"requests", "`500`", "limit of concurrent requests on each web node", 0, KIND_NUMBER,
	 .at = AT(requests), .least = 1, .most = REQUESTS_MAX},
	{"rate-limit", "none",
	 "path or pattern, and the requests that one client address may send: `/search 60/1m`",
	 REPEATS, .set = set_rate_limit},
	{"login-limit", "`30/5m`", "login attempts of one client address, or `none`",
	 .set = set_login_limit},
	{"redirect", "none",
	 "permanent redirect of a path or a host name, such as `/old/* /new/*`; append `302` for a "
	 "temporary one",
	 REPEATS, .set = set_redirect},
	{"password", "none",
	 "path that needs a password, and the site's password file: `/admin /.htpasswd`", REPEATS,
	 .set = set_password},
	{"header", "none",
	 "sets a response header, such as `X-Frame-Options: SAMEORIGIN`; an empty value removes "
	 "the header",
	 REPEATS, .set = set_header},
	{"cache", "`none`",
	 "time for which browsers may cache style sheets, scripts, fonts and media, 1s to 24h", 0,
	 KIND_TIME, .at = AT(cache_ms), .least = 1000, .most = 86400000, .step = 1000,
	 .none = "none"},
	{"balance", "as at the top",
	 "how a php node is chosen for this site: `least-connection` or `sticky`", 0, KIND_WORD,
	 .at = AT(balance), .words = BALANCE_WORDS},
	{"https", "`both`", "`redirect` sends HTTP clients to HTTPS; `both` serves HTTP and HTTPS",
	 0, KIND_EITHER, .at = AT(https_only), .words = "both redirect"},
	{"hsts", "`none`",
	 "days for which browsers use only HTTPS for the site (Strict-Transport-Security), 1 to "
	 "730",
	 0, KIND_NUMBER, .at = AT(hsts_days), .least = 1, .most = HSTS_DAYS_MAX, .none = "none",
	 .words = "days"},
	{0},
};
#undef AT
