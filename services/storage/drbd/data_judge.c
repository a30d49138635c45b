#include "services/storage/drbd/data_judge.h"

#include <stdio.h>
#include <string.h>

/* So much free space is short, in percent of the whole; unless it is `enough`, as on a large disk.
 */
struct limit {
	unsigned percent;
	uint64_t enough;
};

static const struct limit full = {1, UINT64_C(1) << 30}, nearly_full = {10, UINT64_C(20) << 30};

bool data_health_read_drbd(const char *line, struct data_view *view)
{
	const char *disks = strncmp(line, " 0: cs:", 7) == 0 ? strstr(line, " ds:") : NULL;

	return disks &&
	       sscanf(disks, " ds:%23[A-Za-z]/%23[A-Za-z]", view->disk, view->peer_disk) == 2;
}

bool data_health_read_mount(const char *line, const char *directory, struct data_view *view)
{
	char where[256], options[8];

	if (sscanf(line, "%*s %255s %*s %7[^, \n]", where, options) != 2 ||
	    strcmp(where, directory) != 0)
		return false;
	view->read_only = strcmp(options, "ro") == 0;
	return true;
}

/* A detached disk is "Failed" for a moment, then "Diskless". */
static bool is_detached(const char *disk)
{
	return strcmp(disk, "Diskless") == 0 || strcmp(disk, "Failed") == 0;
}

/* Nobody can tell: the two are not connected, or DRBD has put the device away. */
static bool is_unseen(const char *disk)
{
	return disk[0] == '\0' || strcmp(disk, "DUnknown") == 0 || strcmp(disk, "Outdated") == 0;
}

/* `was`: a fifth more is needed to be well again. */
static bool is_short(const struct data_view *view, const struct limit *limit, bool was)
{
	const uint64_t bytes = view->all_bytes / 100 * limit->percent;
	const uint64_t least = bytes < limit->enough ? bytes : limit->enough;

	return view->free_bytes < (was ? least + least / 5 : least);
}

enum data_trouble data_health_judge(const struct data_view *view, enum data_trouble before)
{
	const bool was_short = before == DATA_FULL || before == DATA_NEARLY_FULL;

	if (view->read_only)
		return DATA_READ_ONLY;
	/* Whose disk gave errors leaves the pair: it is no better for that. */
	if (is_detached(view->disk) || (before == DATA_DETACHED && view->disk[0] == '\0'))
		return DATA_DETACHED;
	if (is_detached(view->peer_disk) ||
	    (before == DATA_PEER_DETACHED && is_unseen(view->peer_disk)))
		return DATA_PEER_DETACHED;
	if (view->all_bytes == 0)
		return was_short ? before : DATA_WELL;
	if (is_short(view, &full, before == DATA_FULL))
		return DATA_FULL;
	if (is_short(view, &nearly_full, was_short))
		return DATA_NEARLY_FULL;
	return view->can_grow ? DATA_NOT_GROWN : DATA_WELL;
}

bool data_health_is_better_elsewhere(enum data_trouble trouble)
{
	return trouble == DATA_READ_ONLY || trouble == DATA_DETACHED;
}

const char *data_health_text(enum data_trouble trouble, const struct data_view *view,
			     const char *directory, const char *peer,
			     char text[DATA_HEALTH_TEXT_BYTES])
{
	const unsigned left = (unsigned)(view->free_bytes >> 20),
		       all = (unsigned)(view->all_bytes >> 20);

	text[0] = '\0';
	switch (trouble) {
	case DATA_WELL:
		break;
	case DATA_READ_ONLY:
		snprintf(text, DATA_HEALTH_TEXT_BYTES,
			 "read-only: %s met an error and takes no changes here: restart this node",
			 directory);
		break;
	case DATA_DETACHED:
		snprintf(text, DATA_HEALTH_TEXT_BYTES,
			 "disk: it gave errors and is not used. Replace it, and "
			 "restart this node");
		break;
	case DATA_PEER_DETACHED:
		snprintf(text, DATA_HEALTH_TEXT_BYTES,
			 "only-copy: the disk of %s is not used any more. Replace it there", peer);
		break;
	case DATA_NOT_GROWN:
		snprintf(text, DATA_HEALTH_TEXT_BYTES,
			 "not-grown: its disk has unused space. Reboot it, then see `supervisor "
			 "log data-partition`");
		break;
	case DATA_FULL:
	case DATA_NEARLY_FULL:
		snprintf(text, DATA_HEALTH_TEXT_BYTES, "%s: %s has %u of %u MiB left",
			 trouble == DATA_FULL ? "full" : "nearly-full", directory, left, all);
		break;
	}
	return text;
}
