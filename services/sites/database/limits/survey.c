#include "services/sites/database/limits/survey.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/accounts/name.h"
#include "services/sites/database/dumps/scratch.h"
#include "src/base/log.h"

#define LINE_BYTES 2048
#define END	   "SELECT ''//\n"

/* Each line begins with its kind, or with the number of a session. */
#define GRANTS                                                                                 \
	"Insert_priv = 'Y', Alter_priv = 'Y', Create_tmp_table_priv = 'Y', Event_priv = 'Y', " \
	"COALESCE(JSON_VALUE(Priv, '$.max_user_connections'), 0), " EXTRA_DATABASE             \
	" FROM mysql.db "                                                                      \
	"JOIN mysql.global_priv USING (Host, User) WHERE Host = '%' AND " EXTRA_DATABASE
#define ACCOUNTS                                                                                \
	"SELECT 'account', User, " GRANTS " = User//\n"                                         \
	"SELECT 'extra', " EXTRA_OWNER ", " GRANTS " <> User//\n"                               \
	"SELECT 'locked', User FROM mysql.global_priv WHERE Host = '%' AND "                    \
	"JSON_EXTRACT(Priv, '$.account_locked') = 'true'//\n"                                   \
	"SELECT 'role', User FROM mysql.global_priv WHERE Host = ''//\n"                        \
	"SELECT 'programs', db, SUM(2 * LENGTH(body) + LENGTH(param_list) + LENGTH(returns) + " \
	"LENGTH(comment) + 1024), 0 FROM mysql.proc GROUP BY db//\n"                            \
	"SELECT 'programs', db, SUM(2 * LENGTH(body) + 1024), SUM(status = 'ENABLED') FROM "    \
	"mysql.event GROUP BY db//\n" END

#define SESSIONS                                                                                  \
	"SHOW PROCESSLIST//\n"                                                                    \
	"SELECT 'transaction', trx_mysql_thread_id, GREATEST(TIMESTAMPDIFF(SECOND, trx_started, " \
	"NOW()), 0), trx_rows_modified, trx_lock_memory_bytes FROM "                              \
	"information_schema.INNODB_TRX//\n"                                                       \
	"SELECT 'undo', COUNT * @@innodb_page_size, @@innodb_buffer_pool_size "                   \
	"FROM information_schema.INNODB_METRICS WHERE "                                           \
	"NAME = 'trx_rseg_current_size'//\n"                                                      \
	"SHOW GLOBAL STATUS LIKE 'Memory_used'//\nSHOW GLOBAL STATUS LIKE 'Open_tables'//\n"      \
	"SHOW GLOBAL STATUS LIKE 'Tmp_space_used'//\n" END

#define THREADS                                                                                 \
	"SELECT ID, TID, GREATEST(MEMORY_USED, 0) /*M!110500 , GREATEST(TMP_SPACE_USED, 0) */ " \
	"FROM information_schema.PROCESSLIST//\n" END
#define TABLES "SHOW OPEN TABLES WHERE In_use > 0//\n" END

static struct watched_site *site_called(struct server_view *view, const char *name)
{
	static size_t last; /* accounts mostly come in the order of the sites */

	for (size_t i = 0; *name && i < view->site_count; i++) {
		last = (last + 1) % view->site_count;
		if (strcmp(view->site[last].name, name) == 0)
			return &view->site[last];
	}
	return NULL;
}

/* A site that was removed, or has lost `database = yes`, still has its password and its events. */
static struct watched_site *site_of_account(struct server_view *view, const char *name)
{
	struct watched_site *site = site_called(view, name);
	const size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789._-");

	if (site || view->site_count == WATCHED_MAX || name[length] || length >= sizeof(site->name))
		return site;
	site = &view->site[view->site_count++];
	*site = (struct watched_site){.limits = view->default_limits};
	memcpy(site->name, name, length);
	return site;
}

/* False: the line is not about a scratch database. */
static bool read_scratch(struct server_view *view, const char *line)
{
	char kind[16], name[256] = "";
	uint64_t borrower = 0, bytes = 0;
	unsigned events = 0;

	sscanf(line, "%15s %255s %" SCNu64 " %u", kind, name, &bytes, &events);
	const char *of = scratch_site(accounts_without_role(name), &borrower);
	if (!of)
		return false;
	struct watched_site *site = borrower ? site_called(view, of) : NULL;
	if (site && site->loan.state == LOAN_NONE) /* an earlier process has lent it */
		site->loan = (struct loan){.state = LOAN_OPEN, .borrower = borrower};
	if (strcmp(kind, "programs") != 0)
		return true;
	view->trial_has_events |= events > 0;
	if (site)
		site->loan.program_bytes += bytes;
	return true;
}

