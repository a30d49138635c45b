/* Brings the server to what `databases`, `database-user` and `time-zone` say. It asks once. */
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/accounts/zone.h"
#include "services/sites/database/feature.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define TAKEOVER_S 2 /* in which the pages that wait for the server need the machine */
#define RETRY_S	   10

/* Lines of two or three words, which has() looks up. */
#define FACTS                                                                               \
	"SELECT CONCAT_WS(' ', 'grant', User, " EXTRA_DATABASE ") FROM mysql.db;\n"         \
	"SELECT CONCAT_WS(' ', 'owns', User, SUBSTRING_INDEX(" EXTRA_DATABASE               \
	", '$', 1)) FROM mysql.db;\n"                                                       \
	"SELECT CONCAT_WS(' ', 'owned', " EXTRA_DATABASE ", '') FROM mysql.db;\n"           \
	"SELECT CONCAT_WS(' ', 'hash', User, JSON_VALUE(Priv, '$.authentication_string')) " \
	"FROM mysql.global_priv WHERE LOCATE(':', User);\n"                                 \
	"SELECT CONCAT_WS(' ', 'users', " EXTRA_OWNER                                       \
	", '') FROM mysql.global_priv WHERE LOCATE(':', User)"

/* @kept has a line for each user and grant that stays. A connection keeps what it had. */
#define REMOVE_OTHERS                                                                         \
	"DELIMITER //\nBEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1094 BEGIN END; "        \
	"FOR g IN (SELECT User, Db FROM mysql.db WHERE LOCATE('%s:', User) = 1 AND NOT "      \
	"LOCATE(BINARY CONCAT(User, ' ', " EXTRA_DATABASE ", '\\n'), @kept)) DO "             \
	"EXECUTE IMMEDIATE CONCAT('REVOKE ALL ON `', g.Db, '`.* FROM `', g.User, '`'); "      \
	"EXECUTE IMMEDIATE CONCAT('KILL USER `', g.User, '`'); END FOR; "                     \
	"FOR u IN (SELECT User FROM mysql.global_priv WHERE LOCATE('%s:', User) = 1 AND NOT " \
	"LOCATE(BINARY CONCAT(User, ' '), @kept)) DO "                                        \
	"EXECUTE IMMEDIATE CONCAT('DROP USER `', u.User, '`'); END FOR; END//\nDELIMITER ;\n"

struct round {
	struct client client;
	struct server_names names;
	struct name_set facts;
	bool waits; /* for database-tend@ or database-tables@ */

	/* Of one site. */
	const struct cluster_share *site;
	char user[DATABASE_NAME_BYTES], password[DATABASE_PASSWORD_BYTES];
};

static bool has(const struct round *r, const char *kind, const char *subject, const char *object)
{
	char line[512];

	snprintf(line, sizeof(line), "%s %s %s", kind, subject, object);
	return name_set_has(&r->facts, line);
}

static struct extra_name in_server(const struct round *r, const char *name)
{
	return extra_database_name(r->site->name, name, database_site(r->site)->private_names);
}

/* NULL: the site has the database, or may get it. */
static const char *obstacle(const struct round *r, const char *name)
{
	const struct extra_name real = in_server(r, name);

	if (has(r, "grant", r->user, real.text))
		return NULL;
	if (has(r, "owns", r->user, name))
		return "it was created with the other value of database-names";
	if (has(r, "owned", real.text, "") || name_set_has(&r->names.databases, real.text))
		return "another site has it until `site purge`";
	return NULL;
}

static void grant(struct round *r, const char *user, const char *database)
{
	const struct account_scope scope = accounts_scope(database);

	if (has(r, "grant", user, database))
		return;
	fprintf(r->client.to, "GRANT ALL ON %s TO '%s';\n", scope.text, user);
	if (site_is_arriving(r->site)) /* its import loads before database-limits@ has looked */
		fprintf(r->client.to, "REVOKE EVENT ON %s FROM '%s';\n", scope.text, user);
}

static void create_database(struct round *r, const char *name)
{
	const struct extra_name real = in_server(r, name);

	if (obstacle(r, name)) {
		alarm_add("database/extra", r->site->name, "%s cannot get the database %s: %s",
			  r->site->name, name, obstacle(r, name));
		return;
	}
	grant(r, r->user, real.text); /* first: a database without a grant is nobody's */
	if (!name_set_has(&r->names.databases, real.text))
		fprintf(r->client.to, "CREATE DATABASE IF NOT EXISTS `%s`;\n", real.text);
}

