/*
 * Counts a site's requests from its access log. Pure.
 *
 * lighttpd ends each line with a tab and "# STATUS MICROSECONDS FILE". It escapes the tabs that
 * clients send.
 */
#ifndef SUPERVISOR_SERVICES_ACCESS_LOG_TRAFFIC_H
#define SUPERVISOR_SERVICES_ACCESS_LOG_TRAFFIC_H

#include <stdint.h>
#include <stdio.h>
#include <time.h>

#define TRAFFIC_BUCKETS 8
#define TRAFFIC_MINUTES 30

struct traffic {
	uint64_t requests[5]; /* 1xx to 5xx */
	uint64_t pages, pages_us, pages_within[TRAFFIC_BUCKETS];
	time_t minute; /* of recent[0]; the others are earlier */
	struct {
		uint32_t requests, errors;
	} recent[TRAFFIC_MINUTES];
	/* Since the last page that was no error. */
	uint64_t errors;
	time_t first_error, last_error;
	time_t last_refusal; /* for too many requests */
};

/* Removes those ends from whole lines, and returns the new size. `traffic` may be NULL. */
size_t traffic_take(struct traffic *traffic, char *lines, size_t bytes, time_t now);
bool traffic_only_errors(const struct traffic *traffic, time_t now);
/* Metrics, and for the status page "# SITE MINUTE" with a pair of numbers for each minute. */
void traffic_print(const struct traffic *traffic, const char *site, FILE *to);

#endif