static struct watched_extra *extra_called(struct server_view *view, const char *name)
{
	for (size_t i = 0; i < view->extra_count; i++)
		if (strcmp(view->extra[i].name, name) == 0)
			return &view->extra[i];
	return NULL;
}

/* It keeps its place, where usage.c has its size. */
static void add_extra(struct server_view *view, struct watched_site *site, const char *name)
{
	struct watched_extra *extra = extra_called(view, name);

	if (!extra && view->extra_count == WATCHED_MAX) {
		log_warnx("the size of %s is not counted: purge the removed sites", name);
		return;
	}
	extra = extra ? extra : &view->extra[view->extra_count++];
	snprintf(extra->name, sizeof(extra->name), "%s", name);
	extra->site = site;
}

static void read_programs(struct server_view *view, const char *line)
{
	char name[256];
	unsigned events;
	uint64_t bytes;

	if (sscanf(line, "programs %255s %" SCNu64 " %u", name, &bytes, &events) != 3)
		return;
	const struct watched_extra *extra = extra_called(view, name);
	struct watched_site *site = extra && extra->site ? extra->site : site_called(view, name);
	if (site) {
		site->program_bytes += bytes;
		site->events += events;
	}
}

static void read_account(struct server_view *view, const char *line, bool found[])
{
	char kind[16], name[256], database[65];
	unsigned grow, alter, temporary, event, count;
	struct watched_site *site;

	if (read_scratch(view, line))
		return;
	read_programs(view, line);
	if (sscanf(line, "locked %255s", name) == 1 && (site = site_called(view, name)))
		site->locked_out = true;
	if (sscanf(line, "%15s %255s %u %u %u %u %u %64s", kind, name, &grow, &alter, &temporary,
		   &event, &count, database) != 8)
		return;
	const bool is_main = strcmp(kind, "account") == 0;
	if (!(site = is_main ? site_of_account(view, name) : site_called(view, name)))
		return;
	const unsigned granted =
		grow * MAY_GROW | alter * MAY_ALTER | temporary * MAY_TEMPORARY | event * MAY_EVENT;
	if (is_main) {
		site->granted = granted;
		site->granted_connections = count;
		found[site - view->site] = true;
		return;
	}
	site->has_extra = true;
	site->extra_granted |= granted;
	site->extra_differs |= granted != site->granted || count != site->granted_connections;
	add_extra(view, site, database);
}

/* The account may be watched already: it was made before the reload, or the site has returned. */
static void name_site(struct server_view *view, struct watched_site *site,
		      const struct server_names *names)
{
	char name[DATABASE_NAME_BYTES] = "";

	name_choose(site->share->name, true, names, name);
	struct watched_site *account = *name ? site_called(view, name) : NULL;
	if (!account || account->share) {
		memcpy(site->name, name, sizeof(name));
		return;
	}
	account->share = site->share;
	account->limits = site->limits;
	site->share = NULL;
}

static int find_names(struct client *client, int stop, struct server_view *view)
{
	struct server_names names = {0};
	bool unnamed = false;

	for (size_t i = 0; i < view->site_count; i++)
		unnamed |= !*view->site[i].name && view->site[i].share;
	if (!unnamed)
		return 1;
	fputs("DELIMITER ;\n", client->to);
	const int answered = name_set_ask(&names.users, client, NAME_USERS, stop);
	fputs("DELIMITER //\n", client->to);
	for (size_t i = 0; answered > 0 && i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		if (!*site->name && site->share)
			name_site(view, site, &names);
	}
	server_names_free(&names);
	return answered;
}

int survey_accounts(struct client *client, int stop, struct server_view *view)
{
	bool found[WATCHED_MAX] = {false};
	char line[LINE_BYTES];
	int answered = find_names(client, stop, view);

	for (struct watched_site *site = view->site; site < view->site + view->site_count; site++) {
		site->loan.program_bytes = site->program_bytes = site->events = 0;
		site->locked_out = false;
	}
	for (size_t i = 0; i < view->extra_count; i++)
		view->extra[i].site = NULL;
	fputs(ACCOUNTS, client->to);
	while (answered > 0 &&
	       (answered = client_answer(client, line, sizeof(line), stop, SURVEY_PATIENCE_MS)) >
		       0 &&
	       *line)
		read_account(view, line, found);
	for (size_t i = 0; i < view->site_count; i++)
		if (!found[i])
			view->site[i].name[0] = '\0';
	return answered;
}

