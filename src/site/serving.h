/*
 * Which service addresses' shares this node serves, for its other services. Sites can write the
 * file .served-by of a share, so only pages and people go by that.
 *
 * RUN/cluster/serving@ADDRESS is locked by nfsd@ADDRESS while it serves: however that ends, so does
 * the lock. The file says since when.
 */
#ifndef SUPERVISOR_SITE_SERVING_H
#define SUPERVISOR_SITE_SERVING_H

#include <stdint.h>

#define SERVING_THREADS 8 /* of each server, at least */

/* From now until the calling process ends. A failure is said. */
void serving_begin(const char *address);
/* Whether it is served here; *since_ms: from then on, by loop_now_ms(). It may be NULL. */
bool serving_is(const char *address, uint64_t *since_ms);

#endif
