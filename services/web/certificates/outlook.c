#include "services/web/certificates/outlook.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "services/web/certificates/feature.h"
#include "services/web/lighttpd/feature.h"
#include "src/base/str.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define WARN_S	  (14 * DAY_S)
#define NAMED_MAX 3 /* host names in one problem */

#define APPEND(text, ...) str_append(text, sizeof(text), __VA_ARGS__)

/* Whether the site has not moved here yet, or has left. */
static bool is_away(const struct site_state *site)
{
	size_t away = 0;

	for (size_t i = 0; i < site->renewal.host_count; i++) {
		const struct host *host = &site->renewal.host[i];
		if (host->reach.leads != LEADS_ELSEWHERE && renewal_can_order(host->name))
			return false;
		away += host->reach.leads == LEADS_ELSEWHERE;
	}
	return away > 0;
}

enum trouble { TROUBLE_REFUSED, TROUBLE_LIMITED, TROUBLE_AWAY, TROUBLE_WILDCARD, TROUBLE_NONE };

static enum trouble trouble_of(const struct site_state *site, const struct renewal_plan *plan,
			       const struct host *host, time_t now)
{
	const bool covered = host->covered && now < site->renewal.until;

	if (!renewal_can_order(host->name))
		return host == plan->awaited || (!covered && host->pause.cause) ? TROUBLE_WILDCARD
										: TROUBLE_NONE;
	if (host->implied && !covered && host->reach.leads != LEADS_HERE)
		return TROUBLE_NONE;
	if (host->reach.leads == LEADS_ELSEWHERE)
		return host->pause.cause || now >= host->since + DAY_S ? TROUBLE_AWAY
								       : TROUBLE_NONE;
	if (!host->pause.cause || (covered && plan->step == STEP_RENEW))
		return TROUBLE_NONE;
	return host->pause.cause == PAUSE_LIMIT ? TROUBLE_LIMITED : TROUBLE_REFUSED;
}

static void add_problem(struct outlook *outlook, const char *text)
{
	APPEND(outlook->problem, "%s%s", outlook->problem[0] ? "; " : "", text);
}

static void add_troubles(struct site_state *site, const struct renewal_plan *plan, time_t now)
{
	static const char *const words[TROUBLE_NONE][2] = {
		{"the authority gave no certificate for", ", the log says why"},
		{"a rate limit of the authority holds back", ""},
		{"DNS does not lead here for", ": correct it, or remove the name"},
		{"the authority cannot issue", ": put your own certificate, or remove the name"}};
	struct outlook *outlook = &site->outlook;

	for (enum trouble trouble = 0; trouble < TROUBLE_NONE; trouble++) {
		size_t count = 0;
		for (size_t i = 0; i < site->renewal.host_count; i++) {
			const struct host *host = &site->renewal.host[i];
			if (trouble_of(site, plan, host, now) != trouble)
				continue;
			if (count++ == 0)
				add_problem(outlook, words[trouble][0]);
			if (count <= NAMED_MAX)
				APPEND(outlook->problem, "%s %s", count > 1 ? "," : "", host->name);
		}
		if (count > NAMED_MAX)
			APPEND(outlook->problem, " and %zu more", count - NAMED_MAX);
		if (count > 0)
			APPEND(outlook->problem, "%s", words[trouble][1]);
	}
	if (plan->too_many)
		add_problem(outlook, "it has more names than the authority puts in a certificate");
	if (site->renewal.pause.cause && plan->step != STEP_RENEW)
		add_problem(outlook, "the authority gave no certificate, the log says why");
}

static void set_step(struct outlook *outlook, const char *step, time_t at, const char *text)
{
	APPEND(outlook->step, "%s", step);
	APPEND(outlook->text, "%s", text);
	outlook->at = at;
}

