#include "services/sites/database/accounts/seize.h"

#include <string.h>

#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/limits/folder_sizes.h"
#include "src/base/log.h"

/*
 * A session can set the password until it has ended, and must first roll its transaction back.
 * A client that is logging in only claims its user name. 1094: the session has just ended.
 */
#define END_SESSIONS                                                                 \
	"BEGIN NOT ATOMIC DECLARE seen, quiet INT DEFAULT 0; "                       \
	"DECLARE CONTINUE HANDLER FOR 1094 BEGIN END; "                              \
	"WHILE quiet < 2 DO ALTER USER '%s' IDENTIFIED BY '%s'; SET seen = 0; "      \
	"FOR s IN (SELECT ID FROM information_schema.PROCESSLIST WHERE " EXTRA_OWNER \
	" = BINARY '%s' AND "                                                        \
	"(HOST = '%%' OR COMMAND NOT IN ('Connect', 'Change user'))) DO "            \
	"SET seen = 1; KILL s.ID; END FOR; "                                         \
	"SET quiet = IF(seen, 0, quiet + 1); DO SLEEP(seen / 3); END WHILE; END//\n"

/* A locked account cannot log in, but is still a definer. */
#define EXTRA_USERS(change)                                                         \
	"FOR u IN (SELECT User FROM global_priv WHERE LOCATE('%s:', User) = 1) DO " \
	"EXECUTE IMMEDIATE CONCAT('ALTER USER `', u.User, '` ACCOUNT " change "'); END FOR//\n"
#define NO_EVENTS                                                                                  \
	"FOR g IN (SELECT User, Db FROM db WHERE " EXTRA_OWNER " = '%s' AND Event_priv = 'Y') DO " \
	"EXECUTE IMMEDIATE CONCAT('REVOKE EVENT ON `', g.Db, '`.* FROM `', g.User, '`'); END "     \
	"FOR//\n"

/* Without autocommit, LOCK TABLES also takes InnoDB's lock. 1205 is its timeout. */
#define IS_LOCKED                                                                \
	"SET autocommit = 0, innodb_lock_wait_timeout = 1//\n"                   \
	"BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR 1205 SELECT 1; "              \
	"DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; "                  \
	"FOR t IN (SELECT TABLE_NAME AS name FROM information_schema.TABLES "    \
	"WHERE TABLE_SCHEMA = '%s' AND ENGINE = 'InnoDB') DO EXECUTE IMMEDIATE " \
	"CONCAT('LOCK TABLES `%s`.`', REPLACE(t.name, '`', '``'), '` WRITE'); END FOR; END//\n"

/* It can fail on a damaged table, and has then removed what was in the way of the next one. */
#define DROP_EACH(query)                                                                   \
	"SET foreign_key_checks = 0//\nBEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR "     \
	"SQLEXCEPTION BEGIN END; "                                                         \
	"FOR t IN (" query ") DO EXECUTE IMMEDIATE CONCAT('DROP TABLE IF EXISTS `%s`.`', " \
	"REPLACE(t.name, '`', '``'), '`'); END FOR; END//\n"
#define UNOPENED_TABLES                                                                           \
	"SELECT TABLE_NAME AS name FROM information_schema.TABLES WHERE TABLE_SCHEMA = '%s' AND " \
	"ENGINE IS NULL AND TABLE_TYPE <> 'VIEW'"
/* DROP DATABASE fails on the file of a table that has no definition. */
#define INNODB_TABLES                                                                           \
	"SELECT CONVERT(CONVERT(BINARY SUBSTRING_INDEX(NAME, '/', -1) USING filename) USING "   \
	"utf8mb3) "                                                                             \
	"AS name FROM information_schema.INNODB_SYS_TABLES WHERE BINARY SUBSTRING_INDEX(NAME, " \
	"'/', 1) = '%s' "                                                                       \
	"AND BINARY NAME NOT RLIKE '#|/FTS_'"

int seize_database(const struct database *database)
{
	const char *name = database->name, *user = database_user(database);
	const struct account_scope scope = accounts_scope(name);

	/* GRANT ALL would let events start for a moment. */
	return (int)client_execute(
		database->socket,
		"GRANT INSERT, UPDATE, CREATE, INDEX, CREATE VIEW, CREATE ROUTINE, ALTER, TRIGGER "
		"ON %s TO '%s'//\nALTER USER '%s' ACCOUNT UNLOCK//\n" NO_EVENTS EXTRA_USERS("LOCK")
			END_SESSIONS
		"IF NOT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE "
		"SCHEMA_NAME = '%s') THEN CREATE DATABASE IF NOT EXISTS `%s`; END IF//\n",
		scope.text, user, user, user, user, user, database->password, user, name, name);
}

/* Returns their number. One that still has a connection cannot be rolled back, and stays. */
static long visit_prepared(const char *socket, bool roll_back)
{
	struct client client;
	char line[512];
	long count = 0;
	int answered = 0;

	if (client_open(&client, socket) < 0)
		return -1;
	fputs("XA RECOVER FORMAT = 'SQL';\nSELECT '';\n", client.to);
	for (; (answered = client_answer(&client, line, sizeof(line), -1, -1)) > 0 && *line;
	     count++) {
		/* The server writes a name in hexadecimal unless all its characters are plain. */
		const char *name = strrchr(line, '\t');
		if (roll_back && name &&
		    client_execute(socket, "XA ROLLBACK %s//\n", name + 1) == 0)
			log_warnx("rolled back the prepared XA transaction %s", name + 1);
	}
	client_close(&client);
	return answered > 0 ? count : -1;
}

int seize_prepared(const struct database *database, bool all)
{
	const char *socket = database->socket, *name = database->name;
	const long prepared = visit_prepared(socket, false);
	const long locked =
		prepared <= 0 ? prepared : client_execute(socket, IS_LOCKED, name, name);

	if (locked <= 0)
		return (int)locked;
	if (prepared == 1 || all)
		return visit_prepared(socket, true) < 0 ? -1 : 0;
	log_warnx("one of %ld prepared XA transactions locks the database; --force rolls back all "
		  "that have no connection, also those of other sites",
		  prepared);
	return -1;
}

int seize_drop_damaged_definitions(const struct database *database)
{
	return (int)client_execute(
		database->socket,
		DROP_EACH(UNOPENED_TABLES
			  " AND TABLE_COMMENT LIKE 'Incorrect information in file%%'"),
		database->name, database->name);
}

int seize_empty(const struct database *database)
{
	const char *name = database->name;

	return (int)client_execute(database->socket,
				   DROP_EACH(UNOPENED_TABLES) DROP_EACH(
					   INNODB_TABLES) "CREATE OR REPLACE DATABASE `%s`//\n",
				   name, name, folder_of_database(name).text, name, name);
}

int seize_end(const struct database *database)
{
	return (int)client_execute(
		database->socket,
		"DROP ROLE IF EXISTS `" LOAD_ROLE "%s`//\n"
		"ALTER USER IF EXISTS '%s' IDENTIFIED BY '%s'//\n" EXTRA_USERS("UNLOCK"),
		database->name, database->name, database->password, database->name);
}
