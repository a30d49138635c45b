/*
 * A site's database: where its pages find it, and by which password.
 *
 * The database and its user have one name. New ones get the site's portable name; those that
 * release 1.2.0 created have the name of the site itself (services/sites/database/accounts/name.h).
 *
 * The password is made from the site's name and the key that all data and php nodes have in their
 * node file. So none is kept or sent anywhere, and no site can tell another one's from its own.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_CREDENTIALS_H
#define SUPERVISOR_SERVICES_DATABASE_CREDENTIALS_H

#include "src/site/site.h"

#define DATABASE_PASSWORD_BYTES 33 /* with its NUL; letters, digits, - and _ */
#define DATABASE_VARIABLES	4
#define DATABASE_VARIABLE_BYTES 64

#define DATABASE_NAME_BYTES 33 /* with its NUL: MySQL's longest user name */

/*
 * A name that every installer accepts: a letter, then letters, digits and `_`. No two sites have
 * the same. my-shop.example.org gets my__shop_example_org.
 */
void database_portable_name(const char *site, char name[DATABASE_NAME_BYTES]);
/* The server has a database, a user or a file of that name. Case is ignored. */
bool database_name_is_reserved(const char *name);
/* False for "mysql" and the like: the server has a database or user of that name. */
bool database_may_have_site_name(const char *site);

void database_password(const uint8_t key[KEY_BYTES], const char *site,
		       char password[DATABASE_PASSWORD_BYTES]);

/* DB_HOST=… and so on, for the environment of the site's pages, with the name of the site:
 * the service database-name@ corrects that. `key` NULL, where a
 * configuration is only checked: without the password. */
void database_variables(const struct cluster_address *server, const struct cluster_share *share,
			const uint8_t *key,
			char variable[DATABASE_VARIABLES][DATABASE_VARIABLE_BYTES]);

#endif
