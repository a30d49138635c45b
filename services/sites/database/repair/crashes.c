#include "services/sites/database/repair/crashes.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "services/sites/database/accounts/accounts.h"
#include "services/sites/database/accounts/extra.h"
#include "services/sites/database/dumps/scratch.h"
#include "services/sites/database/limits/usage.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/worker/alarms.h"

/* Files in the server's directory. */
#define HISTORY	 "crashes"   /* lines "TIME ACCOUNT", the newest first */
#define LOCK_OUT "lock-out"  /* exists until a server has locked the newest account */
#define START	 "start.sql" /* what that server runs first */
#define SESSIONS \
	"trace-sessions" /* rows of the trace for those who had one before it was emptied */
#define TRACE "mysql/general_log.CSV"

#define UNKNOWN	    "?"
#define ACCOUNT	    "%32[a-z0-9._?-]"
#define CRASHES_MAX 16
#define DAY_S	    (24L * 60 * 60)
#define TRACE_S	    (15L * 60)
#define ALARM_S	    (60L * 60)
#define TRACE_BYTES (8 * MIB)

/* For printf(3), with the main account. An owner's scratch database has the site's password. */
#define OF_ACCOUNT \
	"Host = '%%' AND REGEXP_REPLACE(" EXTRA_OWNER ", '^" SCRATCH_PREFIX "[0-9]+_', '') = '%s'"
#define EACH_USER(change)                                                        \
	"FOR u IN (SELECT User FROM mysql.global_priv WHERE " OF_ACCOUNT ") DO " \
	"EXECUTE IMMEDIATE CONCAT('ALTER USER `', u.User, '` ACCOUNT " change "'); END FOR"
/* The events of a locked account would run. */
#define NO_EVENTS                                                                                \
	"FOR g IN (SELECT User, Db FROM mysql.db WHERE " OF_ACCOUNT " AND Event_priv = 'Y') DO " \
	"EXECUTE IMMEDIATE CONCAT('REVOKE EVENT ON `', g.Db, '`.* FROM `', g.User, '`'); END FOR"
/* A crash has marked the table as damaged. With init_connect, each login has a row with its user. */
#define BEGIN_TRACE                                                                        \
	"TRUNCATE mysql.general_log;\nSET GLOBAL log_output = 'TABLE', general_log = ON, " \
	"init_connect = IF(@@init_connect = '', 'DO 0', @@init_connect);\n"

struct history {
	size_t count;
	struct crash {
		int64_t time;
		char account[DATABASE_NAME_BYTES];
	} crash[CRASHES_MAX];
};

struct path {
	char text[PATH_MAX];
};

static struct path path_of(const char *directory, const char *name)
{
	struct path path;

	snprintf(path.text, sizeof(path.text), "%s/%s", directory, name);
	return path;
}

/* Frees the text. Root writes some of the files that the server's user reads. */
static bool write_text(const char *directory, const char *name, struct buffer *text)
{
	static const struct replace_options options = {.mode = 0644, .ignore_umask = true};
	const struct path path = path_of(directory, name);

	buffer_end(text);
	const bool written = replace_or_warn(path.text, text->text, text->size, &options);
	free(text->text);
	return written;
}

/* The crashes of the last two days, which the longest trace needs. */
static struct history read_history(const char *directory)
{
	struct history history = {0};
	FILE *from = fopen(path_of(directory, HISTORY).text, "re");
	struct crash crash;

	while (from && history.count < CRASHES_MAX &&
	       fscanf(from, "%" SCNd64 " " ACCOUNT, &crash.time, crash.account) == 2)
		if (crash.time > time(NULL) - 2 * DAY_S && crash.time < time(NULL) + DAY_S)
			history.crash[history.count++] = crash;
	if (from)
		fclose(from);
	return history;
}

static void write_history(const char *directory, const struct history *history)
{
	struct buffer text = {0};
	FILE *to = buffer_begin(&text);

	for (size_t i = 0; i < history->count; i++)
		fprintf(to, "%" PRId64 " %s\n", history->crash[i].time, history->crash[i].account);
	write_text(directory, HISTORY, &text);
}

/* Between the newest crash and an earlier one. */
static int64_t interval(const struct history *history, size_t earlier)
{
	return earlier < history->count ? history->crash[0].time - history->crash[earlier].time
					: INT64_MAX;
}

static bool wants_trace(const struct history *history)
{
	const int64_t last = interval(history, 1);
	const int64_t lasts = last > DAY_S ? TRACE_S : MIN(MAX(2 * last, TRACE_S), DAY_S);

	return history->count > 0 && time(NULL) < history->crash[0].time + lasts;
}

static bool locks_out(const struct history *history)
{
	const char *account = history->crash[0].account;

	for (size_t i = 1; interval(history, i) <= DAY_S && strcmp(account, UNKNOWN) != 0; i++)
		if (strcmp(history->crash[i].account, account) == 0)
			return true;
	return false;
}

