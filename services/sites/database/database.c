/*
 * Worker `@database`: what Debian's MariaDB needs around it to serve the sites of a cluster.
 *
 *   place DIR USER        makes DIR for the server, who runs as USER, and joins the lockspace of
 *                         its lock; `leave` leaves that again
 *   serve LOCK DIR SETTINGS [OPTION…]
 *                         is the server, mariadbd, with more options, which gets to know its
 *                         configuration file SETTINGS, and by that its files in DIR, once it has
 *                         the lock (lock.h; `none` where no other machine can have the files), and
 *                         if it is the right version for them (upgrade.h); a child reads its
 *                         messages (observer.h)
 *   tend [--portable-names] SOCKET DATA SITE…
 *                         looks after the server at SOCKET and the sites' databases (tend.h)
 *   limits SOCKET DIR     holds the sites to their limits (watch.h)
 *   tables SOCKET DIR     loads the time zones, and converts tables to InnoDB (tables.h)
 *   extra SOCKET          creates the extra databases and users (extra.h)
 *   relay SITE WORD…      on a php node: is `localhost` for them (relay.h)
 *   name SHARE SITE USER  on a php node: tells the site's pages the name of its database (name.h)
 */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/accounts/relay.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/limits/reserve.h"
#include "services/sites/database/limits/usage.h"
#include "services/sites/database/limits/watch.h"
#include "services/sites/database/repair/aria_log.h"
#include "services/sites/database/repair/crashes.h"
#include "services/sites/database/repair/observer.h"
#include "services/sites/database/repair/recovery.h"
#include "services/sites/database/server/lock.h"
#include "services/sites/database/server/sizes.h"
#include "services/sites/database/server/tables.h"
#include "services/sites/database/server/tend.h"
#include "services/sites/database/server/upgrade.h"
#include "src/base/buffer.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/tree.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define OPTIONS_MAX 32
#define READ_BYTES  16384
#define READ_MS	    20000

/* Newer servers have other defaults. These precede the settings, which may be a user's old copy. */
static const char stable_defaults[] =
	"[mariadbd]\n"
	/* A join of a site's old and new tables would fail with "Illegal mix of collations". */
	"loose-character-set-collations = ''\n"
	/* Concurrent transactions would fail with "Record has changed since last read". */
	"loose-innodb-snapshot-isolation = OFF\n"
	/* Each start would generate an RSA key, and open three more files. */
	"skip-ssl\n"
	"innodb-undo-tablespaces = 0\n";

/*
 * What a server reads first are a hundred small files, and for each the filesystem has to ask the
 * other machine's for leave, which takes longer than all else. Leave to read is kept until the
 * other machine writes there, and that is seldom. So they are read beforehand: no harm to a server
 * that has them. Not while one ends, though: each leave that it gives has its journal written out,
 * and the next server waits for that. A busy peer can take long for each file, and this node is not
 * ready meanwhile. So the rest is left to the server after READ_MS.
 */
static void read_tables(const char *directory)
{
	const uint64_t end_ms = loop_now_ms() + READ_MS;
	char path[PATH_MAX], bytes[READ_BYTES];

	snprintf(path, sizeof(path), "%s/files/mysql", directory);
	FOR_EACH_ENTRY (entry, opendir(path)) {
		if (loop_now_ms() >= end_ms) {
			log_info("the disk is busy: not all system tables were read ahead");
			break;
		}
		int fd = openat(entry.directory, entry.name, O_RDONLY | O_CLOEXEC);
		while (fd >= 0 && read(fd, bytes, sizeof(bytes)) > 0)
			;
		if (fd >= 0)
			close(fd);
	}
}

static int place(const char *directory, const char *user)
{
	int64_t uid;

	if (!number_in(user, 1, INT32_MAX, &uid))
		return worker_usage("place: found \"%s\", expected the number of a user", user);
	if (access(SERVER, X_OK) < 0) {
		log_warnx("this image has no " SERVER ": bake it with --with mariadb");
		return 1;
	}
	if (!tree_make(directory, 0700))
		return 1;
	if (chown(directory, (uid_t)uid, (gid_t)uid) < 0) {
		log_warn("give %s to user %s", directory, user);
		return 1;
	}
	const struct server_program server = upgrade_choose(directory);
	upgrade_warm_up(server.path);
	read_tables(directory);
	if (upgrade_join(directory, (gid_t)uid) < 0)
		return 1;
	return lock_join((uid_t)uid) < 0;
}

