/* The keys of a service file: one table. docs/advanced/services.md and docs/advanced/sandbox.md are
 * the same in words. */
#include "src/compile/service_keys.h"

#include <stddef.h>
#include <string.h>

#include "src/syntax/environment_names.h"
#include "src/syntax/values.h"

enum service_key_flag {
	LIVE = 1 << KEY_FLAGS, /* for the supervising process alone: can change under a running
				  service */
	APART = LIVE << 1,     /* shows in which services there are, not in what one of them is */
	LISTS = LIVE << 2, /* that it is given cannot change under a running service, what it lists
			      can */
	NONE = LIVE << 3,  /* `none` is an empty list */
	NO_GROUP = LIVE << 4, /* means nothing in a group, which runs nothing */
	DAEMON = LIVE << 5,   /* means nothing in a oneshot */
	SUITS = LIVE << 6,    /* as LIVE, if the value suits the machine and no file says it */
};

/* What may have `optional` as its last word: its enum optional_bit, above the flags. */
#define OPTIONAL_SHIFT (KEY_FLAGS + 7)
#define OPTIONAL(bit)  (1u << (OPTIONAL_SHIFT + (bit)))

static bool out_of_memory(const struct place *place)
{
	return place_wrong(place, "out of memory");
}

/* Whether that was the last word of `least` or more; it is gone then. */
static bool strip_optional(struct words *words, size_t least)
{
	if (words->count < least || strcmp(words->word[words->count - 1], "optional") != 0)
		return false;
	words->count--;
	return true;
}

static bool set_dependencies(struct service_reader *reader, const struct place *place,
			     const struct words *words, void *field)
{
	(void)reader;
	for (size_t i = 0; i < words->count; i++) {
		if (!service_name_good(words->word[i]))
			return place_expected(place, words->word[i],
					      "the name of a service: NAME or NAME@INSTANCE");
	}
	*(struct dependency_names *)field = (struct dependency_names){*words, place->line};
	return true;
}

static bool set_listen(struct service_reader *reader, const struct place *place,
		       const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	/* "tcp" or "unix" alone, or with several: what a list in the second word has become. */
	if (words->count == 1 && strcmp(words->word[0], "tcp") != 0 &&
	    strcmp(words->word[0], "unix") != 0)
		return place_expected(place, words->word[0],
				      "tcp ADDRESS:PORT, udp ADDRESS:PORT or unix PATH");
	for (size_t i = 1; i < words->count; i++) {
		struct listen_def listen;
		if (!value_socket(reader->loader->arena, place, words->word[0], words->word[i],
				  &listen))
			return false;
		struct listen_def *grown = arena_grow(reader->loader->arena, def->listen,
						      def->listen_count, sizeof(*grown));
		if (!grown)
			return out_of_memory(place);
		def->listen = grown;
		def->listen[def->listen_count++] = listen;
	}
	return true;
}

static bool set_listen_from(struct service_reader *reader, const struct place *place,
			    const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	if (words->count > LISTEN_FROM_MAX)
		return place_wrong(place, "found %zu addresses, expected at most %d", words->count,
				   LISTEN_FROM_MAX);
	def->listen_from_count = 0;
	def->listen_from_root = false;
	def->listen_from =
		arena_alloc(reader->loader->arena, words->count * sizeof(*def->listen_from));
	if (!def->listen_from)
		return place_wrong(place, "out of memory");
	for (size_t i = 0; i < words->count; i++) {
		if (strcmp(words->word[i], "root") == 0)
			def->listen_from_root = true;
		else if (!value_ipv4(place, words->word[i],
				     &def->listen_from[def->listen_from_count++]))
			return false;
	}
	return true;
}

static bool set_listen_group(struct service_reader *reader, const struct place *place,
			     const struct words *words, void *field)
{
	return value_group(place, &reader->loader->accounts, words->word[0], field);
}

static bool set_template(struct service_reader *reader, const struct place *place,
			 const struct words *words, void *field)
{
	struct service_def *def = &reader->draft->def;
	struct template_def template = {.live = strcmp(place->key, "live-template") == 0};

	(void)field;
	if (words->count != 3 || strcmp(words->word[1], "->") != 0)
		return place_wrong(place, "found something else, expected FILE -> /PATH");
	template.name = words->word[0];
	template.path = words->word[2];
	if (!value_path(place, template.path))
		return false;
	template.text = source_template(reader->loader, place, reader->file, template.name,
					&reader->scope, &template.size);
	if (!template.text)
		return false;
	crypto_generichash_update(template.live ? &reader->live : &reader->digest,
				  (const uint8_t *)template.text, template.size);
	struct template_def *grown = arena_grow(reader->loader->arena, def->template,
						def->template_count, sizeof(*grown));
	if (!grown)
		return out_of_memory(place);
	def->template = grown;
	def->template[def->template_count++] = template;
	return true;
}

