/* The events and the sites of the status page. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "services/operation/dashboard/markup.h"
#include "services/operation/monitor/history.h"
#include "services/web/access-log/traffic.h"
#include "src/base/log.h"
#include "src/site/site.h"

#define EVENTS_SHOWN 10
#define EVENT_BYTES  160
#define BAR_HIGH     22
#define BAR_STEP     6

struct site_row {
	const struct cluster_share *site;
	uint64_t requests[TRAFFIC_MINUTES], errors[TRAFFIC_MINUTES]; /* [0] is now */
	uint64_t all_requests, all_errors;
	int64_t files_mib, backup; /* -1: unknown */
	char problems[128];	   /* their kinds */
};

static void print_events(FILE *to, const struct cluster *cluster)
{
	struct arena arena = {0};
	const struct words lines = history_load(&arena, cluster);
	char cut[EVENT_BYTES];

	fputs("<section><h2>Recent events</h2><ul>", to);
	for (size_t shown = 0; shown < MIN(lines.count, EVENTS_SHOWN); shown++) {
		char *stamp = lines.word[lines.count - 1 - shown], *node = text_split(stamp);
		text_format(cut, sizeof(cut), "%s", text_split(text_split(node)));
		fprintf(to, "<li><time><span class='wide'>%.5s </span>%.8s</time>",
			stamp + strlen("2026-"), stamp + strlen("2026-01-31T"));
		markup_text(to, "<span><b>", node, ":</b> ");
		markup_text(to, "<bdi>", cut, "</bdi></span>");
	}
	fputs("</ul></section>", to);
	arena_free(&arena);
}

static void add_traffic(struct site_row *row, char *at)
{
	const uint64_t minute = strtoull(at, &at, 10), now = (uint64_t)time(NULL) / 60;

	for (uint64_t i = now - MIN(minute, now); i < TRAFFIC_MINUTES; i++) {
		const uint32_t requests = (uint32_t)strtoul(at, &at, 10),
			       errors = (uint32_t)strtoul(at, &at, 10);
		row->requests[i] += requests;
		row->errors[i] += errors;
		row->all_requests += requests;
		row->all_errors += errors;
	}
}

/* The data nodes' lines "quota: SITE MIB" and "backup: SITE TIME". Returns the free MiB, or -1. */
static int64_t add_storage(const struct picture *picture, struct site_row *row)
{
	const struct cluster *cluster = picture->cluster;
	char line[TEXT_LINE_BYTES];
	int64_t free_mib = -1;

	for (size_t i = 0; i < picture->view->members; i++) {
		if (!picture->report[i].current ||
		    strcmp(picture->view->member[i].view.role, "data") != 0)
			continue;
		for (const char *at = picture->report[i].text; text_next(&at, "", line);) {
			char *name = text_split(line);
			const int64_t number = strtoll(text_split(name), NULL, 10);
			const struct cluster_share *site = cluster_find_share(cluster, name);
			if (strcmp(line, "quota:") == 0 && strcmp(name, "_free") == 0)
				free_mib = number;
			else if (strcmp(line, "quota:") == 0 && site)
				row[site - cluster->share].files_mib = number;
			else if (strcmp(line, "backup:") == 0 && site)
				row[site - cluster->share].backup = number;
		}
	}
	return free_mib;
}

/* Returns how many sites have one. */
static size_t add_problems(const struct picture *picture, struct site_row *row)
{
	char name[NAME_BYTES];
	size_t sites = 0;

	for (size_t i = 0; i < picture->problems->problems; i++) {
		const char *title = picture->problems->problem[i].title;
		const int end = (int)problem_group(title), begin = (int)strcspn(title, " ") + 1;
		const struct cluster_share *site =
			end > begin
				? cluster_find_share(picture->cluster, problem_site(title, name))
				: NULL;
		if (!site)
			continue;
		char *list = row[site - picture->cluster->share].problems;
		const size_t used = strlen(list);
		sites += used == 0;
		snprintf(list + used, sizeof(row->problems) - used, "%s%.*s", used ? ", " : "",
			 end - begin, title + begin);
	}
	return sites;
}

static void print_size(FILE *to, const char *before, int64_t mib)
{
	if (mib < 0)
		fprintf(to, "%s–", before);
	else if (mib < 1024)
		fprintf(to, "%s%" PRId64 " MiB", before, mib);
	else
		fprintf(to, "%s%.1f GiB", before, (double)mib / 1024);
}

