#include "services/web/access-log/traffic.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define ERRORS_MIN 10
#define ERRORS_S   300	/* from the first to the last one */
#define QUIET_S	   1800 /* without a request, the alarm ends */

static const uint64_t bucket_ms[TRAFFIC_BUCKETS] = {25, 100, 250, 500, 1000, 2500, 10000, 30000};

static void count_page(struct traffic *traffic, bool error, uint64_t us, time_t now)
{
	traffic->pages++;
	traffic->pages_us += us;
	for (size_t i = 0; i < TRAFFIC_BUCKETS; i++)
		traffic->pages_within[i] += us <= bucket_ms[i] * 1000;
	if (!error)
		return;
	if (traffic->errors++ == 0)
		traffic->first_error = now;
	traffic->last_error = now;
}

static void count(struct traffic *traffic, char *at, const char *end, time_t now)
{
	const long kind = strtol(at, &at, 10) / 100;
	uint64_t us = strtoull(at, &at, 10);

	if (*at == '.') /* nginx: seconds, with three decimals */
		us = us * 1000000 + strtoull(at + 1, &at, 10) * 1000;
	if (kind < 1 || kind > 5)
		return;
	for (int i = 0; i < TRAFFIC_MINUTES && traffic->minute + i < now / 60; i++) {
		memmove(traffic->recent + 1, traffic->recent,
			sizeof(traffic->recent) - sizeof(*traffic->recent));
		memset(traffic->recent, 0, sizeof(*traffic->recent));
	}
	traffic->minute = now / 60;
	traffic->requests[kind - 1]++;
	traffic->recent->requests++;
	traffic->recent->errors += kind == 5;
	if (strncmp(at, " REJECTED ", 10) == 0) /* by nginx's limit_conn */
		traffic->last_refusal = now;
	if (end - at < 4 || strcmp(end - 4, ".php") != 0)
		return;
	/* A scanner's 404 says nothing about the application. */
	if (kind < 4)
		traffic->errors = 0;
	count_page(traffic, kind == 5, us, now);
}

size_t traffic_take(struct traffic *traffic, char *lines, size_t bytes, time_t now)
{
	size_t kept = 0;

	for (char *line = lines, *end = NULL;
	     (end = memchr(line, '\n', (size_t)(lines + bytes - line))); line = end + 1) {
		char *mark = memmem(line, (size_t)(end - line), "\t# ", 3);
		const size_t length = (size_t)((mark ? mark : end) - line);
		*end = '\0';
		if (mark && traffic)
			count(traffic, mark + 3, end, now);
		memmove(lines + kept, line, length);
		kept += length;
		lines[kept++] = '\n';
	}
	return kept;
}

bool traffic_only_errors(const struct traffic *traffic, time_t now)
{
	return traffic->errors >= ERRORS_MIN &&
	       traffic->last_error - traffic->first_error >= ERRORS_S &&
	       now - traffic->last_error < QUIET_S;
}

void traffic_print(const struct traffic *traffic, const char *site, FILE *to)
{
#define PAGES(part) "supervisor_site_page_seconds_" part "{site=\"%s\""
	for (int i = 0; i < 5; i++)
		fprintf(to,
			"supervisor_site_requests_total{site=\"%s\",status=\"%dxx\"} %" PRIu64 "\n",
			site, i + 1, traffic->requests[i]);
	for (size_t i = 0; i < TRAFFIC_BUCKETS; i++)
		fprintf(to, PAGES("bucket") ",le=\"%g\"} %" PRIu64 "\n", site,
			(double)bucket_ms[i] / 1000, traffic->pages_within[i]);
	fprintf(to, PAGES("bucket") ",le=\"+Inf\"} %" PRIu64 "\n", site, traffic->pages);
	fprintf(to, PAGES("sum") "} %.6f\n", site, (double)traffic->pages_us / 1e6);
	fprintf(to, PAGES("count") "} %" PRIu64 "\n", site, traffic->pages);
	fprintf(to, "# %s %lld", site, (long long)traffic->minute);
	for (size_t i = 0; traffic->minute && i < TRAFFIC_MINUTES; i++)
		fprintf(to, " %u %u", traffic->recent[i].requests, traffic->recent[i].errors);
	fputc('\n', to);
}
