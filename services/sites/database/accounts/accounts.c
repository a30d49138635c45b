#include "services/sites/database/accounts/accounts.h"

#include <sodium.h>
#include <string.h>

#include "services/node/outgoing/feature.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/dumps/scratch.h"
#include "services/sites/database/feature.h"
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

const char *accounts_without_role(const char *user)
{
	return strncmp(user, LOAD_ROLE, strlen(LOAD_ROLE)) == 0 ? user + strlen(LOAD_ROLE) : user;
}

const char *accounts_main_of(char *user)
{
	uint64_t borrower = 0;

	user[strcspn(user, ":")] = '\0';
	const char *name = accounts_without_role(user);
	const char *tried = scratch_site(name, &borrower);
	return tried ? tried : name;
}

struct account_scope accounts_scope(const char *name)
{
	struct account_scope scope = {"`"};
	char *at = scope.text + 1;

	for (; *name; name++) {
		if (*name == '_')
			*at++ = '\\';
		*at++ = *name;
	}
	memcpy(at, "`.*", sizeof("`.*"));
	return scope;
}

void accounts_random_password(char password[DATABASE_PASSWORD_BYTES])
{
	uint8_t random[DATABASE_PASSWORD_BYTES / 2];

	randombytes_buf(random, sizeof(random));
	sodium_bin2hex(password, DATABASE_PASSWORD_BYTES, random, sizeof(random));
}

int accounts_find(struct client *client, struct site_accounts *accounts, int stop, bool *all)
{
	struct server_names names;
	const int answered = server_names_ask(&names, client, stop);

	*all = answered > 0;
	for (size_t i = 0; answered > 0 && i < accounts->count; i++) {
		name_choose(accounts->site[i], accounts->portable, &names, accounts->name[i]);
		accounts->is_new[i] = !name_set_has(&names.databases, accounts->name[i]);
		accounts->is_taken[i] = name_set_has(&names.extra, accounts->name[i]);
		*all &= !accounts->is_new[i];
	}
	server_names_free(&names);
	return answered;
}

/* No name or password has a character that must be escaped in a string. */
static void print_account(FILE *to, const char *name, const char *password)
{
	/* Each change is written to both disks, and nobody can log in meanwhile. */
	fprintf(to,
		"DELIMITER //\nIF NOT EXISTS (SELECT 1 FROM mysql.global_priv WHERE Host = '%%' "
		"AND User = '%s' "
		"AND "
		"BINARY JSON_VALUE(Priv, '$.authentication_string') = PASSWORD('%s')) THEN "
		"IF EXISTS (SELECT 1 FROM mysql.global_priv WHERE Host = '%%' AND User = '%s') "
		"THEN ALTER USER '%s' IDENTIFIED BY '%s'; "
		"ELSE CREATE USER '%s' IDENTIFIED BY '%s'; END IF; END IF//\nDELIMITER ;\n",
		name, password, name, name, password, name, password);
	/* Only once: a site that is over its size limit has lost some privileges (limits.h). */
	fprintf(to,
		"DELIMITER //\nIF NOT EXISTS (SELECT 1 FROM mysql.db WHERE User = '%s') THEN "
		"GRANT ALL PRIVILEGES ON ",
		name);
	fputs(accounts_scope(name).text, to);
	fprintf(to, " TO '%s'; END IF//\nDELIMITER ;\n", name);
}

/* An import begins to load at once. database-limits@ would come too late, and kill the load. */
static void withhold_events(FILE *to, const char *site, const char *name)
{
	static struct worker_context context;

	if (!context.cluster)
		worker_load(&context);
	const struct cluster_share *share = cluster_find_share(context.cluster, site);
	if (share && site_is_arriving(share))
		fprintf(to, "REVOKE EVENT ON %s FROM '%s';\n", accounts_scope(name).text, name);
}

/* The users that have their password and a grant. */
static int find_complete(struct client *client, const struct site_accounts *accounts,
			 char password[][DATABASE_PASSWORD_BYTES], int stop,
			 struct name_set *complete)
{
	fputs("SELECT User FROM mysql.db JOIN mysql.global_priv USING (Host, User) WHERE Host = "
	      "'%' AND "
	      "BINARY CONCAT(User, JSON_VALUE(Priv, '$.authentication_string')) IN (' '",
	      client->to);
	for (size_t i = 0; i < accounts->count; i++)
		fprintf(client->to, ", CONCAT('%s', PASSWORD('%s'))", accounts->name[i],
			password[i]);
	return name_set_ask(complete, client, ")", stop);
}

int accounts_create(struct client *client, const struct site_accounts *accounts, int stop)
{
	static char password[CLUSTER_SHARES_MAX][DATABASE_PASSWORD_BYTES];
	struct name_set complete = {0};
	struct node_identity identity;
	char line[8];

	worker_load_identity(&identity);
	for (size_t i = 0; i < accounts->count; i++)
		database_password(database_secrets(&identity.secrets)->key, accounts->site[i],
				  password[i]);
	sodium_memzero(&identity, sizeof(identity));
	int answered = find_complete(client, accounts, password, stop, &complete);
	for (size_t i = 0; answered > 0 && i < accounts->count; i++) {
		if (accounts->is_taken[i])
			continue;
		/* Release 1.2.0 gave a site called "mysql" the server's own database. */
		if (!database_may_have_site_name(accounts->site[i]))
			fprintf(client->to, "DROP USER IF EXISTS '%s'@'%%';\n", accounts->site[i]);
		/* A site can create its database itself meanwhile. IF NOT EXISTS would then wait for its table locks. */
		if (accounts->is_new[i])
			fprintf(client->to,
				"SET STATEMENT lock_wait_timeout = 5 FOR CREATE DATABASE IF NOT "
				"EXISTS `%s`;\n",
				accounts->name[i]);
		if (name_set_has(&complete, accounts->name[i]))
			continue;
		print_account(client->to, accounts->name[i], password[i]);
		withhold_events(client->to, accounts->site[i], accounts->name[i]);
		fputs("SELECT 1;\n", client->to); /* so that `stop` is heard among many new sites */
		answered = client_answer(client, line, sizeof(line), stop, -1);
	}
	sodium_memzero(password, sizeof(password));
	name_set_free(&complete);
	if (answered > 0) {
		fputs(CLOSE "SELECT 1;\n", client->to);
		answered = client_answer(client, line, sizeof(line), stop, -1);
	}
	if (answered < 0)
		log_warnx("the sites' databases and users are not all made");
	return answered;
}