/* "shares", "shares:restart", "times:later". */
static bool set_part(const struct place *place, const char *word, uint8_t *follow)
{
	static const char *const parts[CLUSTER_PARTS] = {
		[CLUSTER_NODES] = "nodes",	 [CLUSTER_ADDRESSES] = "addresses",
		[CLUSTER_SHARES] = "shares",	 [CLUSTER_TIMES] = "times",
		[CLUSTER_SETTINGS] = "settings",
	};
	static const char *const hows[CLUSTER_FOLLOWS] = {
		[CLUSTER_RELOAD] = "",
		[CLUSTER_RESTART] = ":restart",
		[CLUSTER_LATER] = ":later",
	};
	const size_t length = strcspn(word, ":");

	for (size_t part = 0; part < CLUSTER_PARTS; part++)
		for (size_t how = CLUSTER_RELOAD; how < CLUSTER_FOLLOWS; how++)
			if (strlen(parts[part]) == length &&
			    strncmp(word, parts[part], length) == 0 &&
			    strcmp(word + length, hows[how]) == 0) {
				follow[part] = (uint8_t)how;
				return true;
			}
	return place_expected(place, word,
			      "yes, no, or some of nodes, addresses, shares, times and settings, "
			      "each maybe with :restart or :later behind it");
}

static bool set_reads_cluster(struct service_reader *reader, const struct place *place,
			      const struct words *words, void *field)
{
	uint8_t *follow = field;
	const bool yes = strcmp(words->word[0], "yes") == 0;

	(void)reader;
	if (words->count == 1 && (yes || strcmp(words->word[0], "no") == 0)) {
		memset(follow, yes ? CLUSTER_RELOAD : CLUSTER_UNREAD, CLUSTER_PARTS);
		return true;
	}
	for (size_t i = 0; i < words->count; i++)
		if (!set_part(place, words->word[i], follow))
			return false;
	return true;
}

static bool set_user(struct service_reader *reader, const struct place *place,
		     const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	gid_t group = 0;
	if (!value_user(place, &reader->loader->accounts, words->word[0], &def->uid, &group))
		return false;
	if (!reader->has_group)
		def->gid = group;
	def->has_user = true;
	if (!account_variables(reader->loader->arena, &reader->loader->accounts, def->uid,
			       &def->account))
		return out_of_memory(place);
	if (!def->has_groups)
		def->group_count = account_groups(&reader->loader->accounts, def->uid, def->groups,
						  SERVICE_GROUPS_MAX);
	/* Its files may say something else at the next load. */
	for (size_t i = 0; i < def->account.count; i++)
		crypto_generichash_update(&reader->digest, (const uint8_t *)def->account.word[i],
					  strlen(def->account.word[i]) + 1);
	crypto_generichash_update(&reader->digest, (const uint8_t *)def->groups,
				  def->group_count * sizeof(def->groups[0]));
	return true;
}

static bool set_groups(struct service_reader *reader, const struct place *place,
		       const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	const size_t most = 16;
	def->has_groups = true;
	def->group_count = 0;
	if (words->count > most)
		return place_wrong(place, "found %zu groups, expected at most %zu", words->count,
				   most);
	for (size_t i = 0; i < words->count; i++) {
		if (!value_group(place, &reader->loader->accounts, words->word[i], &def->groups[i]))
			return false;
		def->group_count++;
	}
	return true;
}

/* In place of the group that `user` brings along, whichever comes first. */
static bool set_group(struct service_reader *reader, const struct place *place,
		      const struct words *words, void *field)
{
	reader->has_group = true;
	return value_group(place, &reader->loader->accounts, words->word[0], field);
}

static bool set_limit(struct service_reader *reader, const struct place *place,
		      const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	struct limit_def limit;
	struct words value = *words;
	const bool optional = strip_optional(&value, 2);
	if (!value_limit(place, place->key + strlen("limit-"), &value, &limit))
		return false;
	limit.optional = optional;
	for (size_t i = 0; i < def->limit_count; i++) {
		if (def->limit[i].resource == limit.resource)
			return place_wrong(place, "found a second time, expected once");
	}
	struct limit_def *grown =
		arena_grow(reader->loader->arena, def->limit, def->limit_count, sizeof(*grown));
	if (!grown)
		return out_of_memory(place);
	def->limit = grown;
	def->limit[def->limit_count++] = limit;
	return true;
}

static bool set_environment(struct service_reader *reader, const struct place *place,
			    const struct words *words, void *field)
{
	struct words *environment = field;
	for (size_t i = 0; i < words->count; i++) {
		const char *word = words->word[i];
		size_t name = variable_name(word);
		if (name == 0 || word[name] != '=')
			return place_expected(place, word, "NAME=VALUE");
		if (variable_is_ours(word, name))
			return place_wrong(place, "found %.*s, which the supervisor sets itself",
					   (int)name, word);
		for (size_t j = 0; j < environment->count; j++) {
			if (strncmp(environment->word[j], word, name + 1) == 0)
				return place_wrong(place, "found %.*s a second time, expected once",
						   (int)name, word);
		}
		if (!words_add(reader->loader->arena, environment, words->word[i]))
			return out_of_memory(place);
	}
	return true;
}

static bool set_environment_file(struct service_reader *reader, const struct place *place,
				 const struct words *words, void *field)
{
	(void)field;
	struct service_def *def = &reader->draft->def;
	struct words value = *words;
	struct environment_file file = {.optional = strip_optional(&value, 2)};
	if (value.count != 1)
		return place_wrong(place, "found %zu words, expected PATH or PATH optional",
				   value.count);
	if (!value_path(place, value.word[0]))
		return false;
	file.path = value.word[0];
	struct environment_file *grown = arena_grow(reader->loader->arena, def->environment_file,
						    def->environment_file_count, sizeof(*grown));
	if (!grown)
		return out_of_memory(place);
	def->environment_file = grown;
	def->environment_file[def->environment_file_count++] = file;
	return true;
}