/* The settings come last, so they override the derived sizes. */
static bool print_settings(FILE *to, const char *directory, const char *settings)
{
	const struct server_sizes sizes = sizes_of_server(capacity_read());
	struct statvfs disk;

	if (statvfs(directory, &disk) < 0)
		return false;
	const unsigned log_mib = sizes_log_mib(disk.f_blocks * disk.f_frsize / MIB,
					       disk.f_bavail * disk.f_frsize / MIB,
					       usage_of_file(directory, "ib_logfile0") / MIB);
	return fprintf(to,
		       "%s"
		       "innodb-log-file-size = %uM\n"
		       "aria-pagecache-buffer-size = %uM\n"
		       "max-connections = %u\n"
		       "table-definition-cache = %u\n"
		       "table-open-cache = %u\n"
		       "innodb-open-files = %u\n"
		       "open-files-limit = %u\n"
		       "innodb-io-capacity = %u\n"
		       "innodb-read-io-threads = %u\n"
		       "innodb-write-io-threads = %u\n"
		       "!include %s\n",
		       stable_defaults, log_mib, sizes.aria_mib, sizes.connections,
		       sizes.definitions, sizes.open_tables, sizes.table_files, sizes.descriptors,
		       sizes.io_capacity, sizes.io_threads, sizes.io_threads, settings) > 0;
}

/* With the lock, and before the server: what it finds is whole, and its own. */
static int prepare(const char *directory, const char *settings, char *const argument[])
{
	char path[PATH_MAX / 2];

	reserve_open_for_start(directory);
	snprintf(path, sizeof(path), "%s/temporary", directory);
	if (!tree_make(path, 0700))
		return -1;
	snprintf(path, sizeof(path), "%s/files", directory);
	if (aria_log_forget_empty(path) < 0)
		return -1;
	return upgrade_prepare(argument[0], directory, settings, argument + 1);
}

/* Writes the server's configuration file to `to`. `traced`: crashes.h. False with a message printed. */
static bool configure(int to, const char *directory, const char *settings, char *const argument[],
		      bool *traced)
{
	struct buffer text = {0};
	bool good = print_settings(buffer_begin(&text), directory, settings);

	buffer_end(&text);
	if (!good)
		log_warn("derive the settings of " SERVER);
	good = good && recovery_run(&(struct recovery){directory, text.text, argument}) == 0;
	if (good) {
		worker_status("starting");
		FILE *file = fdopen(to, "w");
		if (file) {
			fprintf(file, "%s[mariadbd]\n", text.text);
			*traced = crashes_prepare(directory, file);
		}
		good = file && fclose(file) == 0;
		if (!good)
			log_warn("tell " SERVER " its settings");
	}
	free(text.text);
	return good;
}

/*
 * Beside the server, which is loaded and waits, as its child: waits until this node is to serve, and
 * for the lock, and only then tells it, through `to`, where its settings are, and by them its files.
 * A server that was told nothing has none. Returns whether the server has the trace of crashes.h.
 */
static bool tell(pid_t server, int gate, int lock, int to, const char *directory,
		 const char *settings, char *const argument[])
{
	bool traced = false;

	signal(SIGCHLD, SIG_DFL);
	worker_explains(true);
	/* One that ends while it waits leaves nobody behind who would take the lock. */
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != server)
		_exit(1);
	if (worker_await_word(gate) == 0) {
		kill(server, SIGTERM);
		_exit(0);
	}
	worker_status("waiting until no other server can write to %s", directory);
	if ((lock < 0 || lock_take(lock) == 0) && prepare(directory, settings, argument) == 0 &&
	    configure(to, directory, settings, argument, &traced)) {
		prctl(PR_SET_PDEATHSIG, 0); /* it ends after the server's last message */
		return traced;
	}
	worker_explain();
	kill(server, SIGTERM);
	_exit(1);
}

/* The server is loaded before its node is to serve (`standby = yes`), or at least while it waits for
 * the lock: that takes it as long as to read its files. */
