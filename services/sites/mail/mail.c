/*
 * Worker `@mail DIR`: gives the relay what the pages have left in DIR/SITE/.mail, for the sites that
 * this node serves.
 *
 * This process only decides whose turn it is, and keeps the limits. It parses nothing that a site or
 * the relay wrote. A turn (queue.h) is a child that reaches one site's queue and journal, and no
 * other file in DIR; curl (post.h) reaches none. A site has one turn at a time, and pauses only after
 * its own failure, so it holds up only itself.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/sites/mail/count.h"
#include "services/sites/mail/feature.h"
#include "services/sites/mail/journal.h"
#include "services/sites/mail/post.h"
#include "services/sites/mail/queue.h"
#include "services/sites/mail/request.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/tree.h"
#include "src/config/config.h"
#include "src/process/landlock.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"
#include "src/site/serving.h"
#include "src/site/carry.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"
#include "src/worker/metrics.h"
#include "src/site/visits.h"

#define TURNS_MAX    8	   /* at a time; each has one connection to the relay */
#define PASS_MS	     5000  /* between two looks for changed queues */
#define RESCAN_MS    60000 /* of a queue that has not changed, while messages wait */
#define UNSEEN	     10	   /* resting sites in each pass after a start or a takeover */
#define END_MS	     20000 /* for a turn that must end: no other turn starts meanwhile */
#define PAUSE_MIN_MS 10000
#define SETTLED_S    2 /* a younger time of a folder may stay the same at its next change */

struct site {
	const struct cluster_share *config;
	pid_t pid; /* of its turn; 0: none */
	int pipe;  /* for that turn's report */
	struct turn_report last;
	struct timespec scanned;	    /* the folder's ctime at its last turn */
	uint64_t due_ms;		    /* of its next turn; 0: when the folder changes */
	uint64_t pause_ms, paused_until_ms; /* after a turn that failed */
	struct mail_count count;
	uint32_t deferred; /* by the relay, since deferred_ms */
	uint64_t deferred_ms;
	uint32_t failures; /* of its messages, since the relay last took one of any site */
	time_t turn_began, failing_since, requeue_since;
	uint64_t overdue_until_ms;
	bool at_limit, count_lost;
	bool marked;	/* it has the file COUNT_ALARM */
	bool requested; /* its next or present turn carries out an operator's request */
};

struct mailer {
	const struct cluster *cluster;
	char password[MAIL_PASSWORD_BYTES];
	int root, signals;
	enum worker_order order; /* that waits */
	uint64_t started_ms;
	struct site site[CLUSTER_SHARES_MAX];
	struct visits visits;
	unsigned served; /* a bit for each address */
	size_t next, running;
	unsigned long taken, refused;
	bool no_relay;	  /* by the latest attempt of any site */
	bool relay_fails; /* it responds, but takes no site's mail */
};

/* ---- turns */

/* -1: it has none (ENOENT), or another node serves the site. A suspended site's files are left alone. */
static int open_queue(const struct mailer *mailer, const struct site *site, struct stat *st)
{
	if (!serving_is(site->config->address->name, NULL) ||
	    (site->config->suspended && !site->requested)) {
		errno = EBUSY;
		return -1;
	}
	const int folder = folder_open(mailer->root, site->config->name);
	if (folder < 0 || fstat(folder, st) == 0)
		return folder;
	close(folder);
	return -1;
}

