#include "src/config/timers.h"

#define SECOND	 1000u
#define STALL_MS 3000u /* ordinary: a disk repairs an error, a SAN switches paths */
#define PROBE_MS 2000u /* until the tunnel has sent new probes, and judged them */
#define TENTH	 100u

/* DRBD has units of its own. */
static uint32_t whole(uint32_t ms, uint32_t unit)
{
	return (ms + unit - 1) / unit * unit;
}

static uint32_t longer_of(uint32_t a_ms, uint32_t b_ms)
{
	return a_ms > b_ms ? a_ms : b_ms;
}

static uint32_t shorter_of(uint32_t a_ms, uint32_t b_ms)
{
	return a_ms < b_ms ? a_ms : b_ms;
}

/* What a clock that is too slow makes of a time, and one that is too fast. */
static uint32_t longer(uint32_t ms)
{
	return ms + (ms * TIMERS_DRIFT_PERCENT + 99) / 100;
}

static uint32_t shorter(uint32_t ms)
{
	return ms - (ms * TIMERS_DRIFT_PERCENT + 99) / 100;
}

uint32_t timers_drbd_timeout(uint32_t lease_ms)
{
	return lease_ms;
}

void timers_derive(struct timers *t, const struct cluster *cluster, uint32_t watchdog_ms)
{
	uint32_t lease = cluster->timers.lease;

	*t = (struct timers){
		.lease = lease,
		.grant = lease,
		.hold = lease * 8 / 10,
		.renew = lease / 4,
		.retry = lease / 5,
		.courtesy = lease * 3 / 10,
		.fence_ask = lease / 5,
		.fence_courtesy = lease * 3 / 10,
		.fence_show = lease / 2,
		.fence_meet = 30 * lease,
		.fence_act = 3 * lease,
		.gossip_tick = 200,
		.gossip_dead = 850,
		.drbd_timeout = cluster->timers.drbd_timeout,
		.drbd_ping_int = whole(cluster->timers.drbd_timeout, SECOND),
		.drbd_ping_timeout = whole(lease / 2, TENTH),
		.watchdog = watchdog_ms,
		.watchdog_feed = watchdog_ms / 3,
		.disk_silent = lease,
		.disk_patience = longer_of(STALL_MS, 3 * lease) + lease / 10,
		.stop = lease / 5,
		.failback_min = 3 * lease,
	};
	t->fence_silence = t->hold > t->gossip_dead ? t->hold : t->gossip_dead;
	/* The peer may notice the lost link one ping later. */
	t->fence_reach = t->drbd_ping_int + t->fence_courtesy + PROBE_MS;
	t->drbd_connect_int = t->drbd_ping_int;
	t->pause = shorter_of(t->drbd_ping_timeout, t->fence_silence - t->gossip_tick) * 8 / 10;
	/* The sick node itself notices before that. */
	if (t->drbd_timeout)
		t->drbd_ko_count = (t->disk_patience + lease / 2) / t->drbd_timeout + 1;
	t->drbd_lost = t->drbd_timeout + t->drbd_ping_timeout;
	t->drbd_idle = t->drbd_ping_int + t->drbd_ping_timeout;
	if (cluster->strict_reads && watchdog_ms)
		t->wait = longer(t->drbd_idle + t->stop + t->watchdog_feed + t->watchdog);
}

size_t timers_rules(const struct timers *t, struct timers_rule *rule)
{
	const struct timers_rule rules[] = {
		{"a holder has let go before a voter may grant the lease to another, whatever "
		 "their clocks do",
		 "hold + 5%", "grant - 5%", longer(t->hold), shorter(t->grant), true, false},
		{"two lost questions in a row cost no lease", "3 * renew", "hold", 3 * t->renew,
		 t->hold, false, false},
		{"the node that is not preferred waits, but not for another lease",
		 "courtesy + retry", "grant", t->courtesy + t->retry, t->grant, true, false},
		{"a stall that costs no lease gets no data node cut off by its peer", "hold",
		 "silence", t->hold, t->fence_silence, false, false},
		{"a write that a stalled peer does not take costs no link before the lease", "hold",
		 "drbd-timeout + ping-timeout", t->hold, t->drbd_lost, true, false},
		{"a lost replication link is noticed while the addresses move",
		 "drbd-timeout + ping-timeout", "2 * lease", t->drbd_lost, 2 * t->lease, false,
		 false},
		{"DRBD wants its timeout no longer than the time between two pings", "drbd-timeout",
		 "ping-int", t->drbd_timeout, t->drbd_ping_int, false, false},
		{"whose disk hangs gives way before its peer gives up the link", "disk-patience",
		 "ko", t->disk_patience, t->drbd_ko_count * t->drbd_timeout, true, false},
		{"one late feeding resets no machine", "2 * feed", "watchdog", 2 * t->watchdog_feed,
		 t->watchdog, true, false},
	};
	size_t count = sizeof(rules) / sizeof(rules[0]) - (t->watchdog == 0);

	for (size_t i = 0; i < count; i++) {
		rule[i] = rules[i];
		rule[i].holds = rules[i].left_ms + rules[i].strict <= rules[i].right_ms;
	}
	return count;
}

size_t timers_values(const struct timers *t, struct timers_value *value)
{
	const struct timers_value values[] = {
		{"lease", "the one knob, in cluster.conf", t->lease},
		{"grant", "a lease lasts so long for the voters", t->grant},
		{"hold", "and for its holder, from when it asked", t->hold},
		{"renew", "a holder asks again", t->renew},
		{"retry", "others ask again", t->retry},
		{"courtesy", "others let the preferred node ask first", t->courtesy},
		{"fence-ask", "a data node without its peer asks the voters again", t->fence_ask},
		{"fence-courtesy", "the data node of the higher number lets the other ask first",
		 t->fence_courtesy},
		{"fence-show", "data nodes tell each other their state", t->fence_show},
		{"fence-meet",
		 "after everybody was off, the last to write waits so long for the other one",
		 t->fence_meet},
		{"fence-act", "a winner that cannot cut the link gives its votes back",
		 t->fence_act},
		{"fence-reach",
		 "a data node asks so much later for each quarter of its clients that it misses",
		 t->fence_reach},
		{"gossip", "heartbeats", t->gossip_tick},
		{"dead", "silence that makes a member dead, at least", t->gossip_dead},
		{"silence", "after it a data node cuts its peer off, and campaigns",
		 t->fence_silence},
		{"drbd-timeout", "an unanswered write", t->drbd_timeout},
		{"ko", "a write that the peer's disk does not take: the link is given up",
		 t->drbd_ko_count * t->drbd_timeout},
		{"disk-patience",
		 "the longest time in which a data node's disk may do nothing; then it gives way",
		 t->disk_patience},
		{"pause",
		 "a data node may stand still for so long, unannounced (live migration, snapshot)",
		 t->pause},
		{"ping-int", "DRBD's ping on an idle link", t->drbd_ping_int},
		{"ping-timeout", "the answer to it; later, and the link is lost",
		 t->drbd_ping_timeout},
		{"connect-int", "DRBD's tries to connect", t->drbd_connect_int},
		{"stop", "a service address is down once it may not be held any more", t->stop},
		{"failback", "shortest that may be set", t->failback_min},
		{"watchdog", "silence after which the hardware resets a data node", t->watchdog},
		{"feed", "the watchdog is fed", t->watchdog_feed},
		{"wait", "strict-reads: a survivor waits for its peer's watchdog", t->wait},
	};
	size_t count = 0;

	for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
		if (values[i].ms)
			value[count++] = values[i];
	return count;
}
