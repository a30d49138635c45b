#include "services/sites/database/server/upgrade.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/database/client.h"
#include "services/sites/database/server/install.h"
#include "services/sites/database/server/sizes.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/worker/worker.h"

#define OLDER	    "/usr/lib/mariadb"
#define CHECK	    "/usr/bin/mariadb-check"
#define STATEMENTS  "/usr/share/mysql/upgrade.sql" /* image/baking/mariadb.py */
#define FIRST_SQL   "first.sql"
#define FAILED	    "failed"
#define TRIES	    3
#define OPTIONS_MAX 64
#define NOTE_BYTES  64
#define AHEAD_BYTES (128 << 10) /* of more at a time the kernel may leave out the rest */

/* Images had this one before there was such a file. */
static const struct server_version first = {.number = "10.11", .program = -1};

/* Root writes some of the files that the server's user reads. */
static const struct replace_options durable = {.mode = 0644, .ignore_umask = true, .sync = true};

struct server_version upgrade_files_version(const char *directory)
{
	struct server_version version;
	char text[NOTE_BYTES];

	if (small_file_readf(text, sizeof(text), "%s/version", directory) < 0 && errno == ENOENT)
		return first;
	if (sscanf(text, "%15[0-9.] %" SCNd64, version.number, &version.program) != 2)
		return (struct server_version){.program = -1};
	return version;
}

/* On disk when it returns. */
static int write_version(const char *directory, const struct server_version *version)
{
	char path[PATH_MAX], text[NOTE_BYTES];

	snprintf(path, sizeof(path), "%s/version", directory);
	snprintf(text, sizeof(text), "%s %" PRId64 "\n", version->number, version->program);
	if (replace_file(AT_FDCWD, path, text, strlen(text), &durable) == 0 &&
	    replace_sync_directory(directory) == 0)
		return 0;
	log_warn("write %s", path);
	return -1;
}

static int64_t server_size(void)
{
	struct stat program;

	return stat(SERVER, &program) == 0 ? program.st_size : INT64_MAX;
}

int upgrade_image_version(struct server_version *version)
{
	static const char *const argument[] = {SERVER, "--version", NULL};
	char answer[256];
	unsigned short major, minor;

	const int code = subprocess_capture_quietly((char *const *)(uintptr_t)argument, answer,
						    sizeof(answer));
	const char *number = code == 0 ? strstr(answer, " Ver ") : NULL;
	if (!number || sscanf(number, " Ver %hu.%hu", &major, &minor) != 2) {
		log_warnx(SERVER " --version: found \"%s\", expected its version",
			  code == 0 ? answer : "");
		return -1;
	}
	snprintf(version->number, sizeof(version->number), "%hu.%hu", major, minor);
	version->program = server_size();
	return 0;
}

static bool has_files(const char *directory)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/files", directory);
	return access(path, F_OK) == 0 || errno != ENOENT;
}

static struct server_program older_server(const struct server_version *version)
{
	struct server_program server;

	snprintf(server.path, sizeof(server.path), OLDER "/%s/mariadbd", version->number);
	snprintf(server.messages, sizeof(server.messages), "--lc-messages-dir=" OLDER "/%s",
		 version->number);
	return server;
}

enum upgrade_state upgrade_state(const char *directory)
{
	if (!has_files(directory))
		return UPGRADE_NONE;
	const struct server_version files = upgrade_files_version(directory);
	const struct server_program older = older_server(&files);
	char path[PATH_MAX];

	if (access(older.path, F_OK) < 0)
		return files.program == 0 ? UPGRADE_UNFINISHED : UPGRADE_NONE;
	snprintf(path, sizeof(path), "%s/upgrade/from-%s", directory, files.number);
	return access(path, F_OK) == 0 ? UPGRADE_REQUESTED : UPGRADE_AVAILABLE;
}

struct server_program upgrade_choose(const char *directory)
{
	const struct server_version files = upgrade_files_version(directory);

