/* `ssh SITE@HOST database dump|load`. It runs in command@, as the site's user and with its environment. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/database/client.h"
#include "services/database/dump.h"
#include "services/database/feature.h"
#include "services/database/load.h"
#include "src/base/log.h"

int site_database_worker(int argc, char **argv)
{
	const struct load_request request = {.host = getenv("DB_HOST"),
					     .site = getenv("HTTP_HOST"),
					     .database = getenv("DB_NAME"),
					     .password = getenv("DB_PASSWORD"),
					     .without_copy = true};

	if (argc != 2 || (strcmp(argv[1], "dump") != 0 && strcmp(argv[1], "load") != 0)) {
		log_warnx("expected `database dump > FILE` or `database load < FILE`");
		return 2;
	}
	if (!request.host || !request.site || !request.database || !request.password) {
		log_warnx("this site has no database");
		return 1;
	}
	setenv("MYSQL_PWD", request.password, 1);
	if (strcmp(argv[1], "load") == 0)
		return load_database(&request) < 0;
	const char *const argument[] = {CLIENT_DUMP,	  CLIENT_OPTIONS,   DUMP_OPTIONS,
					"--host",	  request.host,	    "--user",
					request.database, request.database, NULL};
	execv(CLIENT_DUMP, (char *const *)(uintptr_t)argument);
	fatal("run " CLIENT_DUMP);
}
