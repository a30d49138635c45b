/*
 * supervisor database [checksum SITE | dump SITE | load SITE [FILE] | unlock SITE | upgrade] [--json], on the data node that runs the
 * server, and `access SITE` on any data or php node: lists the databases, writes one to standard
 * output, puts such a file into one. The work is done by MariaDB's own programs.
 */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/database/accounts/credentials.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/client.h"
#include "services/sites/database/dumps/copy.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/dumps/load.h"
#include "services/sites/database/dumps/scratch.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/repair/crashes.h"
#include "services/sites/database/server/cmd_upgrade.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/syntax/moment.h"
#include "src/worker/worker.h"

#define LIST                                                                                       \
	"SELECT s.SCHEMA_NAME, COUNT(t.TABLE_NAME), "                                              \
	"COALESCE(SUM(t.DATA_LENGTH + t.INDEX_LENGTH), 0) FROM information_schema.SCHEMATA s "     \
	"LEFT JOIN information_schema.TABLES t ON t.TABLE_SCHEMA = s.SCHEMA_NAME "                 \
	"WHERE s.SCHEMA_NAME NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys') " \
	"AND LOCATE('" SCRATCH_PREFIX "', s.SCHEMA_NAME) <> 1 "                                    \
	"GROUP BY s.SCHEMA_NAME ORDER BY s.SCHEMA_NAME;\nSELECT '';\n"

static bool server_is_here(void)
{
	const int fd = socket_connect(CLIENT_SOCKET);

	if (fd < 0)
		log_warnx("no database server on this machine; it runs on the data node that holds "
			  "its address: supervisor lease");
	else
		close(fd);
	return fd >= 0;
}

static int list(bool json)
{
	struct client client;
	char line[256], name[NAME_BYTES + 40];
	unsigned long long tables, bytes;
	bool first = true;
	int answered;

	if (client_open(&client, CLIENT_SOCKET) < 0)
		return EXIT_NO;
	fputs(LIST, client.to);
	if (json)
		json_open(&first, NULL, '[');
	else
		printf("%-32s %7s %9s\n", "DATABASE", "TABLES", "MIB");
	while ((answered = client_answer(&client, line, sizeof(line), -1, -1)) > 0 && *line) {
		if (sscanf(line, "%71s %llu %llu", name, &tables, &bytes) != 3)
			continue;
		if (!json) {
			printf("%-32s %7llu %9.1f\n", name, tables, (double)bytes / (1 << 20));
			continue;
		}
		json_open(&first, NULL, '{');
		json_string(&first, "name", name);
		json_number(&first, "tables", (int64_t)tables);
		json_number(&first, "bytes", (int64_t)bytes);
		json_close(&first, '}');
	}
	if (json)
		json_close(&first, ']');
	client_close(&client);
	return answered > 0 ? EXIT_FINE : EXIT_NO;
}

static int load(const char *site, const char *extra, struct database database,
		const struct client_options *options)
{
	const char *file = options->arguments > 2 ? options->argument[2] : NULL;
	struct node_identity identity;
	char password[DATABASE_PASSWORD_BYTES];
	struct load_request request = {.site = site,
				       .extra = extra,
				       .database = database,
				       .file = file,
				       .force = options->force};

	if (!load_take_back(&request, options->back, options->as_of))
		return usage_error("database",
				   "expected a FILE, or --back; its --as-of takes " MOMENT_FORMS);
	if (!file && !request.back && isatty(0)) {
		log_warnx("no FILE, and standard input is a terminal");
		return EXIT_USAGE;
	}
	worker_load_identity(&identity);
	database_password(database_secrets(&identity.secrets)->key, site, password);
	sodium_memzero(&identity, sizeof(identity));
	request.database.password = password;
	const int result = load_database(&request);
	sodium_memzero(password, sizeof(password));
	return result < 0 ? EXIT_NO : EXIT_FINE;
}

