#include "services/sites/database/server/tables.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "services/sites/database/client.h"
#include "services/sites/database/server/upgrade.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/service/notify_message.h"
#include "src/worker/worker.h"

#define ZONES	     "/usr/share/zoneinfo"
#define ZONES_AS_SQL "/usr/bin/mariadb-tzinfo-to-sql"
#define ZONES_BYTES  (4 << 20)
#define TAKEOVER_S   5 /* in which the pages that wait for the server need the machine */
#define RETRY_S	     60
#define AGAIN_S	     3600
#define LINE_BYTES   1280
#define ROOM_TIMES   6 /* InnoDB's copy is about 3 times larger, and must leave room for others */

/* Each line: the engine, the database and the table in hexadecimal, which is safe in a statement,
 * and both for people. A database's MERGE tables come first. This reads each .frm file of the
 * database, whose folder is given in hexadecimal. */
#define LIST                                                                                    \
	"SET NAMES utf8mb4;\nSELECT ENGINE, HEX(TABLE_SCHEMA), HEX(TABLE_NAME), "               \
	"CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES WHERE ENGINE <> " \
	"'InnoDB' AND TABLE_SCHEMA = CONVERT(_filename X'%s' USING utf8mb3) "                   \
	"ORDER BY ENGINE <> 'MRG_MyISAM';\nSELECT '';\n"

/* Strict: no value is changed to make it fit. */
#define CONVERT                                                                       \
	"SET lock_wait_timeout = 5, "                                                 \
	"sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES';\n" \
	"EXECUTE IMMEDIATE CONCAT('ALTER TABLE `', REPLACE(@db, '`', '``'), '`.`', "  \
	"REPLACE(@name, '`', '``'), '` ENGINE = InnoDB ROW_FORMAT = DEFAULT');\nSELECT '';\n"

/* One line of the answer. False: the client has said why not. */
static bool ask(struct client *client, char *line, size_t bytes)
{
	return client_answer(client, line, bytes, -1, -1) > 0;
}

static bool has_room(const char *directory, uint64_t bytes)
{
	struct statvfs disk;

	return statvfs(directory, &disk) == 0 &&
	       (uint64_t)disk.f_bavail * disk.f_frsize / ROOM_TIMES > bytes;
}

/* The version is noted last, as a comment on a table: an interrupted load is done again. */
static bool load_zones(struct client *client, const char *directory)
{
	static const char *const as_sql[] = {ZONES_AS_SQL, ZONES, NULL};
	char first[64], version[16], loaded[64];

	small_file_read(AT_FDCWD, ZONES "/tzdata.zi", first, sizeof(first));
	if (sscanf(first, "# version %15[0-9a-z]", version) != 1) {
		log_warnx(ZONES "/tzdata.zi: found no version in its first line");
		return false;
	}
	fputs("USE mysql;\nSELECT TABLE_COMMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA "
	      "= "
	      "'mysql' AND TABLE_NAME = 'time_zone_leap_second';\n",
	      client->to);
	if (!ask(client, loaded, sizeof(loaded)))
		return false;
	if (strcmp(loaded, version) == 0)
		return true;
	if (!has_room(directory, ZONES_BYTES))
		return false;
	worker_status("loading the time zones of %s", version);
	/* The server's own tables keep their engine. */
	fputs("SET enforce_storage_engine = NULL;\n", client->to);
	fflush(client->to);
	if (!client_ended_well(client_run(0, fileno(client->to), as_sql)))
		return false;
	fprintf(client->to,
		"ALTER TABLE time_zone_leap_second COMMENT '%s';\n"
		"FLUSH TABLES time_zone, time_zone_name, time_zone_transition, "
		"time_zone_transition_type;\nSELECT 'loaded';\n",
		version);
	while (ask(client, loaded, sizeof(loaded))) {
		if (strcmp(loaded, "loaded") == 0) {
			log_info("loaded the time zones of %s", version);
			return true;
		}
	}
	return false;
}

/* NULL, or why not. On a connection of its own, for an error ends it. */
static const char *convert(const char *socket, const char *directory, const char *database,
			   const char *table)
{
	const char *obstacle = "see the log";
	struct client client;
	char bytes[32];

	if (client_open(&client, socket) < 0)
		return obstacle;
	fprintf(client.to,
		"SET NAMES utf8mb4, @db = _utf8mb4 X'%s', @name = _utf8mb4 X'%s';\n"
		"SELECT COALESCE(SUM(DATA_LENGTH + INDEX_LENGTH), 0) FROM "
		"information_schema.TABLES "
		"WHERE TABLE_SCHEMA = _utf8mb3 X'%s' AND TABLE_NAME = _utf8mb3 X'%s';\n",
		database, table, database, table);
	if (ask(&client, bytes, sizeof(bytes))) {
		if (!has_room(directory, strtoull(bytes, NULL, 10)))
			obstacle = "no room for the copy";
		else if (fputs(CONVERT, client.to) >= 0 && ask(&client, bytes, sizeof(bytes)))
			obstacle = NULL;
	}
	client_close(&client);
	return obstacle;
}

