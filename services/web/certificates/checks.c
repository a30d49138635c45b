#include "services/web/certificates/checks.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/node/names/feature.h"
#include "services/node/outgoing/feature.h"
#include "services/web/certificates/challenge.h"
#include "services/web/certificates/unprivileged.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/worker/text.h"

#define HERE_S	    3600
#define SOON_S	    30
#define LOOKUP_S    180
#define FETCH_S	    900
#define LONGEST_MS  60000
#define REPEATS_MAX (CHECKS_MAX / 4)

#define ARRIVING_S	 10
#define ARRIVING_PER_S	 10 /* lookups */
#define ARRIVING_FETCHES 4  /* one in so many lookups also asks the server */

/* The time between two lookups of an arriving site's name. */
static time_t arriving_interval(const struct state *state)
{
	size_t names = 0;

	for (size_t i = 0; i < state->cluster->share_count; i++)
		if (site_is_arriving(state->site[i].share))
			names += state->site[i].renewal.host_count;
	return MIN(MAX(ARRIVING_S, (time_t)names / ARRIVING_PER_S), LOOKUP_S);
}

/* Whether what was last done `then` is to be done again. `fixed`: that interval, unless it is 0. */
static bool is_due(const struct host *host, time_t then, time_t longest, time_t fixed, time_t now)
{
	const time_t interval = fixed ? fixed
				: host->reach.leads == LEADS_HERE
					? HERE_S
					: MAX(SOON_S, MIN(then - host->since, longest));

	return now >= then + interval || now < then;
}

/* Whether the site's plan may have changed. */
static bool record(struct site_state *site, struct host *host, const struct reach *reach)
{
	const enum leads before = host->reach.leads;
	const bool awaited = !host->checked || reach->any_here != host->reach.any_here;

	renewal_checked(&site->renewal, host, reach, time(NULL));
	host->led_away = site_is_arriving(site->share) &&
			 (host->led_away || (reach->leads == LEADS_ELSEWHERE && !reach->any_here &&
					     reach->addresses != REACH_NO_ADDRESS));
	if ((before == LEADS_HERE) != (host->reach.leads == LEADS_HERE))
		log_info("%s: %s %s here: %s", site->share->name, host->name,
			 before == LEADS_HERE ? "no longer leads" : "leads", host->reach.reason);
	return awaited || host->since == host->checked;
}

static void end_check(struct check *check, bool running)
{
	if (running)
		unprivileged_kill(check->pid);
	subprocess_wait(check->pid);
	close(check->result);
	check->pid = 0;
}

static bool collect(struct check *check, const struct state *state)
{
	struct reach reach = {.leads = LEADS_UNKNOWN, .reason = "its check has failed"}, sent;
	const ssize_t n = read(check->result, &sent, sizeof(sent));

	if (n < 0 && errno == EAGAIN && loop_now_ms() < check->end_ms)
		return false;
	end_check(check, n < 0);
	if (n == sizeof(sent) && (unsigned)sent.leads < LEADS_COUNT) {
		reach = sent;
		text_format(reach.reason, sizeof(reach.reason), "%.*s",
			    (int)sizeof(sent.reason) - 1, sent.reason);
	}
	/* A reload may have removed either. */
	struct site_state *site = state_find_site(state, check->site);
	struct host *host = site ? state_find_host(site, check->host) : NULL;
	if (site)
		site->checking = false;
	if (!host)
		return false;
	if (check->complete || reach.addresses != host->reach.addresses)
		host->fetched = time(NULL);
	return record(site, host, &reach);
}

static void start(struct check *check, const char *token, const struct state *state,
		  const struct host *host, bool arriving)
{
	int ends[2];

	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0 || (check->pid = subprocess_fork(0)) < 0)
		fatal("check %s", host->name);
	if (check->pid == 0) {
		if (unprivileged_enter(NULL, 0) < 0) {
			log_warn("confine the check of %s", host->name);
			_exit(1);
		}
		const struct reach reach =
			reach_check(state->cluster, token, host->name,
				    check->complete ? NULL : &host->reach, arriving);
		_exit(write(ends[1], &reach, sizeof(reach)) < 0);
	}
	close(ends[1]);
	check->result = ends[0];
	check->end_ms = loop_now_ms() + LONGEST_MS;
	snprintf(check->host, sizeof(check->host), "%s", host->name);
}