static bool is_variable(const struct place *place, const char *word)
{
	const size_t name = variable_name(word);

	return (name > 0 && !word[name]) ||
	       place_expected(place, word, "the name of an environment variable, or all");
}

static bool is_run_directory(const struct place *place, const char *word)
{
	const size_t length = strspn(word, ALPHANUMERIC "._-@:");

	return (length > 0 && !word[length] && word[0] != '.') ||
	       place_expected(place, word, "the name of a directory below /run");
}

static bool set_root(struct service_reader *reader, const struct place *place,
		     const struct words *words, void *field)
{
	const char *root = words->word[0];

	(void)reader;
	if (strcmp(root, "empty") != 0 && (root[0] != '/' || root[1] == 0))
		return place_expected(place, root,
				      "empty, or the absolute path of a directory below /");
	if (root[0] == '/' && !value_path(place, root))
		return false;
	*(const char **)field = root;
	return true;
}

static bool set_instances(struct service_reader *reader, const struct place *place,
			  const struct words *words, void *field)
{
	reader->size_suited = reader->suited;
	return value_number(place, words->word[0], 1, POOL_MEMBERS_MAX, field);
}

static bool set_prefork(struct service_reader *reader, const struct place *place,
			const struct words *words, void *field)
{
	const char *name = words->word[0];
	const size_t length = variable_name(name);

	(void)reader;
	if (length == 0 || name[length])
		return place_expected(place, name, "the name of an environment variable");
	*(const char **)field = name;
	return true;
}

static bool set_slice(struct service_reader *reader, const struct place *place,
		      const struct words *words, void *field)
{
	const char *name = words->word[0];
	const size_t length = strspn(name, ALPHANUMERIC "_-.");
	(void)reader;
	if (length == 0 || name[length] || length >= SERVICE_NAME_BYTES)
		return place_expected(place, name, "at most %d letters, digits, and _-.",
				      SERVICE_NAME_BYTES - 1);
	*(const char **)field = name;
	return true;
}

/* With port 0, a client chooses only its own address. */
static bool is_bind_port(const struct place *place, const char *word)
{
	return strcmp(word, "0") == 0 || key_port(place, word);
}

static bool is_destination(const struct place *place, const char *word)
{
	struct listen_def endpoint;
	struct in_addr address;

	if (!strchr(word, '.'))
		return key_port(place, word);
	if (!strchr(word, ':'))
		return value_ipv4(place, word, &address);
	return (*word != '[' && internet_address(word, &endpoint)) ||
	       place_expected(place, word, "an address and a port, such as 192.0.2.1:53");
}

#define DEF(field)   offsetof(struct service_draft, def.field)
#define DRAFT(field) offsetof(struct service_draft, field)

