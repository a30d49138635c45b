#include "services/sites/database/accounts/zone.h"

#include <unistd.h>

#include "services/php/time-zone/feature.h"

#define AWAIT_S	       300
#define EVENTS_AT_ONCE "100" /* the other sites wait meanwhile */

#define USERS                                                     \
	"SELECT User, " ZONE_OF_USER " AS zone FROM global_priv " \
	"WHERE Host = '%%' AND " EXTRA_OWNER " = BINARY @main"

/*
 * mysql.event has UTC. ALTER EVENT makes the scheduler read the row again. Without DEFINER it would
 * give the event to root, and it stores the character sets of this session.
 */
#define MOVE_EVENTS                                                                         \
	"FOR e IN (SELECT * FROM event WHERE time_zone = @old AND @old <> @new AND "        \
	"db IN (SELECT " EXTRA_DATABASE " FROM db WHERE User = @main) "                     \
	"LIMIT " EVENTS_AT_ONCE ") DO SET @moved = @moved + 1; "                            \
	"UPDATE event SET time_zone = @new, "                                               \
	"execute_at = CONVERT_TZ(CONVERT_TZ(execute_at, '+00:00', @old), @new, '+00:00'), " \
	"starts = CONVERT_TZ(CONVERT_TZ(starts, '+00:00', @old), @new, '+00:00'), "         \
	"ends = CONVERT_TZ(CONVERT_TZ(ends, '+00:00', @old), @new, '+00:00') "              \
	"WHERE db = e.db AND name = e.name; "                                               \
	"SET @host = SUBSTRING_INDEX(e.definer, '@', -1); "                                 \
	"EXECUTE IMMEDIATE CONCAT('ALTER DEFINER = ', "                                     \
	"QUOTE(REGEXP_REPLACE(e.definer, '@[^@]*$', '')), "                                 \
	"IF(@host = '', '', CONCAT('@', QUOTE(@host))), "                                   \
	"' EVENT `', REPLACE(e.db, '`', '``'), '`.`', REPLACE(e.name, '`', '``'), "         \
	"'` ON COMPLETION ', IF(e.on_completion = 'DROP', 'NOT ', ''), 'PRESERVE'); "       \
	"UPDATE event SET definer = e.definer, db_collation = e.db_collation, "             \
	"character_set_client = e.character_set_client, "                                   \
	"collation_connection = e.collation_connection "                                    \
	"WHERE db = e.db AND name = e.name; END FOR; "

/* In this order, each login finds its default role granted. */
#define MOVE_USERS                                                                               \
	"SET @role = IF(@new = '" ZONE_NONE "', 'NONE', QUOTE(CONCAT('" ZONE_ROLE "', @new))); " \
	"FOR u IN (" USERS " HAVING zone <> BINARY @new) DO "                                    \
	"IF @role <> 'NONE' THEN "                                                               \
	"EXECUTE IMMEDIATE CONCAT('CREATE ROLE IF NOT EXISTS ', @role); "                        \
	"EXECUTE IMMEDIATE CONCAT('GRANT ', @role, ' TO ', QUOTE(u.User)); END IF; "             \
	"EXECUTE IMMEDIATE CONCAT('SET DEFAULT ROLE ', @role, ' FOR ', QUOTE(u.User)); "         \
	"IF u.zone <> '" ZONE_NONE "' THEN EXECUTE IMMEDIATE CONCAT('REVOKE ', "                 \
	"QUOTE(CONCAT('" ZONE_ROLE "', u.zone)), ' FROM ', QUOTE(u.User)); END IF; END FOR; "

/* The zones are locked while they are loaded. */
#define FIND_ZONE                                                                                  \
	"SET @known = 0//\nBEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; " \
	"SET lock_wait_timeout = 1; SET time_zone = @new; SET @known = 1; END//\n"                 \
	"SET time_zone = '+00:00', lock_wait_timeout = 5//\n"

const char *zone_of_site(const struct cluster_share *site)
{
	return site_time_zone(site) ? site_time_zone(site) : ZONE_NONE;
}

/* The events come first: the main account's role tells a repetition their previous zone. */
int zone_apply(const char *socket, const char *main_user, const char *zone)
{
	/* 1539: the site has dropped that event meanwhile. */
	return (int)client_execute(
		socket,
		"SET @main = '%s', @new = '%s', @moved = 0, @done = 0//\n" FIND_ZONE
		"SET @old = (SELECT zone FROM (" USERS ") AS users WHERE User = @main)//\n"
		"BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1539 BEGIN END; "
		"IF @known THEN " MOVE_EVENTS "SET @done = @moved < " EVENTS_AT_ONCE "; END IF; "
		"IF @done THEN " MOVE_USERS "END IF; END//\nSELECT @done//\n",
		main_user, zone);
}

void zone_await(const struct cluster_share *site, const char *socket, const char *main_user)
{
	for (int waited_s = 0; site_time_zone(site) && waited_s < AWAIT_S; waited_s++) {
		if (client_execute(socket,
				   "SELECT COUNT(*) FROM global_priv WHERE Host = '%%' AND User = "
				   "'%s' AND " ZONE_OF_USER " = '%s'//\n",
				   main_user, site_time_zone(site)) != 0)
			return;
		sleep(1);
	}
}
