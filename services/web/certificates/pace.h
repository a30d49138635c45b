/*
 * Keeps orders below Let's Encrypt's limit of 300 in three hours: 100 at once, and then one a minute.
 * A spare order is one that may well fail. It leaves the last 20 of those 100 to the others.
 * The count is the time of a file in the store, so it survives a restart and a takeover.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_PACE_H
#define SUPERVISOR_SERVICES_CERTIFICATES_PACE_H

#include <time.h>

/* When the next order may be made; 0: now. */
time_t pace_next(const char *store, time_t now, bool spare);
void pace_count(const char *store, time_t now);

#endif
