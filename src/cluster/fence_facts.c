/* What another process has said of DRBD here. */
#include <stddef.h>

#include "src/cluster/fence.h"

bool fence_facts_valid(const struct fence_facts *facts)
{
	const uint8_t *byte = (const uint8_t *)facts;

	/* A bool that is neither 0 nor 1 must not be read as one. */
	for (size_t i = 0; i < offsetof(struct fence_facts, order); i++)
		if (byte[i] > 1)
			return false;
	return facts->unreached <= FENCE_UNREACHED_ALL && facts->serial != 0;
}
