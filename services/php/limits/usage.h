/* Decides from the kernel's counters which limits a site has reached. Pure. */
#ifndef SUPERVISOR_SERVICES_LIMITS_USAGE_H
#define SUPERVISOR_SERVICES_LIMITS_USAGE_H

#include <stddef.h>
#include <stdint.h>

#include "services/php/limits/meters.h"

#define USAGE_ALARM_MS	  600000 /* an alarm lasts so long after the last error of the site */
#define USAGE_BUSY_MS	  30000	 /* a site that computes for less time raises no alarm */
#define USAGE_STALL_MS	  10000 /* a site that only reloads its code for so long is out of memory */
#define USAGE_REQUESTS	  16	/* at once. A file server gives a node about 30 slots */
#define USAGE_THROTTLE_MS 30000

/* One reading. A limit of 0 is none. Counts are totals, and start again with a new cgroup. */
struct usage_sample {
	uint64_t at_ms;
	uint64_t memory_max_bytes;
	uint64_t out_of_memory;	  /* count: the limit was reached and nothing could be freed */
	uint64_t memory_reclaims; /* count: the limit was reached */
	uint64_t reread_bytes; /* count: of files that were dropped from memory, and read again */
	uint64_t cached_bytes; /* of files: what the kernel can free without a kill */
	uint64_t major_faults; /* count: a page of a program or a mapped file had to be read */
	uint64_t processes;    /* of the service that has most */
	uint64_t processes_max, refused_forks;
	uint64_t tmp_bytes;	  /* size of a /tmp that is full; 0: none is */
	uint64_t cpu_us, user_us; /* counts; the second is the part outside the kernel */
	unsigned cpu_max_pct;	  /* of one processor */
	struct meter_limits meters_max;
	struct meter_counts meters;
	uint64_t waited_ms; /* count: the time of all its requests to the file server */
};

/* The history of one site. All zero: it is new. */
struct usage {
	struct usage_sample last;
	uint64_t memory_until_ms, processes_until_ms; /* the alarm lasts until then */
	uint64_t meters_until_ms[METER_KINDS], lost_locks_until_ms;
	uint64_t many_requests_ms; /* USAGE_REQUESTS or more for so long */
	uint64_t throttled_until_ms;
	uint64_t busy_ms;    /* at its processor limit for so long */
	uint64_t stalled_ms; /* only reloading its code for so long */
};

/* Of one processor, between two readings. */
uint64_t usage_cpu_pct(const struct usage_sample *last, const struct usage_sample *now);
void usage_update(struct usage *usage, const struct usage_sample *now, unsigned processors);
/*
 * Whether one of its services must be killed now. The kernel kills only when no page of a file is
 * left to drop. Before that, a site can spend minutes dropping PHP's code and reading it again.
 */
bool usage_is_stuck(const struct usage *usage);
/* Whether it must leave the file server to its neighbours for a part of the time (throttle.h). */
bool usage_is_throttled(const struct usage *usage);
/* One alarm for each limit that the site is at, with the key that changes it. */
void usage_add_alarms(const struct usage *usage, const char *site);

#endif