bool crashes_prepare(const char *directory, FILE *settings)
{
	const struct history history = read_history(directory);
	const char *account = history.crash[0].account;
	struct buffer sql = {0};

	if (!wants_trace(&history))
		return false;
	/* The new server gives the same ids to other connections. */
	if (truncate(path_of(directory, "files/" TRACE).text, 0) < 0 ||
	    (unlink(path_of(directory, SESSIONS).text) < 0 && errno != ENOENT)) {
		log_warn("remove the trace of the last server");
		return false;
	}
	FILE *to = buffer_begin(&sql);
	if (locks_out(&history) && access(path_of(directory, LOCK_OUT).text, F_OK) == 0)
		fprintf(to, "USE mysql;\n" NO_EVENTS ";\n" EACH_USER("LOCK") ";\n", account,
			account);
	fputs(BEGIN_TRACE, to);
	if (!write_text(directory, START, &sql))
		return false;
	fprintf(settings, "init-file = %s/" START "\n", directory);
	return true;
}

void crashes_note_ready(const char *directory)
{
	unlink(path_of(directory, LOCK_OUT).text);
}

void crashes_note(const char *directory)
{
	struct history history = read_history(directory);

	history.count = MIN(history.count + 1, CRASHES_MAX);
	memmove(history.crash + 1, history.crash, (history.count - 1) * sizeof(history.crash[0]));
	history.crash[0] = (struct crash){.time = time(NULL), .account = UNKNOWN};
	write_history(directory, &history);
}

/*
 * A row is one line: "TIME","USER[CLAIMED] @ HOST",ID,… The server escapes newlines and quotes.
 * Only the rows of a login have a claim that is not proved, and these have no USER.
 */
static void find_account(const char *path, uint64_t connection, char account[DATABASE_NAME_BYTES])
{
	FILE *from = fopen(path, "re");
	char row[1024];
	char user[256];
	uint64_t id = 0;

	for (bool begins = true; from && fgets(row, sizeof(row), from);
	     begins = strchr(row, '\n') != NULL) {
		if (begins &&
		    sscanf(row, "\"%*[^\"]\",\"%255[^[\"][%*[^\"\\]\",%" SCNu64, user, &id) == 2 &&
		    id == connection && strcmp(user, "root") != 0)
			sscanf(accounts_main_of(user), ACCOUNT, account);
	}
	if (from)
		fclose(from);
}

void crashes_blame(const char *directory, uint64_t connection)
{
	struct history history = read_history(directory);
	char *account = history.crash[0].account;
	struct buffer text = {0};

	if (history.count == 0)
		return;
	find_account(path_of(directory, SESSIONS).text, connection, account);
	find_account(path_of(directory, "files/" TRACE).text, connection, account);
	if (strcmp(account, UNKNOWN) == 0)
		return;
	write_history(directory, &history);
	log_warnx("connection %" PRIu64 " belongs to %s%s", connection, account,
		  locks_out(&history) ? ", which is locked out now" : "");
	if (!locks_out(&history))
		return;
	buffer_begin(&text);
	write_text(directory, LOCK_OUT, &text);
}

bool crashes_keep_trace(const char *directory, const struct server_view *view, FILE *sql)
{
	const struct history history = read_history(directory);
	const uint64_t bytes = usage_of_file(directory, TRACE);
	struct buffer rows = {0};

	if (!wants_trace(&history)) {
		if (bytes > 0 && access(path_of(directory, START).text, F_OK) == 0)
			fputs("SET GLOBAL general_log = OFF//\nTRUNCATE mysql.general_log//\n",
			      sql);
		return false;
	}
	if (bytes < TRACE_BYTES)
		return true;
	FILE *to = buffer_begin(&rows);
	for (const struct session *s = view->session; s < view->session + view->session_count; s++)
		if (s->site)
			fprintf(to, "\"-\",\"%s[]\",%" PRIu64 "\n", s->site->name, s->id);
	write_text(directory, SESSIONS, &rows);
	fputs("TRUNCATE mysql.general_log//\n", sql);
	return true;
}

void crashes_add_alarm(const char *directory)
{
	const struct history history = read_history(directory);
	const struct crash *last = history.crash;

	if (interval(&history, 1) > DAY_S || time(NULL) > last->time + ALARM_S ||
	    locks_out(&history))
		return;
	FILE *to = alarm_begin("database/crashes", NULL);
	fputs("the server has crashed again, ", to);
	if (strcmp(last->account, UNKNOWN) == 0)
		fputs("and no site is known as the cause", to);
	else
		fprintf(to, "in a statement of %s", last->account);
	fputs(": the log of mariadb@ has the report", to);
}

int crashes_unlock(const char *socket, const char *account)
{
	return (int)client_execute(socket, EACH_USER("UNLOCK") "//\n", account);
}
