/* Reads one service: its defaults, its file, and whether it all makes sense together. */
#include "src/compile/service_keys.h"

#include <linux/securebits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static bool begins_well(const char *name)
{
	return *name && strchr(SMALL_ALPHANUMERIC, *name);
}

bool service_name_good(const char *name)
{
	const char *end = name + strspn(name, SMALL_ALPHANUMERIC "_-.");

	if (*end == '@' && !(begins_well(end + 1) && !end[1 + strspn(end + 1, ALPHANUMERIC "_-.")]))
		return false;
	return begins_well(name) && (!*end || *end == '@') && strlen(name) < SERVICE_NAME_BYTES;
}

/* What a file does not say. docs/advanced/services.md gives the reasons. */
static void set_defaults(struct service_def *def)
{
	def->kind = SERVICE_DAEMON;
	def->description = "";
	def->instance = "";
	def->directory = "/";
	def->pool = -1;
	def->start_timeout_ms = 30 * 1000;
	def->stop_timeout_ms = 10 * 1000;
	def->stop_signal = SIGTERM;
	def->restart_delay_ms = 100;
	def->restart_delay_max_ms = 30 * 1000;
	def->healthy_after_ms = 10 * 1000;
	def->check_interval_ms = 10 * 1000;
	def->check_timeout_ms = 5 * 1000;
	def->check_retries = 3;
	def->umask = 022;
	def->no_new_privileges = true;
	def->cage.on = def->cage.optional = 1u << CAGE_KEYRING;
	def->securebits = SECBIT_NOROOT | SECBIT_NOROOT_LOCKED | SECBIT_NO_SETUID_FIXUP |
			  SECBIT_NO_SETUID_FIXUP_LOCKED | SECBIT_KEEP_CAPS_LOCKED;
}

static void wrong(const struct service_reader *reader, const char *key, const char *text)
{
	config_report_add(reader->loader->report, reader->file->shown,
			  service_key_line(reader, key), "%s: %s", key, text);
}

/* A wrong value was reported: what would follow from it is not reported besides. */
static bool given(const struct service_reader *reader, const char *key)
{
	return key_line(service_keys, reader->good, key) > 0;
}

static bool in_private_tmp(const struct service_def *def)
{
	return def->private_tmp && strncmp(def->ready_path, "/tmp/", 5) == 0;
}

static void check_commands(const struct service_reader *reader)
{
	const struct service_def *def = &reader->draft->def;
	bool daemon = def->kind == SERVICE_DAEMON;
	if (daemon && def->ready == READY_EXIT && given(reader, "ready"))
		wrong(reader, "ready",
		      "found exit in a daemon, expected another way to become ready");
	if (daemon && (def->ready == READY_NOTIFY || def->watchdog_ms) && def->root)
		wrong(reader, def->watchdog_ms ? "watchdog" : "ready",
		      "found together with root: in a root of its own the service cannot reach "
		      "$NOTIFY_SOCKET");
	if (daemon && def->ready == READY_PID_FILE && (def->root || in_private_tmp(def)))
		wrong(reader, "ready",
		      "found a pid file where only the service itself can see it (root, "
		      "private-tmp)");
	if (!daemon && def->ready != READY_EXIT)
		wrong(reader, "ready",
		      "found in a oneshot, which is ready when its start command has ended well");
	if (!daemon && def->restart == RESTART_ALWAYS)
		wrong(reader, "restart", "found always in a oneshot, expected on-failure or never");
	if (!daemon && given(reader, "success-exit") && def->success_exit_count == 0)
		wrong(reader, "success-exit", "found nothing");
}

/* A question that our worker asks from the node's network. */
static bool over_network(const char *text)
{
	static const char *const kinds[] = {"tcp ", "http ", "fcgi "};
	for (size_t i = 0; text && i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		if (strncmp(text, kinds[i], strlen(kinds[i])) == 0)
			return true;
	}
	return false;
}

