#include "services/web/nginx/budget.h"

#include <sys/param.h>

#define KIB		       UINT64_C(1024)
#define REQUEST_BYTES	       (256 * KIB) /* its headers, the response's buffer, and gzip */
#define BROTLI_BYTES	       (768 * KIB)
#define CONNECTION_BYTES       (128 * KIB) /* TLS, and headers that never end */
#define REQUEST_CONNECTIONS    3    /* to the client and to lighttpd; two more on a cache miss */
#define WORKER_CONNECTIONS_MIN 2000 /* clients are not spread evenly over the workers */
#define WORKER_CONNECTIONS_MAX 6000

struct budget budget_for(uint64_t machine_bytes, uint64_t processors)
{
	const uint64_t connections = machine_bytes / 2 / CONNECTION_BYTES;
	const uint64_t fitting = MIN(processors, connections / WORKER_CONNECTIONS_MIN);
	const uint64_t workers = MAX(fitting, 1);
	const uint64_t each = MIN(connections / workers, WORKER_CONNECTIONS_MAX);
	const uint64_t connected = MIN(workers * each / REQUEST_CONNECTIONS, UINT16_MAX);
	const uint64_t requests = MIN(machine_bytes / 3 / REQUEST_BYTES, connected);

	return (struct budget){.workers = workers,
			       .connections = each,
			       .requests = requests,
			       .site_requests = requests / 2,
			       .busy = machine_bytes / 16 / BROTLI_BYTES,
			       .crowded = requests / 4 * 3,
			       .bytes = machine_bytes / 4 * 3};
}
