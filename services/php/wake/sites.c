#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "services/node/outgoing/feature.h"
#include "services/php/tasks/crontab.h"
#include "services/php/tasks/feature.h"
#include "services/php/wake/probe.h"
#include "services/php/wake/relay.h"
#include "services/php/wake/waker.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/run_directory.h"
#include "src/base/small_file.h"
#include "src/base/socket.h"
#include "src/cli/client.h"
#include "src/config/config.h"
#include "src/kernel/meminfo.h"
#include "src/kernel/tcp_abort.h"
#include "src/kernel/tcp_look.h"
#include "src/process/cgroup.h"
#include "src/site/visits.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"

#define LOOK_MS		 1000
#define ASLEEP_LOOK_MS	 5000
#define STARTING_LOOK_MS 10
#define ASK_MS		 60000
#define ALARM_MS	 600000
#define TASK_LEAD_S	 10 /* cron@ runs before the minute begins */
#define TASK_MS		 25000

struct sleeper *sites_sleeper(struct waker *w, const struct cluster_share *site)
{
	return &w->sleeper[site - w->context.cluster->share];
}

static bool has_services(const struct sleeper *sleeper)
{
	return sleeper->awake || sleeper->asleep;
}

struct sockaddr_in sites_address(const struct waker *w, const struct cluster_share *site)
{
	return socket_address(w->context.self->address.address.s_addr, site->port);
}

void sites_note_use(struct waker *w, const struct cluster_share *site)
{
	struct sleeper *sleeper = sites_sleeper(w, site);

	sleeper->worn = true;
	sleeper->used_ms = MAX(sleeper->used_ms, w->room.now_ms);
	sleeper->until_ms = MAX(sleeper->until_ms, w->room.now_ms + site->idle_stop_ms);
}

void sites_alarm(struct waker *w, const struct cluster_share *site, const char *text)
{
	log_warnx("%s: %s", site ? site->name : "resting sites", text);
	if (site) {
		sites_sleeper(w, site)->trouble = text;
		sites_sleeper(w, site)->trouble_until_ms = w->room.now_ms + ALARM_MS;
	} else {
		snprintf(w->alarm, sizeof(w->alarm), "%s", text);
		w->alarm_until_ms = w->room.now_ms + ALARM_MS;
	}
}

static void raise_alarms(struct waker *w)
{
	if (w->room.now_ms < w->alarm_until_ms)
		alarm_add("wake", NULL, "%s; see `supervisor log wake`", w->alarm);
	else
		w->alarm[0] = '\0';
	for (size_t i = 0; i < w->context.cluster->share_count; i++) {
		const char *site = w->context.cluster->share[i].name;
		if (w->room.now_ms < w->sleeper[i].trouble_until_ms)
			alarm_add("wake", site, "%s: %s", site, w->sleeper[i].trouble);
	}
	alarms_raise(false);
}

static const char *list_path(void)
{
	static char path[PATH_MAX];

	return run_path(path, AWAKE_LIST);
}

/* Those that an earlier process has woken. */
static void adopt_listed(struct waker *w)
{
	static char list[AWAKE_MAX * NAME_BYTES + 1];

	small_file_read(AT_FDCWD, list_path(), list, sizeof(list));
	for (char *rest = list, *name = NULL; (name = strsep(&rest, "\n"));) {
		const struct cluster_share *site = cluster_find_share(w->context.cluster, name);
		w->untold |= *name != '\0';
		if (site && w->site_at[site->port]) {
			sites_sleeper(w, site)->awake = true;
			sites_note_use(w, site);
		}
	}
}

