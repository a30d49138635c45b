#include "src/site/carry.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"

const struct cluster_share *site_unchanged_in(const struct cluster *cluster,
					      const struct cluster_share *site)
{
	const struct cluster_share *same = cluster_find_share(cluster, site->name);

	return same && same->digest == site->digest ? same : NULL;
}

void sites_carry(const struct cluster *before, const struct cluster *after, void *array,
		 size_t element_bytes)
{
	char *copy = allocated(malloc(before->share_count * element_bytes + 1));
	memcpy(copy, array, before->share_count * element_bytes);
	memset(array, 0, after->share_count * element_bytes);
	for (size_t i = 0; i < after->share_count; i++) {
		const struct cluster_share *old = site_unchanged_in(before, &after->share[i]);
		if (old)
			memcpy((char *)array + i * element_bytes,
			       copy + (size_t)(old - before->share) * element_bytes, element_bytes);
	}
	free(copy);
}