const struct key service_keys[] = {
	{"description", "none", "free text that describes the service", LIVE, KIND_TEXT,
	 .at = DEF(description)},
	{"kind", "`daemon`",
	 "type of service: `daemon` (keeps running), `oneshot` (runs once) or `group` (runs "
	 "nothing)",
	 0, KIND_ENUM, .at = DEF(kind), .words = "daemon oneshot group"},
	{"start", "required",
	 "command that starts the service: an absolute path or `@WORKER`, then arguments",
	 REQUIRED | SOME | NO_GROUP, .at = DEF(start), .service = key_command},
	{"stop", "none",
	 "command that undoes a oneshot, or cleans up after a daemon that did not stop cleanly",
	 SOME | NO_GROUP, .at = DEF(stop), .service = key_command},
	{"reload", "none", "command that makes a daemon reload its configuration",
	 SOME | LIVE | NO_GROUP | DAEMON, .at = DEF(reload), .service = key_command},
	{"verify", "none",
	 "command that tests changed templates, written as `PATH.next`, before a reload accepts "
	 "them",
	 SOME | LIVE | NO_GROUP, .at = DEF(verify), .service = key_command},
	{"reload-signal", "none",
	 "signal that makes a daemon reload its configuration, instead of a `reload` command",
	 LIVE | NO_GROUP | DAEMON, KIND_SIGNAL, .at = DEF(reload_signal)},
	{"requires", "none",
	 "services that must be ready first; this service stops when one of them stops", LIVE,
	 .at = DRAFT(requires), .service = set_dependencies},
	{"wants", "none", "services that are started first; this service starts even if they fail",
	 LIVE, .at = DRAFT(wants), .service = set_dependencies},
	{"after", "none", "services that start before this one, if they are in the profile", LIVE,
	 .at = DRAFT(after), .service = set_dependencies},
	{"conflicts", "none", "services that must not run at the same time as this one", LIVE,
	 .at = DRAFT(conflicts), .service = set_dependencies},
	{"when-lost", "`stop`",
	 "reaction when a required service crashes or restarts: `stop` until it is back, or `keep` "
	 "running",
	 LIVE, KIND_EITHER, .at = DEF(lost_keep), .words = "stop keep"},
	{"when", "none",
	 "condition for running: `lease`, `quorum`, `member`, `storage`, `undrained` or `path`; "
	 "repeatable",
	 REPEATS | LIVE, .service = key_when},
	{"linger", "none",
	 "time for which the service keeps running after a `when` condition becomes false", LIVE,
	 KIND_TIME, .at = DEF(linger_ms), .needs = "when"},
	{"listen", "none",
	 "socket that stays open across restarts: `tcp ADDRESS:PORT`, `udp ADDRESS:PORT` or `unix "
	 "PATH`; repeatable",
	 REPEATS | NO_GROUP, .service = set_listen},
	{"listen-from", "any",
	 "IPv4 addresses that may reach the `listen` sockets; `root` adds 127.0.0.1 with a port "
	 "below 1024",
	 NO_GROUP | LISTS, .service = set_listen_from},
	{"listen-group", "none",
	 "group whose members may connect to the service's Unix sockets, instead of the service's "
	 "user",
	 ONE | NO_GROUP, .at = DEF(listen_gid), .service = set_listen_group},
	{"ignore-on-drain", "`no`",
	 "`yes`: `drain` does not wait for the clients of this service to disconnect", NO_GROUP,
	 KIND_BOOL, .at = DEF(ignore_on_drain), .needs = "listen"},
	{"defer-accept", "none",
	 "time for which a TCP connection is not passed to the service unless it has sent data",
	 NO_GROUP, KIND_TIME, .at = DEF(defer_accept_ms), .step = 1000, .least = 1000,
	 .most = 3600000, .needs = "listen"},
	{"ready", "`now`",
	 "when the service is ready: `now`, `notify`, `fd N`, `pid-file PATH`, `exit`, or a test "
	 "as in `check`",
	 SOME | NO_GROUP, .service = key_ready},
	{"start-timeout", "`30s`", "time allowed to become ready, or `none`", LIVE, KIND_TIME,
	 .at = DEF(start_timeout_ms), .none = "none"},
	{"stop-timeout", "`10s`", "time allowed to stop before the service is killed, or `none`",
	 LIVE, KIND_TIME, .at = DEF(stop_timeout_ms), .none = "none"},
	{"stop-signal", "`TERM`", "signal that stops the service", LIVE, KIND_SIGNAL,
	 .at = DEF(stop_signal)},
	{"restart", "`always`",
	 "when to restart: `always`, `on-failure` (the default for a oneshot) or `never`",
	 LIVE | NO_GROUP, KIND_ENUM, .at = DEF(restart), .words = "always on-failure never"},
	{"restart-delay", "`100ms`",
	 "delay before the first restart, or `none`; doubles with each further restart", LIVE,
	 KIND_TIME, .at = DEF(restart_delay_ms), .none = "none"},
	{"restart-delay-max", "`30s`", "longest delay before a restart", LIVE, KIND_TIME,
	 .at = DEF(restart_delay_max_ms)},
	{"healthy-after", "`10s`",
	 "uptime after which the restart delay returns to `restart-delay`", LIVE, KIND_TIME,
	 .at = DEF(healthy_after_ms)},
	{"success-exit", "none", "exit codes other than 0 that count as success", LIVE,
	 .service = key_success_exit},
	{"restart-limit", "none",
	 "`COUNT DURATION`, such as `5 1m`: give up after more than COUNT restarts in that time",
	 SOME | LIVE | NO_GROUP, .service = key_restart_limit},
	{"on-limit", "`give-up`",
	 "action when `restart-limit` is exceeded: `give-up`, `reboot` or a command",
	 SOME | LIVE | NO_GROUP, .service = key_on_limit, .needs = "restart-limit"},
	{"check", "none",
	 "health check of a daemon: `tcp`, `unix`, `http`, `fcgi`, `fcgi-unix` or `command`, with "
	 "its target",
	 SOME | LIVE | NO_GROUP | DAEMON, .service = key_check},
	{"check-interval", "`10s`", "time between two health checks", LIVE, KIND_TIME,
	 .at = DEF(check_interval_ms), .needs = "check"},
	{"check-timeout", "`5s`", "time after which a health check is killed and counts as failed",
	 LIVE, KIND_TIME, .at = DEF(check_timeout_ms), .needs = "check"},
	{"check-retries", "`3`",
	 "number of failed health checks in a row that make the service unhealthy", LIVE,
	 KIND_NUMBER, .at = DEF(check_retries), .least = 1, .most = 100, .needs = "check"},
	{"check-start-period", "none",
	 "time after becoming ready in which failed checks are ignored, until the first success",
	 LIVE, KIND_TIME, .at = DEF(check_start_period_ms), .none = "none", .needs = "check"},
	{"watchdog", "none",
	 "longest time between two `WATCHDOG=1` messages before the service is unhealthy",
	 NO_GROUP | DAEMON, KIND_TIME, .at = DEF(watchdog_ms)},
	{"standby", "`no`",
	 "`yes`: start the process early and let it wait, while only a lease is missing",
	 NO_GROUP | DAEMON, KIND_BOOL, .at = DEF(standby), .needs = "when"},
	{"on-demand", "`no`",
	 "`yes`: the first client starts the service; open `listen` sockets count as ready",
	 NO_GROUP | DAEMON, KIND_BOOL, .at = DEF(on_demand), .needs = "listen"},
	{"idle-stop", "none", "time without clients after which an `on-demand` service is stopped",
	 LIVE | DAEMON, KIND_TIME, .at = DEF(idle_stop_ms), .needs = "on-demand"},
	{"reads-cluster", "`no`",
	 "`yes`, or the parts of cluster.conf that the program reads itself; a change reloads the "
	 "service",
	 SOME | LIVE, .at = DEF(reads_cluster), .service = set_reads_cluster},
	{"first", "`no`", "`yes`: all other services start after this one and stop before it", LIVE,
	 KIND_BOOL, .at = DEF(first)},
	{"unwaited", "`no`", "`yes`: only services that require this one wait for its start", LIVE,
	 KIND_BOOL, .at = DEF(unwaited)},
	{"channel", "`no`",
	 "`yes`: descriptor 3 is a SOCK_SEQPACKET socket to the supervisor, for built-in workers",
	 NO_GROUP, KIND_BOOL, .at = DEF(channel)},
	{"control", "`none`",
	 "commands that the service may send to the supervisor: `none`, `read` or `all`", LIVE,
	 KIND_ENUM, .at = DEF(control), .words = "none read all"},
	{"template", "none",
	 "`FILE.in -> /PATH`: expand the variables in FILE.in and write PATH before each start; "
	 "repeatable",
	 REPEATS | NO_GROUP, .service = set_template},
	{"live-template", "none",
	 "like `template`, but a reload rewrites the file without restarting the service; "
	 "repeatable",
	 REPEATS | LIVE, .service = set_template},
	{"user", "`root`", "user that the service runs as, by name or number",
	 ONE | OPTIONAL(OPTIONAL_USER) | NO_GROUP, .service = set_user},
	{"group", "the user's", "primary group, instead of the user's own", ONE, .at = DEF(gid),
	 .service = set_group, .needs = "user"},
	{"groups", "the user's",
	 "supplementary groups, at most 16, instead of those in `/etc/group`; empty for none",
	 .service = set_groups, .needs = "user"},
	{"umask", "`022`", "file mode creation mask, in octal", 0, KIND_OCTAL, .at = DEF(umask)},
	{"nice", "`0`", "CPU priority, from -20 (highest) to 19 (lowest)", OPTIONAL(OPTIONAL_NICE),
	 KIND_NUMBER, .at = DEF(nice), .least = -20, .most = 19},
	{"oom-score", "`0`",
	 "-1000 to 1000; the service with the highest score is killed first when memory runs out",
	 OPTIONAL(OPTIONAL_OOM_SCORE), KIND_NUMBER, .at = DEF(oom_score_adj), .least = -1000,
	 .most = 1000},
	{"limit-*", "inherited",
	 "limit of getrlimit(2), such as `limit-nofile` or `limit-core`: one value, or a soft and "
	 "a hard one",
	 SOME | REPEATS, .service = set_limit},
	{"directory", "`/`", "working directory", 0, KIND_PATH, .at = DEF(directory)},
	{"environment", "none", "environment variables, as `NAME=VALUE` words; repeatable", REPEATS,
	 .at = DEF(environment), .service = set_environment},
	{"environment-file", "none",
	 "file of `NAME=VALUE` lines, read at each start; may be missing if `optional` follows; "
	 "repeatable",
	 SOME | REPEATS, .service = set_environment_file},
	{"pass-environment", "none",
	 "variables to copy from the supervisor's own environment, or `all`",
	 .at = DEF(pass_environment), .each = is_variable},
	{"runtime-directory", "none",
	 "directories to create under `/run`, owned by the service's user, with mode 0755",
	 .at = DEF(runtime_directories), .each = is_run_directory},
	{"capabilities", "none",
	 "capabilities without `cap_`, such as `net_bind_service`; `all` is for root only",
	 NO_GROUP, .service = key_capabilities},
	{"seccomp", "no filter",
	 "system calls and `@GROUP`s that the service may use; any other call kills the process",
	 NO_GROUP, .at = DEF(seccomp), .each = key_seccomp_word},
	{"no-new-privileges", "`yes`", "`no`: set-user-ID programs can gain privileges", 0,
	 KIND_BOOL, .at = DEF(no_new_privileges)},
	{"private-tmp", "`no`", "`yes`: a private `/tmp`, in memory", OPTIONAL(OPTIONAL_TMP),
	 KIND_BOOL, .at = DEF(private_tmp)},
	{"private-network", "`no`", "`yes`: no network except a private loopback interface",
	 OPTIONAL(OPTIONAL_NETWORK), KIND_BOOL, .at = DEF(private_network)},
	{"root", "`/`", "root directory of the service, or `empty` for an empty one",
	 ONE | OPTIONAL(OPTIONAL_ROOT), .at = DEF(root), .service = set_root},
	{"hidden", "none",
	 "paths that appear empty, except for `writable` directories directly inside them",
	 OPTIONAL(OPTIONAL_HIDDEN), .at = DEF(hidden), .each = value_path},
	{"links", "none", "symbolic links as `PATH=TARGET`, in `hidden` directories",
	 .at = DEF(links), .each = value_path},
	{"binds", "none",
	 "bind mounts as `PATH=DIRECTORY`, in `hidden` directories, in the order of those",
	 .at = DEF(binds), .each = value_path},
	{"private-keyring", "`yes optional`", "`yes`: a private session keyring", 0, KIND_BOOL,
	 .cage = 1u << CAGE_KEYRING},
	{"private-ipc", "`no`", "`yes`: private message queues, semaphores and shared memory", 0,
	 KIND_BOOL, .cage = 1u << CAGE_IPC},
	{"private-uts", "`no`", "`yes`: a private host name", 0, KIND_BOOL, .cage = 1u << CAGE_UTS},
	{"private-cgroup", "`no`", "`yes`: the service sees its own cgroup as the root cgroup", 0,
	 KIND_BOOL, .cage = 1u << CAGE_CGROUP},
	{"private-users", "`no`",
	 "`yes`: all other users and groups, including root, appear as `nobody`", 0, KIND_BOOL,
	 .cage = 1u << CAGE_USERS},
	{"private-pid", "`no`",
	 "`yes`: the service sees only its own processes and runs as their PID 1", 0, KIND_BOOL,
	 .cage = 1u << CAGE_PID},
	{"private-dev", "`no`",
	 "`yes`: a private `/dev` with only null, zero, full, random, urandom and tty", 0,
	 KIND_BOOL, .cage = 1u << CAGE_DEV},
	{"read-only-root", "`no`",
	 "`yes`: all filesystems are read-only, except `writable`, runtime directories and a "
	 "private `/tmp`",
	 0, KIND_BOOL, .cage = 1u << CAGE_READ_ONLY_ROOT},
	{"writable", "none", "paths that stay writable with `read-only-root`",
	 .at = DEF(cage.writable), .each = value_path, .needs = "read-only-root"},
	{"read-only", "none", "paths that are read-only, including the mounts below them",
	 .at = DEF(cage.read_only), .each = value_path},
	{"protect-proc", "none",
	 "restricts other users' processes in `/proc`: `invisible`, `noaccess` or `ptraceable`", 0,
	 KIND_WORD, .at = DEF(cage.protect_proc), .words = "invisible noaccess ptraceable",
	 .cage = 1u << CAGE_PROTECT_PROC},
	{"proc-subset", "none", "`pid`: `/proc` contains only processes", ONE,
	 .service = key_proc_subset, .cage = 1u << CAGE_PROC_SUBSET},
	{"paths-read", "any",
	 "files and directories that the service may read, or `none`; enables Landlock", NONE,
	 .at = DEF(cage.paths[CAGE_READ]), .each = value_path, .cage = 1u << CAGE_PATHS},
	{"paths-write", "any",
	 "files and directories where the service may create, change and delete, or `none`; "
	 "enables Landlock",
	 NONE, .at = DEF(cage.paths[CAGE_WRITE]), .each = value_path, .cage = 1u << CAGE_PATHS},
	{"paths-execute", "any",
	 "files and directories that the service may read and execute, or `none`; enables Landlock",
	 NONE, .at = DEF(cage.paths[CAGE_EXECUTE]), .each = value_path, .cage = 1u << CAGE_PATHS},
	{"tcp-bind", "any",
	 "TCP ports that the service may bind, at most 64, or `none`; `0`: one that the kernel "
	 "chooses",
	 SOME | LISTS | NONE, .at = DEF(cage.bind_ports), .each = is_bind_port,
	 .most = CAGE_PORTS_MAX, .cage = 1u << CAGE_TCP_BIND},
	{"tcp-connect", "any",
	 "TCP ports, ranges (`8000-8999`) or IPv4 `ADDRESS[:PORT]` that the service may connect "
	 "to, at most 64, or `none`",
	 SOME | LISTS | NONE, .at = DEF(cage.connect_ports), .each = is_destination,
	 .most = CAGE_PORTS_MAX, .cage = 1u << CAGE_TCP_CONNECT},
	{"deny-ports", "none",
	 "ports that the service may not connect or send datagrams to, on any address; at most 64",
	 SOME | LISTS | NONE, .at = DEF(cage.denied_ports), .each = key_port,
	 .most = CAGE_PORTS_MAX, .cage = 1u << CAGE_DENY_PORTS},
	{"tcp-connections", "none",
	 "`PORT COUNT`: maximum number of open connections to that port, on all addresses together",
	 SOME, .service = key_tcp_connections, .cage = 1u << CAGE_TCP_CONNECTIONS},
	{"tcp-redirect", "none",
	 "`FROM TO`, each an IPv4 `ADDRESS:PORT`: connections to the first reach the second",
	 .service = key_tcp_redirect, .cage = 1u << CAGE_TCP_REDIRECT},
	{"address-families", "any",
	 "socket families that the service may use, such as `AF_UNIX AF_INET`, or `none`",
	 SOME | NONE, .service = key_address_families, .cage = 1u << CAGE_FAMILIES},
	{"namespaces", "any",
	 "namespaces that the service may create or enter: `mount` `pid` `net` `ipc` `uts` `user` "
	 "`cgroup`, or `none`",
	 SOME | NONE, .at = DEF(cage.namespaces), .service = key_namespaces,
	 .cage = 1u << CAGE_NAMESPACES},
	{"lock-personality", "`no`",
	 "`yes`: personality(2) can read the personality, but not change it", 0, KIND_BOOL,
	 .cage = 1u << CAGE_PERSONALITY},
	{"restrict-suid-sgid", "`no`",
	 "`yes`: the service cannot set the set-user-ID or set-group-ID bit on any file", 0,
	 KIND_BOOL, .cage = 1u << CAGE_SUID},
	{"deny-write-execute", "`no`",
	 "`yes`: memory cannot be both writable and executable, or become executable later", 0,
	 KIND_BOOL, .cage = 1u << CAGE_WRITE_EXECUTE},
	{"devices", "any",
	 "device nodes under `/dev` that the service may open, at most 16, or `none`", SOME | NONE,
	 .at = DEF(cage.devices), .each = value_path, .most = CAGE_DEVICES_MAX,
	 .cage = 1u << CAGE_DEVICES},
	{"securebits", "all but `keep-caps`",
	 "flags of capabilities(7): `noroot`, `no-setuid-fixup`, `keep-caps`, each also with "
	 "`-locked`; or `none`",
	 SOME | NONE, .at = DEF(securebits), .service = key_securebits},
	{"memory-max", "none",
	 "memory limit for all processes of the service together; exceeding it kills them all",
	 OPTIONAL(OPTIONAL_MEMORY_MAX), KIND_SIZE, .at = DEF(memory_max_bytes)},
	{"pids-max", "none", "maximum number of processes and threads", OPTIONAL(OPTIONAL_PIDS_MAX),
	 KIND_NUMBER, .at = DEF(pids_max), .least = 1, .most = 1 << 22},
	{"scheduling", "`other`",
	 "policy of sched(7): `other`, `batch`, `idle`, `fifo PRIORITY` or `rr PRIORITY` (1 to 99)",
	 SOME, .at = DEF(share), .service = key_scheduling},
	{"cpu-affinity", "any", "CPUs that the service may run on, such as `0 2-3`", SOME,
	 .at = DEF(share.cpu_affinity), .service = key_cpu_affinity},
	{"io-class", "from `nice`",
	 "I/O priority: `realtime LEVEL`, `best-effort LEVEL` or `idle`; LEVEL is 0 (highest) to 7",
	 SOME | OPTIONAL(OPTIONAL_IO_CLASS), .at = DEF(share.io_priority), .service = key_io_class},
	{"memory-high", "none",
	 "memory use above which the service is throttled and its memory is reclaimed; nothing is "
	 "killed",
	 OPTIONAL(OPTIONAL_MEMORY_HIGH), KIND_SIZE, .at = DEF(share.memory_high_bytes)},
	{"cpu-weight", "from `nice`",
	 "relative share of CPU time under load, 1 to 10000; `nice = 0` gives 100", 0, KIND_NUMBER,
	 .at = DEF(share.cpu_weight), .least = 1, .most = 10000},
	{"cpu-max", "none",
	 "CPU limit: a percentage of one CPU (`50%`, `200%`), or a quota and a period (`20ms "
	 "100ms`)",
	 BARE | OPTIONAL(OPTIONAL_CPU_MAX), .at = DEF(share), .service = key_cpu_max},
	{"io-weight", "`100`", "relative share of disk time under load, 1 to 10000", 0, KIND_NUMBER,
	 .at = DEF(share.io_weight), .least = 1, .most = 10000},
	{"slice", "none", "name of a cgroup that the service shares with other services",
	 ONE | NO_GROUP, .at = DEF(slice.name), .service = set_slice},
	{"slice-memory-max", "none", "memory limit for all services in the slice together",
	 OPTIONAL(OPTIONAL_SLICE_MEMORY_MAX) | SUITS, KIND_SIZE, .at = DEF(slice.memory_max_bytes),
	 .needs = "slice"},
	{"slice-cpu-max", "`none`",
	 "CPU limit for all services in the slice together, in percent of one CPU, without the `%` "
	 "sign",
	 OPTIONAL(OPTIONAL_SLICE_CPU_MAX), KIND_NUMBER, .at = DEF(slice.cpu_max_percent),
	 .least = 1, .most = 102400, .none = "none", .words = "percent", .needs = "slice"},
	{"slice-freezer", "none", "uid that may freeze the slice, by its `cgroup.freeze`", 0,
	 KIND_NUMBER, .at = DEF(slice.freezer), .least = 1, .most = INT32_MAX, .needs = "slice"},
	{"notify-from", "`all`",
	 "processes that may send sd_notify messages: `all` of the service, or only the `main` one",
	 NO_GROUP, KIND_EITHER, .at = DEF(notify_from_main), .words = "all main"},
	{"instances", "none", "number of pool members or preforked processes of a daemon, 1 to 64",
	 ONE | APART | NO_GROUP | DAEMON, .at = DRAFT(instances), .service = set_instances},
	{"prefork", "none",
	 "environment variable that tells the program to fork its `instances` itself",
	 ONE | NO_GROUP | DAEMON, .at = DEF(prefork), .service = set_prefork, .needs = "instances"},
	{0},
};