[[noreturn]] static void run_turn(struct turn *turn, int root, bool requested, int folder,
				  int report_pipe)
{
	const char *site = turn->site->name;
	const int request = requested ? request_open(root, site) : -1;
	const char *run = getenv("SUPERVISOR_RUN");
	char marks[PATH_MAX]; /* for serving_is() */
	const struct landlock_rule rules[] = {{".", LANDLOCK_RENAME},
					      {marks, LANDLOCK_READ},
					      {getenv(POST_CA_VARIABLE), LANDLOCK_READ}};

	snprintf(marks, sizeof(marks), "%s/" CLUSTER_COPY, run ? run : "");
	turn->journal = turn->attempts > 0 ? journal_open(root, site) : -1;
	if (turn->attempts > 0 && turn->journal < 0)
		log_warn("%s: open its mail log", site);
	if (fchdir(folder) < 0 ||
	    landlock_restrict_to_system(rules, sizeof(rules) / sizeof(rules[0])) < 0)
		fatal("%s: restrict a process to " QUEUE_FOLDER, site);
	if (requested && request_carry_out(request, folder) < 0)
		fatal("%s: resend or delete messages", site);
	const struct turn_report report = queue_run(turn, folder);
	_exit(write(report_pipe, &report, sizeof(report)) != sizeof(report));
}

/* The cause was mended: the site starts afresh. */
static void forget_failures(struct site *site)
{
	site->pause_ms = site->paused_until_ms = site->overdue_until_ms = 0;
	site->count.refusals = 0;
}

/*
 * What the relay defers does not count against the hourly limit, but no site may hammer the relay
 * with it: after as many deferrals in five minutes its retries stop, after twice as many all stops.
 */
static struct turn plan_turn(const struct mailer *mailer, struct site *site)
{
	const uint32_t limit = mail_site(site->config)->limit;
	const uint64_t now_ms = loop_now_ms();

	if (now_ms - site->deferred_ms >= QUEUE_RETRY_MS) {
		site->deferred = 0;
		site->deferred_ms = now_ms;
	}
	count_load(&site->count, mailer->root, site->config->name, time(NULL));
	if (site->requested)
		forget_failures(site);
	const bool paused = site->config->suspended || site_is_arriving(site->config) ||
			    now_ms < site->paused_until_ms || site->deferred >= 2 * limit;
	return (struct turn){.cluster = mailer->cluster,
			     .site = site->config,
			     .password = mailer->password,
			     .attempts = paused ? 0 : count_left(&site->count, limit, time(NULL)),
			     .retries = site->deferred < limit,
			     .may_bounce = mail_site(site->config)->gets_bounces &&
					   count_allows_bounce(&site->count, time(NULL)),
			     .refusals = site->count.refusals,
			     .relay_fails = mailer->relay_fails,
			     .requeue_since = site->requeue_since,
			     .started_ms = mailer->started_ms,
			     .stop = mailer->signals};
}

static void start_turn(struct mailer *mailer, struct site *site)
{
	struct stat st;
	const int folder = open_queue(mailer, site, &st);
	int ends[2];

	site->due_ms = 0;
	if (folder < 0) {
		site->requeue_since = 0;
		return;
	}
	site->scanned = st.st_ctime <= time(NULL) - SETTLED_S ? st.st_ctim : (struct timespec){0};
	struct turn turn = plan_turn(mailer, site);
	site->requeue_since = 0;
	site->turn_began = time(NULL);
	if (pipe2(ends, O_CLOEXEC) < 0 || (site->pid = fork()) < 0)
		fatal("%s: start a process", site->config->name);
	if (site->pid == 0)
		run_turn(&turn, mailer->root, site->requested, folder, ends[1]);
	close(folder);
	close(ends[1]);
	site->pipe = ends[0];
	mailer->running++;
}

/* Round robin. */
static void start_turns(struct mailer *mailer)
{
	const size_t count = mailer->cluster->share_count;

	for (size_t i = 0; i < count && mailer->running < TURNS_MAX; i++) {
		struct site *site = &mailer->site[mailer->next];
		mailer->next = (mailer->next + 1) % count;
		if (site->pid == 0 &&
		    (site->requeue_since || (site->due_ms > 0 && site->due_ms <= loop_now_ms())))
			start_turn(mailer, site);
	}
}

