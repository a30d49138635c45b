/* supervisor database upgrade [--yes]: dumps all databases, starts the steps of upgrade.h, and waits
 * for their end. */
#include "services/sites/database/server/cmd_upgrade.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "services/sites/database/client.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/server/upgrade.h"
#include "src/base/dirname.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"
#include "src/worker/worker.h"

#define PATIENCE_S 1800
#define PATH_BYTES 512

/* Also those of removed sites. */
#define DATABASES                                                                       \
	"SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN " \
	"('mysql', 'information_schema', 'performance_schema', 'sys') ORDER BY 1;\nSELECT '';\n"

/* The new server marks current rows with a later time, and finds none in these tables until they
 * are rebuilt. One statement a line, in hexadecimal, which is safe for every name. */
#define REBUILDS                                                                                 \
	"SELECT HEX(CONCAT('ALTER TABLE IF EXISTS `', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', " \
	"REPLACE(TABLE_NAME, '`', '``'), '` FORCE')) FROM information_schema.TABLES "            \
	"WHERE TABLE_TYPE = 'SYSTEM VERSIONED';\nSELECT '';\n"

struct plan {
	const struct client_options *options;
	const char *address;
	const struct cluster_node *peer; /* NULL: this is the only data node */
	uint64_t peer_boot;		 /* 0: it is not up */
	struct server_version files, image;
	char directory[PATH_BYTES], dumps[PATH_BYTES];
};

__attribute__((format(printf, 1, 2))) static void say(const char *format, ...)
{
	char line[2 * PATH_BYTES];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(line, sizeof(line), format, arguments);
	va_end(arguments);
	answer_line(line);
	fflush(stdout);
}

static int find_directories(struct plan *plan)
{
	const time_t now = time(NULL);
	char files[PATH_BYTES / 2], stamp[32];
	struct client client;
	struct tm utc;

	if (client_open(&client, CLIENT_SOCKET) < 0)
		return -1;
	fputs("SELECT @@datadir;\n", client.to);
	const int answered = client_answer(&client, files, sizeof(files), -1, -1);
	client_close(&client);
	if (answered <= 0)
		return -1;
	char *directory = dirname(files);
	snprintf(plan->directory, sizeof(plan->directory), "%s", directory);
	strftime(stamp, sizeof(stamp), "%Y-%m-%dT%H%M%SZ", gmtime_r(&now, &utc));
	snprintf(plan->dumps, sizeof(plan->dumps), "%s" UPGRADE_DUMPS "%s", dirname(directory),
		 stamp);
	return 0;
}

static void note_peer(void *owner, const struct control_record *record)
{
	const struct member_view *member = &record->member.view;
	struct plan *plan = owner;

	if (record->type == CONTROL_MEMBER_RECORD && !record->member.stale &&
	    strcmp(member->name, plan->peer->name) == 0 && member->said.state == MEMBER_ALIVE)
		plan->peer_boot = member->said.boot_id;
}

static bool peer_is_fit(struct plan *plan)
{
	struct control_request request = {.verb = CONTROL_MEMBERS};

	if (!plan->peer)
		return true;
	plan->peer_boot = 0;
	client_call(plan->options, &request, note_peer, plan, NULL, 0);
	if (!plan->peer_boot)
		log_warnx("not upgraded: %s is not up", plan->peer->name);
	else if (!upgrade_node_has(plan->directory, plan->peer->name, plan->peer_boot,
				   &plan->image))
		log_warnx("not upgraded: %s has not started database-place from an image with "
			  "MariaDB %s",
			  plan->peer->name, plan->image.number);
	else
		return true;
	return false;
}

static void print_plan(const struct plan *plan)
{
	say("1. Dump every database to %s.", plan->dumps);
	say("2. Restart the server as %s on %s. New connections wait meanwhile.",
	    plan->image.number, plan->peer ? plan->peer->name : "this node");
	say("3. Upgrade its tables while it serves.");
	say("This cannot be undone: MariaDB %s cannot open the files afterwards.",
	    plan->files.number);
}

static int dump_one(const char *folder, const char *database)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s" DUMP_SUFFIX, folder, database);
	errno = EINVAL;
	const int fd = strchr(database, '/')
			       ? -1
			       : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0) {
		log_warn("create %s", path);
		return -1;
	}
	const int result =
		dump_write(&(struct database){.name = database, .socket = CLIENT_SOCKET}, "", fd);
	close(fd);
	if (result == 0)
		say("dumped %s", database);
	return result;
}

static int dump_all(const char *folder)
{
	struct client client;
	char name[256] = "";
	int answered;

	if (client_open(&client, CLIENT_SOCKET) < 0)
		return -1;
	fputs(DATABASES, client.to);
	do
		answered = client_answer(&client, name, sizeof(name), -1, -1);
	while (answered > 0 && *name && dump_one(folder, name) == 0);
	client_close(&client);
	if (answered > 0 && !*name && replace_sync_directory(folder) == 0)
		return 0;
	log_warnx("not upgraded: the dump of %s has failed",
		  answered > 0 && *name ? name : "the databases");
	return -1;
}

