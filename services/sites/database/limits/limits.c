#include "services/sites/database/limits/limits.h"

#include <string.h>
#include <sys/param.h>

#include "services/node/outgoing/feature.h"
#include "services/php/php-cgi/feature.h"
#include "services/sites/database/feature.h"
#include "services/sites/database/limits/folder_sizes.h"
#include "services/sites/database/server/sizes.h"
#include "services/storage/quota/feature.h"
#include "src/worker/alarms.h"

#define SIZE_DEFAULT	    (1024 * MIB)
#define SIZE_LEAST	    (16 * MIB) /* of a default: the empty tables of a large application */
#define MEMORY_LEAST	    (128 * MIB)
#define CONNECTIONS_DEFAULT 100
#define CONNECTIONS_MOST    400
#define CONNECTIONS_SPARE   10 /* beyond one for each PHP worker: tasks, and `database load` */
#define TIME_DEFAULT_MS	    (10 * 60 * 1000)
#define ALARM_MS	    60000 /* after the last excess */
#define BUSY_TIMES	    4 /* database-cpus; fewer queries at once are an ordinary busy site */
#define BUSY_ALARM_MS	    3000
#define LONG_MS		    1000      /* of a statement or transaction that is no ordinary page's */
#define LOGINS_MOST	    100	      /* at once; each holds one of the server's connections */
#define IBTMP_STEP	    (4 * MIB) /* innodb-autoextend-increment */
#define PAGE_BYTES	    (UINT64_C(16) << 10)
#define TABLE_BYTES (UINT64_C(32) << 10) /* of each use of a table; no session is charged for it */
#define LOCKS_PART  4 /* of the buffer pool; all sites get errors when locks have three quarters */
#define NICE_MOST   19

static uint32_t php_nodes(const struct cluster *cluster)
{
	uint32_t count = 0;

	for (size_t i = 0; i < cluster->node_count; i++)
		count += strcmp(cluster->node[i].role, "php") == 0;
	return count;
}

struct database_limits limits_of(const struct cluster *cluster, const struct cluster_share *share,
				 uint64_t disk_bytes, uint64_t memory_bytes)
{
	struct database_limits limits = database_site(share)->limits;
	const uint64_t size = quota_site(share)->bytes ? quota_site(share)->bytes
						       : MIN(SIZE_DEFAULT, disk_bytes / 8);
	const uint32_t connections =
		CONNECTIONS_SPARE + php_nodes(cluster) * php_site(share)->workers;

	if (!limits.size_bytes)
		limits.size_bytes = MAX(size, SIZE_LEAST);
	if (!limits.memory_bytes)
		limits.memory_bytes = MAX(memory_bytes / 8, MEMORY_LEAST);
	if (!limits.connections)
		limits.connections = MIN(MAX(connections, CONNECTIONS_DEFAULT), CONNECTIONS_MOST);
	if (!limits.cpus)
		limits.cpus = 1;
	if (!limits.time_ms)
		limits.time_ms = TIME_DEFAULT_MS;
	return limits;
}

uint32_t limits_sockets(const struct cluster *cluster, const struct cluster_share *share)
{
	/* The one above the limit gets the server's clear error. */
	const uint32_t wanted = limits_of(cluster, share, 0, 0).connections + 1;
	const uint32_t part = SIZES_CONNECTIONS_LEAST / 2 / MAX(php_nodes(cluster), 1);

	if (database_site(share)->limits.connections)
		return wanted;
	return MIN(wanted, MAX(part, php_site(share)->workers + CONNECTIONS_SPARE));
}

const char *limits_site_name(const struct watched_site *site)
{
	return site->share ? site->share->name : site->name;
}

const struct watched_site *limits_site_of_folder(const struct server_view *view, const char *folder)
{
	for (size_t i = 0; i < view->site_count; i++)
		if (strcmp(folder_of_database(view->site[i].name).text, folder) == 0)
			return &view->site[i];
	for (size_t i = 0; i < view->extra_count; i++)
		if (strcmp(folder_of_database(view->extra[i].name).text, folder) == 0)
			return view->extra[i].site;
	return NULL;
}

static bool is_suspended(const struct watched_site *site)
{
	return site->share && site->share->suspended;
}