	return upgrade_state(directory) == UPGRADE_AVAILABLE
		       ? older_server(&files)
		       : (struct server_program){.path = SERVER};
}

void upgrade_warm_up(const char *program)
{
	const int fd = open(program, O_RDONLY | O_CLOEXEC);
	struct stat st = {.st_size = 0};

	if (fd < 0)
		return;
	fstat(fd, &st);
	for (off_t at = 0; at < st.st_size; at += AHEAD_BYTES)
		posix_fadvise(fd, at, AHEAD_BYTES, POSIX_FADV_WILLNEED);
	close(fd);
}

static int check_same(const char *directory, const struct server_version *files,
		      const struct server_version *image)
{
	if (strcmp(files->number, image->number) == 0)
		return 0;
	if (*files->number)
		log_warnx("%s is of MariaDB %s, which this image's %s must not change: nothing is "
			  "lost, start this machine with an image that has %s",
			  directory, files->number, image->number, files->number);
	else
		log_warnx(
			"%s/version: cannot be read, expected the version of the files and a size, "
			"as in \"%s 1\"",
			directory, image->number);
	return -1;
}

/* The server's user could put a link there. -1 with errno. */
static int open_notes(const char *directory)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/upgrade", directory);
	return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static int write_note(const char *directory, const char *name, const char *text)
{
	const int notes = open_notes(directory);
	const bool written = notes >= 0 &&
			     replace_file(notes, name, text, strlen(text), &durable) == 0 &&
			     fsync(notes) == 0;

	if (!written)
		log_warn("write %s/upgrade/%s", directory, name);
	if (notes >= 0)
		close(notes);
	return written ? 0 : -1;
}

/* The folder is root's, for the agent may write nowhere else. A failure only prevents an upgrade. */
static void record_image(const char *directory, gid_t group, const struct server_version *image)
{
	const char *node = getenv("SUPERVISOR_NODE"), *invocation = getenv("INVOCATION_ID");
	char path[PATH_MAX], text[NOTE_BYTES];

	if (!node || !invocation)
		return;
	snprintf(path, sizeof(path), "%s/upgrade", directory);
	mkdir(path, 0700);
	const int notes = open_notes(directory);
	if (notes < 0 || fchown(notes, 0, group) < 0 || fchmod(notes, 0770) < 0)
		log_warn("make %s", path);
	if (notes >= 0)
		close(notes);
	snprintf(path, sizeof(path), "node-%s", node);
	/* The first half is the boot id. With it, the note is void once an older image boots. */
	snprintf(text, sizeof(text), "%s %.16s\n", image->number, invocation);
	write_note(directory, path, text);
}

int upgrade_join(const char *directory, gid_t server_group)
{
	const enum upgrade_state state = upgrade_state(directory);
	const bool exist = has_files(directory);
	const struct server_version files = upgrade_files_version(directory);
	struct server_version image;

	if (upgrade_image_version(&image) < 0)
		return -1;
	if (exist && (state == UPGRADE_NONE || state == UPGRADE_UNFINISHED))
		return check_same(directory, &files, &image);
	record_image(directory, server_group, &image);
	return 0;
}

bool upgrade_node_has(const char *directory, const char *node, uint64_t boot_id,
		      const struct server_version *version)
{
	char path[PATH_MAX], found[NOTE_BYTES], expected[NOTE_BYTES];

	snprintf(path, sizeof(path), "%s/upgrade/node-%s", directory, node);
	snprintf(expected, sizeof(expected), "%s %016" PRIx64 "\n", version->number, boot_id);
	small_file_read(AT_FDCWD, path, found, sizeof(found));
	return strcmp(found, expected) == 0;
}

int upgrade_request(const char *directory, const char *first_sql)
{
	const struct server_version files = upgrade_files_version(directory);
	char name[NOTE_BYTES];

	snprintf(name, sizeof(name), "from-%s", files.number);
	return write_note(directory, FIRST_SQL, first_sql) < 0 ? -1
							       : write_note(directory, name, "");
}

