/* Workers keep their state by a site's place in the cluster file, and a reload changes the places. */
#ifndef SUPERVISOR_SITE_CARRY_H
#define SUPERVISOR_SITE_CARRY_H

#include "src/site/site.h"

/* The same site in another cluster file. NULL: it is missing there, or its section differs. */
const struct cluster_share *site_unchanged_in(const struct cluster *cluster,
					      const struct cluster_share *site);

/*
 * `array` has CLUSTER_SHARES_MAX elements. Moves each to its site's new place. The element of a new
 * or changed site becomes zero. A lack of memory ends the process.
 */
void sites_carry(const struct cluster *before, const struct cluster *after, void *array,
		 size_t element_bytes);
#define SITES_CARRY(before, after, array) sites_carry(before, after, array, sizeof(*(array)))

#endif
