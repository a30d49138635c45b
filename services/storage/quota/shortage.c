#include "services/storage/quota/shortage.h"

#include <sys/param.h>

#define LOW_DIVISOR    10 /* as for the alarm `nearly-full` */
#define LOW_BYTES_MAX  (UINT64_C(20) << 30)
#define GROWTH_DIVISOR 8
#define GROWTH_MIN     (UINT64_C(4) << 20) /* for sessions and the like */
#define STEP_BITS      4

/* Each change of a limit is a write to both disks. */
static uint64_t in_steps(uint64_t bytes)
{
	unsigned shift = 0;

	while (bytes >> shift >> STEP_BITS)
		shift++;
	return bytes >> shift << shift;
}

struct shortage shortage_judge(struct shortage before, const struct disk *disk)
{
	const uint64_t threshold = MIN(disk->all_bytes / LOW_DIVISOR, LOW_BYTES_MAX);
	const uint64_t left = disk->free_bytes;

	if (disk->all_bytes == 0)
		return before;
	if (left >= 2 * threshold)
		return (struct shortage){0};
	const bool low = left < threshold + (before.low ? threshold / 4 : 0);
	const uint64_t growth =
		low ? left / GROWTH_DIVISOR : left - threshold + threshold / GROWTH_DIVISOR;
	return (struct shortage){low, in_steps(MAX(growth, GROWTH_MIN))};
}

void shortage_note(struct shortage shortage, const struct usage *usage, struct baseline *baseline)
{
	if (!shortage.low || !baseline->known)
		*baseline = (struct baseline){true, usage->bytes, usage->files};
}

static uint64_t stricter(uint64_t quota, uint64_t limit)
{
	return quota > 0 ? MIN(quota, limit) : limit;
}

struct usage shortage_limit(struct shortage shortage, struct usage usage,
			    const struct baseline *baseline)
{
	if (shortage.growth_bytes == 0 || !baseline->known)
		return usage;
	usage.bytes_limit = stricter(usage.bytes_limit, baseline->bytes + shortage.growth_bytes);
	usage.files_limit =
		stricter(usage.files_limit, baseline->files + limits_files(shortage.growth_bytes));
	return usage;
}

bool shortage_stops(struct shortage shortage, const struct usage *usage,
		    const struct baseline *baseline)
{
	const uint64_t nearly_all = shortage.growth_bytes / 10 * 9;

	return shortage.low && baseline->known &&
	       (usage->bytes >= baseline->bytes + nearly_all ||
		usage->files >= baseline->files + limits_files(nearly_all));
}