/* What is refused counts too: a site must not spoil the relay's opinion of all others. */
static void count_turn(struct mailer *mailer, struct site *site)
{
	const struct turn_report *report = &site->last;
	const struct cluster_share *config = site->config;
	const bool was_at_limit = site->at_limit;

	mailer->taken += report->taken;
	mailer->refused += report->refused;
	site->deferred += report->deferred;
	if (report->taken + report->refused > 0)
		count_add(&site->count, report->taken + report->refused + report->bounces,
			  time(NULL));
	site->count.bounces += report->bounces;
	if (report->response[0]) {
		site->count.responded = time(NULL);
		snprintf(site->count.response, POST_RESPONSE_BYTES, "%.*s", POST_RESPONSE_BYTES - 1,
			 report->response);
	}
	site->count.refusals = report->refusals;
	if (report->refused > 0 || report->response[0] || site->requested) {
		site->count_lost = count_store(&site->count, mailer->root, config->name) < 0;
		if (site->count_lost)
			log_warn("write " COUNT_FOLDER "/%s", config->name);
	}
	site->at_limit = mail_site(config)->limit > 0 && report->more &&
			 count_left(&site->count, mail_site(config)->limit, time(NULL)) == 0;
	if (site->at_limit && !was_at_limit)
		log_warnx("%s: its limit of %u an hour is reached: the others wait", config->name,
			  mail_site(config)->limit);
}

/*
 * The relay fails for all when several messages have failed since it last took one. The site with
 * the most does not count, so no site can bring that about with its spam. What was refused on the
 * way there is queued again.
 */
static void judge_relay(struct mailer *mailer, struct site *site)
{
	struct site *const end = mailer->site + mailer->cluster->share_count;
	const struct turn_report *report = &site->last;
	uint32_t all = 0, most = 0;

	for (struct site *each = mailer->site; report->taken > 0 && each < end; each++) {
		if (mailer->relay_fails && each->failures > 0) {
			forget_failures(each);
			each->due_ms = loop_now_ms();
		}
		each->failures = 0;
		each->failing_since = 0;
	}
	site->failures += report->failures;
	if (report->failures > 0 && report->refused > 0 && !site->failing_since)
		site->failing_since = site->turn_began;
	for (const struct site *each = mailer->site; each < end; each++) {
		all += each->failures;
		most = MAX(most, each->failures);
	}
	mailer->relay_fails = all - most >= QUEUE_REFUSALS;
	for (struct site *each = mailer->site; mailer->relay_fails && each < end; each++)
		if (each->failing_since) {
			each->requeue_since = each->failing_since;
			each->failing_since = 0;
		}
}

static void mark_alarm(const struct mailer *mailer, struct site *site, bool raised)
{
	if (raised != site->marked)
		count_mark_alarm(mailer->root, site->config->name, raised);
	site->marked = raised;
}

static void finish_turn(struct mailer *mailer, struct site *site)
{
	struct turn_report *report = &site->last;
	const bool had_failed = report->failed;

	if (read(site->pipe, report, sizeof(*report)) != sizeof(*report))
		*report = (struct turn_report){.failed = true, .refusals = site->count.refusals};
	close(site->pipe);
	waitpid(site->pid, NULL, 0);
	site->pid = 0;
	mailer->running--;
	count_turn(mailer, site);
	judge_relay(mailer, site);
	if (!report->failed)
		mark_alarm(mailer, site, report->now[QUEUE_HELD] + report->now[QUEUE_REFUSED] > 0);
	if (site->requested)
		request_remove(mailer->root, site->config->name);
	site->requested = false;

	const uint64_t now_ms = loop_now_ms();
	const bool progress = report->taken + report->refused + report->deferred > 0;
	if (report->responded || report->no_relay)
		mailer->no_relay = report->no_relay;
	if (report->overdue)
		site->overdue_until_ms = now_ms + 3 * QUEUE_RETRY_MS;
	if (report->taken > 0 || (report->responded && !report->blocked))
		site->pause_ms = 0;
	if (report->no_relay || report->blocked || report->failed) {
		site->pause_ms = MIN(MAX(2 * site->pause_ms, PAUSE_MIN_MS), QUEUE_RETRY_MS);
		site->paused_until_ms = now_ms + site->pause_ms;
	}
	/* A turn in a pause has tried nothing. */
	report->failed |= had_failed && report->more && !progress;
	if (now_ms < site->paused_until_ms)
		site->due_ms = site->paused_until_ms;
	else if (report->now[QUEUE_WAITING] > 0)
		site->due_ms = report->more && progress ? now_ms : now_ms + RESCAN_MS;
}

