#include "services/storage/drbd/fence_disk.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#define LONG_MS	   1000
#define IDLE_LOOKS 12 /* at an idle disk, in the time of the limit */

bool disk_counts_read(struct disk_counts *counts, const char *text)
{
	/* Of reads, writes and discards: how many were done is the first of each. A flush is part of
	 * a write, and counted there. */
	uint64_t reads, writes, discards = 0;
	const int found = sscanf(text,
				 "%" SCNu64 " %*u %*u %*u %" SCNu64 " %*u %*u %*u %" SCNu64
				 " %" SCNu64 " %" SCNu64 " %" SCNu64,
				 &reads, &writes, &counts->waiting, &counts->active_ms,
				 &counts->taken_ms, &discards);

	counts->done = reads + writes + discards;
	return found >= 4;
}

void disk_silence_look(struct disk_silence *silence, const struct disk_counts *counts,
		       uint64_t now_ms, uint32_t limit_ms)
{
	const struct disk_counts *last = &silence->last;
	const bool does = silence->known && counts->done != last->done;

	silence->looks = does ? silence->looks + 1 : 0;
	if (!does)
		silence->all = counts->done + counts->waiting;
	if (!silence->known || counts->waiting == 0 ||
	    (does && (silence->silent_ms < limit_ms || counts->done >= silence->all ||
		      silence->looks >= DISK_ANSWERS)))
		silence->silent_ms = 0;
	else if (last->waiting == 0) /* it began in between */
		silence->silent_ms = (uint32_t)(counts->active_ms - last->active_ms);
	else
		silence->silent_ms += (uint32_t)(now_ms - silence->looked_ms);
	silence->known = true;
	silence->last = *counts;
	silence->looked_ms = now_ms;
}

static uint32_t interval_ms(const struct disk_silence *silence, uint32_t limit_ms)
{
	if (silence->looks > 0)
		return DISK_LOOK_MS;
	if (silence->last.waiting == 0)
		return MAX(DISK_LOOK_MS, MIN(limit_ms / IDLE_LOOKS, DISK_CRAWL_MS));
	return silence->silent_ms >= LONG_MS ? DISK_SILENT_MS : DISK_LOOK_MS;
}

uint64_t disk_silence_next_ms(const struct disk_silence *silence, uint32_t limit_ms)
{
	const uint32_t most_ms = interval_ms(silence, limit_ms);
	const uint32_t left_ms =
		limit_ms > silence->silent_ms ? limit_ms - silence->silent_ms : most_ms;

	return silence->looked_ms + (left_ms < most_ms ? left_ms : most_ms);
}

void disk_pace_look(struct disk_pace *pace, const struct disk_counts *counts, uint64_t now_ms)
{
	const uint64_t done = counts->done - pace->since.done;
	const uint64_t taken_ms = counts->taken_ms - pace->since.taken_ms;

	if (pace->since_ms != 0 && now_ms - pace->since_ms < DISK_PACE_MS)
		return;
	const uint32_t limit_ms = pace->slow_ms ? DISK_SLOW_MS / 2 : DISK_SLOW_MS;
	const bool slow = pace->since_ms != 0 && done != 0 && taken_ms / done >= limit_ms;
	pace->slow_ms = slow ? (uint32_t)(taken_ms / done) : 0;
	pace->since = *counts;
	pace->since_ms = now_ms;
}

bool disk_crawl_look(struct disk_crawl *crawl, const struct disk_counts *counts, uint64_t now_ms)
{
	const uint64_t done = counts->done - crawl->since.done;
	const unsigned enough = MAX(DISK_CRAWLS, crawl->patience_ms / DISK_CRAWL_MS);

	/* A turn ends early in which enough was done: the next one begins when the disk falls sick. */
	if (crawl->since_ms != 0 && now_ms - crawl->since_ms < DISK_CRAWL_MS &&
	    done <= DISK_CRAWL_DONE)
		return crawl->turns >= enough;
	const uint64_t active_ms = (uint32_t)(counts->active_ms - crawl->since.active_ms);
	const bool busy = 100 * (active_ms - MIN(active_ms, crawl->late_ms)) >=
			  DISK_CRAWL_BUSY * (now_ms - crawl->since_ms);
	if (crawl->since_ms == 0 || !busy || done > DISK_CRAWL_DONE)
		crawl->turns = 0;
	else if (done > 0)
		crawl->turns++;
	crawl->since = *counts;
	crawl->since_ms = now_ms;
	crawl->late_ms = 0;
	return crawl->turns >= enough;
}
