/* Worker `@pause MILLISECONDS`: does nothing for so long. */

#include "services/web/backends/feature.h"
#include "src/base/clock.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

int pause_worker(int argc, char **argv)
{
	int64_t ms;

	if (argc != 2 || !number_in(argv[1], 0, INT32_MAX, &ms))
		return worker_usage("expected MILLISECONDS");
	clock_sleep_ms((uint64_t)ms);
	return 0;
}
