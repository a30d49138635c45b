/* supervisor outgoing [SITE] [--to=ADDRESS] [--at=TIME] [--since=TIME] */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/node/outgoing/table.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/options.h"
#include "src/cli/verbs.h"
#include "src/syntax/moment.h"

#define SLACK_S 600 /* around --at: the reporter's clock differs */
#define DAY_S	86400
#define LINE	"%-20s  %-20s  %-7s  %8s  %-5s  %-21s  %s\n"

/* A line of table.h. Times in this form compare as text. */
struct record {
	char first[MOMENT_BYTES], last[MOMENT_BYTES], site[NAME_BYTES], result[8], protocol[8];
	char address[INET6_ADDRSTRLEN], port[8], count[12];
};

struct total {
	char site[NAME_BYTES];
	int64_t sent, refused;
};

struct query {
	const char *site;	   /* NULL: any */
	char to[INET6_ADDRSTRLEN]; /* "": any */
	char from[MOMENT_BYTES], until[MOMENT_BYTES], first_file[MOMENT_BYTES];
	char oldest[MOMENT_BYTES]; /* of all files */
	bool json, first, sums, has_rest;
	size_t found;
	struct total *total; /* `found` of them, if `sums` */
};

static bool read_address(const char *text, char address[INET6_ADDRSTRLEN])
{
	struct in6_addr binary;
	const int family = strchr(text, ':') ? AF_INET6 : AF_INET;

	if (inet_pton(family, text, &binary) != 1)
		return false;
	if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&binary))
		return inet_ntop(AF_INET, binary.s6_addr + 12, address, INET6_ADDRSTRLEN);
	return inet_ntop(family, &binary, address, INET6_ADDRSTRLEN);
}

/* False after a usage error. */
static bool read_query(const char *verb, const struct client_options *options, struct query *q)
{
	const char *when = options->at ? options->at : options->since;
	const time_t now = time(NULL), slack = options->at ? SLACK_S : 0;
	struct moment span = {.first = options->to ? HOUR_S : now - DAY_S};

	*q = (struct query){.site = options->arguments ? options->argument[0] : NULL,
			    .sums = !options->arguments && !options->to,
			    .json = options->json,
			    .first = true};
	if (options->at && options->since)
		return !usage_error(verb, "found --at and --since, expected one of them");
	if (when && !moment_parse(when, now, &span))
		return !usage_error(verb, "found \"%s\", expected " MOMENT_FORMS, when);
	if (options->to && !read_address(options->to, q->to))
		return !usage_error(verb, "found \"%s\", expected an IP address", options->to);
	if (q->site && read_address(q->site, (char[INET6_ADDRSTRLEN]){0}))
		return !usage_error(verb, "found an address, expected a site, or --to=%s", q->site);
	moment_text(span.first - slack, q->from);
	moment_text(span.first - slack - HOUR_S, q->first_file);
	moment_text(options->at ? span.last + slack : now + DAY_S, q->until);
	return true;
}

/* A site's unlisted destinations may include the one that is asked for. */
static bool matches(const struct query *q, const struct record *r)
{
	return strcmp(r->last, q->from) >= 0 && strcmp(r->first, q->until) <= 0 &&
	       (!q->site || strcmp(q->site, r->site) == 0) &&
	       (!*q->to || strcmp(q->to, r->address) == 0 ||
		(strcmp(r->address, ANY) == 0 && strcmp(r->result, "sent") == 0));
}

static void print_record(struct query *q, const struct record *r)
{
	const bool is_rest = strcmp(r->address, ANY) == 0;
	char to[sizeof(r->address) + sizeof(r->port) + 3] = ANY;

	q->has_rest |= is_rest;
	if (q->json) {
		json_open(&q->first, NULL, '{');
		json_string(&q->first, "first", r->first);
		json_string(&q->first, "last", r->last);
		json_string(&q->first, "site", r->site);
		json_string(&q->first, "result", r->result);
		json_string(&q->first, "protocol", r->protocol);
		json_string(&q->first, "address", r->address);
		json_number(&q->first, "port", strtol(r->port, NULL, 10));
		json_number(&q->first, "count", strtoll(r->count, NULL, 10));
		json_close(&q->first, '}');
		return;
	}
	if (q->found++ == 0)
		printf(LINE, "FIRST", "LAST", "RESULT", "COUNT", "PROTO", "DESTINATION", "SITE");
	if (!is_rest)
		snprintf(to, sizeof(to), strchr(r->address, ':') ? "[%s]:%s" : "%s:%s", r->address,
			 r->port);
	printf(LINE, r->first, r->last, r->result, r->count, r->protocol, to, r->site);
}

