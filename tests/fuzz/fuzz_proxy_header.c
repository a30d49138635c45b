/* The header of the PROXY protocol: it ends within its bytes, and no shorter part of it passes. */
#include <stdint.h>
#include <stdlib.h>

#include "services/node/balancer/header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct in6_addr address = {0};
	uint16_t port = 0;
	const size_t length = proxy_header_parse(data, size, &address, &port);

	if (length > size || (length == 0 && (port || !IN6_IS_ADDR_UNSPECIFIED(&address))) ||
	    (length > 0 && proxy_header_parse(data, length - 1, &address, &port) != 0))
		abort();
	return 0;
}
