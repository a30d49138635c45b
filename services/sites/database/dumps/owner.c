/* `ssh SITE@HOST database dump|load`. It runs in command@, as the site's user and with its environment. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/client.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/dumps/load.h"
#include "services/sites/database/feature.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

int site_database_worker(int argc, char **argv)
{
	struct load_request request = {.site = getenv("HTTP_HOST"),
				       .database = {.name = getenv("DB_NAME"),
						    .password = getenv("DB_PASSWORD"),
						    .host = getenv("DB_HOST")}};
	const struct database *database = &request.database;
	const bool loads = argc >= 2 && strcmp(argv[1], "load") == 0;
	bool valid = loads || (argc >= 2 && strcmp(argv[1], "dump") == 0);
	bool back = false;
	const char *as_of = NULL;

	for (int i = 2; i < argc; i++) {
		valid &= loads || argv[i][0] != '-';
		if (argv[i][0] != '-' && !request.extra && !strpbrk(argv[i], "./"))
			request.extra = argv[i];
		else if (strcmp(argv[i], "--force") == 0)
			request.force = true;
		else if (strcmp(argv[i], "--back") == 0)
			back = true;
		else if (strncmp(argv[i], "--as-of=", strlen("--as-of=")) == 0)
			as_of = argv[i] + strlen("--as-of=");
		else
			valid = false;
	}
	if (!valid || !load_take_back(&request, back, as_of))
		return worker_usage(
			"expected `database dump > FILE`, `database load [--force] < FILE` or "
			"`database load --back [--as-of=TIME]`, "
			"perhaps with the name of an extra database");
	if (!request.site || !database->host || !database->name || !database->password) {
		log_warnx("this site has no database");
		return 1;
	}
	setenv("MYSQL_PWD", database->password, 1);
	if (request.extra && extra_select(&request.database, request.extra) < 0)
		return 1;
	return (loads ? load_database(&request) : dump_print(database, STDOUT_FILENO)) < 0;
}
