#include "services/operation/monitor/observe.h"

#include <string.h>
#include <sys/param.h>

#include "src/base/embedded.h"
#include "src/base/loop.h"
#include "src/worker/events.h"
#include "src/worker/metrics.h"

/* Of the nodes that see the same change, only the first records it. */
static bool is_first_witness(const struct view *before, const struct view *now)
{
	for (size_t i = 0; i < now->members; i++) {
		const struct control_member *member = &now->member[i];
		if (member->self)
			return true;
		if (view_is_up(member) && view_is_up(view_member(before, member->view.name)) &&
		    strcmp(member->view.role, "host") != 0)
			break;
	}
	return false;
}

static void observe_members(const struct view *before, const struct view *now)
{
	for (size_t i = 0; i < now->members; i++) {
		const struct control_member *member = &now->member[i];
		const struct control_member *old = view_member(before, member->view.name);
		if (!old || old->view.said.state == MEMBER_UNKNOWN ||
		    member->view.said.state == MEMBER_UNKNOWN ||
		    view_is_up(old) == view_is_up(member) || !is_first_witness(before, now))
			continue;
		event_record(EVENT_NODE, member->since_ms, "%s %s", member->view.name,
			     view_is_up(member)			      ? "is back"
			     : member->view.said.state == MEMBER_LEFT ? "has shut down"
								      : "is dead");
	}
}

/* The text of the service's first alarm of that kind, or NULL. */
static const char *find_alarm(const struct view_service *service, const char *kind)
{
	char other[STATE_ALARM_BYTES];

	for (size_t i = 0; i < service->alarms.count; i++)
		if (strcmp(view_alarm_kind(service->alarms.item[i].kind, other), kind) == 0)
			return service->alarms.item[i].text;
	return *service->alarm && strcmp(view_alarm_kind(service->alarm, other), kind) == 0
		       ? service->alarm
		       : NULL;
}

/* An event for each kind of alarm that `with` has, and `without` has not. */
static void record_kinds(const struct view_service *with, const struct view_service *without,
			 bool ended)
{
	char kind[STATE_ALARM_BYTES], previous[STATE_ALARM_BYTES] = "?";

	for (size_t i = 0; *with->alarm && i < MAX(with->alarms.count, 1); i++) {
		const struct view_alarm *item = with->alarms.count ? &with->alarms.item[i] : NULL;
		if (strcmp(view_alarm_kind(item ? item->kind : with->alarm, kind), previous) == 0)
			continue;
		memcpy(previous, kind, sizeof(kind));
		if (find_alarm(without, kind) || (item && find_alarm(with, kind) != item->text))
			continue;
		if (ended)
			event_record(EVENT_ALARM, 0, "%s: the alarm %s has ended", with->name,
				     kind);
		else if (i == 0 || !item)
			event_record(EVENT_ALARM, 0, "%s", with->alarm);
		else
			event_record(EVENT_ALARM, 0, "%s: %s", kind, item->text);
	}
}

static void observe_service(const struct view_service *old, const struct view_service *now)
{
	/* In the other states, `why` is about what comes next. */
	const bool explained = strcmp(now->state, "backoff") == 0 || view_has_failed(now);
	const bool is_done = strcmp(now->state, "ended") == 0; /* without an error */

	if (now->failures > 0 && old->failures == 0 && !is_done)
		event_record(EVENT_SERVICE, now->since_ms, "%s has ended%s%s", now->name,
			     explained ? ": " : ", and is restarted", explained ? now->why : "");
	record_kinds(old, now, true);
	record_kinds(now, old, false);
}

static void record_takeover(struct observed_address *address, uint64_t age_ms)
{
	const uint64_t at_ms = loop_now_ms() - age_ms;

	if (address->died_ms)
		event_record(EVENT_ADDRESS, age_ms,
			     "took over %s, %.1f s after %s was declared dead", address->name,
			     at_ms > address->died_ms ? (double)(at_ms - address->died_ms) / 1000
						      : 0.0,
			     address->holder);
	else if (address->holder[0])
		event_record(EVENT_ADDRESS, age_ms, "took over %s from %s", address->name,
			     address->holder);
	else
		event_record(EVENT_ADDRESS, age_ms, "serves %s", address->name);
	address->failovers += address->died_ms != 0;
	address->holder[0] = '\0';
	address->died_ms = 0;
}

static void observe_lease(struct observed_address *address, const struct control_lease *lease,
			  const struct view *now, bool first)
{
	const struct view_service *last = view_service(now, "serve", lease->name);

	if (strcmp(address->name, lease->name) != 0) {
		*address = (struct observed_address){0};
		memcpy(address->name, lease->name, NAME_BYTES);
	}
	if (lease->holder[0] && strcmp(lease->holder, now->node.name) != 0) {
		memcpy(address->holder, lease->holder, NAME_BYTES);
		address->died_ms = 0;
	}
	const struct control_member *holder = view_member(now, address->holder);
	if (holder && holder->view.said.state == MEMBER_DEAD)
		address->died_ms = loop_now_ms() - holder->since_ms;
	/* The database's address is up before its server, so its group counts. */
	last = last ? last : view_service(now, "database", lease->name);
	last = last ? last : view_service(now, "address", lease->name);
	const bool serves =
		lease->held && (address->serves || !last || strcmp(last->state, "ready") == 0);
	if (serves && !address->serves && !first)
		record_takeover(address, last ? last->since_ms : 0);
	address->serves = serves;
}

void observe(struct observer *observer, const struct view *before, const struct view *now)
{
	FILE *to = metrics_begin();

	for (size_t i = 0; i < now->leases; i++) {
		observe_lease(&observer->address[i], &now->lease[i], now, !before->whole);
		fprintf(to, "supervisor_failovers_total{address=\"%s\"} %u\n", now->lease[i].name,
			observer->address[i].failovers);
	}
	metrics_publish();
	if (!before->whole)
		return;
	if (now->node.boot_ms && !before->node.boot_ms)
		event_record(EVENT_NODE, now->node.up_ms - now->node.boot_ms,
			     "is ready, %.1f s after the start of release %s",
			     (double)now->node.boot_ms / 1000, supervisor_version);
	if (now->fence.drbd.linked != before->fence.drbd.linked)
		event_record(EVENT_NODE, 0,
			     now->fence.drbd.linked ? "has the same data as %s"
						    : "no longer replicates to %s",
			     now->fence.peer);
	observe_members(before, now);
	for (size_t i = 0; i < now->services; i++) {
		const struct view_service *old = view_service(before, now->service[i].name, NULL);
		observe_service(old ? old : &(struct view_service){.alarm = ""}, &now->service[i]);
	}
}