/* What cannot change under a running process, and the rest, word by word. */
static void digest(struct service_reader *reader, const struct key *key, const char *name,
		   const struct words *words)
{
	if (key->flags & APART)
		return;
	crypto_generichash_state *state = key->flags & LIVE ? &reader->live : &reader->digest;
	crypto_generichash_update(state, (const uint8_t *)name, strlen(name) + 1);
	if (key->flags & LISTS || (key->flags & SUITS && reader->suited))
		state = &reader->live;
	for (size_t i = 0; i < words->count; i++)
		crypto_generichash_update(state, (const uint8_t *)words->word[i],
					  strlen(words->word[i]) + 1);
	crypto_generichash_update(state, (const uint8_t *)"", 1);
}

/* The words of the value, expanded; a text is one. */
static bool read_words(struct service_reader *reader, const struct key *key,
		       const struct place *place, const char *value, struct words *words)
{
	struct loader *loader = reader->loader;
	struct words raw;

	*words = (struct words){0};
	if (key->kind == KIND_TEXT) {
		const char *text =
			expand_one(loader->arena, loader->scratch, place, &reader->scope, value);
		return text && (words_add(loader->arena, words, (char *)(uintptr_t)text) ||
				out_of_memory(place));
	}
	if (key->flags & BARE)
		return words_split(loader->arena, place, value, words);
	return words_split(loader->scratch, place, value, &raw) &&
	       expand_words(loader->arena, loader->scratch, place, &reader->scope, &raw, words);
}