static int request_upgrade(const char *directory)
{
	char line[1024], *sql = NULL;
	struct client client;
	size_t bytes;
	int answered;

	if (client_open(&client, CLIENT_SOCKET) < 0)
		return -1;
	FILE *to = open_memstream(&sql, &bytes);
	if (!to)
		fatal("not upgraded: list the tables");
	fputs(REBUILDS, client.to);
	while ((answered = client_answer(&client, line, sizeof(line), -1, -1)) > 0 && *line)
		fprintf(to, "SET NAMES utf8mb4;\nEXECUTE IMMEDIATE _utf8mb4 X'%s';\n", line);
	client_close(&client);
	const int result = fclose(to) == 0 && answered > 0 ? upgrade_request(directory, sql) : -1;
	free(sql);
	return result;
}

/* A move lets connected pages finish, and replaces the standby server, which is the old one. */
static int restart_server(const struct plan *plan)
{
	struct control_request request = {.verb = CONTROL_MOVE};

	if (plan->peer) {
		snprintf(request.name, sizeof(request.name), "%s", plan->address);
		snprintf(request.node, sizeof(request.node), "%s", plan->peer->name);
	} else {
		request = (struct control_request){.verb = CONTROL_RESTART, .flags = CONTROL_FORCE};
		snprintf(request.name, sizeof(request.name), "mariadb@%s", plan->address);
	}
	say("restarting the server");
	return client_call(plan->options, &request, NULL, NULL, NULL, 0) == EXIT_FINE ? 0 : -1;
}

static int begin(struct plan *plan)
{
	print_plan(plan);
	if (!peer_is_fit(plan) ||
	    !(plan->options->yes || confirm("Upgrade?", "not upgraded", "--yes upgrades")))
		return -1;
	if (mkdir(plan->dumps, 0700) < 0) {
		log_warn("not upgraded: create %s", plan->dumps);
		return -1;
	}
	/* The dumps can take long, so the peer is checked again. */
	if (dump_all(plan->dumps) < 0 || !peer_is_fit(plan)) {
		tree_remove(AT_FDCWD, plan->dumps);
		return -1;
	}
	upgrade_warm_up(SERVER);
	if (request_upgrade(plan->directory) == 0 && restart_server(plan) == 0)
		return 0;
	upgrade_withdraw(plan->directory);
	log_warnx("the server has not restarted as planned: run this command again");
	return -1;
}

static int await_end(const struct plan *plan)
{
	enum upgrade_state before = UPGRADE_REQUESTED;

	for (int seconds = 0; seconds < PATIENCE_S; seconds++) {
		const enum upgrade_state state = upgrade_state(plan->directory);
		if (state == UPGRADE_NONE && strcmp(upgrade_files_version(plan->directory).number,
						    plan->image.number) == 0) {
			say("upgraded to MariaDB %s", plan->image.number);
			return EXIT_FINE;
		}
		/* Twice: step 2 may have ended between the reads of the version and the request. */
		if (state == UPGRADE_AVAILABLE && before == state) {
			log_warnx("not upgraded: see `supervisor log mariadb@%s` on the server's "
				  "node",
				  plan->address);
			return EXIT_NO;
		}
		if (state == UPGRADE_UNFINISHED && upgrade_has_failed(plan->directory)) {
			log_warnx("the server runs, but not all tables are upgraded: see "
				  "`supervisor log database-tend@%s` on its node",
				  plan->address);
			return EXIT_NO;
		}
		if (state == UPGRADE_UNFINISHED && before != state)
			say("upgrading the tables");
		before = state;
		sleep(1);
	}
	log_warnx("not finished after %d minutes: see `supervisor why` on the server's node",
		  PATIENCE_S / 60);
	return EXIT_NO;
}

int cmd_database_upgrade(const struct client_options *options)
{
	struct plan plan = {.options = options};
	struct worker_context context;

	worker_load(&context);
	const struct cluster_address *address = cluster_database(context.cluster);
	if (!address) {
		log_warnx("the cluster file has no key `database`");
		return EXIT_NO;
	}
	plan.address = address->name;
	plan.peer = context.peer;
	if (find_directories(&plan) < 0 || upgrade_image_version(&plan.image) < 0)
		return EXIT_NO;
	plan.files = upgrade_files_version(plan.directory);
	say("The files are of MariaDB %s. This image has %s.", plan.files.number,
	    plan.image.number);
	const enum upgrade_state state = upgrade_state(plan.directory);
	if (state == UPGRADE_NONE) {
		say("nothing to upgrade");
		return EXIT_FINE;
	}
	return state == UPGRADE_UNFINISHED || begin(&plan) == 0 ? await_end(&plan) : EXIT_NO;
}