static bool runs_events(const struct watched_site *site)
{
	return site->share && !is_suspended(site) && !site_is_arriving(site->share) &&
	       !site->locked_out;
}

static uint64_t size_of_loan(const struct watched_site *site)
{
	return site->loan.table_bytes + site->loan.program_bytes;
}

static uint64_t size_of(const struct watched_site *site)
{
	return site->table_bytes + site->program_bytes +
	       (site->loan.state == LOAN_STUCK ? size_of_loan(site) : 0);
}

static uint64_t size_allowed(const struct watched_site *site)
{
	const bool given = site->share && database_site(site->share)->limits.size_bytes != 0;

	return MAX(site->limits.size_bytes, given ? 0 : site->allowance);
}

static uint64_t temporary_allowed(const struct watched_site *site)
{
	return MAX(size_allowed(site), SIZE_LEAST);
}

static void note(const struct server_view *view, struct watched_site *site, enum excess excess)
{
	site->excess_until_ms[excess] = view->now_ms + ALARM_MS;
}

/* Of several who have extended the file, each is known to have added one step. */
static void charge_ibtmp(struct server_view *view)
{
	bool extends[WATCHED_MAX] = {false};
	size_t count = view->ibtmp_writer_ended;

	for (const struct session *s = view->session; s < view->session + view->session_count;
	     s++) {
		if (!s->site || !s->extends || extends[s->site - view->site])
			continue;
		extends[s->site - view->site] = true;
		count++;
	}
	for (size_t i = 0; i < view->site_count; i++) {
		uint64_t bytes = view->site[i].ibtmp_bytes;
		if (extends[i])
			bytes += count == 1 ? view->ibtmp_growth
					    : MIN(view->ibtmp_growth / count, IBTMP_STEP);
		view->site[i].ibtmp_bytes = MIN(bytes, view->ibtmp_bytes);
	}
}

/*
 * The server does not say whose undo records these are. Long transactions share their growth by the
 * rows that they have just changed, at most a page for each row. The rest is of transactions that
 * have ended, and stays because of the oldest open one.
 */
static void charge_undo(struct server_view *view)
{
	uint64_t rows[WATCHED_MAX] = {0};
	uint64_t changed = 0;
	const struct session *oldest = NULL;

	for (const struct session *s = view->session; s < view->session + view->session_count;
	     s++) {
		if (!s->site || s->transaction_ms < LONG_MS)
			continue;
		rows[s->site - view->site] += s->rows_modified;
		if (!oldest || s->transaction_ms > oldest->transaction_ms ||
		    (s->transaction_ms == oldest->transaction_ms && s->id == view->oldest))
			oldest = s;
	}
	for (size_t i = 0; i < view->site_count; i++)
		changed += rows[i] - MIN(rows[i], view->site[i].undo_rows);
	const uint64_t per_row = changed ? MIN(view->undo_growth / changed, PAGE_BYTES) : 0;
	for (size_t i = 0; i < view->site_count; i++) {
		struct watched_site *site = &view->site[i];
		site->undo_bytes += per_row * (rows[i] - MIN(rows[i], site->undo_rows));
		site->undo_rows = rows[i];
	}
	const bool same = oldest && oldest->id == view->oldest;
	view->history_bytes =
		same ? view->history_bytes + view->undo_growth - per_row * changed : 0;
	view->oldest = oldest ? oldest->id : 0;
}

static void judge_size(const struct server_view *view, struct watched_site *site)
{
	const uint64_t size = size_of(site);
	uint64_t allowed = is_suspended(site) ? UINT64_MAX / 2 : size_allowed(site);

	if (site->partial)
		site->size_before_low = 0;
	else if (view->disk == DISK_WELL || site->size_before_low == 0)
		site->size_before_low = size;
	else
		allowed = MIN(allowed, site->size_before_low + view->growth_when_low);
	site->privileges = MAY_ALL;
	if (size > allowed || view->disk == DISK_FULL)
		site->privileges =
			size > 2 * allowed || view->disk != DISK_WELL ? 0 : MAY_ALTER | MAY_EVENT;
	if (!runs_events(site))
		site->privileges &= ~(unsigned)MAY_EVENT;
	else if (site->partial)
		site->privileges &= site->granted;
	if (site->ibtmp_bytes > temporary_allowed(site) || view->no_temporary_tables)
		site->privileges &= ~(unsigned)MAY_TEMPORARY;
	if (site->ibtmp_bytes > temporary_allowed(site) && site->granted & MAY_TEMPORARY)
		note(view, site, EXCESS_TEMPORARY);
}