/* Keys that go together, or do not. */
static void check_pairs(const struct service_reader *reader)
{
	const struct service_def *def = &reader->draft->def;
	if (def->standby && (!def->start.builtin || def->channel || def->on_demand ||
			     def->pool >= 0 || given(reader, "instances")))
		wrong(reader, "standby",
		      "found without a built-in worker as start, or together with channel, "
		      "on-demand or instances");
	/* Whether a file makes a pool is known before anything in it is expanded. */
	if (reader->draft->instances > 0 && service_key_line(reader, "prefork") == 0 &&
	    service_pool_size(reader->loader, reader->file) == 0)
		wrong(reader, "instances",
		      "found a variable, expected a number: only with prefork may it be one");
	if (given(reader, "reload") && given(reader, "reload-signal"))
		wrong(reader, "reload-signal", "found together with reload, expected one of them");
	if (def->limit_restarts && def->restart == RESTART_NEVER)
		wrong(reader, "restart-limit", "found with restart = never");
	if (def->on_demand && def->listen_count > ON_DEMAND_SOCKETS_MAX)
		config_report_add(reader->loader->report, reader->file->shown,
				  service_key_line(reader, "on-demand"),
				  "on-demand: found %zu sockets, expected at most %d",
				  def->listen_count, ON_DEMAND_SOCKETS_MAX);
	for (size_t i = 0; def->linger_ms && i < def->condition_count; i++)
		if (def->condition[i].kind == CONDITION_LEASE ||
		    def->condition[i].kind == CONDITION_STORAGE)
			wrong(reader, "linger",
			      "found with a condition that must end what it allows");
	if (def->ready == READY_FD &&
	    def->ready_fd < 3 + (def->channel ? 1 : 0) + (int)def->listen_count)
		wrong(reader, "ready", "found the number of a descriptor that is passed to it");
	if (def->private_network && over_network(def->ready_text))
		wrong(reader, "ready", "found with private-network, where nobody can ask it that");
	if (def->private_network && over_network(def->check_text))
		wrong(reader, "check", "found with private-network, where nobody can ask it that");
}

/* What other modules know better: the names of workers and of system calls. */
static void check_names(const struct service_reader *reader)
{
	const struct config_source *source = reader->loader->source;
	const struct service_def *def = &reader->draft->def;
	const struct {
		const char *key;
		const struct command *command;
	} commands[] = {{"start", &def->start},	  {"stop", &def->stop},
			{"reload", &def->reload}, {"ready", &def->ready_probe},
			{"check", &def->check},	  {"on-limit", &def->limit_command},
			{"verify", &def->verify}};
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		const struct command *command = commands[i].command;
		if (!command->builtin || !source->worker_known ||
		    source->worker_known(command->argv.word[0]))
			continue;
		config_report_add(
			reader->loader->report, reader->file->shown,
			service_key_line(reader, commands[i].key),
			"%s: found \"@%s\", expected the name of a built-in worker after @",
			commands[i].key, command->argv.word[0]);
	}
	/* A machine that boots does not try again what was tried when this program was built. */
	if (reader->file->built_in && source->leave_out)
		return;
	char error[200] = "";
	if (def->seccomp.count > 0 && source->filter_good &&
	    !source->filter_good(&def->seccomp, error, sizeof(error)))
		wrong(reader, "seccomp", error);
}

/* An empty list of addresses (a cluster without a node of that role) must not turn into "anybody".
 */
static void check_listen(const struct service_reader *reader)
{
	const struct service_def *def = &reader->draft->def;
	size_t paths = 0;
	for (size_t i = 0; i < def->listen_count; i++) {
		for (size_t j = 0; j < i; j++) {
			if (strcmp(def->listen[i].text, def->listen[j].text) == 0)
				wrong(reader, "listen",
				      "found the same socket twice, expected it once");
		}
		if (given(reader, "listen-from") && def->listen[i].address.ss_family == AF_INET6)
			wrong(reader, "listen-from", "found with a socket that is not IPv4");
		paths += def->listen[i].address.ss_family == AF_UNIX;
	}
	if (given(reader, "listen-from") && def->listen_count == 0)
		wrong(reader, "listen-from", "found without listen, expected both");
	if (given(reader, "listen-from") && def->listen_from_count == 0)
		wrong(reader, "listen-from", "found no address, expected one or more");
	if (given(reader, "listen-group") && paths == 0)
		wrong(reader, "listen-group", "found without a socket that has a path");
}

static void check_sandbox(const struct service_reader *reader)
{
	const struct service_def *def = &reader->draft->def;
	for (size_t i = 0; i < def->links.count; i++)
		if (!strchr(def->links.word[i], '=') ||
		    !paths_cover(&def->hidden, def->links.word[i]))
			wrong(reader, "links",
			      "expected PATH=TARGET, with PATH in a hidden directory");
	if (def->all_capabilities && def->has_user && def->uid != 0)
		wrong(reader, "capabilities",
		      "found all together with a user, expected it for root only");
	if (def->cage.on >> CAGE_USERS & 1 && (def->capabilities || def->all_capabilities))
		wrong(reader, "private-users",
		      "found together with capabilities, which mean nothing there");
	if (def->cage.on >> CAGE_USERS & 1 && def->root)
		wrong(reader, "private-users",
		      "found together with root, in which the kernel makes none");
	if (given(reader, "securebits") && def->all_capabilities)
		wrong(reader, "securebits", "found with capabilities = all");
	if (def->cage.on >> CAGE_PID & 1 &&
	    (def->reload.argv.count > 0 || def->ready == READY_PID_FILE))
		wrong(reader, "private-pid",
		      "found with a reload command or a pid file, which know other numbers of "
		      "its processes");
	if (def->cage.on >> CAGE_PID & 1 && def->prefork)
		wrong(reader, "private-pid",
		      "found with prefork: the end of its first process would end all others");
	if (def->memory_max_bytes > 0 && def->share.memory_high_bytes >= def->memory_max_bytes)
		wrong(reader, "memory-high", "found no less than memory-max");
	if (def->restart_delay_ms > def->restart_delay_max_ms)
		wrong(reader, "restart-delay", "found more than restart-delay-max");
}

