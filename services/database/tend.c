#include "services/database/tend.h"

#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <string.h>
#include <time.h>

#include "services/database/client.h"
#include "services/database/dump.h"
#include "src/base/log.h"
#include "src/config/database.h"
#include "src/worker/worker.h"

#define LOOK_MS	    10000
#define PATIENCE_MS 20000 /* a server that takes longer for a look at itself serves nobody */
#define TAKEOVER_MS 3000  /* in which the pages that wait for the server need the machine */
#define LINE_BYTES  512
#define MADE	    "made"

/* One line: connections, queries in all, slow ones, by the order of their names. */
#define LOOK                                                                             \
	"SELECT GROUP_CONCAT(VARIABLE_VALUE ORDER BY VARIABLE_NAME SEPARATOR ' ') FROM " \
	"information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME IN "                       \
	"('THREADS_CONNECTED','SLOW_QUERIES','QUESTIONS');\n"

/* The server's own tables that it has read by then: what is open it writes down at its end, on both
 * disks, and the next server waits for that. */
#define CLOSE                                                                               \
	"FLUSH TABLES mysql.global_priv, mysql.db, mysql.tables_priv, mysql.columns_priv, " \
	"mysql.procs_priv, mysql.proxies_priv, mysql.roles_mapping, mysql.servers, "        \
	"mysql.event, mysql.plugin, mysql.func, mysql.time_zone, mysql.time_zone_name, "    \
	"mysql.time_zone_leap_second, mysql.time_zone_transition, "                         \
	"mysql.time_zone_transition_type;\n"

/* A site's name has no letter that would have to be quoted, nor one that stands for others in a
 * grant. */
void tend_print_accounts(const char *const site[], size_t count, const uint8_t key[KEY_BYTES],
			 FILE *to)
{
	char password[DATABASE_PASSWORD_BYTES];

	for (size_t i = 0; i < count; i++) {
		const char *name = site[i];
		database_password(key, name, password);
		fprintf(to,
			"CREATE DATABASE IF NOT EXISTS `%s`;\n"
			"CREATE USER IF NOT EXISTS '%s' IDENTIFIED BY '%s';\n"
			"ALTER USER '%s' IDENTIFIED BY '%s';\n"
			"GRANT ALL PRIVILEGES ON `%s`.* TO '%s';\n",
			name, name, password, name, password, name, name);
	}
	sodium_memzero(password, sizeof(password));
}

static int make_accounts(struct client *client, const char *const site[], size_t count, int signals)
{
	struct node_identity identity;
	char line[LINE_BYTES];

	worker_load_identity(&identity);
	tend_print_accounts(site, count, identity.database_key, client->to);
	sodium_memzero(&identity, sizeof(identity));
	fputs(CLOSE "SELECT '" MADE "';\n", client->to);
	const int answered = client_answer(client, line, sizeof(line), signals, -1);
	if (answered < 0)
		log_warnx("the sites' databases and users are not all made");
	return answered;
}

/* `all`: whether each site has a database. */
static int look_for_sites(struct client *client, const char *const site[], size_t count,
			  int signals, bool *all)
{
	char line[LINE_BYTES];

	fprintf(client->to, "SELECT COUNT(*) = %zu FROM information_schema.SCHEMATA WHERE ", count);
	fputs("SCHEMA_NAME IN (''", client->to);
	for (size_t i = 0; i < count; i++)
		fprintf(client->to, ", '%s'", site[i]);
	fputs(");\n", client->to);
	const int answered = client_answer(client, line, sizeof(line), signals, -1);
	*all = answered > 0 && strcmp(line, "1") == 0;
	return answered;
}

/* Whether it answers; -1: the client has ended. */
static int look(struct client *client, int signals, const char *dumps)
{
	char line[LINE_BYTES];
	unsigned long long queries = 0, slow = 0, connected = 0;

	fputs(LOOK, client->to);
	int answered = client_answer(client, line, sizeof(line), signals, PATIENCE_MS);
	if (answered <= 0)
		return answered;
	sscanf(line, "%llu %llu %llu", &queries, &slow, &connected);
	/* This one is connected as well. */
	worker_status("%llu connections, %llu queries, %llu slow%s", connected ? connected - 1 : 0,
		      queries, slow, dumps);
	return 1;
}

static bool is_told(int signals, int ms)
{
	struct pollfd wait = {.fd = signals, .events = POLLIN};

	return poll(&wait, 1, ms) > 0;
}

/* Whether each site that was due has its dump now. */
static bool make_dumps(const char *socket, const char *data, const char *const site[], size_t count,
		       int signals)
{
	const time_t now = time(NULL);
	bool good = true;

	/* A machine that does not know the day would write over another day's. */
	if (now < CLOCK_SET_S)
		return true;
	for (size_t i = 0; i < count && !is_told(signals, 0); i++) {
		if (!dump_is_due(data, site[i], now))
			continue;
		if (dump_make(data, site[i], socket, now) < 0)
			good = false;
		else
			log_info("%s: dumped", site[i]);
	}
	return good;
}

static int follow(struct client *client, const char *socket, const char *data,
		  const char *const site[], size_t count, int signals)
{
	bool silent = false, dumped = true;
	time_t dump_s = 0;

	do {
		const int answers = look(client, signals,
					 dumped ? "" : "; not all of them dumped, see the log");
		if (answers < 0)
			return -1;
		if (is_told(signals, 0))
			return 0;
		if ((answers == 0) != silent) {
			silent = answers == 0;
			worker_alarm(silent ? "database: the server does not answer" : "", silent);
		}
		/* What could not be dumped is tried again after an hour. */
		const time_t now = time(NULL);
		if (!silent && (dumped || now - dump_s >= 3600 || now < dump_s)) {
			dumped = make_dumps(socket, data, site, count, signals);
			dump_s = now;
		}
	} while (!is_told(signals, LOOK_MS));
	return 0;
}

/* One connection, to its end: 0 if told to stop. */
static int look_after(const char *socket, const char *data, const char *const site[], size_t count,
		      int signals)
{
	struct client client;

	if (client_open(&client, socket) < 0)
		return -1;
	bool all;
	int result = look_for_sites(&client, site, count, signals, &all);
	/* Who waits for a server that has just begun would wait longer: nobody is let in during
	 * these statements. */
	if (all) {
		worker_ready();
		result = !is_told(signals, LOOK_MS);
	}
	if (result > 0)
		result = make_accounts(&client, site, count, signals);
	if (result > 0) {
		worker_ready();
		result = follow(&client, socket, data, site, count, signals);
	}
	/* The server waits for this at its own end, and the next server for that. */
	if (result == 0)
		kill(client.pid, SIGKILL);
	client_close(&client);
	return result;
}

int tend(const char *socket, const char *data, const char *const site[], size_t count)
{
	const bool stood_by = worker_gate() >= 0;

	worker_await_start();
	const int signals = worker_stop_signals();
	if (signals < 0)
		return -1;
	if (stood_by && is_told(signals, TAKEOVER_MS))
		return 0;
	/* What fails here is tried again here: the address does not move for it. */
	while (look_after(socket, data, site, count, signals) < 0 && !is_told(signals, LOOK_MS))
		worker_status("trying again: see the log");
	return 0;
}