static void plan_visits(struct mailer *mailer)
{
	unsigned served = 0;

	for (size_t i = 0; i < mailer->cluster->address_count; i++)
		served |= (unsigned)serving_is(mailer->cluster->address[i].name, NULL) << i;
	if (served & ~mailer->served)
		mailer->visits = (struct visits){0};
	mailer->served = served;
	visits_plan(&mailer->visits, mailer->cluster, UNSEEN);
}

static void look_at_queue(struct mailer *mailer, struct site *site)
{
	struct stat st;
	const int folder = open_queue(mailer, site, &st);

	if (folder < 0) {
		if (errno == ENOENT)
			mark_alarm(mailer, site, false);
		if (site->requested)
			request_remove(mailer->root, site->config->name);
		*site = (struct site){.config = site->config,
				      .count = site->count,
				      .deferred = site->deferred,
				      .deferred_ms = site->deferred_ms};
		return;
	}
	close(folder);
	if (site->requested || st.st_ctime != site->scanned.tv_sec ||
	    st.st_ctim.tv_nsec != site->scanned.tv_nsec)
		site->due_ms = loop_now_ms();
}

static void find_changed_queues(struct mailer *mailer)
{
	static ino_t request[CLUSTER_SHARES_MAX], mark[CLUSTER_SHARES_MAX];

	plan_visits(mailer);
	sites_listed(mailer->cluster, mailer->root, REQUEST_FOLDER, "", request);
	sites_listed(mailer->cluster, mailer->root, COUNT_FOLDER, COUNT_ALARM, mark);
	for (size_t i = 0; i < mailer->cluster->share_count; i++) {
		struct site *site = &mailer->site[i];
		if (site->pid > 0)
			continue;
		site->requested = request[i] && serving_is(site->config->address->name, NULL);
		site->marked = mark[i] != 0;
		if (!mailer->visits.due[i] && site->last.now[QUEUE_WAITING] == 0 &&
		    !site->requested && !site->marked)
			continue;
		/* The mark outlasts the suspension by a moment. */
		if (!site->config->suspended && quarantine_has(site->config->name))
			mailer->visits.seen[i] = false;
		look_at_queue(mailer, site);
	}
}

/* ---- what operators see */

/* The relay's words stay out of alarms: they change with each message. */
static void add_alarms(const struct site *site, bool relay_works)
{
	const char *name = site->config->name;
	const struct turn_report *last = &site->last;
	const uint32_t *now = last->now;
	const bool all_refused = relay_works && site->count.refusals >= QUEUE_REFUSALS &&
				 now[QUEUE_WAITING] + now[QUEUE_REFUSED] + now[QUEUE_BOUNCED] > 0;

	if (all_refused)
		alarm_add("mail/refused", name,
			  "%s is refused by the relay: see `supervisor mail log %s`", name, name);
	else if (relay_works && loop_now_ms() < site->overdue_until_ms && now[QUEUE_WAITING] > 0)
		alarm_add("mail/deferred", name,
			  "%s has mail deferred for over an hour: see `supervisor mail list %s`",
			  name, name);
	if (now[QUEUE_REFUSED] > 0 && !all_refused)
		alarm_add(
			"mail/undelivered", name,
			"%s has undelivered mail: see `supervisor mail log %s`, then `mail resend` "
			"or `mail delete`",
			name, name);
	if (now[QUEUE_HELD] > 0)
		alarm_add("mail/held", name,
			  "%s has held mail: see `supervisor mail queue %s`, then "
			  "`mail resend` or `mail delete`",
			  name, name);
	if (site->at_limit)
		alarm_add("mail/limit", name,
			  "%s is at its hourly limit: see `supervisor mail queue %s`", name, name);
	if (last->overfull)
		alarm_add("mail/files", name, "%s has too many files in " QUEUE_FOLDER, name);
	if (last->failed || site->count_lost)
		alarm_add("mail/error", name, "%s has a file error, see the log", name);
}

