#include "src/clusterfile/site_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/nfsd/exports.h"
#include "services/php-cgi/crontab.h"
#include "src/syntax/host.h"
#include "src/syntax/mail.h"
#include "services/php-cgi/php_settings.h"
#include "services/ssh/ssh_key.h"
#include "src/syntax/values.h"
#include "services/php-cgi/workers.h"

/* docs/CLUSTER-FILE.md says why these. */
#define CPU_PERCENT_MIN	   5
#define CPU_PERCENT_MAX	   102400
#define PROCESSES_DEFAULT  512
#define UPLOAD_DEFAULT	   (64ull << 20)
#define MAIL_LIMIT_DEFAULT 200
#define MAIL_LIMIT_MAX	   1000000
#define SETTINGS_MAX	   128 /* they must fit into a command */
#define SETTING_BYTES	   80  /* of a name that is looked up */
#define REQUESTS_DEFAULT   500 /* a quarter of lighttpd's connections */
#define REQUESTS_MAX	   100000
#define HSTS_DAYS_MAX	   730

/* The share that the present section describes. */
static struct cluster_share *share(struct parser *parser)
{
	return &parser->cluster->share[parser->cluster->share_count - 1];
}

static bool set_address(struct parser *parser, const struct place *place, const char *value)
{
	parser->share_address[parser->cluster->share_count - 1] =
		(struct reference){place->line, value};
	return true;
}

/* No system user's: those of Debian end at 999, and the images' own lie around 800. */
static bool set_user(struct parser *parser, const struct place *place, const char *value)
{
	int64_t user;

	if (!number_in(value, 1000, 59999, &user) &&
	    !number_in(value, SHARE_USER_DEFAULT, SHARE_USER_DEFAULT, &user))
		return place_expected(place, value, "%d, or a number from 1000 to 59999",
				      SHARE_USER_DEFAULT);
	share(parser)->user = (uint32_t)user;
	return true;
}

struct other {
	const char *name, *instead;
};

/* Settings of PHP that follow from other keys, or that the workers cannot do without. */
static const struct other not_php[] = {
	{"memory_limit", "the key memory"},
	{"upload_max_filesize", "the key upload"},
	{"post_max_size", "the key upload"},
	{"cgi.fix_pathinfo", "it left alone: pictures would be run as pages"},
	{"pcre.jit", "it left alone: the workers may not make code"},
	{0},
};

#define EACH_HAS_ITS_OWN "none of what each answer says for itself"

static const struct other not_header[] = {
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

static const char *instead_of(const struct other *other, const char *name, size_t length)
{
	while (other->name &&
	       (strlen(other->name) != length || strncasecmp(other->name, name, length) != 0))
		other++;
	return other->instead;
}

const char *share_header_instead(const char *name, size_t length)
{
	return instead_of(not_header, name, length);
}

static bool is_extension(const char *word)
{
	return strncmp(word, "extension=", 10) == 0 || strncmp(word, "zend_extension=", 15) == 0;
}

static bool check_name(const struct place *place, const char *word, size_t length)
{
	char name[SETTING_BYTES];
	const char *hint = NULL;

	snprintf(name, sizeof(name), "%.*s", (int)length, word);
	return php_setting_known(name, &hint) ||
	       place_wrong(place, "found \"%s\", which is no setting of PHP%s%s%s", name,
			   hint ? ", did you mean \"" : "", hint ? hint : "", hint ? "\"?" : "");
}

static bool check_setting(const struct cluster_share *entry, const struct place *place,
			  const char *word)
{
	size_t length = strcspn(word, "=");

	if (!word[length] || length == 0 || strspn(word, ALPHANUMERIC "._-") != length)
		return place_expected(place, word, "NAME=VALUE, as php.ini has it");
	const char *instead = instead_of(not_php, word, length);
	if (instead)
		return place_expected(place, word, "%s", instead);
	if (entry->php.count == SETTINGS_MAX)
		return place_wrong(place, "found more than %d, expected fewer", SETTINGS_MAX);
	for (size_t i = 0; i < entry->php.count; i++)
		if (strncmp(entry->php.word[i], word, length + 1) == 0 && !is_extension(word))
			return place_wrong(place, "found %.*s a second time, expected once",
					   (int)length, word);
	return check_name(place, word, length);
}

static bool set_php(struct parser *parser, const struct place *place, const char *value)
{
	struct words words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++)
		if (!check_setting(share(parser), place, words.word[i]) ||
		    !cluster_add_word(parser, place, &share(parser)->php, words.word[i]))
			return false;
	return true;
}