void sites_load(struct waker *w, const struct cluster *before)
{
	static struct sleeper old[CLUSTER_SHARES_MAX];
	const struct cluster *cluster = w->context.cluster;

	for (size_t i = 0; before && i < before->share_count; i++) {
		w->site_at[before->share[i].port] = NULL;
		old[i] = w->sleeper[i];
	}
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		const struct cluster_share *was =
			before ? cluster_find_share(before, site->name) : NULL;
		w->sleeper[i] = (struct sleeper){0};
		if (!site_can_rest(site) || site->suspended)
			continue;
		w->site_at[site->port] = site;
		if (was) {
			w->sleeper[i] = old[was - before->share];
			old[was - before->share] = (struct sleeper){0};
		}
		w->sleeper[i].until_ms =
			MIN(w->sleeper[i].until_ms, w->sleeper[i].used_ms + site->idle_stop_ms);
		w->port[site->port].caught |= !w->sleeper[i].awake;
	}
	for (size_t i = 0; before && i < before->share_count; i++) {
		w->untold |= has_services(&old[i]);
		if (!w->site_at[before->share[i].port])
			w->port[before->share[i].port].caught = false;
	}
	if (!before)
		adopt_listed(w);
}

/* ---- what the plan needs to know */

static void note_tasks(struct waker *w)
{
	static struct config_report ignored;
	const struct place place = {&ignored, "", 0, ""};
	const struct cluster *cluster = w->context.cluster;
	const time_t minute = (time(NULL) + TASK_LEAD_S) / 60 * 60;
	const time_t after = MAX(w->tasks_until, minute - CRON_CATCH_UP_S);
	struct arena arena = {0};
	struct cron cron;

	w->tasks_until = minute;
	for (size_t i = 0; after < minute && i < cluster->share_count; i++) {
		if (site_is_arriving(&cluster->share[i]))
			continue;
		const struct words *tasks = &tasks_site(&cluster->share[i])->cron;
		struct crontab table = crontab_of(&cluster->share[i]);
		for (size_t k = 0; w->site_at[cluster->share[i].port] && k < tasks->count; k++)
			w->sleeper[i].task_due |=
				crontab_parse(&arena, &place, &table, tasks->word[k], &cron) &&
				cron_was_due(&cron, after, minute);
	}
	arena_free(&arena);
}

/* Whether that service of the site has more than one process. */
static bool has_children(const struct waker *w, const struct cluster_share *site,
			 const char *service)
{
	char path[CGROUP_NAME_BYTES + 16], pids[32];

	snprintf(path, sizeof(path), CGROUP_SLICE "%s/%s@%s/cgroup.procs", site->name, service,
		 site->name);
	small_file_read(w->cgroups, path, pids, sizeof(pids));
	return strchr(pids, '\n') != strrchr(pids, '\n');
}

static void note_connection(const struct tcp_connection *connection, void *context)
{
	struct waker *w = context;
	const uint16_t port = ntohs(connection->message.id.idiag_sport);

	if (port < STEER_PORTS && w->site_at[port] &&
	    connection->message.id.idiag_dport != htons(STEER_UNSEEN))
		sites_sleeper(w, w->site_at[port])->busy = true;
}

static void put_off_rest(struct waker *w, struct sleeper *sleeper)
{
	sleeper->worn = true;
	sleeper->used_ms = MAX(sleeper->used_ms, w->room.now_ms);
	sleeper->until_ms = MAX(sleeper->until_ms, w->room.now_ms + PLAN_IN_USE_MS);
}

/* Without a free place, a later round tries again. */
static void start_probe(struct waker *w, const struct cluster_share *site, enum verdict verdict)
{
	const struct sockaddr_in address = sites_address(w, site);
	const struct probe_order order = {verdict, site->name, w->cgroups,
					  has_children(w, site, "php-cgi") ? &address : NULL};
	struct probe *vacant = NULL;

	for (struct probe *probe = w->probe; probe < w->probe + PROBES_MAX; probe++)
		if (!probe->pid)
			vacant = probe;
	const pid_t pid = vacant ? probe_start(&order) : 0;
	if (pid < 0)
		log_warn("fork");
	if (pid <= 0)
		return;
	*vacant = (struct probe){pid, site->port, sites_sleeper(w, site)->used_ms, verdict};
	sites_sleeper(w, site)->worn = false;
	w->first_to_probe = (size_t)(site - w->context.cluster->share) + 1;
}