/* Each step of nice(2) gives a thread four fifths of the weight. */
static int nice_for(uint32_t running, uint32_t cpus)
{
	int nice = 0;

	for (uint64_t weight = running * UINT64_C(1000);
	     weight > cpus * UINT64_C(1000) && nice < NICE_MOST; weight = weight * 4 / 5)
		nice++;
	return nice;
}

static uint64_t memory_of(const struct session *s, enum excess kind)
{
	return kind == EXCESS_LOCKS ? s->lock_bytes : s->memory_bytes;
}

/* Kills the largest sessions until the rest fits. */
static void judge_memory(struct server_view *view, struct watched_site *site, enum excess kind,
			 uint64_t allowed)
{
	for (;;) {
		struct session *largest = NULL;
		uint64_t bytes = 0;
		for (size_t i = 0; i < view->session_count; i++) {
			struct session *s = &view->session[i];
			if (s->site != site || s->kill)
				continue;
			bytes += memory_of(s, kind);
			if (!largest || memory_of(s, kind) > memory_of(largest, kind))
				largest = s;
		}
		if (!largest || bytes <= allowed)
			return;
		largest->kill = true;
		note(view, site, kind);
	}
}

/* Why a session is to be killed; EXCESSES: it is not. `count`: the site's sessions up to it. */
static enum excess judge_session(const struct server_view *view, const struct session *s,
				 uint32_t count)
{
	const struct watched_site *site = s->site;
	/* A backup has each table in one transaction, however large it is. */
	const uint64_t age_ms = MAX(s->running ? s->statement_ms : 0,
				    s->trial == TRIAL_OF_ROOT ? 0 : s->transaction_ms);

	/* The server itself counts only the connections of one account. */
	if ((s->event || s->trial == TRIAL_OF_OWNER || (site->has_extra && !s->local)) &&
	    count > site->limits.connections)
		return EXCESS_CONNECTIONS;
	if (age_ms > site->limits.time_ms && (!s->local || s->trial))
		return EXCESS_TIME;
	if (s->trial && view->ibtmp_growth > 0 && site->ibtmp_bytes > temporary_allowed(site))
		return EXCESS_TEMPORARY;
	if (site->temporary_bytes + site->undo_bytes > temporary_allowed(site) &&
	    (s->running || s->in_transaction))
		return EXCESS_TEMPORARY;
	if (s->id == view->oldest && s->transaction_ms >= LONG_MS && s->trial != TRIAL_OF_ROOT &&
	    view->history_bytes > MAX(temporary_allowed(site), view->default_limits.size_bytes))
		return EXCESS_HISTORY;
	/* The server does not say which of the site's sessions has them. */
	if (site->open_tables > site->limits.memory_bytes / TABLE_BYTES)
		return EXCESS_TABLES;
	/* The limits of all sites together are larger than the disk. */
	if (view->disk != DISK_WELL && view->disk_growth >= MIB && s->running &&
	    s->statement_ms >= LONG_MS)
		return EXCESS_DISK;
	return EXCESSES;
}

static void judge_sessions(struct server_view *view, struct watched_site *site)
{
	uint32_t count = 0, running = 0;
	bool holds_undo = false;

	for (size_t i = 0; i < view->session_count; i++) {
		struct session *s = &view->session[i];
		if (s->site != site)
			continue;
		if (is_suspended(site) && !s->trial && (!s->local || view->disk == DISK_WELL)) {
			s->kill = !s->local;
			continue;
		}
		const enum excess excess = judge_session(view, s, ++count);
		s->kill = excess != EXCESSES;
		if (s->kill)
			note(view, site, excess);
		running += s->running;
		holds_undo |= !s->kill && s->transaction_ms >= LONG_MS;
	}
	if (!holds_undo)
		site->undo_bytes = 0;
	if (count >= site->limits.connections)
		note(view, site, EXCESS_CONNECTIONS);
	if (site->events > site->limits.connections)
		note(view, site, EXCESS_EVENTS);
	if (count > 0) {
		judge_memory(view, site, EXCESS_MEMORY, site->limits.memory_bytes);
		judge_memory(view, site, EXCESS_LOCKS, view->pool_bytes / LOCKS_PART);
	}
	site->nice = nice_for(running, site->limits.cpus);
	if (running < BUSY_TIMES * site->limits.cpus || site->busy_since_ms == 0)
		site->busy_since_ms = view->now_ms;
	if (view->now_ms - site->busy_since_ms >= BUSY_ALARM_MS)
		note(view, site, EXCESS_CPUS);
}

