/*
 * The connections of one hour, counted by site and destination. A lack of memory ends the process.
 *
 * Each row is a line of the stored file:
 *
 *   FIRST LAST SITE sent|refused tcp|udp|other ADDRESS PORT COUNT
 *
 * No site can take another's rows. What exceeds its own is counted in one more row, whose protocol and
 * address are ANY. So a scan of the whole internet still leads to its site.
 */
#ifndef SUPERVISOR_SERVICES_OUTGOING_TABLE_H
#define SUPERVISOR_SERVICES_OUTGOING_TABLE_H

#include <stdio.h>
#include <time.h>

#include "src/site/site.h"

#define ANY	      "*"
#define ROW_BYTES_MAX 150
#define SITE_ROWS_MAX 500 /* of sent connections, and as many of refused ones */

struct destination {
	struct in6_addr address; /* IPv4 as ::ffff:192.0.2.1 */
	uint16_t port, protocol;
};

struct row {
	struct destination to;
	uint32_t count;
	time_t first, last;
};

struct site_rows {
	struct site_rows *next;
	char site[NAME_BYTES];
	uint32_t user;
	bool refused;
	struct row rest;
	size_t count;
	struct row *row;
};

/* All zero at first. */
struct table {
	struct site_rows *first;
	struct site_rows *of_user[SITE_USER_MAX + 1][2]; /* by `refused` */
};

/* False: these are not the headers of an IP packet. */
bool destination_read(const uint8_t *packet, size_t bytes, struct destination *to);
/* Finds or adds them. New ones have no `site` yet. */
struct site_rows *table_rows(struct table *table, uint32_t user, bool refused);
/* `to` is NULL if it is unknown. */
void table_count(struct site_rows *rows, const struct destination *to, time_t now);
/* To stay within `most` rows, it shortens the longest lists first. Each list keeps one row. */
void table_print(const struct table *table, size_t most, FILE *out);
void table_clear(struct table *table);

#endif