static void send_status(struct mailer *mailer)
{
	unsigned long waiting = 0;

	for (size_t i = 0; i < mailer->cluster->share_count; i++)
		waiting += mailer->site[i].last.now[QUEUE_WAITING];
	mailer->no_relay &= waiting > 0;
	const bool stuck = mailer->no_relay || (mailer->relay_fails && waiting > 0);
	if (stuck)
		alarm_add("mail", NULL, "the relay does not take it: see `supervisor mail list`");
	for (size_t i = 0; i < mailer->cluster->share_count; i++)
		if (!mailer->site[i].config->suspended)
			add_alarms(&mailer->site[i], !stuck);
	alarms_raise(false);
	worker_status("%lu taken, %lu refused, %lu wait%s", mailer->taken, mailer->refused, waiting,
		      stuck ? ": the relay does not take them" : "");
}

static void publish(const struct mailer *mailer)
{
	metrics_begin();
	metrics_put("mail_sent_total", mailer->taken);
	metrics_put("mail_refused_total", mailer->refused);
	for (size_t i = 0; i < mailer->cluster->share_count; i++)
		if (mailer->visits.due[i] || mailer->site[i].last.now[QUEUE_WAITING] > 0)
			metrics_put_site("mail_waiting", mailer->site[i].config->name,
					 mailer->site[i].last.now[QUEUE_WAITING]);
	metrics_publish();
}

/* ---- the main loop */

/* Until a turn ends, an order comes, or that time. */
static void await_turns(struct mailer *mailer, uint64_t until_ms)
{
	const uint64_t now_ms = loop_now_ms();
	struct pollfd wait[TURNS_MAX + 1];
	struct site *running[TURNS_MAX];
	size_t count = 0;

	for (size_t i = 0; i < mailer->cluster->share_count && count < TURNS_MAX; i++)
		if (mailer->site[i].pid) {
			running[count] = &mailer->site[i];
			wait[count++] = (struct pollfd){mailer->site[i].pipe, POLLIN, 0};
		}
	wait[count] = (struct pollfd){mailer->signals, POLLIN, 0};
	poll(wait, count + 1, until_ms > now_ms ? (int)(until_ms - now_ms) : 0);
	for (size_t i = 0; i < count; i++)
		if (wait[i].revents)
			finish_turn(mailer, running[i]);
	const enum worker_order order = worker_order(mailer->signals);
	mailer->order = MAX(mailer->order, order);
}

/* Until a stop or a reload. */
static void run(struct mailer *mailer)
{
	uint64_t pass_ms = 0;

	while (mailer->order == WORKER_NO_ORDER) {
		if (loop_now_ms() >= pass_ms) {
			find_changed_queues(mailer);
			pass_ms = loop_now_ms() + PASS_MS;
		}
		start_turns(mailer);
		send_status(mailer);
		publish(mailer);
		await_turns(mailer, pass_ms);
	}
}

static bool must_end(const struct site *site, const struct cluster *next)
{
	return site->pid > 0 && !(next && site_unchanged_in(next, site->config));
}

/* Of the sites that `next` changes or removes; NULL: of all. Each turn finishes its present message,
 * which would else be sent twice. */