/* The totals are sorted by site. */
static void add_to_total(struct query *q, const struct record *r)
{
	size_t low = 0;

	for (size_t high = q->found; low < high;) {
		const size_t middle = (low + high) / 2;
		if (strcmp(q->total[middle].site, r->site) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == q->found || strcmp(q->total[low].site, r->site) != 0) {
		struct total *more = reallocarray(q->total, q->found + 1, sizeof(*more));
		if (!more)
			fatal("add up the records");
		q->total = more;
		memmove(more + low + 1, more + low, (q->found++ - low) * sizeof(*more));
		more[low] = (struct total){0};
		memcpy(more[low].site, r->site, NAME_BYTES);
	}
	*(strcmp(r->result, "sent") == 0 ? &q->total[low].sent : &q->total[low].refused) +=
		strtoll(r->count, NULL, 10);
}

static int busiest_first(const void *one, const void *other)
{
	const struct total *a = one, *b = other;
	const int64_t more = b->sent + b->refused - a->sent - a->refused;

	return more ? (more > 0 ? 1 : -1) : strcmp(a->site, b->site);
}

static void print_totals(struct query *q)
{
	qsort(q->total, q->found, sizeof(*q->total), busiest_first);
	if (!q->json)
		printf("%10s  %10s  %s\n", "SENT", "REFUSED", "SITE");
	for (const struct total *t = q->total; t < q->total + q->found; t++) {
		if (!q->json) {
			printf("%10" PRId64 "  %10" PRId64 "  %s\n", t->sent, t->refused, t->site);
			continue;
		}
		json_open(&q->first, NULL, '{');
		json_string(&q->first, "site", t->site);
		json_number(&q->first, "sent", t->sent);
		json_number(&q->first, "refused", t->refused);
		json_close(&q->first, '}');
	}
}

static bool search_file(struct query *q, const char *directory, const char *name)
{
	char path[PATH_MAX], line[2 * ROW_BYTES_MAX], begun[MOMENT_BYTES];
	struct record r;

	snprintf(begun, sizeof(begun), "%.20s", name);
	if (!*q->oldest || strcmp(begun, q->oldest) < 0)
		memcpy(q->oldest, begun, sizeof(begun));
	if (strcmp(begun, q->first_file) < 0 || strcmp(begun, q->until) > 0)
		return true;
	snprintf(path, sizeof(path), "%s/%s", directory, name);
	FILE *file = fopen(path, "re");
	while (file && fgets(line, sizeof(line), file))
		if (sscanf(line, "%23s %23s %31s %7s %7s %45s %7s %11s", r.first, r.last, r.site,
			   r.result, r.protocol, r.address, r.port, r.count) == 8 &&
		    matches(q, &r))
			(q->sums ? add_to_total : print_record)(q, &r);
	const bool good = file ? !ferror(file) : errno == ENOENT;
	if (!good)
		log_warn("read %s", path);
	if (file)
		fclose(file);
	return good;
}

static bool search(struct query *q, const char *directory)
{
	struct dirent **files = NULL;
	const int count = outgoing_list(directory, &files);
	bool good = count >= 0 || errno == ENOENT;

	if (!good)
		log_warn("read %s", directory);
	for (int i = 0; i < count; i++) {
		good &= search_file(q, directory, files[i]->d_name);
		free(files[i]);
	}
	free(files);
	return good;
}

int cmd_outgoing(int argc, char **argv)
{
	struct client_options options;
	struct query q;

	if (client_options(argc, argv, 0, 1, &options) < 0 || !read_query(argv[0], &options, &q))
		return EXIT_USAGE;
	if (access(RECORDS_IN_MEMORY, F_OK) < 0) {
		log_warnx("found no records: only php nodes keep them, with network = wireguard");
		return EXIT_NO;
	}
	if (q.json) {
		json_open(&q.first, NULL, '{');
		json_open(&q.first, q.sums ? "sites" : "connections", '[');
	}
	bool good = search(&q, RECORDS_ON_DISK);
	good &= search(&q, RECORDS_IN_MEMORY);
	if (q.total)
		print_totals(&q);
	free(q.total);
	if (q.json) {
		json_close(&q.first, ']');
		json_string(&q.first, "oldest", q.oldest);
		json_close(&q.first, '}');
	} else if (q.found == 0) {
		printf("no such connection; %s%s\n",
		       *q.oldest ? "the oldest record is of " : "there are no records", q.oldest);
	} else if (q.has_rest) {
		puts(ANY ": the site made too many connections to list each destination");
	}
	return good ? EXIT_FINE : EXIT_NO;
}