/* Prints the tables that stay as they are to `left`. */
static bool convert_database(struct client *client, const char *socket, const char *directory,
			     const char *folder, FILE *left)
{
	char hex[2 * NAME_MAX + 1];
	char line[LINE_BYTES], engine[32], database[400], table[400], merged[400] = "";
	int shown = 0;
	bool answered;

	fprintf(client->to, LIST,
		sodium_bin2hex(hex, sizeof(hex), (const uint8_t *)folder, strlen(folder)));
	while ((answered = ask(client, line, sizeof(line))) && *line) {
		if (sscanf(line, "%31s %399[0-9A-F] %399[0-9A-F] %n", engine, database, table,
			   &shown) != 3)
			continue;
		if (strcmp(engine, "MRG_MyISAM") == 0)
			memcpy(merged, database, sizeof(merged));
		worker_status("converting %s to InnoDB", line + shown);
		const char *obstacle = strcmp(merged, database) == 0
					       ? "a MERGE table needs MyISAM"
					       : convert(socket, directory, database, table);
		if (!obstacle) {
			log_info("%s: converted from %s to InnoDB", line + shown, engine);
			continue;
		}
		log_warnx("%s: not converted from %s to InnoDB", line + shown, engine);
		fprintf(left, "%s%s (%s)", ftell(left) ? ", " : "", line + shown, obstacle);
	}
	return answered;
}

/* By the names alone: sorted, each TABLE.frm is followed by its TABLE.ibd. */
static bool has_only_innodb(const char *directory, const char *folder)
{
	char path[PATH_MAX];
	struct dirent **entry;
	bool only = true;

	snprintf(path, sizeof(path), "%s/files/%s", directory, folder);
	const int count = scandir(path, &entry, NULL, alphasort);
	if (count < 0)
		return false;
	for (int i = 0; i < count; i++) {
		char *suffix = strrchr(entry[i]->d_name, '.');
		if (suffix && strcmp(suffix, ".frm") == 0) {
			memcpy(suffix, ".ibd", sizeof(".ibd"));
			only &= i + 1 < count &&
				strcmp(entry[i]->d_name, entry[i + 1]->d_name) == 0;
		}
		free(entry[i]);
	}
	free(entry);
	return only;
}

static bool is_site_folder(const struct dirent *entry)
{
	const char *name = entry->d_name;

	return entry->d_type != DT_REG && *name != '.' && strcmp(name, "mysql") != 0 &&
	       strcmp(name, "performance_schema") != 0 && strcmp(name, "sys") != 0;
}

static bool convert_all(struct client *client, const char *socket, const char *directory,
			FILE *left)
{
	char path[PATH_MAX], line[8];

	/* The files exist once the server responds. */
	fputs("SELECT '';\n", client->to);
	bool answered = ask(client, line, sizeof(line));
	snprintf(path, sizeof(path), "%s/files", directory);
	DIR *dir = opendir(path);
	if (!dir) {
		log_warn("list %s", path);
		return false;
	}
	for (struct dirent *entry; answered && (entry = readdir(dir));)
		if (is_site_folder(entry) && !has_only_innodb(directory, entry->d_name))
			answered = convert_database(client, socket, directory, entry->d_name, left);
	closedir(dir);
	return answered;
}

enum outcome { FAILED, TABLES_LEFT, DONE };

static enum outcome maintain(const char *socket, const char *directory)
{
	char left[ALARM_BYTES / 2] = "", alarm[ALARM_BYTES] = "";
	struct client client;
	FILE *to = fmemopen(left, sizeof(left) - 1, "w");

	if (!to || client_open(&client, socket) < 0)
		fatalx("cannot reach the server");
	const bool listed = convert_all(&client, socket, directory, to);
	const bool has_zones = listed && load_zones(&client, directory);
	client_close(&client);
	fclose(to);
	if (*left)
		snprintf(alarm, sizeof(alarm),
			 "database: these tables are not InnoDB and can lose rows at a power cut: "
			 "%s",
			 left);
	else if (!has_zones)
		snprintf(alarm, sizeof(alarm), "database: %s: see the log and the free space",
			 listed ? "the time zones are not loaded" : "the tables are not checked");
	worker_alarm(alarm, false);
	worker_status("%s", "");
	return !has_zones ? FAILED : *left ? TABLES_LEFT : DONE;
}

/* Reads no folder of a database that is unchanged. */
static int find_partitions(void *since, int fd, const char *name, int depth)
{
	const bool is_table = depth > 1;
	struct stat file;

	if ((is_table && fnmatch("*.par", name, 0) != 0) ||
	    fstatat(fd, name, &file, AT_SYMLINK_NOFOLLOW) < 0 || file.st_ctime < *(time_t *)since)
		return 0;
	return S_ISDIR(file.st_mode) ? tree_walk_below(fd, name, depth, since, find_partitions)
				     : is_table;
}

bool tables_have_new_partitions(const char *directory, time_t since)
{
	const int top = tree_open(AT_FDCWD, directory);

	return top < 0 ||
	       fd_close(top, tree_walk_below(top, "files", 0, &since, find_partitions)) != 0;
}

[[noreturn]] void tables_maintain(const char *socket, const char *directory)
{
	const bool stood_by = worker_gate() >= 0;

	worker_await_start();
	worker_ready();
	sleep(stood_by ? TAKEOVER_S : 0);
	/* The upgrade alters the same tables, and would deadlock with this service. */
	while (upgrade_state(directory) == UPGRADE_UNFINISHED && !upgrade_has_failed(directory))
		sleep(TAKEOVER_S);
	/* The server enforces InnoDB, but a site can still name another engine for each partition. */
	enum outcome outcome = FAILED;
	for (time_t since = 0;; sleep(outcome == FAILED ? RETRY_S : AGAIN_S)) {
		const time_t now = time(NULL);
		if (outcome != DONE || now < since || tables_have_new_partitions(directory, since))
			outcome = maintain(socket, directory);
		since = now - 1; /* a file's time can be a little behind the clock */
	}
}
