/*
 * Whether the disk below DRBD still answers. A disk that hangs gives no error, and no event: its
 * requests wait, and none is done. The kernel counts both (Documentation/block/stat.rst), so the
 * disk itself is never asked: whoever asks would hang as well.
 */
#ifndef SUPERVISOR_SERVICES_DRBD_FENCE_DISK_H
#define SUPERVISOR_SERVICES_DRBD_FENCE_DISK_H

#include <stddef.h>
#include <stdint.h>

/* How often to look: a silence counts from the first look in which the disk has done nothing, so
 * also while nobody asks it for anything; and when it has done nothing for a second: its node gives
 * way soon, and an end of the silence has to be known before. */
#define DISK_LOOK_MS   100
#define DISK_SILENT_MS 20
#define DISK_ANSWERS   10
/* What each request takes is looked at over so long. More than DISK_SLOW_MS on the average is told,
 * until it is less than half of that. */
#define DISK_PACE_MS 10000
#define DISK_SLOW_MS 300
/* A disk crawls that is busy for DISK_CRAWL_BUSY percent of the time, and does no more than
 * DISK_CRAWL_DONE requests, in each of at least DISK_CRAWLS turns of DISK_CRAWL_MS. Even such a one
 * rests between an answer and the next request. A stall in which it does nothing is no such turn:
 * that is a silence, and may pass. */
#define DISK_CRAWL_BUSY 75
#define DISK_CRAWL_MS	500
#define DISK_CRAWL_DONE 4
#define DISK_CRAWLS	4

struct disk_counts {
	uint64_t done;	    /* requests */
	uint64_t waiting;   /* likewise, now */
	uint64_t active_ms; /* in which there was one */
	uint64_t taken_ms;  /* by all that were done, together */
};

struct disk_silence {
	struct disk_counts last;
	bool known; /* `last` is */
	uint64_t looked_ms;
	uint32_t silent_ms; /* for so long at least requests have waited, and none was done */
	unsigned looks;	    /* … and in so many since, it did something */
	uint64_t all;	    /* counts.done, when all is done that waited in the silence */
};

/* A disk that answers, but slowly: both nodes' writers wait for it. */
struct disk_pace {
	struct disk_counts since; /* at since_ms */
	uint64_t since_ms;	  /* 0: never */
	uint32_t slow_ms;	  /* on the average; 0: it is not slow */
};

struct disk_crawl {
	struct disk_counts since; /* at since_ms */
	uint64_t since_ms;	  /* the beginning of this turn; 0: none has begun */
	unsigned turns;		  /* in a row */
	uint64_t late_ms;	  /* in this turn, the looks together; the caller adds to it */
	uint32_t patience_ms;	  /* set by the caller: the turns last at least so long */
};

/* What a file `stat` of a block device says. */
bool disk_counts_read(struct disk_counts *counts, const char *text);
/* Takes in what was counted at now_ms. What was silent for limit_ms has ended that when it has done
 * as much as waited then, or something in each of DISK_ANSWERS looks: one request now and then is
 * no disk that works. */
void disk_silence_look(struct disk_silence *silence, const struct disk_counts *counts,
		       uint64_t now_ms, uint32_t limit_ms);
/* When to look again; also when a silence that goes on reaches limit_ms. */
uint64_t disk_silence_next_ms(const struct disk_silence *silence, uint32_t limit_ms);

void disk_pace_look(struct disk_pace *pace, const struct disk_counts *counts, uint64_t now_ms);

/* Whether it crawls. A machine that waits for its processor takes the disk's responses late too, so
 * late_ms does not count as the disk's time. */
bool disk_crawl_look(struct disk_crawl *crawl, const struct disk_counts *counts, uint64_t now_ms);

#endif
