#include "services/php/limits/usage.h"

#include <inttypes.h>

#include "src/worker/alarms.h"

#define BUSY_PCT   80 /* of the processor time that it may have */
#define USER_PCT   15 /* of its processor time; with more, it still gets work done */
#define CACHED_PCT 25 /* of its memory; with more, it only reads large files */

static bool has_grown(uint64_t before, uint64_t now)
{
	return now != before && now > 0;
}

/* It is slow because of its limit: between two readings it read again as much as that holds. */
static bool is_thrashing(const struct usage_sample *before, const struct usage_sample *now)
{
	return has_grown(before->memory_reclaims, now->memory_reclaims) &&
	       now->reread_bytes >= before->reread_bytes + now->memory_max_bytes;
}

/* Pressure statistics (PSI) would say this directly, but a kernel can be booted without them. */
static bool is_stalled(const struct usage_sample *before, const struct usage_sample *now)
{
	if (before->at_ms == 0 || now->cpu_us <= before->cpu_us || now->user_us < before->user_us)
		return false;
	const uint64_t user_pct =
		100 * (now->user_us - before->user_us) / (now->cpu_us - before->cpu_us);
	const bool is_full = has_grown(before->memory_reclaims, now->memory_reclaims) &&
			     now->cached_bytes < now->memory_max_bytes / 100 * CACHED_PCT;

	return is_full && user_pct < USER_PCT &&
	       has_grown(before->major_faults, now->major_faults) &&
	       now->reread_bytes > before->reread_bytes &&
	       !has_grown(before->out_of_memory, now->out_of_memory);
}

bool usage_is_stuck(const struct usage *usage)
{
	return usage->stalled_ms >= USAGE_STALL_MS;
}

bool usage_is_throttled(const struct usage *usage)
{
	return usage->last.at_ms < usage->throttled_until_ms;
}

/* A throttled site runs for a quarter of the time, so a quarter of the requests prolongs that. */
static void update_requests(struct usage *usage, const struct usage_sample *now)
{
	const struct usage_sample *before = &usage->last;
	const uint64_t passed_ms = now->at_ms - before->at_ms;
	const uint64_t many = usage_is_throttled(usage) ? USAGE_REQUESTS / 4 : USAGE_REQUESTS;

	if (before->at_ms == 0 || now->waited_ms < before->waited_ms + many * passed_ms)
		usage->many_requests_ms = 0;
	else
		usage->many_requests_ms += passed_ms;
	if (usage->many_requests_ms >= USAGE_BUSY_MS)
		usage->throttled_until_ms = now->at_ms + USAGE_THROTTLE_MS;
}

static void update_meters(struct usage *usage, const struct usage_sample *now)
{
	const struct usage_sample *before = &usage->last;

	for (int kind = 0; kind < METER_KINDS; kind++) {
		if (now->meters_max.most[kind] != before->meters_max.most[kind])
			usage->meters_until_ms[kind] = 0;
		if (has_grown(before->meters.refused[kind], now->meters.refused[kind]))
			usage->meters_until_ms[kind] = now->at_ms + USAGE_ALARM_MS;
	}
	if (has_grown(before->meters.lost_locks, now->meters.lost_locks))
		usage->lost_locks_until_ms = now->at_ms + USAGE_ALARM_MS;
}

static bool is_busy(const struct usage_sample *before, const struct usage_sample *now,
		    unsigned processors)
{
	const uint64_t all_pct = 100ULL * processors;
	const uint64_t most_pct =
		now->cpu_max_pct && now->cpu_max_pct < all_pct ? now->cpu_max_pct : all_pct;

	return before->at_ms != 0 && 100 * usage_cpu_pct(before, now) >= BUSY_PCT * most_pct;
}

uint64_t usage_cpu_pct(const struct usage_sample *last, const struct usage_sample *now)
{
	if (now->at_ms <= last->at_ms || now->cpu_us < last->cpu_us)
		return 0;
	return (now->cpu_us - last->cpu_us) / 10 / (now->at_ms - last->at_ms);
}

void usage_update(struct usage *usage, const struct usage_sample *now, unsigned processors)
{
	const struct usage_sample *before = &usage->last;

	/* The operator has changed the limit: the alarm was about the old one. */
	if (now->memory_max_bytes != before->memory_max_bytes)
		usage->memory_until_ms = 0;
	if (now->processes_max != before->processes_max)
		usage->processes_until_ms = 0;

	/* After a kill the time starts again. */
	if (usage_is_stuck(usage) || !is_stalled(before, now))
		usage->stalled_ms = 0;
	else
		usage->stalled_ms += now->at_ms - before->at_ms;
	if (has_grown(before->out_of_memory, now->out_of_memory) || is_thrashing(before, now) ||
	    usage_is_stuck(usage))
		usage->memory_until_ms = now->at_ms + USAGE_ALARM_MS;
	if (has_grown(before->refused_forks, now->refused_forks))
		usage->processes_until_ms = now->at_ms + USAGE_ALARM_MS;
	usage->busy_ms =
		is_busy(before, now, processors) ? usage->busy_ms + now->at_ms - before->at_ms : 0;
	update_requests(usage, now);
	update_meters(usage, now);
	usage->last = *now;
}

void usage_add_alarms(const struct usage *usage, const char *site)
{
	static const char *const metered[METER_KINDS] = {
		[METER_FILES] = "open files (key open-files)",
		[METER_LOCKS] = "byte-range locks (key open-files)",
		[METER_SOCKETS] = "sockets (key sockets)",
		[METER_UDP] = "UDP packets a second (key sockets)",
	};
	const struct usage_sample *now = &usage->last;

	if (now->at_ms < usage->memory_until_ms)
		alarm_add("site-limit/memory", site,
			  "%s ran out of its %" PRIu64 " MiB (key total-memory)", site,
			  now->memory_max_bytes >> 20);
	if (now->tmp_bytes)
		alarm_add("site-limit/tmp", site,
			  "%s has filled its /tmp of %" PRIu64
			  " MiB (a quarter of key total-memory)",
			  site, now->tmp_bytes >> 20);
	if (now->at_ms < usage->processes_until_ms)
		alarm_add("site-limit/processes", site,
			  "%s ran out of its %" PRIu64 " processes (key processes)", site,
			  now->processes_max);
	for (int kind = 0; kind < METER_KINDS; kind++)
		if (now->at_ms < usage->meters_until_ms[kind])
			alarm_add("site-limit/count", site, "%s ran out of its %" PRIu64 " %s",
				  site, now->meters_max.most[kind], metered[kind]);
	if (now->at_ms < usage->lost_locks_until_ms)
		alarm_add("site-limit/locks", site,
			  "%s lost file locks: its file server had forgotten them", site);
	if (usage_is_throttled(usage))
		alarm_add("site-limit/requests", site,
			  "%s keeps %d or more requests at its file server, and is throttled "
			  "beside other sites",
			  site, USAGE_REQUESTS);
	if (usage->busy_ms >= USAGE_BUSY_MS && now->cpu_max_pct)
		alarm_add("site-limit/cpu", site, "%s uses all its %u%% of a processor (key cpu)",
			  site, now->cpu_max_pct);
	else if (usage->busy_ms >= USAGE_BUSY_MS)
		alarm_add("site-limit/cpu", site, "%s keeps all processors busy (key cpu)", site);
}