static void judge_loan(struct server_view *view, struct watched_site *site)
{
	struct loan *loan = &site->loan;
	const uint64_t bytes = size_of_loan(site) + site->temporary_bytes + site->undo_bytes;
	const bool fits = bytes + site->ibtmp_bytes <= temporary_allowed(site);
	const bool allowed = fits && view->disk == DISK_WELL && site->share && !is_suspended(site);
	bool held = false;

	for (size_t i = 0; i < view->session_count; i++) {
		struct session *s = &view->session[i];
		if (s->site != site || s->trial)
			continue;
		if (s->borrows && loan->state == LOAN_NONE && allowed)
			*loan = (struct loan){.state = LOAN_NEW, .borrower = s->id};
		if (s->id == loan->borrower)
			held = true;
		if (loan->state == LOAN_NONE ? s->borrows : s->id == loan->borrower && !allowed)
			s->kill = true;
	}
	if (loan->state == LOAN_OPEN && !fits)
		note(view, site, EXCESS_TEMPORARY);
	if (loan->state == LOAN_OPEN && (!held || !allowed))
		loan->state = LOAN_ENDED;
}

/* A page can open connections and never log in. */
static void judge_logins(struct server_view *view)
{
	size_t count = 0;

	for (size_t i = 0; i < view->session_count; i++)
		count += !view->session[i].site;
	for (size_t i = 0; count > LOGINS_MOST && i < view->session_count; i++) {
		struct session *s = &view->session[i];
		if (!s->site && s->statement_ms >= LONG_MS) {
			s->kill = true;
			view->flood_until_ms = view->now_ms + ALARM_MS;
		}
	}
}

bool limits_need_threads(const struct server_view *view, uint64_t idle_bytes)
{
	if (view->ibtmp_growth > 0 || view->temporary_bytes > SIZE_LEAST / 2)
		return true;
	for (size_t i = 0; i < view->site_count; i++) {
		const struct watched_site *site = &view->site[i];
		uint32_t count = 0, running = 0;
		for (size_t k = 0; k < view->session_count; k++) {
			count += view->session[k].site == site;
			running += view->session[k].site == site && view->session[k].running;
		}
		if (count > 0 && (site->nice > 0 || running > site->limits.cpus ||
				  view->memory_bytes > idle_bytes + site->limits.memory_bytes / 2))
			return true;
	}
	return false;
}

void limits_judge(struct server_view *view)
{
	view->no_temporary_tables =
		view->disk != DISK_WELL && (view->no_temporary_tables || view->ibtmp_growth > 0);
	charge_ibtmp(view);
	charge_undo(view);
	if (view->prepared > PREPARED_MAX)
		view->prepared_until_ms = view->now_ms + ALARM_MS;
	judge_logins(view);
	for (size_t i = 0; i < view->site_count; i++) {
		judge_size(view, &view->site[i]);
		judge_sessions(view, &view->site[i]);
		judge_loan(view, &view->site[i]);
	}
}

bool limits_await_shrinking(const struct server_view *view)
{
	for (size_t i = 0; i < view->site_count; i++)
		if (view->site[i].ibtmp_bytes > temporary_allowed(&view->site[i]))
			return true;
	return false;
}

static unsigned long long mib(uint64_t bytes)
{
	return (bytes + MIB - 1) / MIB;
}

FILE *limits_begin_alarm(const char *kind, const struct watched_site *site)
{
	FILE *to = alarm_begin(kind, site->share ? site->share->name : NULL);

	fputs(limits_site_name(site), to);
	return to;
}

