#include "services/database/accounts.h"

#include <sodium.h>
#include <string.h>

#include "services/database/feature.h"
#include "services/database/name.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

/* The server writes its open tables to both disks when it stops, and the next server waits for
 * that. The time zones are locked while they are loaded: nobody may wait for that here. */
#define CLOSE                                                                                  \
	"FLUSH TABLES mysql.global_priv, mysql.db, mysql.tables_priv, mysql.columns_priv, "    \
	"mysql.procs_priv, mysql.proxies_priv, mysql.roles_mapping, mysql.servers, "           \
	"mysql.event, mysql.plugin, mysql.func;\n"                                             \
	"DELIMITER //\nBEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; " \
	"SET STATEMENT lock_wait_timeout = 0 FOR FLUSH TABLES mysql.time_zone, "               \
	"mysql.time_zone_name, mysql.time_zone_leap_second, mysql.time_zone_transition, "      \
	"mysql.time_zone_transition_type; END//\nDELIMITER ;\n"

void accounts_print_scope(FILE *to, const char *name)
{
	fputc('`', to);
	for (; *name; name++) {
		if (*name == '_')
			fputc('\\', to);
		fputc(*name, to);
	}
	fputs("`.*", to);
}

int accounts_find(struct client *client, struct site_accounts *accounts, int stop, bool *all)
{
	char line[8];
	int answered = 1;

	*all = false;
	for (size_t i = 0; answered > 0 && i < accounts->count; i++)
		answered = name_ask(client, accounts->site[i], accounts->portable, stop,
				    accounts->name[i]);
	if (answered <= 0)
		return answered;
	fprintf(client->to,
		"SELECT COUNT(*) = %zu FROM information_schema.SCHEMATA WHERE SCHEMA_NAME IN (''",
		accounts->count);
	for (size_t i = 0; i < accounts->count; i++)
		fprintf(client->to, ", '%s'", accounts->name[i]);
	fputs(");\n", client->to);
	answered = client_answer(client, line, sizeof(line), stop, -1);
	*all = answered > 0 && strcmp(line, "1") == 0;
	return answered;
}

/* No name or password has a character that must be escaped in a string. */
static void print_account(FILE *to, const char *site, const char *name, const char *password)
{
	/* Release 1.2.0 gave a site called "mysql" the server's own database. */
	if (!database_may_have_site_name(site))
		fprintf(to, "DROP USER IF EXISTS '%s'@'%%';\n", site);
	/* CREATE DATABASE IF NOT EXISTS would wait for every table lock of the site. */
	fprintf(to,
		"DELIMITER //\nIF NOT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE "
		"SCHEMA_NAME = BINARY '%s') THEN CREATE DATABASE `%s`; END IF//\n",
		name, name);
	/* Each change is written to both disks, and nobody can log in meanwhile. */
	fprintf(to,
		"IF NOT EXISTS (SELECT 1 FROM mysql.global_priv WHERE Host = '%%' AND User = '%s' "
		"AND "
		"BINARY JSON_VALUE(Priv, '$.authentication_string') = PASSWORD('%s')) THEN "
		"CREATE USER IF NOT EXISTS '%s' IDENTIFIED BY '%s'; "
		"ALTER USER '%s' IDENTIFIED BY '%s'; END IF//\nDELIMITER ;\n",
		name, password, name, password, name, password);
	/* Only once: a site that is over its size limit has lost some privileges (limits.h). */
	fprintf(to,
		"DELIMITER //\nIF NOT EXISTS (SELECT 1 FROM mysql.db WHERE User = '%s') THEN "
		"GRANT ALL PRIVILEGES ON ",
		name);
	accounts_print_scope(to, name);
	fprintf(to, " TO '%s'; END IF//\nDELIMITER ;\n", name);
}

int accounts_create(struct client *client, const struct site_accounts *accounts, int stop)
{
	struct node_identity identity;
	char password[DATABASE_PASSWORD_BYTES], line[8];

	worker_load_identity(&identity);
	for (size_t i = 0; i < accounts->count; i++) {
		database_password(database_secrets(&identity.secrets)->key, accounts->site[i],
				  password);
		print_account(client->to, accounts->site[i], accounts->name[i], password);
	}
	sodium_memzero(password, sizeof(password));
	sodium_memzero(&identity, sizeof(identity));
	fputs(CLOSE "SELECT 1;\n", client->to);
	const int answered = client_answer(client, line, sizeof(line), stop, -1);
	if (answered < 0)
		log_warnx("the sites' databases and users are not all made");
	return answered;
}
