/* The keys of a service file: one table. docs/SERVICES.md and SANDBOX.md are the same in words. */
#include "src/compile/service_keys.h"

#include <stddef.h>
#include <string.h>

#include "src/syntax/environment_names.h"

enum service_key_flag {
	LIVE = 1 << KEY_FLAGS, /* for the supervising process alone: can change under a running
				  service */
	APART = LIVE << 1,     /* shows in which services there are, not in what one of them is */
	LISTS = LIVE << 2, /* that it is given cannot change under a running service, what it lists
			      can */
	NONE = LIVE << 3,  /* `none` is an empty list */
	NO_GROUP = LIVE << 4, /* means nothing in a group, which runs nothing */
	DAEMON = LIVE << 5,   /* means nothing in a oneshot */
};

/* What may have `optional` as its last word: its enum optional_bit, above the flags. */
#define OPTIONAL_SHIFT (KEY_FLAGS + 6)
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
	/* "tcp" alone, or with several: what a list in the second word has become. */
	if (words->count == 1 && strcmp(words->word[0], "tcp") != 0)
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

#define DEF(field)   offsetof(struct service_draft, def.field)
#define DRAFT(field) offsetof(struct service_draft, field)

const struct key service_keys[] = {
	{"description", "what it is, for people", LIVE, KIND_TEXT, .at = DEF(description)},
	{"kind",
	 "daemon (default): runs on; oneshot: does one thing and ends; group: of others only", 0,
	 KIND_ENUM, .at = DEF(kind), .words = "daemon oneshot group"},
	{"start", "the program's path and its arguments; or @WORKER, a part of this program",
	 REQUIRED | SOME | NO_GROUP, .at = DEF(start), .service = key_command},
	{"stop", "a command that undoes what start did, or what its end left undone",
	 SOME | NO_GROUP, .at = DEF(stop), .service = key_command},
	{"reload", "a command that makes it read its files again", SOME | LIVE | NO_GROUP | DAEMON,
	 .at = DEF(reload), .service = key_command},
	{"verify", "a command that tries its new templates, PATH.next, before a reload takes them",
	 SOME | LIVE | NO_GROUP, .at = DEF(verify), .service = key_command},
	{"reload-signal", "the signal that makes it read its files again", LIVE | NO_GROUP | DAEMON,
	 KIND_SIGNAL, .at = DEF(reload_signal)},
	{"requires", "services that must be ready before it starts; it stops with them", LIVE,
	 .at = DRAFT(requires), .service = set_dependencies},
	{"wants", "services that are started too and waited for; it starts without them as well",
	 LIVE, .at = DRAFT(wants), .service = set_dependencies},
	{"after", "services that it comes after, if they run at all", LIVE, .at = DRAFT(after),
	 .service = set_dependencies},
	{"conflicts", "services that must not run beside it", LIVE, .at = DRAFT(conflicts),
	 .service = set_dependencies},
	{"when-lost", "stop (default) or keep: what it does while a required service restarts",
	 LIVE, KIND_EITHER, .at = DEF(lost_keep), .words = "stop keep"},
	{"when",
	 "it runs only while this holds: lease NAME, quorum, member ROLE, storage, undrained, path "
	 "PATH",
	 REPEATS | LIVE, .service = key_when},
	{"linger", "it goes on for so long after its conditions ceased to hold", LIVE, KIND_TIME,
	 .at = DEF(linger_ms), .needs = "when"},
	{"listen", "a socket that is kept over its restarts: tcp 0.0.0.0:80, udp …, unix /PATH",
	 REPEATS | NO_GROUP, .service = set_listen},
	{"listen-from", "IPv4 addresses that may reach its sockets, and root; default all",
	 NO_GROUP, .service = set_listen_from},
	{"listen-group", "whose members may open its sockets with a path", ONE | NO_GROUP,
	 .at = DEF(listen_gid), .service = set_listen_group},
	{"ready",
	 "when it counts as ready: now, notify, exit, fd N, pid-file PATH, or a check as in "
	 "`check`",
	 SOME | NO_GROUP, .service = key_ready},
	{"start-timeout", "how long it may take to be ready, default 30s; none", LIVE, KIND_TIME,
	 .at = DEF(start_timeout_ms), .none = "none"},
	{"stop-timeout", "how long it may take to end before it is killed, default 10s; none", LIVE,
	 KIND_TIME, .at = DEF(stop_timeout_ms), .none = "none"},
	{"stop-signal", "the signal that ends it, default TERM", LIVE, KIND_SIGNAL,
	 .at = DEF(stop_signal)},
	{"restart", "always, on-failure or never; default always, for a oneshot on-failure",
	 LIVE | NO_GROUP, KIND_ENUM, .at = DEF(restart), .words = "always on-failure never"},
	{"restart-delay", "the wait before the first restart, doubled each time; default 100ms",
	 LIVE, KIND_TIME, .at = DEF(restart_delay_ms), .none = "none"},
	{"restart-delay-max", "the longest wait before a restart, default 30s", LIVE, KIND_TIME,
	 .at = DEF(restart_delay_max_ms)},
	{"healthy-after", "after so long without a failure the waits begin anew, default 10s", LIVE,
	 KIND_TIME, .at = DEF(healthy_after_ms)},
	{"success-exit", "exit codes besides 0 that are no failure", LIVE,
	 .service = key_success_exit},
	{"restart-limit",
	 "COUNT DURATION: more restarts in that time are given up; default no limit",
	 SOME | LIVE | NO_GROUP, .service = key_restart_limit},
	{"on-limit",
	 "what is done when there were more restarts than restart-limit: give-up (default), "
	 "reboot, or a command",
	 SOME | LIVE | NO_GROUP, .service = key_on_limit, .needs = "restart-limit"},
	{"check", "asks it whether it is well: tcp, unix, http, fcgi, fcgi-unix, command",
	 SOME | LIVE | NO_GROUP | DAEMON, .service = key_check},
	{"check-interval", "from one check to the next, default 10s", LIVE, KIND_TIME,
	 .at = DEF(check_interval_ms), .needs = "check"},
	{"check-timeout", "a check that takes longer has failed, default 5s", LIVE, KIND_TIME,
	 .at = DEF(check_timeout_ms), .needs = "check"},
	{"check-retries", "so many failures in a row make it unhealthy, default 3", LIVE,
	 KIND_NUMBER, .at = DEF(check_retries), .least = 1, .most = 100, .needs = "check"},
	{"check-start-period", "failures do not count for so long after its start; default none",
	 LIVE, KIND_TIME, .at = DEF(check_start_period_ms), .none = "none", .needs = "check"},
	{"watchdog", "it must say WATCHDOG=1 (sd_notify) at least so often; default never",
	 NO_GROUP | DAEMON, KIND_TIME, .at = DEF(watchdog_ms)},
	{"standby", "yes: its process waits ready-made while only a lease is missing; default no",
	 NO_GROUP | DAEMON, KIND_BOOL, .at = DEF(standby), .needs = "when"},
	{"on-demand", "yes: the first client starts it; default no", NO_GROUP | DAEMON, KIND_BOOL,
	 .at = DEF(on_demand), .needs = "listen"},
	{"idle-stop", "it is stopped when it had no client for so long; default never",
	 LIVE | DAEMON, KIND_TIME, .at = DEF(idle_stop_ms), .needs = "on-demand"},
	{"reads-cluster",
	 "yes, or the parts of cluster.conf that it reads itself: when they change, it is told",
	 SOME | LIVE, .at = DEF(reads_cluster), .service = set_reads_cluster},
	{"first", "yes: all other services come after this one; default no", LIVE, KIND_BOOL,
	 .at = DEF(first)},
	{"unwaited", "yes: only who requires it waits for its start; default no", LIVE, KIND_BOOL,
	 .at = DEF(unwaited)},
	{"channel", "yes: its descriptor 3 leads to process 1; default no", NO_GROUP, KIND_BOOL,
	 .at = DEF(channel)},
	{"control", "what it may ask process 1 for: none (default), read, all", LIVE, KIND_ENUM,
	 .at = DEF(control), .words = "none read all"},
	{"template", "FILE.in -> /PATH: written with its variables filled in, before each start",
	 REPEATS | NO_GROUP, .service = set_template},
	{"live-template",
	 "FILE.in -> /PATH: as template, and written anew under the running service when it "
	 "changes",
	 REPEATS | LIVE, .service = set_template},
	{"user", "whom it runs as, a name or a number; default root",
	 ONE | OPTIONAL(OPTIONAL_USER) | NO_GROUP, .service = set_user},
	{"group", "its group, in place of the user's own", ONE, .at = DEF(gid),
	 .service = set_group, .needs = "user"},
	{"groups", "its supplementary groups; default those that /etc/group has the user in",
	 .service = set_groups, .needs = "user"},
	{"umask", "octal, default 022", 0, KIND_OCTAL, .at = DEF(umask)},
	{"nice", "-20 (first) to 19 (last), default 0", OPTIONAL(OPTIONAL_NICE), KIND_NUMBER,
	 .at = DEF(nice), .least = -20, .most = 19},
	{"oom-score", "-1000 to 1000, default 0: the highest is killed first when memory is short",
	 OPTIONAL(OPTIONAL_OOM_SCORE), KIND_NUMBER, .at = DEF(oom_score_adj), .least = -1000,
	 .most = 1000},
	{"limit-*",
	 "a resource limit of getrlimit(2): limit-nofile, limit-core, …; one value, or soft and "
	 "hard",
	 SOME | REPEATS, .service = set_limit},
	{"directory", "its working directory, default /", 0, KIND_PATH, .at = DEF(directory)},
	{"environment", "variables: NAME=VALUE …", REPEATS, .at = DEF(environment),
	 .service = set_environment},
	{"environment-file",
	 "a file of NAME=VALUE lines, read at each start; optional: it may be missing",
	 SOME | REPEATS, .service = set_environment_file},
	{"pass-environment", "variables that it gets as process 1 has them; all",
	 .at = DEF(pass_environment), .each = is_variable},
	{"runtime-directory", "directories below /run that are made for it",
	 .at = DEF(runtime_directories), .each = is_run_directory},
	{"capabilities", "capabilities(7) without cap_: net_bind_service …; all; default none",
	 NO_GROUP, .service = key_capabilities},
	{"seccomp", "system calls and @GROUPS that it may use; default all", NO_GROUP,
	 .at = DEF(seccomp), .each = key_seccomp_word},
	{"no-new-privileges", "no: set-user-id programs work; default yes", 0, KIND_BOOL,
	 .at = DEF(no_new_privileges)},
	{"private-tmp", "yes: a /tmp of its own; default no", OPTIONAL(OPTIONAL_TMP), KIND_BOOL,
	 .at = DEF(private_tmp)},
	{"private-network", "yes: no network but a loopback of its own; default no",
	 OPTIONAL(OPTIONAL_NETWORK), KIND_BOOL, .at = DEF(private_network)},
	{"root", "empty, or the directory that is its root; default the machine's",
	 ONE | OPTIONAL(OPTIONAL_ROOT), .at = DEF(root), .service = set_root},
	{"hidden", "paths that appear empty to it", OPTIONAL(OPTIONAL_HIDDEN), .at = DEF(hidden),
	 .each = value_path},
	{"private-keyring", "yes (default): a session keyring of its own", 0, KIND_BOOL,
	 .cage = 1u << CAGE_KEYRING},
	{"private-ipc", "yes: message queues, semaphores and shared memory of its own; default no",
	 0, KIND_BOOL, .cage = 1u << CAGE_IPC},
	{"private-uts", "yes: a host name of its own; default no", 0, KIND_BOOL,
	 .cage = 1u << CAGE_UTS},
	{"private-cgroup", "yes: its own cgroup is the root of what it sees; default no", 0,
	 KIND_BOOL, .cage = 1u << CAGE_CGROUP},
	{"private-users", "yes: all other users are nobody to it; default no", 0, KIND_BOOL,
	 .cage = 1u << CAGE_USERS},
	{"private-pid", "yes: it sees its own processes only; default no", 0, KIND_BOOL,
	 .cage = 1u << CAGE_PID},
	{"private-dev", "yes: a /dev with null, zero, random and the like only; default no", 0,
	 KIND_BOOL, .cage = 1u << CAGE_DEV},
	{"read-only-root",
	 "yes: it can write to no filesystem but what `writable` names; default no", 0, KIND_BOOL,
	 .cage = 1u << CAGE_READ_ONLY_ROOT},
	{"writable", "with read-only-root: paths that it may write to", .at = DEF(cage.writable),
	 .each = value_path, .needs = "read-only-root"},
	{"read-only", "paths that it can only read", .at = DEF(cage.read_only), .each = value_path},
	{"protect-proc",
	 "invisible, noaccess or ptraceable: which other processes it sees in /proc", 0, KIND_WORD,
	 .at = DEF(cage.protect_proc), .words = "invisible noaccess ptraceable",
	 .cage = 1u << CAGE_PROTECT_PROC},
	{"proc-subset", "pid: its /proc has processes only", ONE, .service = key_proc_subset,
	 .cage = 1u << CAGE_PROC_SUBSET},
	{"paths-read", "what it may read, with all below; none. Nothing else then", NONE,
	 .at = DEF(cage.paths[CAGE_READ]), .each = value_path, .cage = 1u << CAGE_PATHS},
	{"paths-write",
	 "what it may make, change and remove, with all below; none. Nothing else then", NONE,
	 .at = DEF(cage.paths[CAGE_WRITE]), .each = value_path, .cage = 1u << CAGE_PATHS},
	{"paths-execute", "what it may read and execute, with all below; none. Nothing else then",
	 NONE, .at = DEF(cage.paths[CAGE_EXECUTE]), .each = value_path, .cage = 1u << CAGE_PATHS},
	{"tcp-bind", "TCP ports that it may bind; none; default any", SOME | LISTS | NONE,
	 .at = DEF(cage.bind_ports), .each = key_port, .most = CAGE_PORTS_MAX,
	 .cage = 1u << CAGE_TCP_BIND},
	{"tcp-connect", "TCP ports that it may connect to; none; default any", SOME | LISTS | NONE,
	 .at = DEF(cage.connect_ports), .each = key_port, .most = CAGE_PORTS_MAX,
	 .cage = 1u << CAGE_TCP_CONNECT},
	{"deny-ports", "ports that it may neither connect to nor send to; default none",
	 SOME | LISTS | NONE, .at = DEF(cage.denied_ports), .each = key_port,
	 .most = CAGE_PORTS_MAX, .cage = 1u << CAGE_DENY_PORTS},
	{"tcp-connections", "PORT COUNT: at most so many open connections to that port", SOME,
	 .service = key_tcp_connections, .cage = 1u << CAGE_TCP_CONNECTIONS},
	{"address-families", "AF_UNIX, AF_INET … of sockets that it may make; none; default any",
	 SOME | NONE, .service = key_address_families, .cage = 1u << CAGE_FAMILIES},
	{"namespaces", "kinds that it may make and enter: mount, pid, net …; none; default any",
	 SOME | NONE, .at = DEF(cage.namespaces), .service = key_namespaces,
	 .cage = 1u << CAGE_NAMESPACES},
	{"lock-personality", "yes: it cannot change its personality(2); default no", 0, KIND_BOOL,
	 .cage = 1u << CAGE_PERSONALITY},
	{"restrict-suid-sgid", "yes: it makes no set-user-id files; default no", 0, KIND_BOOL,
	 .cage = 1u << CAGE_SUID},
	{"deny-write-execute", "yes: no memory that can be written and executed; default no", 0,
	 KIND_BOOL, .cage = 1u << CAGE_WRITE_EXECUTE},
	{"devices", "nodes below /dev that it may open; none; default any", SOME | NONE,
	 .at = DEF(cage.devices), .each = value_path, .most = CAGE_DEVICES_MAX,
	 .cage = 1u << CAGE_DEVICES},
	{"securebits", "of capabilities(7): noroot, keep-caps …; none", SOME | NONE,
	 .at = DEF(securebits), .service = key_securebits},
	{"memory-max",
	 "all its processes together are killed when they need more; default no limit",
	 OPTIONAL(OPTIONAL_MEMORY_MAX), KIND_SIZE, .at = DEF(memory_max_bytes)},
	{"pids-max", "so many processes and threads; default no limit", OPTIONAL(OPTIONAL_PIDS_MAX),
	 KIND_NUMBER, .at = DEF(pids_max), .least = 1, .most = 1 << 22},
	{"scheduling", "other (default), batch, idle, fifo PRIORITY, rr PRIORITY", SOME,
	 .at = DEF(share), .service = key_scheduling},
	{"cpu-affinity", "processors that it may run on: 0 2-3; default any", SOME,
	 .at = DEF(share.cpu_affinity), .service = key_cpu_affinity},
	{"io-class", "realtime LEVEL, best-effort LEVEL or idle; default by nice",
	 SOME | OPTIONAL(OPTIONAL_IO_CLASS), .at = DEF(share.io_priority), .service = key_io_class},
	{"memory-high", "above it, it is slowed down and gives memory back; default no limit",
	 OPTIONAL(OPTIONAL_MEMORY_HIGH), KIND_SIZE, .at = DEF(share.memory_high_bytes)},
	{"cpu-weight",
	 "1 to 10000, default by nice: its part of the processors when they are short", 0,
	 KIND_NUMBER, .at = DEF(share.cpu_weight), .least = 1, .most = 10000},
	{"cpu-max", "50% of one processor, 200%, or QUOTA PERIOD; default no limit",
	 BARE | OPTIONAL(OPTIONAL_CPU_MAX), .at = DEF(share), .service = key_cpu_max},
	{"io-weight", "1 to 10000, default 100: its part of a disk's time when that is short", 0,
	 KIND_NUMBER, .at = DEF(share.io_weight), .least = 1, .most = 10000},
	{"slice", "the name of a cgroup that it shares with other services", ONE | NO_GROUP,
	 .at = DEF(slice.name), .service = set_slice},
	{"slice-memory-max", "memory of all services of its slice together; default no limit",
	 OPTIONAL(OPTIONAL_SLICE_MEMORY_MAX), KIND_SIZE, .at = DEF(slice.memory_max_bytes),
	 .needs = "slice"},
	{"slice-cpu-max", "percent of one processor for its slice; none (default)",
	 OPTIONAL(OPTIONAL_SLICE_CPU_MAX), KIND_NUMBER, .at = DEF(slice.cpu_max_percent),
	 .least = 1, .most = 102400, .none = "none", .words = "percent", .needs = "slice"},
	{"notify-from", "whose sd_notify messages count: all (default) of its processes, or main",
	 NO_GROUP, KIND_EITHER, .at = DEF(notify_from_main), .words = "all main"},
	{"instances", "1 to 64: makes it a pool of so many members",
	 ONE | APART | NO_GROUP | DAEMON, .at = DRAFT(instances), .service = set_instances},
	{"prefork", "the variable that tells the program how many processes to make",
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
	if (key->flags & LISTS)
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
	if (key->cage)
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
