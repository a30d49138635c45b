#include "services/sites/database/server/tend.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "services/sites/database/accounts/name.h"
#include "services/sites/database/client.h"
#include "services/sites/database/dumps/copy.h"
#include "services/sites/database/dumps/dump.h"
#include "services/sites/database/dumps/dump_nightly.h"
#include "services/sites/database/repair/damaged.h"
#include "services/sites/database/server/upgrade.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/visits.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define LOOK_MS	    10000
#define PATIENCE_MS 20000 /* a server that takes longer for a look at itself serves nobody */
#define TAKEOVER_MS 3000  /* in which the pages that wait for the server need the machine */
#define UNSEEN	    20
#define SHARE_MS    250
#define LINE_BYTES  512

/* One line: connections, queries in all, slow ones, by the order of their names. */
#define LOOK                                                                             \
	"SELECT GROUP_CONCAT(VARIABLE_VALUE ORDER BY VARIABLE_NAME SEPARATOR ' ') FROM " \
	"information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME IN "                       \
	"('THREADS_CONNECTED','SLOW_QUERIES','QUESTIONS');\n"

#define DAY_S	      (24L * 60 * 60)
#define KEPT_DAYS     30
#define SERVER_FOLDER "/.database"
#define UNFINISHED    "the upgrade of the tables has failed: see the log, and restart this service"

/* Whether it answers; -1: the client has ended. */
static int look(struct client *client, int signals, enum upgrade_state upgrade)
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
		      queries, slow,
		      upgrade == UPGRADE_AVAILABLE
			      ? "; a newer MariaDB is available: supervisor database upgrade"
			      : "");
	return 1;
}

static bool is_told(int signals, int ms)
{
	struct pollfd wait = {.fd = signals, .events = POLLIN};

	return poll(&wait, 1, ms) > 0;
}

/* Sets `rests` for the sites that need no look now. */
static void plan_visits(const struct site_accounts *accounts, bool *rests)
{
	static struct worker_context context;
	static struct visits visits;

	if (accounts->count <= SITES_STANDING_MAX)
		return;
	if (!context.cluster)
		worker_load(&context);
	visits_plan(&visits, context.cluster, UNSEEN);
	for (size_t i = 0; i < accounts->count; i++) {
		const struct cluster_share *site =
			cluster_find_share(context.cluster, accounts->site[i]);
		rests[i] = site && !visits.due[site - context.cluster->share];
	}
}

/* Again and again, for a site can delete the file. False: a share is not there yet. */
static bool publish_names(const char *data, const struct site_accounts *accounts)
{
	static bool failed[CLUSTER_SHARES_MAX], tried[CLUSTER_SHARES_MAX],
		rests[CLUSTER_SHARES_MAX];
	bool there = true;

	plan_visits(accounts, rests);
	for (size_t i = 0; accounts->portable && i < accounts->count; i++) {
		if (rests[i] && !failed[i] && (tried[i] || !accounts->is_new[i]))
			continue;
		tried[i] = true;
		const bool fails = name_publish(data, accounts->site[i], accounts->name[i]) < 0;
		if (fails && errno == ENOENT)
			there = false;
		if (fails && !failed[i])
			log_warn("%s: write the name of its database into " DUMP_FOLDER,
				 accounts->site[i]);
		failed[i] = fails;
	}
	return there;
}

/* Looks once a day. A node has no shell with which the operator could remove them. */
static void expire_dumps(const char *data)
{
	static time_t next;
	const time_t now = time(NULL);
	char pattern[PATH_MAX];
	struct stat st;
	glob_t found;

	if (now < next)
		return;
	next = now + DAY_S;
	snprintf(pattern, sizeof(pattern), "%s/" COPY_FOLDER, data);
	copy_remove(pattern, "*", now - COPY_KEPT_S);
	snprintf(pattern, sizeof(pattern), "%s" SERVER_FOLDER, data);
	damaged_expire(pattern, now - KEPT_DAYS * DAY_S);
	snprintf(pattern, sizeof(pattern), "%s" UPGRADE_DUMPS "*", data);
	if (glob(pattern, 0, NULL, &found) != 0)
		return;
	for (char **path = found.gl_pathv; *path; path++) {
		if (lstat(*path, &st) < 0 || now - st.st_mtime < KEPT_DAYS * DAY_S)
			continue;
		if (tree_remove(AT_FDCWD, *path) < 0)
			log_warn("remove %s", *path);
		else
			log_info("removed %s, after %d days", *path, KEPT_DAYS);
	}
	globfree(&found);
}

