/*
 * Who may still write when the disk runs low. Pure.
 *
 * 1. The disk is low with less than a tenth free, at most 20 GiB. That ends a quarter above.
 * 2. While it is low, each site may grow by an eighth of what is free, counted from the time before.
 *    As the free space shrinks, the sites that have grown most reach that limit first. However many
 *    sites grow, some space stays free for the others.
 * 3. Below twice the threshold, a site may take only what leads to rule 2. The kernel enforces
 *    this, so a fast writer cannot fill the disk between two readings.
 */
#ifndef SUPERVISOR_SERVICES_QUOTA_SHORTAGE_H
#define SUPERVISOR_SERVICES_QUOTA_SHORTAGE_H

#include "services/storage/quota/limits.h"

struct disk {
	uint64_t free_bytes, all_bytes; /* both 0: not known */
};

/* All zero at first. */
struct shortage {
	bool low;
	uint64_t growth_bytes; /* that each site may have; 0: any. It changes in steps */
};

/* Where a site's growth is counted from. All zero at first. */
struct baseline {
	bool known;
	uint64_t bytes, files;
};

struct shortage shortage_judge(struct shortage before, const struct disk *disk);
/* After each reading of a site's usage. */
void shortage_note(struct shortage shortage, const struct usage *usage, struct baseline *baseline);
/* `usage` has the limits of the site's quota. Returns it with those that apply now. */
struct usage shortage_limit(struct shortage shortage, struct usage usage,
			    const struct baseline *baseline);
/* Whether the site has used up its growth, or nearly so. */
bool shortage_stops(struct shortage shortage, const struct usage *usage,
		    const struct baseline *baseline);

#endif