/* For the form of an application's installer, where its pages do not look by themselves. */
static int show_access(const char *site, bool json)
{
	static const char *const keys[DATABASE_VARIABLES] = {"host", "name", "user", "password"};
	char variable[DATABASE_VARIABLES][DATABASE_VARIABLE_BYTES];
	struct worker_context context;
	struct node_identity identity;
	bool first = true;

	worker_load(&context);
	const struct cluster_share *share = cluster_find_share(context.cluster, site);
	const struct cluster_address *server = cluster_database(context.cluster);
	if (!share || !database_site(share)->enabled || !server) {
		log_warnx("%s: found %s, expected a share with `database = yes`", site,
			  share ? "one without a database" : "no such share");
		return EXIT_NO;
	}
	worker_load_identity(&identity);
	const bool has_key = !sodium_is_zero(database_secrets(&identity.secrets)->key, KEY_BYTES);
	database_variables(server, share, database_secrets(&identity.secrets)->key, variable);
	sodium_memzero(&identity, sizeof(identity));
	if (!has_key) {
		log_warnx("this node's node.conf has no database-key: ask a data or a php node");
		return EXIT_NO;
	}
	char name[DATABASE_NAME_BYTES];
	if (name_published(site, name)) {
		snprintf(variable[1], sizeof(variable[1]), "DB_NAME=%s", name);
		snprintf(variable[2], sizeof(variable[2]), "DB_USER=%s", name);
	} else {
		log_warnx("%s: the server has not published the name yet: for a new database, ask "
			  "again",
			  site);
	}
	if (json)
		json_open(&first, NULL, '{');
	for (size_t i = 0; i < DATABASE_VARIABLES; i++) {
		if (json)
			json_string(&first, keys[i], strchr(variable[i], '=') + 1);
		else
			puts(variable[i]);
	}
	if (json)
		json_close(&first, '}');
	sodium_memzero(variable, sizeof(variable));
	return EXIT_FINE;
}

/* A site that was just added may lack its extra databases and its time zone. */
static int select_extra(const char *site, const char *extra, struct database *database)
{
	struct worker_context context;

	worker_load(&context);
	const struct cluster_share *share = cluster_find_share(context.cluster, site);
	if (share)
		extra_await(share, database);
	return extra ? extra_select(database, extra) : 0;
}

int cmd_database(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, 0, 3, &options) < 0)
		return EXIT_USAGE;
	const char *verb = options.arguments > 0 ? options.argument[0] : "";
	char *extra = options.arguments > 1 ? strdupa(options.argument[1]) : NULL;
	const char *site = strsep(&extra, "/");
	const bool dumps = site && options.arguments == 2 && strcmp(verb, "dump") == 0;
	const bool sums = site && options.arguments == 2 && strcmp(verb, "checksum") == 0;
	const bool whole_site = site && !extra && options.arguments == 2;
	const bool asks = whole_site && strcmp(verb, "access") == 0;
	const bool unlocks = whole_site && strcmp(verb, "unlock") == 0;

	if (!site && strcmp(verb, "upgrade") == 0)
		return server_is_here() ? cmd_database_upgrade(&options) : EXIT_NO;
	if (*verb && !dumps && !sums && !asks && !unlocks && (!site || strcmp(verb, "load") != 0))
		return usage_error(
			argv[0],
			"found %s, expected access, checksum, dump, load or unlock, and a site, "
			"or upgrade alone",
			verb);
	if (site && (strlen(site) >= NAME_BYTES || *site == '-' ||
		     site[strspn(site, "abcdefghijklmnopqrstuvwxyz0123456789.-")]))
		return usage_error(argv[0], "found \"%s\", expected the name of a site", site);
	if (options.replace && !dumps)
		return usage_error(argv[0], "found --replace, which only dump takes");
	if (asks)
		return show_access(site, options.json);
	if (!server_is_here())
		return EXIT_NO;
	if (!*verb)
		return list(options.json);
	char name[DATABASE_NAME_BYTES];
	struct database database = {.name = name, .socket = CLIENT_SOCKET};
	if (name_of_database(CLIENT_SOCKET, site, name) < 0 ||
	    ((extra || strcmp(verb, "load") == 0) && select_extra(site, extra, &database) < 0))
		return EXIT_NO;
	if (unlocks)
		return crashes_unlock(CLIENT_SOCKET, name) < 0 ? EXIT_NO : EXIT_FINE;
	if (!dumps && !sums)
		return load(site, extra, database, &options);
	answer_is_whole();
	if (sums)
		return dump_checksums(&database, stdout) < 0;
	return (options.replace ? copy_dump : dump_print)(&database, 1) < 0;
}