static void print_bars(FILE *to, const char *style, const uint64_t *count, uint64_t most)
{
	fprintf(to, "<path class='%s' d='M0 0", style);
	for (int i = 0; i < TRAFFIC_MINUTES; i++)
		if (count[i])
			fprintf(to, "M%d %dv-%" PRIu64, (TRAFFIC_MINUTES - i) * BAR_STEP - 2,
				BAR_HIGH, 1 + count[i] * (BAR_HIGH - 1) / most);
	fputs("'/>", to);
}

static void print_site(FILE *to, const struct site_row *row)
{
	const int64_t backup = row->backup;
	const int width = TRAFFIC_MINUTES * BAR_STEP;
	uint64_t most = 1;

	for (int i = 0; i < TRAFFIC_MINUTES; i++)
		most = MAX(most, row->requests[i]);
	markup_text(to, "<tr><td>", row->site->host,
		    row->site->suspended ? " <span class='soft'>suspended</span>" : "");
	if (*row->problems)
		markup_text(to, "<small class='warn'>▲ ", row->problems, "</small>");
	fprintf(to,
		"<td class='wide'><svg width='%d' height='%d' aria-hidden='true'><path "
		"class='base' d='M0 %d.5h%d'/>",
		width, BAR_HIGH + 1, BAR_HIGH, width);
	print_bars(to, "", row->requests, most);
	print_bars(to, "bad", row->errors, most);
	fprintf(to, "</svg><td>%" PRIu64, row->all_requests);
	fprintf(to, row->all_errors ? "<td><b class='bad'>▲ %" PRIu64 "</b>" : "<td>%" PRIu64,
		row->all_errors);
	print_size(to, "<td class='wide'>", row->files_mib);
	if (backup > 0)
		fprintf(to, "<td>%" PRId64 " h ago", (time(NULL) - backup) / 3600);
	else
		fputs(backup < 0 ? "<td>–" : "<td>none", to);
}

static int most_urgent_first(const void *a, const void *b)
{
	const struct site_row *one = a, *other = b;

	if (!*one->problems != !*other->problems)
		return *one->problems ? -1 : 1;
	if (one->all_requests == other->all_requests)
		return one->site->id - other->site->id;
	return one->all_requests > other->all_requests ? -1 : 1;
}

static void print_sites(FILE *to, const struct picture *picture)
{
	const struct cluster *cluster = picture->cluster;
	struct site_row *row = allocated(calloc(cluster->share_count + 1, sizeof(*row)));
	char line[TEXT_LINE_BYTES];

	for (size_t i = 0; i < picture->view->members; i++)
		for (const char *at = picture->report[i].text;
		     text_next(&at, "access-log", line);) {
			char *name = text_split(line),
			     *numbers = text_split(name); /* also of access-logs */
			const struct cluster_share *site = cluster_find_share(cluster, name);
			if (site)
				add_traffic(&row[site - cluster->share], numbers);
		}
	fprintf(to,
		"<section class='sites'><h2>Sites in the last %d "
		"minutes</h2><table><tr><th>Site<th class='wide'>Traffic<th>Requests<th>Errors<th "
		"class='wide'>Files<th>Backup",
		TRAFFIC_MINUTES);
	for (size_t i = 0; i < cluster->share_count; i++) {
		row[i].site = &cluster->share[i];
		row[i].files_mib = row[i].backup = -1;
	}
	const int64_t free_mib = add_storage(picture, row);
	const size_t troubled = add_problems(picture, row);
	const size_t shown = MAX(troubled, MIN(cluster->share_count, SITES_STANDING_MAX));
	if (cluster->share_count > SITES_STANDING_MAX)
		qsort(row, cluster->share_count, sizeof(*row), most_urgent_first);
	for (size_t i = 0; i < shown; i++)
		print_site(to, &row[i]);
	if (cluster->share_count > shown)
		fprintf(to, "<tr><td class='soft'>and %zu with no problem and less traffic",
			cluster->share_count - shown);
	print_size(to, "</table><small>Free disk space: ", free_mib);
	fputs("</small></section>", to);
	free(row);
}

void tables_print(FILE *to, const struct picture *picture)
{
	print_events(to, picture->cluster);
	fputs("</aside>", to);
	print_sites(to, picture);
}