void service_fail(struct loader *loader, struct service_draft *draft)
{
	const char *latest = loader->report->latest;
	const char *kept = arena_strndup(loader->arena, latest, strlen(latest));
	draft->problem = kept ? kept : "its file is wrong";
}

void service_read(struct loader *loader, struct source_file *file, const char *name,
		  const char *instance, struct service_draft *draft)
{
	size_t before = loader->report->seen;
	struct service_reader reader = {
		.loader = loader, .file = file, .scope = loader->scope, .draft = draft};
	struct service_def *def = &draft->def;
	struct lines lines;
	struct line line;

	*draft = (struct service_draft){0};
	set_defaults(def);
	snprintf(def->name, sizeof(def->name), "%s", name);
	if (instance)
		def->instance = instance;
	reader.scope.instance = instance;
	reader.scope.suited = &reader.suited;
	reader.scope.scaled = service_size_wanted(loader, name, 0);
	def->file = file->shown;
	if (!source_file_load(loader, file) || !lines_init(&lines, loader->scratch, loader->report,
							   file->shown, file->text, file->size)) {
		service_fail(loader, draft);
		return;
	}
	crypto_generichash_init(&reader.digest, NULL, 0, DIGEST_BYTES);
	crypto_generichash_init(&reader.live, NULL, 0, DIGEST_BYTES);
	while (lines_next(&lines, &line))
		service_key_set(&reader, &line);
	if (def->prefork && draft->instances > 0) {
		const size_t suits = (size_t)draft->instances,
			     count = service_size_wanted(loader, name, suits);
		service_prefork(&reader, count, !reader.size_suited || count != suits);
	}
	crypto_generichash_final(&reader.digest, def->digest, DIGEST_BYTES);
	crypto_generichash_final(&reader.live, def->live, DIGEST_BYTES);

	if (!given(&reader, "ready"))
		def->ready = def->kind == SERVICE_ONESHOT ? READY_EXIT : READY_NOW;
	if (!given(&reader, "restart"))
		def->restart = def->kind == SERVICE_DAEMON ? RESTART_ALWAYS : RESTART_ON_FAILURE;
	service_keys_check(&reader);
	if (def->kind != SERVICE_GROUP) {
		check_commands(&reader);
		check_pairs(&reader);
		check_listen(&reader);
		check_sandbox(&reader);
		check_names(&reader);
	}
	if (loader->report->seen != before)
		service_fail(loader, draft);
}

size_t service_size_wanted(const struct loader *loader, const char *name, size_t said)
{
	const struct config_source *source = loader->source;
	for (size_t i = 0; i < source->pool_size_count; i++) {
		if (strcmp(source->pool_size[i].name, name) == 0)
			return source->pool_size[i].members;
	}
	return said;
}

static bool mentions(const struct source_file *file, const char *word)
{
	const size_t length = strlen(word);

	for (size_t i = 0; i + length <= file->size; i++)
		if (strncasecmp(file->text + i, word, length) == 0)
			return true;
	return false;
}

size_t service_pool_size(struct loader *loader, struct source_file *file)
{
	/* Most files say nothing of it, and are not to be read line by line twice. */
	if (!source_file_load(loader, file) || !mentions(file, "instances"))
		return 0;
	struct config_report *unused = arena_alloc(loader->scratch, sizeof(*unused));
	struct lines lines;
	struct line line;
	int64_t count = 0;
	if (!unused)
		return 0;
	if (!lines_init(&lines, loader->scratch, unused, file->shown, file->text, file->size))
		return 0;
	bool pool = true;
	while (lines_next(&lines, &line)) {
		if (line.kind == LINE_PAIR && strcmp(line.key, "instances") == 0)
			number_in(line.value, 1, POOL_MEMBERS_MAX, &count);
		pool &= line.kind != LINE_PAIR || strcmp(line.key, "prefork") != 0;
	}
	return pool ? (size_t)count : 0;
}