static void end_turns(struct mailer *mailer, const struct cluster *next)
{
	const uint64_t end_ms = loop_now_ms() + END_MS;

	for (size_t i = 0; i < mailer->cluster->share_count; i++)
		if (must_end(&mailer->site[i], next))
			kill(mailer->site[i].pid, SIGTERM);
	for (size_t i = 0; i < mailer->cluster->share_count; i++)
		while (must_end(&mailer->site[i], next)) {
			if (next && loop_now_ms() >= end_ms) {
				log_warnx("%s: the relay hangs; its message will be sent again",
					  mailer->site[i].config->name);
				kill(mailer->site[i].pid, SIGKILL);
			}
			await_turns(mailer, loop_now_ms() + PASS_MS);
		}
}

static void take_sites(struct mailer *mailer, const struct cluster *next)
{
	if (mailer->cluster) {
		end_turns(mailer, next);
		SITES_CARRY(mailer->cluster, next, mailer->site);
		SITES_CARRY(mailer->cluster, next, mailer->visits.seen);
	}
	mailer->cluster = next;
	mailer->next = 0;
	for (size_t i = 0; i < next->share_count; i++)
		mailer->site[i].config = &next->share[i];
}

/* A service file that does not pass the password has to allow reading node.conf. */
static void load_password(struct mailer *mailer)
{
	const char *given = getenv("MAIL_PASSWORD");
	struct node_identity identity = {0};

	if (!given && mail_relay(mailer->cluster)->user)
		worker_load_identity(&identity);
	snprintf(mailer->password, sizeof(mailer->password), "%s",
		 given ? given : mail_secrets(&identity.secrets)->password);
	explicit_bzero(&identity, sizeof(identity));
	unsetenv("MAIL_PASSWORD");
}

/* Of the service file's right to write in `directory`, only what turns and counts need is kept. */
static int open_root(const char *directory)
{
	char counts[PATH_MAX];
	const struct landlock_rule rules[] = {{"/", LANDLOCK_READ},
					      {"/dev/null", LANDLOCK_WRITE},
					      {directory, LANDLOCK_RENAME},
					      {counts, LANDLOCK_WRITE},
					      {metrics_directory(), LANDLOCK_WRITE}};
	const int root = served_open(AT_FDCWD, directory, O_DIRECTORY);

	if (root < 0)
		fatal("open %s", directory);
	snprintf(counts, sizeof(counts), "%s/" COUNT_FOLDER, directory);
	tree_make(counts, 0700);
	if (landlock_restrict(rules, sizeof(rules) / sizeof(rules[0])) < 0)
		fatal("give up writing in %s", directory);
	return root;
}

int mail_worker(int argc, char **argv)
{
	static struct mailer mailer;
	struct worker_context context;

	if (argc != 2 || argv[1][0] != '/')
		return worker_usage("expected DIRECTORY");
	worker_load(&context);
	take_sites(&mailer, context.cluster);
	if (!mail_relay(mailer.cluster)->url) {
		log_warnx("found no mail-relay in cluster.conf, expected one");
		return 1;
	}
	load_password(&mailer);
	mailer.root = open_root(argv[1]);
	mailer.started_ms = clock_now_ms(CLOCK_REALTIME);
	mailer.signals = worker_signals();
	if (mailer.signals < 0)
		return 1;
	signal(SIGPIPE, SIG_IGN);
	worker_ready();
	for (run(&mailer); mailer.order == WORKER_RELOAD; run(&mailer)) {
		mailer.order = WORKER_NO_ORDER;
		if (!worker_reload(&context)) {
			end_turns(&mailer, NULL);
			return 1;
		}
		if (!mail_relay(context.cluster)->url)
			break; /* a later change, for which the service is being stopped */
		take_sites(&mailer, context.cluster);
	}
	end_turns(&mailer, NULL);
	return 0;
}