/* New connections are caught first, so none can slip in after the look. */
static bool is_unused(struct waker *w, const struct cluster_share *site)
{
	const uint32_t states = 1U << TCP_LOOK_ESTABLISHED | 1U << TCP_LOOK_SYN_RECEIVED |
				1U << TCP_LOOK_CLOSE_WAIT;
	struct sleeper *sleeper = sites_sleeper(w, site);
	struct netlink netlink;

	w->port[site->port].caught = true;
	tcp_abort_open(&netlink);
	if (tcp_look(&netlink, AF_INET, states, 0, note_connection, w) < 0)
		log_warn("look for connections");
	netlink_close(&netlink);
	if (!sleeper->busy && !w->port[site->port].used && !has_children(w, site, "cron"))
		return true;
	put_off_rest(w, sleeper);
	return false;
}

/* ---- carrying it out */

static void hear_nothing(void *owner, const struct control_record *record)
{
	(void)owner;
	(void)record;
}

/* An ordinary stop lets them finish. The memory would stay short, and cost one site after another. */
static void end_pages(struct waker *w, const struct cluster_share *site)
{
	struct control_request request = {.verb = CONTROL_KILL, .number = SIGTERM};

	snprintf(request.name, sizeof(request.name), "php-cgi@%s", site->name);
	client_ask(getenv("SUPERVISOR_RUN"), &request, ASK_MS, hear_nothing, NULL);
	sites_alarm(w, site, "it was stopped, because this node has too little memory");
}

static void set_state(struct waker *w, const struct cluster_share *site, enum verdict verdict)
{
	struct sleeper *sleeper = sites_sleeper(w, site);
	const bool had = has_services(sleeper);

	if (sleeper->awake || verdict == VERDICT_WAKE)
		sleeper->changed_ms = w->room.now_ms;
	sleeper->awake = verdict == VERDICT_WAKE;
	sleeper->asleep = verdict == VERDICT_SLEEP;
	sleeper->starting_until_ms = w->room.now_ms + PLAN_STARTING_MS;
	w->port[site->port].caught = true;
	w->untold |= had != has_services(sleeper);
}

static void follow_verdict(struct waker *w, const struct cluster_share *site)
{
	const struct sleeper *sleeper = sites_sleeper(w, site);
	const enum verdict verdict = sleeper->verdict;

	if ((verdict == VERDICT_REST || verdict == VERDICT_SLEEP) && !is_unused(w, site))
		return;
	if (verdict == VERDICT_STOP)
		end_pages(w, site);
	if (verdict == VERDICT_RENEW || verdict == VERDICT_SLEEP ||
	    (verdict == VERDICT_REST && sleeper->awake && has_children(w, site, "php-cgi")))
		start_probe(w, site, verdict);
	else
		set_state(w, site, verdict);
}

/* A site is busy while its probe runs, so that the plan turns to other sites. */
static void follow_probe(struct waker *w, struct probe *probe)
{
	const struct cluster_share *site = w->site_at[probe->port];
	int status = 0;

	if (waitpid(probe->pid, &status, WNOHANG) != 0)
		probe->pid = 0;
	if (!site || !sites_sleeper(w, site)->awake)
		return;
	struct sleeper *sleeper = sites_sleeper(w, site);
	const bool is_void = sleeper->used_ms != probe->used_ms || sleeper->task_due;
	if (probe->pid && is_void && probe->verdict == VERDICT_SLEEP)
		kill(probe->pid, SIGKILL);
	if (probe->pid)
		sleeper->busy = true;
	else if (!WIFEXITED(status) || WEXITSTATUS(status) == PROBE_BUSY)
		put_off_rest(w, sleeper);
	else if (probe->verdict != VERDICT_RENEW && !is_void && is_unused(w, site))
		set_state(w, site,
			  WEXITSTATUS(status) == PROBE_DONE ? probe->verdict : VERDICT_REST);
}

static bool is_paging_out(const struct waker *w)
{
	for (size_t i = 0; i < PROBES_MAX; i++)
		if (w->probe[i].pid && w->probe[i].verdict == VERDICT_SLEEP)
			return true;
	return false;
}

static void hear_end(void *owner, const struct control_record *record)
{
	struct waker *w = owner;

	w->untold = record->type != CONTROL_END || record->end.code != 0;
	if (w->untold && record->type == CONTROL_END && !strstr(w->alarm, record->end.text))
		sites_alarm(w, NULL, record->end.text);
}

