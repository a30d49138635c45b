#include "services/sites/database/limits/watch.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>

#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/dumps/scratch.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/limits/ibtmp.h"
#include "services/sites/database/limits/loan.h"
#include "services/sites/database/limits/reserve.h"
#include "services/sites/database/limits/survey.h"
#include "services/sites/database/limits/usage.h"
#include "services/sites/database/repair/crashes.h"
#include "services/sites/database/repair/damaged.h"
#include "src/base/buffer.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/site/carry.h"
#include "src/site/visits.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define IDLE_MS	    1000
#define BUSY_MS	    200 /* between two looks while a site's statement runs */
#define VISITS_MS   3000
#define UNSEEN	    3
#define ACCOUNTS_MS 10000
#define SHRINK_MS   10000
#define TABLES_STEP 1000 /* more open tables, after which they are counted again */
#define TAKEOVER_MS 2000 /* in which the pages that wait for the server need the machine */

/* What a site has done meanwhile, such as closing the connection, must not end the client. */
#define TOLERANT "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; "

static const struct {
	unsigned group;
	const char *column, *privileges; /* of mysql.db; of GRANT */
} groups[] = {
	{MAY_GROW, "Insert_priv", "INSERT, UPDATE, CREATE, INDEX, CREATE VIEW, CREATE ROUTINE"},
	{MAY_ALTER, "Alter_priv", "ALTER, TRIGGER"},
	{MAY_EVENT, "Event_priv", "EVENT"},
	{MAY_TEMPORARY, "Create_tmp_table_priv", "CREATE TEMPORARY TABLES"},
};

struct watcher {
	const char *socket, *directory;
	int signals, reload;
	struct client client;
	struct worker_context context;
	struct visits visits;
	uint64_t visits_ms;
	struct server_view view;
	uint64_t accounts_ms; /* when they were last read */
	struct ibtmp ibtmp;
	uint64_t shrink_ms;	/* since when a site waits for that, or the last try */
	uint64_t open_tables;	/* the fewest since they were counted */
	uint64_t program_bytes; /* at the last look */
	int nice[WATCHED_MAX];	/* likewise */
	uint64_t idle_bytes;	/* the least memory that the server has had */
	bool has_allowances, may_trace;
};

/* Call it before the main account is changed. */
static void set_extra_privileges(FILE *to, struct watched_site *site)
{
	if (!site->has_extra || (!site->extra_differs && site->granted == site->privileges &&
				 site->granted_connections == site->limits.connections))
		return;
	fprintf(to,
		TOLERANT "FOR g IN (SELECT * FROM mysql.db WHERE " EXTRA_OWNER
			 " = '%s' AND " EXTRA_DATABASE " <> User) DO ",
		site->name);
	for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
		const bool may = site->privileges & groups[i].group;
		fprintf(to,
			"IF g.%s = '%c' THEN "
			"EXECUTE IMMEDIATE CONCAT('%s %s ON `', g.Db, '`.* %s `', g.User, '`'); "
			"END IF; ",
			groups[i].column, may ? 'N' : 'Y', may ? "GRANT" : "REVOKE",
			groups[i].privileges, may ? "TO" : "FROM");
	}
	fprintf(to,
		"END FOR; FOR u IN (SELECT User, JSON_VALUE(Priv, '$.max_user_connections') AS "
		"most "
		"FROM mysql.global_priv WHERE " EXTRA_OWNER " = '%s') DO IF NOT u.most <=> %u THEN "
		"EXECUTE IMMEDIATE CONCAT('ALTER USER `', u.User, '` WITH MAX_USER_CONNECTIONS "
		"%u'); END IF; ",
		site->name, site->limits.connections, site->limits.connections);
	if (site->extra_granted & ~site->privileges)
		fputs("EXECUTE IMMEDIATE CONCAT('KILL USER `', u.User, '`'); ", to);
	fputs("END FOR; END//\n", to);
	site->extra_granted = site->privileges;
	site->extra_differs = false;
}

static void set_privileges(FILE *to, struct watched_site *site)
{
	for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
		const bool may = site->privileges & groups[i].group;
		if (may == ((site->granted & groups[i].group) != 0))
			continue;
		fprintf(to, "%s %s ON ", may ? "GRANT" : "REVOKE", groups[i].privileges);
		fputs(accounts_scope(site->name).text, to);
		fprintf(to, " %s '%s'//\n", may ? "TO" : "FROM", site->name);
	}
	/* An open connection keeps the privileges that it had. */
	if (site->granted & ~site->privileges)
		fprintf(to, TOLERANT "KILL USER '%s'@'%%'; END//\n", site->name);
	site->granted = site->privileges;
}

