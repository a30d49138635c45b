#include "services/node/outgoing/table.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "src/base/log.h"
#include "src/syntax/moment.h"

#define ROWS_AT_ONCE 20

bool destination_read(const uint8_t *packet, size_t bytes, struct destination *to)
{
	size_t header = 40;

	*to = (struct destination){0};
	if (bytes >= 20 && packet[0] >> 4 == 4) {
		header = (size_t)(packet[0] & 15) * 4;
		to->protocol = packet[9];
		memset(to->address.s6_addr + 10, 0xff, 2);
		memcpy(to->address.s6_addr + 12, packet + 16, 4);
	} else if (bytes >= header && packet[0] >> 4 == 6) {
		to->protocol = packet[6];
		memcpy(to->address.s6_addr, packet + 24, 16);
	} else {
		return false;
	}
	if ((to->protocol == IPPROTO_TCP || to->protocol == IPPROTO_UDP) && bytes >= header + 4)
		to->port = (uint16_t)(packet[header + 2] << 8 | packet[header + 3]);
	return true;
}

struct site_rows *table_rows(struct table *table, uint32_t user, bool refused)
{
	struct site_rows **rows = &table->of_user[user][refused];

	if (*rows)
		return *rows;
	*rows = allocated(malloc(sizeof(**rows)));
	**rows = (struct site_rows){.next = table->first, .user = user, .refused = refused};
	return table->first = *rows;
}

static void merge(struct row *sum, const struct row *row)
{
	sum->first = sum->count ? MIN(sum->first, row->first) : row->first;
	sum->last = MAX(sum->last, row->last);
	sum->count += row->count;
}

static struct row *row_for(struct site_rows *rows, const struct destination *to)
{
	for (size_t i = 0; i < rows->count; i++)
		if (memcmp(&rows->row[i].to, to, sizeof(*to)) == 0)
			return &rows->row[i];
	if (rows->count == SITE_ROWS_MAX)
		return &rows->rest;
	if (rows->count % ROWS_AT_ONCE == 0) {
		struct row *more =
			reallocarray(rows->row, rows->count + ROWS_AT_ONCE, sizeof(*more));
		if (!more)
			fatal("count a connection");
		rows->row = more;
	}
	rows->row[rows->count] = (struct row){.to = *to};
	return &rows->row[rows->count++];
}

void table_count(struct site_rows *rows, const struct destination *to, time_t now)
{
	merge(to ? row_for(rows, to) : &rows->rest,
	      &(struct row){.count = 1, .first = now, .last = now});
}

static void print_row(FILE *out, const struct site_rows *rows, const struct row *row, bool is_rest)
{
	const struct destination *to = &row->to;
	const char *protocol = to->protocol == IPPROTO_TCP   ? "tcp"
			       : to->protocol == IPPROTO_UDP ? "udp"
							     : "other";
	char first[MOMENT_BYTES], last[MOMENT_BYTES], address[INET6_ADDRSTRLEN];

	if (IN6_IS_ADDR_V4MAPPED(&to->address))
		inet_ntop(AF_INET, to->address.s6_addr + 12, address, sizeof(address));
	else
		inet_ntop(AF_INET6, &to->address, address, sizeof(address));
	fprintf(out, "%s %s %s %s %s %s %u %u\n", moment_text(row->first, first),
		moment_text(row->last, last), rows->site, rows->refused ? "refused" : "sent",
		is_rest ? ANY : protocol, is_rest ? ANY : address, to->port, row->count);
}

static size_t rows_printed(const struct table *table, size_t each)
{
	size_t total = 0;

	for (const struct site_rows *rows = table->first; rows; rows = rows->next)
		total += MIN(rows->count, each) + (rows->count > each || rows->rest.count);
	return total;
}

void table_print(const struct table *table, size_t most, FILE *out)
{
	size_t each = SITE_ROWS_MAX;

	while (each > 1 && rows_printed(table, each) > most)
		each--;
	for (const struct site_rows *rows = table->first; rows; rows = rows->next) {
		struct row rest = rows->rest;
		for (size_t i = 0; i < rows->count; i++) {
			if (i < each)
				print_row(out, rows, &rows->row[i], false);
			else
				merge(&rest, &rows->row[i]);
		}
		if (rest.count)
			print_row(out, rows, &rest, true);
	}
}

void table_clear(struct table *table)
{
	while (table->first) {
		struct site_rows *rows = table->first;
		table->first = rows->next;
		table->of_user[rows->user][rows->refused] = NULL;
		free(rows->row);
		free(rows);
	}
}