/* "50%" of one processor; the sign may be left out. */
static bool set_cpu(struct parser *parser, const struct place *place, const char *value)
{
	char *end = NULL;
	const unsigned long percent = strtoul(value, &end, 10);

	if (strcmp(value, "none") != 0 && (percent < CPU_PERCENT_MIN || percent > CPU_PERCENT_MAX ||
					   strcmp(end, *end ? "%" : "") != 0))
		return place_expected(place, value, "%d%% to %d%% of one processor, or none",
				      CPU_PERCENT_MIN, CPU_PERCENT_MAX);
	share(parser)->cpu_percent = (uint32_t)percent;
	return true;
}

static bool set_names(struct parser *parser, const struct place *place, const char *value)
{
	struct words words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		size_t star = strncmp(words.word[i], "*.", 2) == 0 ? 2 : 0;
		char name[2 + HOST_BYTES] = "*.";

		if (!value_host(place, words.word[i] + star, name + star) ||
		    !cluster_add_word(parser, place, &share(parser)->names, name))
			return false;
	}
	return true;
}

/* Neither ends a text or a quoted pattern in the web server's configuration. */
static bool is_site_path(const struct place *place, const char *text)
{
	return value_path(place, text) &&
	       (!strpbrk(text, "\"\\") || place_expected(place, text, "no \" and no \\ in it"));
}

/* A path, or a name at any depth. Either may have wildcards. */
static bool is_site_pattern(const struct place *place, const char *text)
{
	char path[LINE_BYTES_MAX + 2];

	if (text[0] == '/')
		return is_site_path(place, text);
	if (strchr(text, '/') || !text[0])
		return place_expected(place, text,
				      "a path such as /private, or a name such as *.sql");
	snprintf(path, sizeof(path), "/%s", text);
	return is_site_path(place, path);
}

static bool is_page(const struct place *place, const char *text)
{
	const char *ending = strrchr(text, '.');

	if (strcmp(text, "/") != 0 && (text[0] != '/' || !ending || strcmp(ending, ".php") != 0))
		return place_expected(place, text,
				      "/ or the path of a script, such as /shop/index.php");
	return is_site_path(place, text);
}

static bool set_root(struct parser *parser, const struct place *place, const char *value)
{
	if (strcmp(value, "/") != 0)
		share(parser)->root = value;
	return is_site_path(place, value);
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
	return cluster_add_word(parser, place, &share(parser)->redirects, sent);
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
	struct words *passwords = &share(parser)->passwords, words;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count != 2)
		return place_expected(place, value,
				      "two words: the path that visitors ask for, and the file of "
				      "the share that has the passwords");
	const char *path = words.word[0], *file = words.word[1];
	if (!is_site_path(place, path) || !is_site_path(place, file))
		return false;
	if (is_index(path))
		return place_expected(place, path, "the directory that this is the page of");
	/* The copy on web nodes is one file with colons in its name: services/lighttpd. */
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
	struct words *headers = &share(parser)->headers, words;

	if (strchr("\"'", value[0])) {
		if (!words_split(parser->arena, place, value, &words))
			return false;
		value = words.count == 1 ? words.word[0] : value;
	}
	const size_t length = strspn(value, ALPHANUMERIC "-_"), size = strlen(value);
	const char *instead = share_header_instead(value, length);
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

static bool set_cron(struct parser *parser, const struct place *place, const char *value)
{
	struct cron cron;

	return cron_parse(parser->arena, place, value, &cron) &&
	       cluster_add_word(parser, place, &share(parser)->cron, value);
}

static bool set_ssh_key(struct parser *parser, const struct place *place, const char *value)
{
	const char *key;

	return value_ssh_key(parser->arena, place, value, &key) &&
	       cluster_add_word(parser, place, &share(parser)->ssh_keys, key);
}

#define AT(member) offsetof(struct cluster_share, member)

