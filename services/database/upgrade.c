#include "services/database/upgrade.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/database/client.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/worker/worker.h"

#define CHECK	    "/usr/bin/mariadb-check"
#define STATEMENTS  "/usr/share/mysql/upgrade.sql" /* image/baking/mariadb.py */
#define LOOK_MS	    50
#define OPTIONS_MAX 64

/* Two of the same major and minor number can have each other's files. */
struct version {
	unsigned major, minor;
	int64_t program; /* size of the server's: only of another one the number is asked, which
			    takes a while; 0: it has not got through the files yet */
};

/* Images had this one before there was such a file. */
static const struct version first = {.major = 10, .minor = 11, .program = -1};

static int compare(const struct version *a, const struct version *b)
{
	return a->major != b->major ? (a->major > b->major) - (a->major < b->major)
				    : (a->minor > b->minor) - (a->minor < b->minor);
}

/* What nobody can read is as old as can be. */
static struct version read_version(const char *directory)
{
	struct version version = {.major = 0};
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/version", directory);
	FILE *file = fopen(path, "re");
	if (!file)
		return errno == ENOENT ? first : version;
	if (fscanf(file, "%u.%u %" SCNd64, &version.major, &version.minor, &version.program) != 3)
		version = (struct version){.major = 0};
	fclose(file);
	return version;
}

/* On disk when it returns. */
static int write_version(const char *directory, const struct version *version)
{
	const struct replace_options options = {.mode = 0666, .sync = true};
	char path[PATH_MAX], text[64];

	snprintf(path, sizeof(path), "%s/version", directory);
	snprintf(text, sizeof(text), "%u.%u %" PRId64 "\n", version->major, version->minor,
		 version->program);
	if (replace_file(AT_FDCWD, path, text, strlen(text), &options) == 0 &&
	    replace_sync_directory(directory) == 0)
		return 0;
	log_warn("write %s", path);
	return -1;
}

static int ask_version(const char *server, struct version *version)
{
	char *const argument[] = {(char *)(uintptr_t)server, (char *)(uintptr_t) "--version", NULL};
	char answer[256];

	const int code = subprocess_capture_quietly(argument, answer, sizeof(answer));
	const char *number = code == 0 ? strstr(answer, " Ver ") : NULL;
	if (number && sscanf(number, " Ver %u.%u", &version->major, &version->minor) == 2)
		return 0;
	log_warnx("%s --version: found \"%s\", expected its version", server,
		  code == 0 ? answer : "");
	return -1;
}

static int check(const char *directory, const struct version *files, const struct version *server)
{
	if (compare(files, server) <= 0)
		return 0;
	log_warnx("%s is of MariaDB %u.%u, which this image's %u.%u must not change: nothing is "
		  "lost, start this machine with the newer image again",
		  directory, files->major, files->minor, server->major, server->minor);
	return -1;
}

int upgrade_fits(const char *server, const char *directory)
{
	const struct version files = read_version(directory);
	struct version own = {.program = 0};

	return ask_version(server, &own) < 0 ? -1 : check(directory, &files, &own);
}

/* For this process and those that it starts, which are root there: only its user gets at the
 * directory of the socket. */
static pid_t start_server(const char *server, char *const option[], const char *socket_path)
{
	char place[PATH_MAX];
	char *argument[OPTIONS_MAX] = {(char *)(uintptr_t)server};
	size_t count = 1;

	while (*option && count < OPTIONS_MAX - 5)
		argument[count++] = *option++;
	snprintf(place, sizeof(place), "--socket=%s", socket_path);
	argument[count++] = place;
	/* The server's own tables keep their engine. */
	argument[count++] = (char *)(uintptr_t) "--enforce-storage-engine=";
	argument[count++] = (char *)(uintptr_t) "--skip-networking";
	argument[count++] = (char *)(uintptr_t) "--skip-grant-tables";
	return client_run_server(0, argument);
}

/* False: it has ended before. */
static bool await_server(pid_t pid, const char *socket_path)
{
	while (waitpid(pid, NULL, WNOHANG) == 0) {
		const int fd = socket_connect(socket_path);
		if (fd >= 0) {
			close(fd);
			return true;
		}
		poll(NULL, 0, LOOK_MS);
	}
	return false;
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
				      "--silent",    "--database=mysql", NULL};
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

static bool go_through(const char *socket_path)
{
	char place[PATH_MAX];

	snprintf(place, sizeof(place), "--socket=%s", socket_path);
	const bool own = check_tables(place, "--databases", "mysql") && change_own_tables(place);
	return check_tables(place, "--all-databases", "--skip-database=mysql") && own;
}

/* `files`: whose they are, `own`: who is to have them now. */
static int make_ready(const char *server, const char *directory, char *const option[],
		      const struct version *files, struct version *own, int64_t program)
{
	char socket_path[sizeof(((struct sockaddr_un *)NULL)->sun_path)];

	log_info("%s is of MariaDB %u.%u: made ready for %u.%u", directory, files->major,
		 files->minor, own->major, own->minor);
	worker_status("making the files of MariaDB %u.%u ready for %u.%u", files->major,
		      files->minor, own->major, own->minor);
	if (write_version(directory, own) < 0)
		return -1;
	snprintf(socket_path, sizeof(socket_path), "%s/temporary/upgrade", directory);
	const pid_t pid = start_server(server, option, socket_path);
	if (pid < 0 || !await_server(pid, socket_path)) {
		log_warnx("%s has refused the files of MariaDB %u.%u: they are as they were",
			  server, files->major, files->minor);
		write_version(directory, files);
		return -1;
	}
	const bool good = go_through(socket_path);
	kill(pid, SIGTERM);
	if (client_ended_well(pid) && good)
		own->program = program;
	else
		log_warnx(
			"not all tables are ready for MariaDB %u.%u: tried again at the next start",
			own->major, own->minor);
	return 0;
}

int upgrade_files(const char *server, const char *directory, char *const option[], bool made)
{
	struct version files = read_version(directory), own = {.program = 0};
	struct stat program;

	if (stat(server, &program) < 0) {
		log_warn("look at %s", server);
		return -1;
	}
	if (files.program == program.st_size && !made)
		return 0;
	if (ask_version(server, &own) < 0 || (!made && check(directory, &files, &own) < 0))
		return -1;
	if (made || (compare(&files, &own) == 0 && files.program != 0))
		own.program = program.st_size;
	else if (make_ready(server, directory, option, &files, &own, program.st_size) < 0)
		return -1;
	return write_version(directory, &own);
}