void outlook_set(struct site_state *site, const struct renewal_plan *plan, time_t now)
{
	static const char *const steps[][2] = {
		[STEP_CHECK] = {"order", "check the host names, and order a certificate"},
		[STEP_ORDER] = {"order", "order a certificate"},
		[STEP_RETRY] = {"retry", "ask the authority again"},
		[STEP_WAIT_FOR_DNS] = {"wait-for-dns",
				       "order a certificate within minutes of a DNS change"},
		[STEP_REPLACE] = {"replace", "put your own certificate, or it loses "},
		[STEP_RENEW] = {"renew", "renew the certificate"},
		[STEP_NONE] = {"none", "no host name can be ordered: put your own certificate"}};
	struct outlook *outlook = &site->outlook;

	*outlook = (struct outlook){0};
	if (site->own_problem[0])
		add_problem(outlook, site->own_problem);
	if (site->kind == PAIR_OWN)
		set_step(outlook, "replace", site->until, "put a new certificate");
	else if (!plan)
		set_step(outlook, "none", 0, "set `acme`, or put your own certificate");
	else
		set_step(outlook, steps[plan->step][0], plan->at, steps[plan->step][1]);
	if (plan && plan->step == STEP_REPLACE)
		APPEND(outlook->text, "%s", plan->replaced);
	if (is_away(site))
		return; /* no visitor comes here */
	if (plan)
		add_troubles(site, plan, now);
	if (!outlook->problem[0] && site->kind >= PAIR_SELF_SIGNED &&
	    web_site(site->share)->https_only)
		add_problem(outlook, "browsers warn of the site: it has no certificate yet");
}

struct expiry {
	const char *site;
	time_t until;
	bool own, away;
};

static int sooner(const void *one, const void *other)
{
	const struct expiry *a = one, *b = other;

	if (a->away != b->away)
		return a->away ? 1 : -1;
	return a->until != b->until ? (a->until > b->until ? 1 : -1) : strcmp(a->site, b->site);
}

/* False: the site has no certificate whose end needs a person. */
static bool find_expiry(const struct state *state, const struct site_state *site, time_t now,
			struct expiry *expiry)
{
	const struct renewal *renewal = &site->renewal;

	*expiry = (struct expiry){site->share->name, site->own_until, true, is_away(site)};
	if (site->own_until)
		return now > site->own_until - WARN_S;
	expiry->until = renewal->until;
	expiry->own = !acme_settings(state->cluster)->directory[0];
	if (!renewal->until || (now >= renewal->until && (expiry->own || expiry->away)))
		return false;
	/* Half of the time for its renewal has passed. */
	return now > renewal->until - MIN(WARN_S, (renewal->until - renewal->from) / 6);
}

void outlook_raise_alarms(const struct state *state, time_t now)
{
	static struct expiry expiry[CLUSTER_SHARES_MAX];
	const struct site_state *end = state->site + state->cluster->share_count;
	size_t count = 0;
	char day[16];

	for (const struct site_state *site = state->site; site < end; site++)
		count += find_expiry(state, site, now, &expiry[count]);
	qsort(expiry, count, sizeof(*expiry), sooner);
	for (const struct expiry *one = expiry; one < expiry + count; one++)
		alarm_add(one->until <= now ? "expiry/ended" : "expiry", one->site,
			  "%s: the certificate %s on %s: %s", one->site,
			  one->until <= now ? "ended" : "ends", pair_day(one->until, day),
			  one->away  ? "its DNS does not lead here"
			  : one->own ? "put a new one"
				     : "`certificate show` tells why it is not renewed");
	if (state->pause.cause == PAUSE_REFUSED)
		alarm_add(
			"certificates/authority", NULL,
			"the authority does not respond or refuses the account, the log says why");
	for (const struct site_state *site = state->site; site < end; site++)
		if (site->outlook.problem[0])
			alarm_add("certificates", site->share->name, "%s: %s", site->share->name,
				  site->outlook.problem);
	alarms_raise(false);
}

void outlook_tell(const struct state *state)
{
	char missing[256] = "", day[16];

	for (size_t i = 0; i < state->cluster->share_count; i++) {
		const struct site_state *site = &state->site[i];
		if (site->kind >= PAIR_SELF_SIGNED)
			APPEND(missing, "%s%s", missing[0] ? ", " : "", site->share->name);
		if (site->kind == PAIR_SELF_SIGNED)
			APPEND(missing, " since %s", pair_day(site->from, day));
	}
	if (missing[0])
		worker_status("self-signed, so that browsers warn: %s", missing);
	else
		worker_status("all sites have a certificate");
}