static int serve(const char *lock, const char *directory, const char *settings, char **option,
		 int count)
{
	char defaults[PATH_MAX], pool[64], session[64], session_most[80];
	struct server_program server = upgrade_choose(directory);
	char *argument[OPTIONS_MAX + 7] = {server.path, defaults, pool, session, session_most};
	const bool shared = strcmp(lock, "none") != 0;
	const int held = shared ? lock_open(lock) : -1;
	const pid_t self = getpid();
	const int gate = worker_gate();
	const struct capacity machine = capacity_read();
	int settled[2];
	int said[2];

	if ((shared && held < 0) || observer_pipe(said) < 0)
		return 1;
	snprintf(defaults, sizeof(defaults), "--defaults-file=%s", settings);
	snprintf(pool, sizeof(pool), "--innodb-buffer-pool-size=%uM",
		 sizes_of_server(machine).pool_mib);
	/* For the moment before database-limits@ sees a connection that takes all memory. */
	snprintf(session, sizeof(session), "--max-session-mem-used=%" PRIu64 "M",
		 machine.memory_mib / 2);
	snprintf(session_most, sizeof(session_most), "--maximum-%s", session + 2);
	for (int i = 0; i < count; i++)
		argument[5 + i] = option[i];
	if (*server.messages)
		argument[5 + count] = server.messages;
	signal(SIGCHLD, SIG_IGN); /* the server knows of no child */
	const pid_t teller = pipe(settled) < 0 ? -1 : fork();
	if (teller < 0) {
		log_warn("start beside " SERVER);
		return 1;
	}
	if (teller == 0) {
		close(settled[0]);
		close(said[1]);
		observer_run(said[0], directory,
			     tell(self, gate, held, settled[1], directory, settings, argument));
		_exit(0);
	}
	close(settled[1]);
	if (gate >= 0)
		close(gate);
	snprintf(defaults, sizeof(defaults), "--defaults-file=/proc/self/fd/%d", settled[0]);
	const int messages = fcntl(2, F_DUPFD_CLOEXEC, 0);
	dup2(said[1], 2);
	execv(server.path, argument);
	dup2(messages, 2);
	log_warn("run %s", server.path);
	return 1;
}

static int tend_sites(char **word, int count)
{
	static struct site_accounts accounts;

	accounts.portable = strcmp(word[0], "--portable-names") == 0;
	word += accounts.portable;
	count -= accounts.portable;
	if (count < 2 || count - 2 > CLUSTER_SHARES_MAX)
		return worker_usage("tend: expected SOCKET, DATA and at most %d sites",
				    CLUSTER_SHARES_MAX);
	accounts.site = (const char *const *)word + 2;
	accounts.count = (size_t)count - 2;
	return tend(word[0], word[1], &accounts) < 0;
}

int database_worker(int argc, char **argv)
{
	const char *verb = argc >= 2 ? argv[1] : "";
	int64_t user;

	if (argc == 4 && strcmp(verb, "place") == 0 && argv[2][0] == '/')
		return place(argv[2], argv[3]);
	if (argc == 2 && strcmp(verb, "leave") == 0)
		return lock_leave() < 0;
	if (argc >= 5 && argc - 5 <= OPTIONS_MAX && strcmp(verb, "serve") == 0)
		return serve(argv[2], argv[3], argv[4], argv + 5, argc - 5);
	if (argc >= 4 && strcmp(verb, "tend") == 0)
		return tend_sites(argv + 2, argc - 2);
	if (argc == 4 && strcmp(verb, "limits") == 0)
		return watch(argv[2], argv[3]) < 0;
	if (argc == 4 && strcmp(verb, "tables") == 0)
		tables_maintain(argv[2], argv[3]);
	if (argc == 3 && strcmp(verb, "extra") == 0)
		extra_create_all(argv[2]);
	if (argc >= 4 && strcmp(verb, "relay") == 0)
		return relay_serve(argv + 2, (size_t)argc - 2);
	if (argc == 5 && strcmp(verb, "name") == 0 && number_in(argv[4], 1, INT32_MAX, &user))
		return name_follow(argv[2], argv[3], (uid_t)user) < 0;
	log_warnx("expected place DIR USER, leave, serve LOCK DIR SETTINGS [OPTION…], tend "
		  "[--portable-names] SOCKET DATA SITE…, limits SOCKET DIR, tables SOCKET DIR, "
		  "extra SOCKET, relay SITE WORD… or name SHARE SITE USER; "
		  "found \"%s\"",
		  verb);
	return 2;
}
