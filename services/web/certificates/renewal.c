#include "services/web/certificates/renewal.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#define ORDER_PAUSE_S	300L
#define NAME_PAUSE_S	1800L
#define NEW_ADDRESS_S	900L /* Let's Encrypt allows a name five failures an hour */
#define PAUSE_MAX_S	(8 * 3600L)
#define IMPLIED_PAUSE_S (32 * DAY_S)

enum stage { STAGE_FRESH, STAGE_DUE, STAGE_URGENT, STAGE_LAST, STAGE_EXPIRED };

/* What an order can do with a name. */
enum standing { NAME_KEPT, NAME_READY, NAME_DOUBTFUL, NAME_PAUSED, NAME_AWAY, NAME_UNFIT };

struct planner {
	const struct renewal *renewal;
	struct renewal_plan *plan;
	size_t names_max;
	time_t now;
	enum stage stage;
};

bool renewal_can_order(const char *name)
{
	struct in_addr address;

	return name[0] != '*' && inet_pton(AF_INET, name, &address) != 1;
}

static time_t start_of(const struct renewal *renewal, enum stage stage)
{
	static const int part_left[] = {[STAGE_DUE] = 3, [STAGE_URGENT] = 12, [STAGE_LAST] = 90};

	if (stage == STAGE_FRESH || stage == STAGE_EXPIRED)
		return stage == STAGE_FRESH ? 0 : renewal->until;
	const time_t start = renewal->until - (renewal->until - renewal->from) / part_left[stage];
	return stage == STAGE_DUE && renewal->advised ? MIN(start, renewal->advised) : start;
}

static enum stage stage_at(const struct renewal *renewal, time_t now)
{
	enum stage stage = STAGE_EXPIRED;

	while (stage > STAGE_FRESH && now < start_of(renewal, stage))
		stage--;
	return stage;
}

time_t renewal_next_stage(const struct renewal *renewal, time_t now)
{
	const enum stage stage = stage_at(renewal, now);

	return stage == STAGE_EXPIRED ? 0 : start_of(renewal, stage + 1);
}

bool pause_lasts(const struct pause *pause, time_t now)
{
	return pause->last <= now && now < pause->until; /* the clock may have been wrong */
}

/* Rule 4. */
static bool is_paused(const struct planner *p, const struct pause *pause)
{
	return pause_lasts(pause, p->now) &&
	       (pause->cause == PAUSE_LIMIT || (pause->last > p->renewal->requested &&
						pause->last >= start_of(p->renewal, p->stage)));
}

static bool is_requested(const struct renewal *renewal, const struct host *host)
{
	return renewal->requested > 0 && host->pause.last <= renewal->requested;
}

static enum standing standing_of(const struct planner *p, const struct host *host)
{
	if (host->covered && p->stage != STAGE_EXPIRED)
		return NAME_KEPT;
	if (!renewal_can_order(host->name))
		return NAME_UNFIT;
	if (host->reach.leads == LEADS_ELSEWHERE && !is_requested(p->renewal, host))
		return NAME_AWAY;
	if (is_paused(p, &host->pause))
		return NAME_PAUSED;
	return host->reach.leads == LEADS_HERE &&
			       (!host->pause.cause || is_requested(p->renewal, host))
		       ? NAME_READY
		       : NAME_DOUBTFUL;
}

static bool any_name_is(const struct planner *p, enum standing standing)
{
	for (size_t i = 0; i < p->renewal->host_count; i++)
		if (standing_of(p, &p->renewal->host[i]) == standing)
			return true;
	return false;
}

/* Rule 6, for a paused name. */
static bool is_dead(const struct planner *p, const struct host *host, bool for_new_name)
{
	const bool away = host->reach.leads == LEADS_ELSEWHERE;

	if (host->reach.leads == LEADS_HERE || (host->pause.cause == PAUSE_LIMIT && !away))
		return false;
	return p->renewal->forced || p->now >= host->pause.first + DAY_S || (away && for_new_name);
}

static bool add(const struct planner *p, struct host *host)
{
	const bool fits = p->plan->count < p->names_max;

	if (fits)
		p->plan->host[p->plan->count++] = host;
	p->plan->too_many |= !fits;
	return fits;
}

/* Rule 5. */
static void add_kept(const struct planner *p)
{
	const bool for_new_name = any_name_is(p, NAME_READY);

	for (size_t i = 0; i < p->renewal->host_count; i++) {
		struct host *host = &p->renewal->host[i];
		const bool paused = is_paused(p, &host->pause);
		if (standing_of(p, host) != NAME_KEPT || (paused && is_dead(p, host, for_new_name)))
			continue;
		if ((paused || !renewal_can_order(host->name) || !add(p, host)) &&
		    p->stage < STAGE_LAST && (!p->plan->awaited || !paused))
			p->plan->awaited = host;
	}
}