const struct key share_keys[] = {
	{"address", "the service address, of role data, through which all nodes reach it", REQUIRED,
	 .set = set_address},
	{"nfs",
	 "one-server (default), or nearest: the nodes of a role take turns among the addresses of "
	 "role data",
	 0, KIND_EITHER, .at = AT(nearest), .words = "one-server nearest"},
	{"seed", "a directory of the image: what it holds when it is made", 0, KIND_PATH,
	 .at = AT(seed)},
	{"user",
	 "the number of the user who owns its files and runs its pages: 1000 to 59999, default 800",
	 .set = set_user},
	{"port", "TCP port of its PHP workers; default one made from its name", 0, KIND_PORT,
	 .at = AT(port), .least = 1024, .most = 32767},
	{"programs", "paths of programs that its pages may run; none (default)", .at = AT(programs),
	 .each = value_path, .none = "none"},
	{"workers", "1 to 64: so many pages a php node makes at once; default as many as suit it",
	 0, KIND_NUMBER, .at = AT(workers), .least = 1, .most = WORKERS_MAX},
	{"memory", "16M to 64G, default 128M: what one page may take", 0, KIND_SIZE,
	 .at = AT(memory_bytes), .least = 16ll << 20, .most = 64ll << 30},
	{"total-memory",
	 "32M or more: what its pages, tasks and /tmp may take on each php node; default as suits "
	 "it",
	 0, KIND_SIZE, .at = AT(total_memory_bytes), .least = 32ll << 20, .most = 1ll << 40},
	{"cpu", "50% of one processor, 200%: what it may use on each php node; none (default)",
	 .set = set_cpu},
	{"processes",
	 "processes and threads of its pages on each php node, and of its tasks; default 512", 0,
	 KIND_NUMBER, .at = AT(processes), .least = 2 * WORKERS_MAX, .most = 16384},
	{"upload", "1M to 2G, default 64M: the largest file that a visitor may send", 0, KIND_SIZE,
	 .at = AT(upload_bytes), .least = 1ll << 20, .most = 2ll << 30},
	{"quota", "1M or more: what all its files together may take; default no limit", 0,
	 KIND_SIZE, .at = AT(quota_bytes), .least = 1ll << 20, .most = 1ll << 50},
	{"php", "settings of PHP for this site, NAME=VALUE as in php.ini", REPEATS, .set = set_php},
	{"names", "more host names of the site; *.NAME is any one label more", REPEATS | COMMAS,
	 .set = set_names},
	{"rewrite", "front-controller: what is no file goes to /index.php; none (default)", 0,
	 KIND_EITHER, .at = AT(front_controller), .words = "none front-controller"},
	{"root", "the directory of it that visitors see, such as /public; default all",
	 .set = set_root},
	{"front-controllers", "the folders whose index.php gets what is no file: / /blog", REPEATS,
	 .at = AT(front_controllers), .each = is_site_path},
	{"closed", "paths or names that no client gets: /private *.sql", REPEATS, .at = AT(closed),
	 .each = is_site_pattern},
	{"no-php", "paths or names below which nothing is run as PHP", REPEATS, .at = AT(no_php),
	 .each = is_site_pattern},
	{"requests", "how many a web node has under way for the site, default 500", 0, KIND_NUMBER,
	 .at = AT(requests), .least = 1, .most = REQUESTS_MAX},
	{"redirect",
	 "an old place and the new one, /old/* /new/* or two hosts; 302 if not for ever", REPEATS,
	 .set = set_redirect},
	{"password", "a path whose visitors need a password, and the share's file of these",
	 REPEATS, .set = set_password},
	{"header", "NAME: VALUE that each answer of the site has; NAME: alone, that none has",
	 REPEATS, .set = set_header},
	{"cache", "browsers keep files for so long without asking again; default none", 0,
	 KIND_TIME, .at = AT(cache_ms), .least = 1000, .most = 86400000, .step = 1000,
	 .none = "none"},
	{"database", "yes: it has a database, and its pages are told where; default no", 0,
	 KIND_BOOL, .at = AT(database)},
	{"database-size", "1M or more: the size of its database; default `quota`, or 1G", 0,
	 KIND_SIZE, .at = AT(database_limits.size_bytes), .least = 1ll << 20, .most = 1ll << 50},
	{"database-connections", "1 to 400: its connections to the database server; default 100", 0,
	 KIND_NUMBER, .at = AT(database_limits.connections), .least = 1, .most = 400},
	{"database-cpus", "1 to 64: its queries that run at full priority at once; default 1", 0,
	 KIND_NUMBER, .at = AT(database_limits.cpus), .least = 1, .most = 64},
	{"database-memory", "16M or more: the database server's memory for all its connections", 0,
	 KIND_SIZE, .at = AT(database_limits.memory_bytes), .least = 16ll << 20, .most = 1ll << 40},
	{"database-time", "1s to 24h, default 10m: the longest statement or transaction", 0,
	 KIND_TIME, .at = AT(database_limits.time_ms), .least = 1000, .most = 86400000,
	 .step = 1000},
	{"balance", "which php node is asked for its pages; default as at the top of the file", 0,
	 KIND_WORD, .at = AT(balance), .words = BALANCE_WORDS},
	{"warm-up", "pages that a php node makes before it gets visitors: / or scripts", REPEATS,
	 .at = AT(warm_up), .each = is_page},
	{"cron", "a scheduled task, a line of a crontab: */5 * * * * php wp-cron.php", REPEATS,
	 .set = set_cron},
	{"ssh-key", "the public key of somebody who may send and fetch its files by SFTP and rsync",
	 REPEATS, .set = set_ssh_key},
	{"mail", "messages that its pages may send in an hour, default 200; none", 0, KIND_NUMBER,
	 .at = AT(mail_limit), .least = 1, .most = MAIL_LIMIT_MAX, .none = "none",
	 .words = "messages an hour"},
	{"mail-from", "the sender that mail servers see, default www@ and its name", 0, KIND_MAIL,
	 .at = AT(mail_from)},
	{"https", "both (default), or redirect: who comes by http is sent to https", 0, KIND_EITHER,
	 .at = AT(https_only), .words = "both redirect"},
	{"hsts", "browsers insist on https for so many days, 1 to 730; default none", 0,
	 KIND_NUMBER, .at = AT(hsts_days), .least = 1, .most = HSTS_DAYS_MAX, .none = "none",
	 .words = "days"},
	{0},
};

