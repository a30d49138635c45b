/*
 * What clients may make nginx hold, by the memory of the machine. Pure.
 *
 * nginx can only count requests and connections. Each is therefore charged with its worst case.
 */
#ifndef SUPERVISOR_SERVICES_NGINX_BUDGET_H
#define SUPERVISOR_SERVICES_NGINX_BUDGET_H

#include <stdint.h>

struct budget {
	uint64_t workers, connections; /* of each worker, including those to lighttpd */
	uint64_t requests, site_requests;
	uint64_t busy;	  /* from so many open requests on, a new one gets no Brotli */
	uint64_t crowded; /* from so many on, each site gets only a few more */
	uint64_t bytes;	  /* the last resort: beyond it, the kernel ends nginx */
};

struct budget budget_for(uint64_t machine_bytes, uint64_t processors);

#endif