static void read_session(struct server_view *view, char *line)
{
	enum { ID, USER, HOST, DATABASE, COMMAND, SECONDS, STATE, STATEMENT, FIELDS };
	const char *field[FIELDS];
	uint64_t borrower = 0;

	for (size_t i = 0; i < FIELDS; i++)
		field[i] = line ? strsep(&line, "\t") : "";
	struct session s = {
		.id = strtoull(field[ID], NULL, 10),
		.statement_ms = strtoull(field[SECONDS], NULL, 10) * 1000,
		.running = strcmp(field[COMMAND], "Sleep") != 0,
		/* The host of its definer. A role has none. */
		.event = strcmp(field[HOST], "%") == 0 || !*field[HOST],
		.borrows = strcmp(field[STATEMENT], SCRATCH_REQUEST) == 0,
		.local = strcmp(field[HOST], "localhost") == 0,
	};
	/* A client that is logging in has the user name that it claims. */
	const bool logs_in = !s.event && (strcmp(field[COMMAND], "Connect") == 0 ||
					  strcmp(field[COMMAND], "Change user") == 0);
	char account[256];
	snprintf(account, sizeof(account), "%.*s", (int)strcspn(field[USER], ":"), field[USER]);
	const char *user = accounts_without_role(account), *tried = scratch_site(user, &borrower);
	if (tried)
		s.trial = borrower ? TRIAL_OF_OWNER : TRIAL_OF_ROOT;
	s.site = logs_in ? NULL : site_called(view, tried ? tried : user);
	if ((s.site || logs_in) && strcmp(field[COMMAND], "Killed") != 0 &&
	    view->session_count < SESSIONS_MAX)
		view->session[view->session_count++] = s;
}

static struct session *session_numbered(struct server_view *view, uint64_t id)
{
	for (size_t i = 0; i < view->session_count; i++)
		if (view->session[i].id == id)
			return &view->session[i];
	return NULL;
}

static void read_transaction(struct server_view *view, const char *line)
{
	uint64_t id, seconds, rows, locks;
	struct session *s;

	if (sscanf(line, "transaction %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64, &id, &seconds,
		   &rows, &locks) != 4)
		return;
	view->prepared += id == 0;
	if (id == 0 || !(s = session_numbered(view, id)))
		return;
	s->in_transaction = true;
	s->lock_bytes = locks;
	s->transaction_ms = seconds * 1000;
	s->rows_modified = rows;
}

int survey_sessions(struct client *client, int stop, struct server_view *view)
{
	char line[LINE_BYTES];
	int answered;

	view->session_count = view->prepared = 0;
	fputs(SESSIONS, client->to);
	while ((answered = client_answer(client, line, sizeof(line), stop, SURVEY_PATIENCE_MS)) >
		       0 &&
	       *line) {
		if (isdigit((unsigned char)*line))
			read_session(view, line);
		else if (sscanf(line, "undo %" SCNu64 " %" SCNu64, &view->undo_bytes,
				&view->pool_bytes) != 2 &&
			 sscanf(line, "Open_tables %" SCNu64, &view->open_tables) != 1 &&
			 sscanf(line, "Tmp_space_used %" SCNu64, &view->temporary_bytes) != 1 &&
			 sscanf(line, "Memory_used %" SCNu64, &view->memory_bytes) != 1)
			read_transaction(view, line);
	}
	return answered;
}

int survey_threads(struct client *client, int stop, struct server_view *view)
{
	char line[LINE_BYTES];
	uint64_t id, memory;
	struct session *s;
	int answered, thread;

	fputs(THREADS, client->to);
	while ((answered = client_answer(client, line, sizeof(line), stop, SURVEY_PATIENCE_MS)) >
		       0 &&
	       *line) {
		uint64_t temporary = 0; /* MariaDB 10.11 does not count it */
		if (sscanf(line, "%" SCNu64 " %d %" SCNu64 " %" SCNu64, &id, &thread, &memory,
			   &temporary) < 3 ||
		    !(s = session_numbered(view, id)))
			continue;
		s->thread = thread;
		s->memory_bytes = memory;
		s->temporary_bytes = temporary;
	}
	return answered;
}

int survey_tables(struct client *client, int stop, struct server_view *view)
{
	char line[LINE_BYTES];
	char name[256];
	uint64_t count = 0;
	int answered = 0;

	fputs(TABLES, client->to);
	while ((answered = client_answer(client, line, sizeof(line), stop, SURVEY_PATIENCE_MS)) >
		       0 &&
	       *line) {
		if (sscanf(line, "%255[^\t]%*1[\t]%*[^\t] %" SCNu64, name, &count) != 2)
			continue;
		const struct watched_extra *extra = extra_called(view, name);
		struct watched_site *site =
			extra ? extra->site : site_called(view, accounts_main_of(name));
		if (site)
			site->open_tables += count;
	}
	return answered;
}