void share_defaults(struct cluster_share *entry)
{
	entry->user = SHARE_USER_DEFAULT;
	entry->port = cluster_share_port(entry->name);
	entry->memory_bytes = PAGE_MEMORY_DEFAULT;
	entry->processes = PROCESSES_DEFAULT;
	entry->upload_bytes = UPLOAD_DEFAULT;
	entry->root = "";
	entry->requests = REQUESTS_DEFAULT;
	entry->mail_limit = MAIL_LIMIT_DEFAULT;
}

static void resolve_addresses(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++) {
		const struct reference *wanted = &parser->share_address[i];
		const struct place place = {parser->report, parser->file, wanted->line, "address"};
		const struct cluster_address *entry =
			cluster_data_address(parser, wanted, "address");
		parser->cluster->share[i].address = entry;
		if (entry && entry->database)
			place_wrong(&place,
				    "found address \"%s\", which is the databases', "
				    "expected another one",
				    entry->name);
	}
}

static void check_databases(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++)
		if (cluster->share[i].database && parser->database.line == 0)
			config_report_add(
				parser->report, parser->file, parser->entry_line[SECTION_SHARE][i],
				"database: found yes, but no \"database = ADDRESS\" at the "
				"top of the file, which says where the server is");
}

static bool may_run(const struct cluster_share *share, const char *program)
{
	for (size_t i = 0; i < share->programs.count; i++) {
		const char *allowed = share->programs.word[i];
		const size_t length = strlen(allowed);
		if (strncmp(program, allowed, length) == 0 &&
		    (program[length] == '\0' || program[length] == '/'))
			return true;
	}
	return false;
}

static void check_tasks_of(struct parser *parser, const struct cluster_share *share, int line)
{
	const struct place place = {parser->report, parser->file, line, "cron"};
	struct cron cron;

	if (share->cron.count > 0 && share->nearest)
		place_wrong(&place, "found it beside \"nfs = nearest\", expected one file server, "
				    "whose locks keep a task from running twice");
	for (size_t i = 0; i < share->cron.count; i++)
		if (cron_parse(parser->arena, &place, share->cron.word[i], &cron) &&
		    !cron_runs_php(&cron) && !may_run(share, cron.command.word[0]))
			place_expected(&place, cron.command.word[0],
				       "php, or a program that the key programs allows");
}

static void check_tasks(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++)
		check_tasks_of(parser, &parser->cluster->share[i],
			       parser->entry_line[SECTION_SHARE][i]);
}

/* The filesystem counts by who owns a file. */
static void check_quotas(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++)
		for (size_t j = 0; j < cluster->share_count; j++)
			if (i != j && cluster->share[i].quota_bytes > 0 &&
			    cluster->share[i].user == cluster->share[j].user) {
				config_report_add(parser->report, parser->file,
						  parser->entry_line[SECTION_SHARE][i],
						  "quota: found user %u, who owns the files of %s "
						  "as well, expected a user of its own",
						  cluster->share[i].user, cluster->share[j].name);
				break;
			}
}

/* By these the file server's clients know them (services/nfsd). */
static void check_ids(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const struct cluster_share *clash = exports_id_clash(cluster);

	if (clash)
		config_report_add(parser->report, parser->file,
				  parser->entry_line[SECTION_SHARE][clash - cluster->share],
				  "share %s: its name gives the same file system id as another's: "
				  "rename one",
				  clash->name);
}