/* Whether any was added. */
static bool add_all(const struct planner *p, enum standing standing)
{
	const size_t before = p->plan->count;

	for (size_t i = 0; i < p->renewal->host_count; i++)
		if (standing_of(p, &p->renewal->host[i]) == standing)
			add(p, &p->renewal->host[i]);
	return p->plan->count > before;
}

static size_t count_leading(const struct renewal_plan *plan, enum leads leads)
{
	size_t count = 0;

	for (size_t i = 0; i < plan->count; i++)
		count += plan->host[i]->reach.leads == leads;
	return count;
}

/* Sets the names and the rank. Returns whether that order is worth making. */
static bool compose(const struct planner *p)
{
	struct renewal_plan *plan = p->plan;
	const bool forced = p->renewal->forced, due = forced || p->stage != STAGE_FRESH;
	const bool urgent = p->stage == STAGE_URGENT || p->stage == STAGE_LAST;

	add_kept(p);
	const size_t kept = plan->count;
	const bool gains = add_all(p, NAME_READY);
	if (gains || (due && count_leading(plan, LEADS_HERE) > 0)) {
		plan->rank = forced   ? RANK_FORCED
			     : urgent ? RANK_URGENT
			     : gains  ? RANK_NEW_NAME
				      : RANK_DUE;
		return true;
	}
	const bool may_gain = add_all(p, NAME_DOUBTFUL);
	plan->rank = forced || urgent ? RANK_SPARE_URGENT
		     : due && kept    ? RANK_SPARE_DUE
				      : RANK_SPARE;
	for (size_t i = kept; i < plan->count; i++)
		if (is_requested(p->renewal, plan->host[i]))
			plan->rank = RANK_SPARE_URGENT;
	if (may_gain)
		return plan->count > 1 || !plan->host[0]->implied ||
		       plan->host[0]->reach.leads == LEADS_HERE;
	/* The check may be wrong, so the authority is asked before the certificate ends. */
	return due && kept > 0 && (forced || urgent || count_leading(plan, LEADS_UNKNOWN) > 0);
}

/* The step of a site that has nothing to order now. */
static void plan_wait(const struct planner *p)
{
	const struct renewal *renewal = p->renewal;
	const bool due = renewal->forced || p->stage != STAGE_FRESH;
	struct renewal_plan *plan = p->plan;
	time_t retry = 0;
	bool away = false;

	for (size_t i = 0; i < renewal->host_count; i++) {
		const struct host *host = &renewal->host[i];
		const enum standing standing = standing_of(p, host);
		const bool kept = standing == NAME_KEPT;
		if (kept ? !due : host->implied && host->reach.leads != LEADS_HERE)
			continue;
		if (host->reach.leads == LEADS_ELSEWHERE)
			away = true;
		else if (is_paused(p, &host->pause) && (!retry || host->pause.until < retry))
			retry = host->pause.until;
	}
	plan->step = retry		       ? STEP_RETRY
		     : away		       ? STEP_WAIT_FOR_DNS
		     : p->stage == STAGE_FRESH ? STEP_RENEW
					       : STEP_NONE;
	plan->at = plan->step == STEP_RENEW ? start_of(renewal, STAGE_DUE) : retry;
}

void renewal_plan(const struct renewal *renewal, size_t names_max, time_t now,
		  struct renewal_plan *plan)
{
	const struct planner p = {renewal, plan, names_max, now, stage_at(renewal, now)};

	*plan = (struct renewal_plan){.step = STEP_ORDER, .forced = renewal->forced};
	const bool wanted = compose(&p);
	const struct host *awaited = plan->awaited;
	if (!wanted && !renewal->forced && p.stage == STAGE_FRESH)
		plan->awaited = NULL;
	if (awaited && !is_paused(&p, &awaited->pause)) {
		plan->step = STEP_REPLACE;
		plan->replaced = awaited->name;
		plan->at = start_of(renewal, STAGE_LAST);
	} else if (!wanted) {
		plan_wait(&p);
	} else if (awaited || is_paused(&p, &renewal->pause)) {
		plan->step = STEP_RETRY;
		plan->at = awaited ? awaited->pause.until : renewal->pause.until;
	}
	for (size_t i = 0; plan->step == STEP_ORDER && i < renewal->host_count; i++)
		if (!renewal->host[i].checked)
			plan->step = STEP_CHECK;
}