/* The name that has waited longest; NULL: none is due. */
static struct host *due_host(const struct site_state *site, time_t fixed, time_t now)
{
	struct host *due = NULL;

	for (size_t i = 0; i < site->renewal.host_count; i++) {
		struct host *host = &site->renewal.host[i];
		if (is_due(host, host->checked, LOOKUP_S, fixed, now) &&
		    (!due || host->checked < due->checked))
			due = host;
	}
	return due;
}

/* Records the names that no check can tell about. Returns whether a plan may have changed. */
static bool pass_over(const struct cluster *cluster, struct site_state *site)
{
	static const struct reach no_server = {.reason = "the cluster has no `nameserver`"},
				  no_name = {.reason = "a wildcard or an address is not checked"};
	const bool has_server = names_settings(cluster)->nameservers.count > 0;
	bool changed = false;

	for (size_t i = 0; i < site->renewal.host_count; i++) {
		struct host *host = &site->renewal.host[i];
		if (has_server && renewal_can_order(host->name))
			continue;
		changed |= !host->checked;
		host->reach = has_server ? no_name : no_server;
		host->checked = time(NULL);
	}
	return changed;
}

/* NULL: there is none. */
static struct check *free_place(struct checks *checks, size_t *repeats)
{
	struct check *place = NULL;

	*repeats = 0;
	for (struct check *check = checks->check; check < checks->check + CHECKS_MAX; check++)
		if (check->pid)
			*repeats += check->repeats;
		else
			place = check;
	return place;
}

bool checks_step(struct checks *checks, struct state *state)
{
	const size_t sites = state->cluster->share_count, first = checks->turn;
	const uint64_t now_ms = loop_now_ms();
	const time_t arriving_s = arriving_interval(state);
	char token[CHALLENGE_TOKEN_BYTES] = ""; /* read anew: a restore may replace it */
	bool changed = false;
	size_t repeats;

	for (size_t i = 0; i < CHECKS_MAX; i++)
		changed |= checks->check[i].pid && collect(&checks->check[i], state);
	struct check *check = free_place(checks, &repeats);
	for (size_t i = first; check && i < first + sites; i++) {
		struct site_state *site = &state->site[i % sites];
		if (site->checking || now_ms < site->ready_ms)
			continue;
		changed |= pass_over(state->cluster, site);
		const bool arriving = site_is_arriving(site->share);
		const time_t now = time(NULL), fixed = arriving ? arriving_s : 0;
		const struct host *host = due_host(site, fixed, now);
		if (!host)
			continue;
		if (!token[0])
			challenge_keep_token(state->store, REACH_FILE, token);
		check->repeats =
			host->fetched && repeats < REPEATS_MAX &&
			is_due(host, host->fetched, FETCH_S, fixed * ARRIVING_FETCHES, now);
		check->complete = check->repeats || !host->fetched;
		snprintf(check->site, sizeof(check->site), "%s", site->share->name);
		start(check, token, state, host, arriving);
		site->checking = true;
		checks->turn = (i + 1) % sites;
		check = free_place(checks, &repeats);
	}
	return changed;
}

void checks_poll(const struct checks *checks, struct pollfd wait[CHECKS_MAX])
{
	for (size_t i = 0; i < CHECKS_MAX; i++)
		wait[i] = (struct pollfd){.fd = checks->check[i].pid ? checks->check[i].result : -1,
					  .events = POLLIN};
}

void checks_stop(struct checks *checks)
{
	for (size_t i = 0; i < CHECKS_MAX; i++)
		if (checks->check[i].pid)
			end_check(&checks->check[i], true);
	*checks = (struct checks){0};
}