static void remove_note(const char *directory, const char *name)
{
	const int notes = open_notes(directory);

	if (notes < 0)
		return;
	if ((unlinkat(notes, name, 0) < 0 && errno != ENOENT) || fsync(notes) < 0)
		log_warn("remove %s/upgrade/%s", directory, name);
	close(notes);
}

static void remove_request(const char *directory, const struct server_version *files)
{
	char name[NOTE_BYTES];

	snprintf(name, sizeof(name), "from-%s", files->number);
	remove_note(directory, name);
}

void upgrade_withdraw(const char *directory)
{
	const struct server_version files = upgrade_files_version(directory);

	remove_request(directory, &files);
}

/* Runs a server with both lists of options. `input`: -1 for none. */
static bool run_server(const char *server, char *const option[], const char *const more[],
		       int input)
{
	const char *argument[OPTIONS_MAX] = {server};
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	size_t count = 1;

	while (*option && count < OPTIONS_MAX - 1)
		argument[count++] = *option++;
	while (*more && count < OPTIONS_MAX - 1)
		argument[count++] = *more++;
	const pid_t pid = client_run_server(input < 0 ? null : input, null, 0,
					    (char *const *)(uintptr_t)argument);
	if (null >= 0)
		close(null);
	return client_ended_well(pid);
}

/* Step 2. Even an orderly stop leaves a log to replay (innodb-fast-shutdown = 2). */
static void hand_over(const char *directory, char *const option[])
{
	const struct server_version files = upgrade_files_version(directory);
	const struct server_program older = older_server(&files);
	char elsewhere[PATH_MAX];
	const char *const only_parse[] = {"--help", "--verbose", elsewhere, NULL};
	const char *const shut_down[] = {older.messages, "--bootstrap", "--innodb-fast-shutdown=1",
					 SIZES_SMALLEST, NULL};
	struct server_version image;

	snprintf(elsewhere, sizeof(elsewhere), "--datadir=%s/temporary", directory);
	worker_status("shutting MariaDB %s down for the upgrade", files.number);
	if (upgrade_image_version(&image) < 0 || !run_server(SERVER, option, only_parse, -1)) {
		log_warnx("not upgraded: the new server refuses the settings");
	} else if (!run_server(older.path, option, shut_down, -1)) {
		log_warnx("not upgraded: MariaDB %s has not shut down cleanly", files.number);
	} else {
		image.program = 0;
		if (write_version(directory, &image) == 0)
			log_info("%s now belongs to MariaDB %s", directory, image.number);
	}
	remove_request(directory, &files);
}

/* A failure must not keep all sites from their databases: step 3 rebuilds the same tables. */
static void run_first_sql(const char *directory, char *const option[])
{
	static const char *const alone[] = {"--bootstrap", "--innodb-undo-tablespaces=0",
					    "--skip-ssl", SIZES_SMALLEST, NULL};
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/upgrade/" FIRST_SQL, directory);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	worker_status("rebuilding system-versioned tables");
	if (fstat(fd, &st) == 0 && (st.st_size == 0 || run_server(SERVER, option, alone, fd)))
		unlink(path);
	else
		log_warnx("%s has failed: system-versioned tables may appear empty", path);
	close(fd);
}

/* The version comes first: files without one would be given to the oldest server. */
static int create_files(const char *directory, const char *settings)
{
	struct server_version image;
	char path[PATH_MAX / 2];

	snprintf(path, sizeof(path), "%s/files", directory);
	if (upgrade_image_version(&image) < 0 || write_version(directory, &image) < 0)
		return -1;
	return install_files(SERVER, settings, path);
}

