/* Worker `@pause MILLISECONDS`: does nothing for so long. */
#include <stdlib.h>

#include "services/web/backends/feature.h"
#include "src/base/clock.h"
#include "src/worker/worker.h"

int pause_worker(int argc, char **argv)
{
	char *end = NULL;
	long ms = argc == 2 ? strtol(argv[1], &end, 10) : -1;

	if (ms < 0 || *end != '\0')
		return worker_usage("expected MILLISECONDS");
	clock_sleep_ms((uint64_t)ms);
	return 0;
}
