/*
 * A site's `time-zone` in the database server.
 *
 * 1. Each user of the site has the default role _zone_ZONE, which has no privileges. `init-connect`
 *    in mariadb.cnf sets a session's zone by it. So the zone holds from a new server's first
 *    connection on, and no site can read those of the others.
 * 2. The server gives a new event the zone of its session.
 * 3. When the key changes, so do the events of the site's previous zone. They keep their time of day.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_ZONE_H
#define SUPERVISOR_SERVICES_DATABASE_ZONE_H

#include "services/sites/database/accounts/extra.h"

#define ZONE_ROLE "_zone_"
#define ZONE_NONE "SYSTEM" /* the server's own: UTC */

/* SQL: the zone of a row of mysql.global_priv. */
#define ZONE_OF_USER                                                                       \
	"IFNULL(NULLIF(REGEXP_SUBSTR(JSON_VALUE(Priv, '$.default_role'), '(?<=^" ZONE_ROLE \
	").*'), ''), '" ZONE_NONE "')"
/* SQL: a line "zone MAIN-ACCOUNT ZONE,ZONE…" for each site. */
#define ZONE_FACTS                                                                                 \
	"SELECT CONCAT_WS(' ', 'zone', " EXTRA_OWNER ", GROUP_CONCAT(DISTINCT " ZONE_OF_USER ")) " \
	"FROM mysql.global_priv WHERE Host = '%' GROUP BY " EXTRA_OWNER ";\n"

/* As the server names it. */
const char *zone_of_site(const struct cluster_share *site);
/* 1: done. 0: call again, for the zone is not loaded yet, or events are left. -1 with a message. */
int zone_apply(const char *socket, const char *main_user, const char *zone);
/* Waits some minutes until a site with the key has its zone, which a dump's events may name. */
void zone_await(const struct cluster_share *site, const char *socket, const char *main_user);

#endif