/* The server starts a thread for each event that is due, without a limit. ALTER EVENT without a
 * definer would make root the definer. */
static void disable_newest_events(FILE *to, struct watched_site *site)
{
	fprintf(to,
		TOLERANT "FOR e IN (SELECT db, name FROM mysql.event WHERE db IN (" EXTRA_AND_MAIN
			 ") AND status = "
			 "'ENABLED' ORDER BY created DESC LIMIT %u) DO EXECUTE IMMEDIATE CONCAT("
			 "'ALTER DEFINER = `%s` EVENT `', e.db, '`.`', REPLACE(e.name, '`', '``'), "
			 "'` DISABLE'); END FOR; END//\n",
		site->name, site->events - site->limits.connections, site->name);
	site->events = site->limits.connections;
}

/* That thread also starts for an event that may not run. */
static void disable_trial_events(FILE *to, struct server_view *view)
{
	fputs(TOLERANT "FOR e IN (SELECT db, name FROM mysql.event WHERE status = 'ENABLED' AND "
		       "db RLIKE '^" SCRATCH_PREFIX
		       "') DO EXECUTE IMMEDIATE CONCAT('ALTER DEFINER = `', "
		       "e.db, '` EVENT `', e.db, '`.`', REPLACE(e.name, '`', '``'), '` DISABLE'); "
		       "END FOR; END//\n",
	      to);
	view->trial_has_events = false;
}

static void enforce(struct watcher *w)
{
	struct server_view *view = &w->view;
	FILE *to = w->client.to;

	for (size_t i = 0; i < view->session_count; i++) {
		const struct session *s = &view->session[i];
		if (s->kill)
			fprintf(to, TOLERANT "KILL %" PRIu64 "; END//\n", s->id);
		/* Each connection has a new thread (thread-cache-size), which ends with it. */
		if (s->site && s->thread > 0 && (s->site->nice || w->nice[s->site - view->site]) &&
		    setpriority(PRIO_PROCESS, (id_t)s->thread, s->site->nice) < 0 && errno != ESRCH)
			log_warn("%s: set the priority of thread %d", s->site->name, s->thread);
	}
	for (size_t i = 0; i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		w->nice[i] = site->nice;
		if (!*site->name)
			continue;
		set_extra_privileges(to, site);
		set_privileges(to, site);
		if (site->granted_connections != site->limits.connections)
			fprintf(to, "ALTER USER '%s' WITH MAX_USER_CONNECTIONS %u//\n", site->name,
				site->limits.connections);
		site->granted_connections = site->limits.connections;
		if (site->events > site->limits.connections)
			disable_newest_events(to, site);
		loan_advance(w->socket, site);
	}
	if (view->trial_has_events)
		disable_trial_events(to, view);
}

/* A site's temporary tables have ended with its connections. MariaDB 10.11 cannot shrink their file. */
static void shrink_ibtmp(struct watcher *w)
{
	if (!limits_await_shrinking(&w->view))
		w->shrink_ms = w->view.now_ms;
	if (w->view.now_ms - w->shrink_ms < SHRINK_MS)
		return;
	w->shrink_ms = w->view.now_ms;
	fputs("/*M!110300 SET GLOBAL innodb_truncate_temporary_tablespace_now = ON */ //\n",
	      w->client.to);
}

/* The server does not tell whose they are. It refuses those that still have a connection. */
static int roll_back_prepared(struct watcher *w)
{
	struct buffer sql = {0};
	FILE *to = buffer_begin(&sql);
	char line[512];
	int answered = 0;

	fputs("XA RECOVER FORMAT = 'SQL'//\nSELECT ''//\n", w->client.to);
	/* The server writes a name in hexadecimal unless all its characters are plain. */
	for (size_t count = 0; (answered = client_answer(&w->client, line, sizeof(line), w->signals,
							 SURVEY_PATIENCE_MS)) > 0 &&
			       *line;
	     count++)
		if (strchr(line, '\t') && count <= PREPARED_MAX)
			fprintf(to, TOLERANT "XA ROLLBACK %s; END//\n", strrchr(line, '\t') + 1);
	buffer_end(&sql);
	fputs(sql.text, w->client.to);
	free(sql.text);
	return answered;
}