static void add_load_alarm(const void *owner, const char *site, const char *extra)
{
	const struct site_accounts *accounts = owner;

	for (size_t i = 0; i < accounts->count; i++)
		if (strcmp(accounts->site[i], site) == 0)
			alarm_add(
				"database/load", accounts->site[i],
				"the database of %s%s%s is partly loaded: load the file again, or "
				"use `database load --back`",
				site, *extra ? "/" : "", extra);
}

static int follow(struct client *client, const char *socket, const char *data,
		  const struct site_accounts *accounts, int signals, enum upgrade_state upgrade)
{
	struct nightly nightly = {.socket = socket, .data = data};
	char copies[PATH_MAX];
	int answers;

	snprintf(copies, sizeof(copies), "%s/" COPY_FOLDER, data);
	for (size_t i = 0; i < accounts->count; i++)
		if (!accounts->is_taken[i])
			nightly_add(&nightly, accounts->site[i], accounts->name[i]);
	while ((answers = look(client, signals, upgrade)) >= 0 && !is_told(signals, 0)) {
		if (!answers)
			alarm_add("database/down", NULL, "the server does not answer");
		if (upgrade == UPGRADE_UNFINISHED)
			alarm_add("database/upgrade", NULL, UNFINISHED);
		for (size_t i = 0; i < accounts->count; i++)
			if (accounts->is_taken[i])
				alarm_add("database/name", accounts->site[i],
					  "%s: " NAME_TAKEN ", and restart this service",
					  accounts->site[i]);
		nightly_add_alarms(&nightly);
		copy_each_abandoned(copies, accounts, add_load_alarm);
		alarms_raise(answers == 0);
		publish_names(data, accounts);
		if (answers && upgrade != UPGRADE_UNFINISHED)
			expire_dumps(data);
		if (nightly_run(&nightly, signals, LOOK_MS))
			break;
	}
	nightly_stop(&nightly);
	return answers < 0 ? -1 : 0;
}

/* Call it once the server responds. A stop signal ends the process here: the next one starts over. */
static enum upgrade_state finish_upgrade(const char *socket, const char *data)
{
	char directory[PATH_MAX / 2];
	sigset_t none, blocked;

	snprintf(directory, sizeof(directory), "%s" SERVER_FOLDER, data);
	const enum upgrade_state state = upgrade_state(directory);
	if (state != UPGRADE_UNFINISHED)
		return state;
	worker_ready();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, &blocked);
	const int result = upgrade_finish(directory, socket);
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	return result < 0 ? state : UPGRADE_NONE;
}

/* One connection, to its end: 0 if told to stop. */
static int look_after(const char *socket, const char *data, struct site_accounts *accounts,
		      int signals)
{
	struct client client;

	if (client_open(&client, socket) < 0)
		return -1;
	bool all;
	int result = accounts_find(&client, accounts, signals, &all);
	const enum upgrade_state upgrade = result > 0 ? finish_upgrade(socket, data) : UPGRADE_NONE;
	/* Who waits for a server that has just begun would wait longer: nobody is let in during
	 * these statements. */
	if (all) {
		publish_names(data, accounts);
		worker_ready();
		result = !is_told(signals, LOOK_MS);
	}
	if (result > 0)
		result = accounts_create(&client, accounts, signals);
	if (result > 0) {
		/* A new site's share is created at the same time. */
		for (int ms = 0; ms < LOOK_MS && !publish_names(data, accounts); ms += SHARE_MS)
			is_told(signals, SHARE_MS);
		worker_ready();
		result = follow(&client, socket, data, accounts, signals, upgrade);
	}
	/* The server waits for this at its own end, and the next server for that. */
	if (result == 0)
		kill(client.pid, SIGKILL);
	client_close(&client);
	return result;
}

int tend(const char *socket, const char *data, struct site_accounts *accounts)
{
	const bool stood_by = worker_gate() >= 0;

	worker_await_start();
	const int signals = worker_stop_signals();
	if (signals < 0)
		return -1;
	if (stood_by && is_told(signals, TAKEOVER_MS))
		return 0;
	/* What fails here is tried again here: the address does not move for it. */
	while (look_after(socket, data, accounts, signals) < 0 && !is_told(signals, LOOK_MS))
		worker_status("trying again: see the log");
	return 0;
}