static void tell_supervisor(struct waker *w)
{
	static struct buffer list;
	struct control_request request = {.verb = CONTROL_WAKE};

	buffer_begin(&list);
	for (size_t i = 0; i < w->context.cluster->share_count; i++)
		if (has_services(&w->sleeper[i]))
			fprintf(list.stream, "%s\n", w->context.cluster->share[i].name);
	buffer_end(&list);
	if (replace_file(AT_FDCWD, list_path(), list.text, list.size,
			 &(struct replace_options){.mode = 0644}) < 0)
		fatal("write %s", list_path());
	client_ask(getenv("SUPERVISOR_RUN"), &request, ASK_MS, hear_end, w);
}

/* Returns the time until the next look. */
static int follow_awake(struct waker *w, const struct cluster_share *site)
{
	struct sleeper *sleeper = sites_sleeper(w, site);
	const struct sockaddr_in address = sites_address(w, site);
	struct steer_port *port = &w->port[site->port];

	if (port->caught && !w->untold && relay_has_server(&address))
		port->caught = false;
	if (sleeper->task_due) {
		sleeper->used_ms = w->room.now_ms + TASK_MS;
		sleeper->until_ms = MAX(sleeper->until_ms, sleeper->used_ms);
		sleeper->task_due = port->caught;
	}
	if (!port->caught || w->untold || !sleeper->wanted_ms)
		return LOOK_MS;
	return (int)MIN(STARTING_LOOK_MS + (w->room.now_ms - sleeper->changed_ms) / 16, LOOK_MS);
}

/* The lines with a # are for src/site/visits.h. */
static void publish(const struct waker *w)
{
	static size_t shown[2] = {SIZE_MAX};
	FILE *to = metrics_begin();
	size_t awake = 0, asleep = 0;

	for (size_t i = 0; i < w->context.cluster->share_count; i++) {
		const struct sleeper *s = &w->sleeper[i];
		awake += s->awake;
		asleep += s->asleep;
		if (s->awake || (s->changed_ms && w->room.now_ms < s->changed_ms + VISITS_GRACE_MS))
			fprintf(to, "# %s\n", w->context.cluster->share[i].name);
	}
	metrics_put("sites_awake", awake);
	metrics_put("sites_asleep", asleep);
	metrics_publish();
	if (awake != shown[0] || asleep != shown[1])
		worker_status("awake: %zu, asleep: %zu", awake, asleep);
	shown[0] = awake;
	shown[1] = asleep;
}

int sites_step(struct waker *w)
{
	const struct cluster *cluster = w->context.cluster;
	int wait_ms = (int)(60 - (time(NULL) + TASK_LEAD_S) % 60) * 1000;

	if (!meminfo_read("/proc/meminfo", &w->room.total_bytes, &w->room.available_bytes))
		log_warn("read /proc/meminfo");
	w->room.swap = swap_state(w->cgroups);
	note_tasks(w);
	for (size_t i = 0; i < cluster->share_count; i++)
		if (has_services(&w->sleeper[i]) &&
		    __atomic_exchange_n(&w->port[cluster->share[i].port].used, 0, __ATOMIC_SEQ_CST))
			sites_note_use(w, &cluster->share[i]);
	for (size_t i = 0; i < PROBES_MAX; i++)
		if (w->probe[i].pid)
			follow_probe(w, &w->probe[i]);
	plan_decide(&w->room, w->sleeper, cluster->share_count);
	for (size_t k = 0, first = w->first_to_probe; k < cluster->share_count; k++) {
		const size_t i = (first + k) % cluster->share_count;
		if (w->sleeper[i].verdict)
			follow_verdict(w, &cluster->share[i]);
	}
	swap_keep_names(is_paging_out(w));
	if (w->untold)
		tell_supervisor(w);
	for (size_t i = 0; i < cluster->share_count; i++) {
		const int own_ms = w->sleeper[i].awake	     ? follow_awake(w, &cluster->share[i])
				   : w->sleeper[i].wanted_ms ? PLAN_EVICT_MS / 2
				   : w->sleeper[i].asleep    ? ASLEEP_LOOK_MS
							     : wait_ms;
		wait_ms = MIN(wait_ms, own_ms);
	}
	raise_alarms(w);
	publish(w);
	return wait_ms;
}