/* A visitor of one site must never be sent to the pages of another. */
static void check_ports(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->share_count; i++)
		for (size_t j = 0; j < i; j++)
			if (cluster->share[i].port == cluster->share[j].port)
				config_report_add(
					parser->report, parser->file,
					parser->entry_line[SECTION_SHARE][i],
					"port: found %u, given or made from the name, as of share "
					"%s, expected ports to differ",
					cluster->share[i].port, cluster->share[j].name);
}

struct host {
	const char *name;
	size_t share;
};

static int by_name(const void *a, const void *b)
{
	const struct host *one = a, *other = b;
	int order = strcmp(one->name, other->name);

	return order ? order : (one->share > other->share) - (one->share < other->share);
}

/* Each host name is one site's. */
static void check_names(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	size_t count = 0, most = cluster->share_count;

	for (size_t i = 0; i < cluster->share_count; i++)
		most += cluster->share[i].names.count + cluster->share[i].redirects.count / 2;
	struct host *host = arena_alloc(parser->arena, (most + 1) * sizeof(*host));
	if (!host) {
		config_report_add(parser->report, parser->file, 0, "out of memory");
		return;
	}
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *entry = &cluster->share[i];

		host[count++] = (struct host){entry->host, i};
		for (size_t k = 0; k < entry->names.count; k++)
			host[count++] = (struct host){entry->names.word[k], i};
		for (size_t k = 0; k < entry->redirects.count; k += 2)
			if (entry->redirects.word[k][0] != '/')
				host[count++] = (struct host){entry->redirects.word[k], i};
	}
	qsort(host, count, sizeof(*host), by_name);
	for (size_t i = 1; i < count; i++)
		if (strcmp(host[i].name, host[i - 1].name) == 0)
			config_report_add(
				parser->report, parser->file,
				parser->entry_line[SECTION_SHARE][host[i].share],
				"share: found host name %s, as of share %s, expected each "
				"host name once",
				host[i].name, cluster->share[host[i - 1].share].name);
}

/* On php nodes sshd listens at the port that customers know, beside the sites' workers. */
static void check_ssh_port(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	bool any = false;

	for (size_t i = 0; i < cluster->share_count; i++)
		any |= cluster->share[i].ssh_keys.count > 0;
	for (size_t i = 0; any && i < cluster->share_count; i++)
		if (cluster->share[i].port == cluster->ssh_port)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "port: found %u, given or made from the name, which is "
					  "the ssh-port as well, expected ports to differ",
					  cluster->ssh_port);
}

static void place_beside(const struct cluster *cluster, const char *name, const char *role,
			 struct cluster_share *entry)
{
	snprintf(entry->name, sizeof(entry->name), "%s", name);
	entry->only = role;
	entry->balance = cluster->balance;
	entry->root = "";
	if (cluster->share_count > 0)
		entry->address = cluster->share[0].address;
}

/* sshd takes a word before a key for what is run whoever comes with that: services/ssh/door.h. */
static bool add_backup_keys(struct parser *parser, struct cluster_share *entry)
{
	const struct words *keys = &parser->cluster->backup_keys;
	const struct place place = {parser->report, parser->file, 0, "backup-key"};

	for (size_t i = 0; i < keys->count; i++) {
		const char *line = arena_printf(parser->arena, "command=\"" SSH_READ_ONLY "\" %s",
						keys->word[i]);
		if (!line || !cluster_add_word(parser, &place, &entry->ssh_keys, line))
			return false;
	}
	return true;
}

/* What was not said and follows from the rest. */
static void fill_in(struct parser *parser, struct cluster_share *entry)
{
	entry->front_controller |= entry->front_controllers.count > 0;
	if (!entry->balance)
		entry->balance = parser->cluster->balance;
	if (!entry->mail_from)
		entry->mail_from = arena_printf(parser->arena, "www@%s", entry->host);
	if (!entry->mail_from || !add_backup_keys(parser, entry))
		config_report_add(parser->report, parser->file, 0, "out of memory");
}

void shares_resolve(struct parser *parser)
{
	for (size_t i = 0; i < parser->cluster->share_count; i++)
		fill_in(parser, &parser->cluster->share[i]);
	resolve_addresses(parser);
	check_databases(parser);
	check_quotas(parser);
	check_tasks(parser);
	check_ports(parser);
	check_ids(parser);
	check_names(parser);
	check_ssh_port(parser);
	place_beside(parser->cluster, CERTIFICATES, "web", &parser->cluster->certificates);
	place_beside(parser->cluster, SSH_KEYS, "php", &parser->cluster->ssh);
}