void renewal_checked(struct renewal *renewal, struct host *host, const struct reach *reach,
		     time_t now)
{
	const struct reach before = host->reach;
	const bool moved = reach->addresses && reach->addresses != before.addresses;

	host->checked = now;
	/* A fault of the old server, or of a name server, is no reason to order. */
	if (reach->leads == LEADS_UNKNOWN && before.leads == LEADS_ELSEWHERE && !moved)
		return;
	host->reach = *reach;
	if (host->since && !moved && reach->leads == before.leads)
		return;
	host->since = now;
	if (reach->leads != LEADS_HERE)
		return;
	if (host->pause.cause == PAUSE_UNREACHED)
		host->pause = (struct pause){0};
	else if (host->pause.cause == PAUSE_REFUSED)
		host->pause.until =
			MIN(host->pause.until,
			    host->pause.last + MAX(NEW_ADDRESS_S, host->pause.length / 4));
	/* Names move together, and then take one order. */
	for (size_t i = 0; before.leads != LEADS_HERE && i < renewal->host_count; i++)
		if (renewal->host[i].reach.leads != LEADS_HERE && renewal->host[i].checked != now)
			renewal->host[i].checked = renewal->host[i].fetched = 0;
}

void renewal_issued(struct renewal *renewal, const struct renewal_plan *plan)
{
	renewal->pause = (struct pause){0};
	for (size_t i = 0; i < plan->count; i++)
		plan->host[i]->pause = (struct pause){0};
	/* The alarm of a lost wildcard stays. */
	for (size_t i = 0; i < renewal->host_count; i++)
		if (renewal->host[i].covered && !renewal_can_order(renewal->host[i].name))
			renewal->host[i].pause.cause = PAUSE_REFUSED;
}

static void begin_pause(struct pause *pause, const struct refusal *refusal, time_t least,
			time_t most, time_t now)
{
	pause->first = pause->cause ? pause->first : now;
	pause->cause = refusal->retry ? PAUSE_LIMIT : PAUSE_REFUSED;
	pause->last = now;
	if (!refusal->retry)
		pause->length = MAX(least, MIN(pause->length, most / 2) * 2);
	pause->until = refusal->retry ? refusal->retry : now + pause->length;
}

void pause_authority(struct pause *pause, const struct refusal *refusal, time_t now)
{
	begin_pause(pause, refusal, ORDER_PAUSE_S, PAUSE_MAX_S / 8, now);
}

static void pause_name(struct host *host, const struct refusal *refusal, time_t now)
{
	const bool here = host->reach.leads == LEADS_HERE;
	/* Else an owner who switches his DNS back and forth would end each pause. */
	const bool unreached = !here && !refusal->retry && host->pause.cause != PAUSE_REFUSED;

	begin_pause(&host->pause, refusal, NAME_PAUSE_S,
		    host->implied && !host->covered && !here ? IMPLIED_PAUSE_S : PAUSE_MAX_S, now);
	if (unreached)
		host->pause.cause = PAUSE_UNREACHED;
}

static bool is_in_domain(const char *name, const char *domain)
{
	const size_t length = strlen(name), tail = strlen(domain);

	return length >= tail && strcasecmp(name + length - tail, domain) == 0 &&
	       (length == tail || name[length - tail - 1] == '.');
}

void renewal_limit_domain(struct renewal *renewal, const struct refusal *refusal, time_t now)
{
	for (size_t i = 0; i < renewal->host_count; i++) {
		struct host *host = &renewal->host[i];
		if (!host->covered && renewal_can_order(host->name) &&
		    is_in_domain(host->name, refusal->name))
			pause_name(host, refusal, now);
	}
}

static bool is_unreached(const struct host *host, time_t now)
{
	return host->covered && host->reach.leads != LEADS_HERE &&
	       host->pause.cause != PAUSE_LIMIT && pause_lasts(&host->pause, now);
}

static void refuse_name(struct renewal *renewal, struct host *host, const struct refusal *refusal,
			time_t now)
{
	pause_name(host, refusal, now);
	if (host->reach.leads == LEADS_HERE)
		host->checked = host->fetched = 0; /* that may be an hour old */
	/* After a fault of the whole site, the first name to be tried must not go on alone. */
	for (size_t i = 0; is_unreached(host, now) && i < renewal->host_count; i++)
		if (is_unreached(&renewal->host[i], now))
			renewal->host[i].pause.until = host->pause.until;
}

void renewal_refused(struct renewal *renewal, const struct renewal_plan *plan,
		     const struct refusal *refusal, time_t now)
{
	/* If the order fails twice and nobody says why, the new aliases are suspected. */
	const bool suspects =
		refusal->scope == REFUSAL_ORDER && !refusal->retry && renewal->pause.cause;
	size_t paused = 0;

	for (size_t i = 0; i < plan->count; i++) {
		struct host *host = plan->host[i];
		if (refusal->scope == REFUSAL_DOMAIN ? is_in_domain(host->name, refusal->name)
		    : refusal->scope == REFUSAL_NAME
			    ? strcasecmp(host->name, refusal->name) == 0
			    : suspects && i > 0 && !host->covered && !host->implied) {
			refuse_name(renewal, host, refusal, now);
			paused++;
		}
	}
	if (paused == 0)
		begin_pause(&renewal->pause, refusal, ORDER_PAUSE_S, PAUSE_MAX_S, now);
}