static void create_user(struct round *r, const struct extra_user *user)
{
	const struct extra_name real = extra_user_name(r->user, r->password, user->name);
	const struct words *databases =
		user->databases.count ? &user->databases : &database_site(r->site)->extra;

	if (!has(r, "hash", real.text, user->hash))
		fprintf(r->client.to, "%s USER '%s' IDENTIFIED BY PASSWORD '%s';\n",
			name_set_has(&r->names.users, real.text) ? "ALTER" : "CREATE", real.text,
			user->hash);
	for (size_t i = 0; i < databases->count; i++) {
		const struct extra_name database = in_server(r, databases->word[i]);
		if (obstacle(r, databases->word[i]))
			continue;
		grant(r, real.text, database.text);
		fprintf(r->client.to, "SET @kept = CONCAT(@kept, '%s %s\\n');\n", real.text,
			database.text);
	}
}

/* Returns as client_answer(). */
static int create_of_site(struct round *r, const uint8_t *key)
{
	const struct database_site *site = database_site(r->site);
	char line[8];

	name_choose(r->site->name, true, &r->names, r->user);
	if (site->extra.count == 0 && !has(r, "users", r->user, ""))
		return 1;
	if (!has(r, "grant", r->user, r->user)) {
		r->waits = true;
		return 1;
	}
	database_password(key, r->site->name, r->password);
	fputs("SET @kept = '', lock_wait_timeout = 5;\n", r->client.to);
	for (size_t i = 0; i < site->extra.count; i++)
		create_database(r, site->extra.word[i]);
	for (const struct extra_user *user = site->users; user; user = user->next)
		create_user(r, user);
	fprintf(r->client.to, REMOVE_OTHERS "SELECT '';\n", r->user, r->user);
	return client_answer(&r->client, line, sizeof(line), -1, -1);
}

/* The facts are older than the users that this round has created. */
static bool has_zone(const struct round *r, const char *zone)
{
	for (const struct extra_user *user = database_site(r->site)->users; user; user = user->next)
		if (strcmp(zone, ZONE_NONE) != 0 &&
		    !name_set_has(&r->names.users,
				  extra_user_name(r->user, r->password, user->name).text))
			return false;
	return has(r, "zone", r->user, zone);
}

static void set_zone(struct round *r, const char *socket)
{
	const char *zone = zone_of_site(r->site);

	if (!database_site(r->site)->enabled || has_zone(r, zone))
		return;
	if (!has(r, "grant", r->user, r->user)) {
		r->waits |= strcmp(zone, ZONE_NONE) != 0;
		return;
	}
	const int applied = zone_apply(socket, r->user, zone);
	r->waits |= applied == 0;
	if (applied < 0)
		alarm_add("database/extra", r->site->name,
			  "the databases of %s do not have its time zone: see the log",
			  r->site->name);
}

static bool run_round(struct round *r, const char *socket, const struct cluster *cluster)
{
	struct node_identity identity;

	if (client_open(&r->client, socket) < 0)
		return false;
	worker_load_identity(&identity);
	bool good = server_names_ask(&r->names, &r->client, -1) > 0 &&
		    name_set_ask(&r->facts, &r->client, ZONE_FACTS FACTS, -1) > 0;
	/* The newest site first: an operator waits for it. */
	for (size_t i = cluster->share_count; good && i > 0; i--) {
		r->site = &cluster->share[i - 1];
		good = create_of_site(r, database_secrets(&identity.secrets)->key) > 0;
		if (good)
			set_zone(r, socket);
	}
	sodium_memzero(&identity, sizeof(identity));
	server_names_free(&r->names);
	name_set_free(&r->facts);
	client_close(&r->client);
	return good;
}

[[noreturn]] void extra_create_all(const char *socket)
{
	const bool stood_by = worker_gate() >= 0;
	struct worker_context context;

	worker_await_start();
	const int reload = worker_reload_signal();
	worker_ready();
	sleep(stood_by ? TAKEOVER_S : 0);
	worker_load(&context);
	for (int rounds = 0;;) {
		struct round r = {0};
		const bool good = run_round(&r, socket, context.cluster);
		/* The first round may meet a server that is ending. */
		if (!good && rounds > 0)
			alarm_add("database/extra", NULL,
				  "the extra databases are not all made: see the log");
		const bool complete = !alarms_raise(false) && good && !r.waits;
		const int pause_s = good && r.waits && rounds < 60 ? 1 : RETRY_S;
		worker_status("%s", complete ? "complete" : "");
		rounds++;
		if (worker_pause(&context, reload, complete ? -1 : pause_s * 1000)) {
			worker_status("%s", "");
			rounds = 0;
		}
	}
}
