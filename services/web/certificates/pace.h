/*
 * Keeps orders below Let's Encrypt's limit of 300 in three hours: 100 at once, and then one a minute.
 * The last 20 of those 100 are for renewals, so names without DNS cannot let a certificate expire.
 * The count is the time of a file in the store, so it survives a restart and a takeover.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_PACE_H
#define SUPERVISOR_SERVICES_CERTIFICATES_PACE_H

#include <stdbool.h>
#include <time.h>

/* Seconds until the next order may be made. */
time_t pace_wait_s(const char *store, time_t now, bool is_renewal);
void pace_count(const char *store, time_t now);

#endif