static bool set_words(const struct key *key, const struct place *place, const struct words *words,
		      void *field)
{
	if (!key_words_good(key, place, words))
		return false;
	*(struct words *)field = *words;
	return true;
}

static void set_cage(struct cage *cage, uint32_t bit, bool on, bool optional)
{
	cage->on = on ? cage->on | bit : cage->on & ~bit;
	/* The three lists of paths make one set of rules: one of them with `optional` is enough. */
	if (on && bit != 1u << CAGE_PATHS)
		cage->optional &= ~bit;
	if (on && optional)
		cage->optional |= bit;
}

static bool set_key(struct service_reader *reader, const struct key *key, const struct place *place,
		    const char *value)
{
	struct service_draft *draft = reader->draft;
	const bool may_be_optional = key->cage || key->flags >> OPTIONAL_SHIFT;
	bool on = true;
	void *field = key->cage && key->kind == KIND_BOOL ? (void *)&on : (char *)draft + key->at;
	struct words words;

	if (!read_words(reader, key, place, value, &words))
		return false;
	digest(reader, key, place->key, &words);
	if (key->flags & SOME && words.count == 0)
		return place_expected(place, value, "something that is not empty once expanded");
	/* Of ports of a variable nothing may be left but that word: a cluster may have no shares.
	 */
	const bool optional = may_be_optional && strip_optional(&words, key->flags & LISTS ? 1 : 2);
	if (key->flags & NONE && words.count == 1 && strcmp(words.word[0], "none") == 0)
		words.count = 0;
	if ((key->kind != KIND_OWN || key->flags & ONE) && words.count != 1)
		return place_wrong(place, "found %zu words, expected one%s", words.count,
				   may_be_optional ? ", perhaps with optional behind it" : "");
	if (!(key->each	     ? set_words(key, place, &words, field)
	      : key->service ? key->service(reader, place, &words, field)
			     : key_set(key, place, words.word[0], field)))
		return false;
	if (key->cage && (words.count > 0 || key->service != key_tcp_redirect))
		set_cage(&draft->def.cage, key->cage, on, optional);
	else if (optional)
		draft->def.optional |= key->flags >> OPTIONAL_SHIFT;
	return true;
}