static void publish(const struct server_view *view)
{
	metrics_begin();
	metrics_put("database_memory_bytes", view->memory_bytes);
	for (const struct watched_site *site = view->site; site < view->site + view->site_count;
	     site++) {
		uint64_t connections = 0, running = 0;
		if (!site->share || site->rests)
			continue;
		for (size_t i = 0; i < view->session_count; i++) {
			connections += view->session[i].site == site;
			running += view->session[i].site == site && view->session[i].running;
		}
		metrics_put_site("database_queries", site->share->name, running);
		if (!site->partial)
			metrics_put_site("database_bytes", site->share->name, site->table_bytes);
		metrics_put_site("database_connections", site->share->name, connections);
		metrics_put_site("database_limit_bytes", site->share->name,
				 site->limits.size_bytes);
		metrics_put_site("database_connections_limit", site->share->name,
				 site->limits.connections);
	}
	metrics_publish();
}

static void report(struct watcher *w)
{
	publish(&w->view);
	damaged_add_alarms(w->directory, &w->view);
	crashes_add_alarm(w->directory);
	limits_add_alarms(&w->view);
	alarms_raise(false);
}

static uint64_t growth(uint64_t before, uint64_t now)
{
	return before > 0 && now > before ? now - before : 0;
}

/* Accounts seldom change, but stored programs can fill the disk as tables can. */
static int read_accounts(struct watcher *w)
{
	const uint64_t programs = usage_of_file(w->directory, "mysql/proc.MAD") +
				  usage_of_file(w->directory, "mysql/event.MAD");
	bool due = programs != w->program_bytes || w->view.now_ms - w->accounts_ms >= ACCOUNTS_MS;

	for (size_t i = 0; i < w->view.site_count; i++)
		due |= !*w->view.site[i].name && w->view.site[i].share;
	if (!due)
		return 1;
	w->program_bytes = programs;
	w->accounts_ms = w->view.now_ms;
	return survey_accounts(&w->client, w->signals, &w->view);
}

static int read_threads(struct watcher *w)
{
	struct server_view *view = &w->view;

	if (view->session_count == 0 || view->memory_bytes < w->idle_bytes)
		w->idle_bytes = view->memory_bytes;
	/* On a full disk the server would wait for room for its answer. */
	if (view->free_bytes < MIB || !limits_need_threads(view, w->idle_bytes))
		return 1;
	return survey_threads(&w->client, w->signals, view);
}

static int read_tables(struct watcher *w)
{
	struct server_view *view = &w->view;

	for (size_t i = 0; i < view->site_count; i++)
		view->site[i].open_tables = 0;
	w->open_tables = MIN(w->open_tables, view->open_tables);
	if (view->free_bytes < MIB || view->open_tables < w->open_tables + TABLES_STEP)
		return 1;
	w->open_tables = view->open_tables;
	return survey_tables(&w->client, w->signals, view);
}

static void plan_visits(struct watcher *w)
{
	if (w->view.now_ms < w->visits_ms + VISITS_MS)
		return;
	w->visits_ms = w->view.now_ms;
	visits_plan(&w->visits, w->context.cluster, UNSEEN);
	for (size_t i = 0; i < w->view.site_count; i++) {
		struct watched_site *site = &w->view.site[i];
		/* One that has lost privileges must not get them back unmeasured. */
		site->rests = site->share && site->granted == MAY_ALL &&
			      !w->visits.due[site->share - w->context.cluster->share];
	}
}

/* Returns as client_answer(). */
static int look(struct watcher *w)
{
	struct server_view *view = &w->view;
	const uint64_t free_before = view->free_bytes, undo_before = view->undo_bytes;
	char line[8];

	view->now_ms = clock_now_ms(CLOCK_MONOTONIC);
	reserve_keep(w->directory, view);
	int answered = read_accounts(w);
	if (answered > 0)
		ibtmp_measure(&w->ibtmp, w->directory, view);
	if (answered > 0)
		answered = survey_sessions(&w->client, w->signals, view);
	if (answered > 0)
		answered = read_threads(w);
	if (answered > 0)
		answered = read_tables(w);
	if (answered > 0 && view->prepared > PREPARED_MAX)
		answered = roll_back_prepared(w);
	if (answered <= 0)
		return answered;
	if (!w->has_allowances)
		usage_load_allowances(w->directory, view);
	w->has_allowances = true;
	plan_visits(w);
	usage_measure(w->directory, view);
	ibtmp_find_sessions(&w->ibtmp, view);
	view->undo_growth = growth(undo_before, view->undo_bytes);
	view->disk_growth = free_before > view->free_bytes ? free_before - view->free_bytes : 0;
	limits_judge(view);
	enforce(w);
	shrink_ibtmp(w);
	w->may_trace = w->may_trace && crashes_keep_trace(w->directory, view, w->client.to);
	fputs("SELECT ''//\n", w->client.to);
	answered = client_answer(&w->client, line, sizeof(line), w->signals, SURVEY_PATIENCE_MS);
	if (answered > 0)
		report(w);
	return answered;
}

