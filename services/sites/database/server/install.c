#include "services/sites/database/server/install.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/database/client.h"
#include "services/sites/database/server/sizes.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/worker/worker.h"

#define STATEMENTS "/usr/share/mysql/"

/* In the order of mariadb-install-db(1), which is a shell's and has no place in an image. */
static const char *const statements[] = {
	"mysql_system_tables.sql",
	"mysql_performance_tables.sql",
	"mysql_system_tables_data.sql",
	"maria_add_gis_sp_bootstrap.sql",
};

/* The user root of this machine is the server's, by the socket file, and nobody else is. */
static const char begin[] =
	"SET enforce_storage_engine = NULL;\nCREATE DATABASE IF NOT EXISTS mysql;\n"
	"USE mysql;\nSET @auth_root_socket='root';\n";

static int copy(FILE *to, const char *name)
{
	char path[PATH_MAX], bytes[16384];
	size_t n;

	snprintf(path, sizeof(path), STATEMENTS "%s", name);
	FILE *from = fopen(path, "re");
	if (!from) {
		log_warn("open %s", path);
		return -1;
	}
	while ((n = fread(bytes, 1, sizeof(bytes), from)) > 0)
		if (fwrite(bytes, 1, n, to) != n)
			break;
	const bool good = !ferror(from) && !ferror(to);
	if (!good)
		log_warn("hand %s to the server", path);
	fclose(from);
	return good ? 0 : -1;
}

int install_print_missing_tables(FILE *to)
{
	return fputs(begin, to) < 0 ? -1 : copy(to, statements[0]);
}

/* The server, reading from the returned stream what it is to do. */
static FILE *begin_server(const char *server, const char *settings, const char *files, pid_t *pid)
{
	char defaults[PATH_MAX], data[PATH_MAX];
	/* After a power cut the installation starts again, so only its end must be on disk. */
	const char *const argument[] = {server,
					defaults,
					"--bootstrap",
					data,
					"--innodb-flush-log-at-trx-commit=0",
					"--innodb-doublewrite=0",
					"--innodb-fast-shutdown=1",
					"--innodb-undo-tablespaces=0",
					"--skip-ssl",
					SIZES_SMALLEST,
					NULL};
	int in[2];

	snprintf(defaults, sizeof(defaults), "--defaults-file=%s", settings);
	snprintf(data, sizeof(data), "--datadir=%s", files);
	if (pipe2(in, O_CLOEXEC) < 0 ||
	    (*pid = client_run_server(in[0], 0, 0, (char *const *)(uintptr_t)argument)) < 0) {
		log_warn("start %s", server);
		return NULL;
	}
	close(in[0]);
	return fdopen(in[1], "w");
}

static int make_tables(const char *server, const char *settings, const char *files)
{
	pid_t pid;
	int result = 0;
	FILE *to = begin_server(server, settings, files, &pid);

	if (!to)
		return -1;
	signal(SIGPIPE, SIG_IGN); /* a server that ends early says why itself */
	if (fputs(begin, to) < 0)
		result = -1;
	for (size_t i = 0; result == 0 && i < sizeof(statements) / sizeof(statements[0]); i++)
		result = copy(to, statements[i]);
	if (fclose(to) != 0)
		result = -1;
	const int code = subprocess_wait(pid);
	if (code != 0)
		log_warnx("%s could not make its tables: exit code %d", server, code);
	signal(SIGPIPE, SIG_DFL);
	return code == 0 ? result : -1;
}

int install_files(const char *server, const char *settings, const char *files)
{
	char draft[PATH_MAX / 2];

	if (access(files, F_OK) == 0)
		return 0;
	snprintf(draft, sizeof(draft), "%s.new", files);
	if (tree_remove(AT_FDCWD, draft) < 0) {
		log_warn("remove %s", draft);
		return -1;
	}
	log_info("making the server's own tables in %s", files);
	worker_status("making its own tables");
	if (mkdir(draft, 0700) < 0) {
		log_warn("make %s", draft);
		return -1;
	}
	if (make_tables(server, settings, draft) < 0)
		return -1;
	sync();
	if (rename(draft, files) == 0)
		return 1;
	log_warn("rename %s to %s", draft, files);
	return -1;
}
