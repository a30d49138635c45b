#include "services/storage/drbd/proc.h"

#include <string.h>

bool drbd_proc_is_running(const char *drbd)
{
	const char *device = strstr(drbd, "\n 0: cs:");
	const char *end = device ? strchr(device + 1, '\n') : NULL;

	if (!end)
		return false;
	/* The last word of that line begins with r (running) or s (suspended). */
	const char *space = memrchr(device, ' ', (size_t)(end - device));
	return space && space[1] == 'r';
}

bool drbd_proc_is_idle(const char *drbd)
{
	/* Open requests: at the local disk, at the peer, from the peer, from the filesystem. */
	static const char *const counters[] = {" lo:0 ", " pe:0 ", " ua:0 ", " ap:0 "};

	for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
		if (!strstr(drbd, counters[i]))
			return false;
	return drbd_proc_is_running(drbd);
}
