/*
 * Whether the machine has memory enough, told to whoever can give it more.
 *
 *   supervisor worker memory FILE
 *
 * FILE is /proc/meminfo. Long before the kernel has to kill anybody, it forgets files and what it
 * knows of them, and a php node asks its file server for all of that again: pages take several
 * times as long, and nothing else says why.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "services/node/node/feature.h"
#include "src/base/log.h"
#include "src/kernel/meminfo.h"
#include "src/worker/worker.h"

#define LOOK_MS 5000
#define SHORT	3  /* so many times: a page may take much for a moment */
#define LITTLE	12 /* a part of so many of the whole is too little … */
#define ENOUGH	8  /* … and one of so many is enough again */

static void tell(uint64_t all, uint64_t available)
{
	char text[160];

	snprintf(text, sizeof(text),
		 "memory: only %" PRIu64 " of %" PRIu64
		 " MiB are available: the machine is slow, and "
		 "needs more",
		 available >> 20, all >> 20);
	worker_alarm(text, false);
}

int memory_worker(int argc, char **argv)
{
	uint64_t all = 0, available = 0;

	if (argc != 2)
		return worker_usage("expected the path of meminfo");
	for (unsigned times = 0;; poll(NULL, 0, LOOK_MS)) {
		if (!meminfo_read(argv[1], &all, &available))
			fatal("read %s", argv[1]);
		if (available < all / LITTLE && ++times == SHORT)
			tell(all, available);
		if (available < all / ENOUGH)
			continue;
		if (times >= SHORT)
			worker_alarm("", false);
		times = 0;
	}
}