static bool is_stopped(int signals, int ms)
{
	struct pollfd wait = {.fd = signals, .events = POLLIN};

	return poll(&wait, 1, ms) > 0;
}

static int pause_ms(const struct server_view *view)
{
	for (size_t i = 0; i < view->session_count; i++)
		if (view->session[i].running || view->session[i].trial)
			return BUSY_MS;
	return view->disk == DISK_WELL ? IDLE_MS : BUSY_MS;
}

/* Each site keeps its place in the view, and so what was measured and lent. */
static void take_sites(struct watcher *w)
{
	const struct cluster *cluster = w->context.cluster;
	struct server_view *view = &w->view;
	bool watched[CLUSTER_SHARES_MAX] = {false};
	struct sysinfo machine;
	struct statvfs disk;

	if (statvfs(w->directory, &disk) < 0 || sysinfo(&machine) < 0)
		fatal("measure %s and the memory", w->directory);
	for (struct watched_site *site = view->site; site < view->site + view->site_count; site++) {
		const struct cluster_share *share =
			site->share ? cluster_find_share(cluster, site->share->name) : NULL;
		if (share && !site_unchanged_in(cluster, site->share)) {
			memset(site->excess_until_ms, 0, sizeof(site->excess_until_ms));
			site->ibtmp_bytes = 0;
		}
		site->share = share && database_site(share)->enabled ? share : NULL;
		if (site->share)
			watched[share - cluster->share] = true;
	}
	for (size_t i = 0; i < cluster->share_count; i++) {
		if (watched[i] || !database_site(&cluster->share[i])->enabled)
			continue;
		if (view->site_count == WATCHED_MAX)
			fatalx("has seen %d accounts: starting again", WATCHED_MAX);
		view->site[view->site_count++] = (struct watched_site){.share = &cluster->share[i]};
	}
	const uint64_t size = (uint64_t)disk.f_blocks * disk.f_frsize,
		       memory = (uint64_t)machine.totalram * machine.mem_unit;
	view->default_limits = limits_of(cluster, &(struct cluster_share){0}, size, memory);
	for (struct watched_site *site = view->site; site < view->site + view->site_count; site++)
		site->limits = site->share ? limits_of(cluster, site->share, size, memory)
					   : view->default_limits;
	w->has_allowances = false;
}

static void reload_if_due(struct watcher *w)
{
	const struct cluster *before = worker_pause(&w->context, w->reload, 0);

	if (!before)
		return;
	SITES_CARRY(before, w->context.cluster, w->visits.seen);
	take_sites(w);
}

/* One connection, to its end: 0 if told to stop. */
static int watch_server(struct watcher *w)
{
	if (client_open(&w->client, w->socket) < 0)
		return -1;
	fputs("SET NAMES utf8mb4, lock_wait_timeout = 2;\nDELIMITER //\n", w->client.to);
	w->program_bytes = 0; /* so the accounts are read again */
	w->may_trace = true;
	do
		reload_if_due(w);
	while (look(w) > 0 && !is_stopped(w->signals, pause_ms(&w->view)));
	/* The server waits for this at its own end, and the next server for that. */
	kill(w->client.pid, SIGKILL);
	client_close(&w->client);
	return is_stopped(w->signals, 0) ? 0 : -1;
}

int watch(const char *socket, const char *directory)
{
	static struct watcher w;
	const bool stood_by = worker_gate() >= 0;

	ibtmp_open(&w.ibtmp);
	worker_await_start();
	w.socket = socket;
	w.directory = directory;
	w.signals = worker_stop_signals();
	if (w.signals < 0)
		return -1;
	w.reload = worker_reload_signal();
	worker_ready();
	if (stood_by && is_stopped(w.signals, TAKEOVER_MS))
		return 0;
	worker_load(&w.context);
	take_sites(&w);
	/* What fails here is tried again here: the address does not move for it. */
	while (watch_server(&w) < 0 && !is_stopped(w.signals, IDLE_MS)) {
		alarm_add("database", NULL,
			  "the sites' limits are not enforced: the server does not answer, or see "
			  "the log");
		alarms_raise(false);
	}
	return 0;
}