int upgrade_prepare(const char *loaded, const char *directory, const char *settings,
		    char *const option[])
{
	struct server_version image;

	if (!has_files(directory) && create_files(directory, settings) < 0)
		return -1;
	if (upgrade_state(directory) == UPGRADE_REQUESTED)
		hand_over(directory, option);
	const struct server_version files = upgrade_files_version(directory);
	const struct server_program needed = upgrade_choose(directory);
	if (strcmp(loaded, needed.path) != 0) {
		log_warnx("restarting as MariaDB %s", files.number);
		return -1;
	}
	/* An older server leaves the size alone: a node with an older image compares it. */
	if (strcmp(loaded, SERVER) != 0 || files.program == server_size())
		return 0;
	if (upgrade_image_version(&image) < 0 || check_same(directory, &files, &image) < 0)
		return -1;
	if (files.program != 0)
		return write_version(directory, &image);
	run_first_sql(directory, option);
	return 0;
}

/* Tables that are as they should be: mariadb-upgrade(1) does not tell of these either. */
static bool is_error(const char *line)
{
	static const int expected[] = {1051, 1054, 1060, 1061, 1146, 1290, 1347, 1348, 1356, 1449};
	int number;

	if (sscanf(line, "ERROR %d", &number) != 1)
		return false;
	for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++)
		if (number == expected[i])
			return false;
	return true;
}

static bool change_own_tables(const char *place)
{
	const char *const client[] = {CLIENT,	     CLIENT_OPTIONS,	 place,
				      "--user=root", "--batch",		 "--force",
				      "--silent",    "--database=mysql", "--skip-reconnect",
				      NULL};
	char line[1024];
	int said[2];
	const int in = open(STATEMENTS, O_RDONLY | O_CLOEXEC), messages = dup(2);
	const int out = open("/dev/null", O_WRONLY | O_CLOEXEC);

	if (in < 0 || pipe2(said, O_CLOEXEC) < 0) {
		log_warn("read " STATEMENTS);
		return false;
	}
	dup2(said[1], 2);
	const pid_t pid = client_run(in, out, client);
	dup2(messages, 2);
	close(messages);
	close(said[1]);
	close(in);
	close(out);
	bool good = true;
	FILE *from = fdopen(said[0], "r");
	if (!from) {
		log_warn("read the client's messages");
		close(said[0]);
		client_ended_well(pid);
		return false;
	}
	while (fgets(line, sizeof(line), from)) {
		if (!is_error(line))
			continue;
		log_warnx("%.*s", (int)strcspn(line, "\n"), line);
		good = false;
	}
	fclose(from);
	return client_ended_well(pid) && good;
}

static bool check_tables(const char *place, const char *which, const char *databases)
{
	const char *const check[] = {
		CHECK,		 CLIENT_OPTIONS, place, "--user=root", "--check-upgrade",
		"--auto-repair", "--silent",	 which, databases,     NULL};

	return client_ended_well(client_run(0, 1, check));
}

/* The server is in use: a statement can lose a deadlock. Every statement can be repeated. */
static bool upgrade_tables(const char *place)
{
	for (int try = 0; try < TRIES; try++)
		if (check_tables(place, "--databases", "mysql") && change_own_tables(place) &&
		    check_tables(place, "--all-databases", "--skip-database=mysql"))
			return true;
	return false;
}

bool upgrade_has_failed(const char *directory)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/upgrade/" FAILED, directory);
	return access(path, F_OK) == 0;
}

int upgrade_finish(const char *directory, const char *socket)
{
	struct server_version files = upgrade_files_version(directory);
	char place[PATH_MAX];

	snprintf(place, sizeof(place), "--socket=%s", socket);
	remove_note(directory, FAILED);
	worker_status("upgrading the tables to MariaDB %s", files.number);
	if (!upgrade_tables(place)) {
		log_warnx("not all tables are upgraded to MariaDB %s", files.number);
		write_note(directory, FAILED, "");
		return -1;
	}
	sync(); /* not all of the server's own tables have a log */
	log_info("upgraded the tables to MariaDB %s", files.number);
	files.program = server_size();
	return write_version(directory, &files);
}