bool service_key_set(struct service_reader *reader, const struct line *line)
{
	const struct place place = {reader->loader->report, reader->file->shown, line->number,
				    line->key};
	const struct key *key = key_find(service_keys, line, &place, "", reader->line);

	reader->suited = false;
	if (!key || !set_key(reader, key, &place, line->value))
		return false;
	reader->good[key - service_keys] = line->number;
	return true;
}

bool service_prefork(struct service_reader *reader, size_t count, bool said)
{
	struct loader *loader = reader->loader;
	struct service_def *def = &reader->draft->def;
	const int line = service_key_line(reader, "prefork");
	const struct place place = {loader->report, reader->file->shown, line, "prefork"};
	char *word[] = {arena_printf(loader->arena, "%s=%zu", def->prefork, count), NULL};
	const struct words words = {word, 1};

	if (!word[0])
		return out_of_memory(&place);
	def->prefork_count = (uint32_t)count;
	/* What suits the machine is another number when a site comes, or goes: no reason to restart
	 * all others. */
	if (said)
		crypto_generichash_update(&reader->digest, (const uint8_t *)word[0],
					  strlen(word[0]) + 1);
	return set_environment(reader, &place, &words, &def->environment);
}

void service_keys_check(const struct service_reader *reader)
{
	const enum service_kind kind = reader->draft->def.kind;

	for (const struct key *key = service_keys; key->name; key++) {
		const int line = reader->line[key - service_keys];
		const struct place place = {reader->loader->report, reader->file->shown, line,
					    key->name};
		if (line == 0 && key->flags & REQUIRED && kind != SERVICE_GROUP)
			config_report_add(place.report, place.file, 0,
					  "found no key \"%s\", expected one", key->name);
		if (line <= 0)
			continue;
		if (kind == SERVICE_GROUP && key->flags & NO_GROUP)
			place_wrong(&place, "found in a group, which runs nothing");
		if (kind == SERVICE_ONESHOT && key->flags & DAEMON)
			place_wrong(&place, "found in a oneshot, expected it in a daemon only");
		if (kind != SERVICE_GROUP && key->needs &&
		    service_key_line(reader, key->needs) == 0)
			place_wrong(&place, "found without %s, expected both", key->needs);
	}
}

int service_key_line(const struct service_reader *reader, const char *name)
{
	return key_line(service_keys, reader->line, name);
}