static void add_size_alarms(const struct server_view *view, const struct watched_site *site)
{
	const uint64_t size = size_of(site), limit = site->limits.size_bytes;

	if (size > size_allowed(site))
		fprintf(limits_begin_alarm("database/full", site),
			" is over database-size (%lluM) and cannot write", mib(limit));
	else if (!(site->privileges & MAY_GROW) && view->disk == DISK_LOW)
		fputs(" has grown on the low disk and cannot write",
		      limits_begin_alarm("database/full", site));
	else if (size > limit)
		fprintf(limits_begin_alarm("database/nearly-full", site),
			" is over database-size (%lluM) since the upgrade, and may grow to %lluM",
			mib(limit), mib(site->allowance));
	else if (size > limit / 10 * 9 && size > size_allowed(site) / 10 * 9)
		fprintf(limits_begin_alarm("database/nearly-full", site),
			" has used 90 %% of database-size (%lluM)", mib(limit));
	if (site->ibtmp_bytes > temporary_allowed(site))
		fprintf(limits_begin_alarm("database/limit", site),
			" went over database-size (%lluM) with temporary tables and can create no "
			"more",
			mib(limit));
}

static void print_excess(const struct watched_site *site, enum excess excess, FILE *to)
{
	const struct database_limits *limits = &site->limits;

	switch (excess) {
	case EXCESS_CONNECTIONS:
		fprintf(to, " reached database-connections (%u)", limits->connections);
		break;
	case EXCESS_EVENTS:
		fprintf(to,
			" had more events than database-connections (%u): the newest are disabled",
			limits->connections);
		break;
	case EXCESS_CPUS:
		fprintf(to,
			" runs more queries than database-cpus (%u): they have a lower priority",
			limits->cpus);
		break;
	case EXCESS_MEMORY:
		fprintf(to, " went over database-memory (%lluM): connections killed",
			mib(limits->memory_bytes));
		break;
	case EXCESS_TIME:
		fprintf(to, " went over database-time (%us): connections killed",
			limits->time_ms / 1000);
		break;
	case EXCESS_TEMPORARY:
		fprintf(to,
			" went over database-size (%lluM) with temporary data: connections killed",
			mib(limits->size_bytes));
		break;
	case EXCESS_HISTORY:
		fputs(" kept a transaction open until too many old rows of all sites had piled up: "
		      "connection killed",
		      to);
		break;
	case EXCESS_TABLES:
		fprintf(to,
			" went over database-memory (%lluM) with open tables: connections killed",
			mib(limits->memory_bytes));
		break;
	case EXCESS_LOCKS:
		fputs(" filled a quarter of the buffer pool with row locks: connections killed",
		      to);
		break;
	case EXCESS_DISK:
	case EXCESSES:
		fputs(" ran long statements while the disk ran out: connections killed", to);
		break;
	}
}

void limits_add_alarms(const struct server_view *view)
{
	if (view->disk == DISK_FULL)
		alarm_add("database/disk-full", NULL,
			  "the disk is full: sites can only read, delete and drop "
			  "until there is room");
	else if (view->disk == DISK_LOW)
		alarm_add("database/disk-low", NULL, "the disk is low: databases cannot grow");
	if (view->now_ms < view->flood_until_ms)
		alarm_add("database/limit", NULL,
			  "a site opens many connections and does not log in");
	if (view->now_ms < view->prepared_until_ms)
		alarm_add("database/limit", NULL,
			  "a site abandons many prepared XA transactions: all are rolled back");
	for (size_t i = 0; i < view->site_count; i++) {
		const struct watched_site *site = &view->site[i];
		if (site->locked_out && site->share)
			fprintf(limits_begin_alarm("database/locked", site),
				" has crashed the server twice and is locked out: supervisor "
				"database unlock %s",
				site->share->name);
		add_size_alarms(view, site);
		if (site->loan.state == LOAN_STUCK)
			fputs(" has a scratch database that cannot be dropped: see the log",
			      limits_begin_alarm("database/scratch", site));
		for (enum excess excess = 0; excess < EXCESSES; excess++)
			if (view->now_ms < site->excess_until_ms[excess])
				print_excess(site, excess,
					     limits_begin_alarm("database/limit", site));
	}
}
