#include "services/operation/monitor/report.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"
#include "src/worker/events.h"

#define CURRENT_S	 45
#define BOOT		 "boot "
#define ITEM_TEXTS_BYTES (REPORT_BYTES / 4)

static bool is_in_use(const struct view *view, const char *site)
{
	static const char *const users[] = {"share", "php-cgi", "cron", "command", "transfer"};

	for (size_t i = 0; i < sizeof(users) / sizeof(*users); i++) {
		const struct view_service *service = view_service(view, users[i], site);
		if (service && service->running)
			return true;
	}
	return false;
}

static void print_events(FILE *to, struct arena *arena, const char *kind, const char *suffix)
{
	const char *at =
		text_read(arena, REPORT_BYTES, NULL, EVENTS_DIRECTORY "/%s%s", kind, suffix);
	char line[TEXT_LINE_BYTES];

	while (text_next(&at, "", line))
		fprintf(to, "event %s\n", line);
}

/* The more there are, the shorter are their texts. A service's first one stays whole. */
static void print_items(FILE *to, const struct view *view)
{
	size_t count = 0;

	for (size_t i = 0; i < view->services; i++)
		count += view->service[i].alarms.count;
	for (size_t i = 0; i < view->services; i++) {
		const struct view_alarms *alarms = &view->service[i].alarms;
		for (size_t k = 0; k < alarms->count; k++) {
			const struct view_alarm *item = &alarms->item[k];
			const bool whole = k == 0 || !*item->site;
			fprintf(to, "item %s %s %.*s\n", item->kind, *item->site ? item->site : "-",
				whole ? ALARM_BYTES : (int)(ITEM_TEXTS_BYTES / count), item->text);
		}
	}
}

void report_print(FILE *to, struct view *view, const struct cluster *cluster)
{
	const struct control_member *self = view_member(view, view->node.name);
	char line[TEXT_LINE_BYTES];

	fprintf(to, BOOT "%" PRIx64 "\n", self ? self->view.said.boot_id : 0);
	if (view->fence.peer[0])
		fprintf(to, "replication %s\n", view->fence.drbd.linked ? "whole" : "partial");
	for (size_t i = 0; i < cluster->share_count; i++)
		if (cluster->share[i].suspended && !is_in_use(view, cluster->share[i].name))
			fprintf(to, "suspended %s\n", cluster->share[i].name);
	for (size_t i = 0; i < EVENT_KINDS; i++) {
		print_events(to, &view->arena, event_kinds[i], ".1");
		print_events(to, &view->arena, event_kinds[i], "");
	}
	for (size_t i = 0; i < view->services; i++) {
		const struct view_service *service = &view->service[i];
		if (view_has_failed(service))
			fprintf(to, "failed %s %s\n", service->name, service->why);
		if (*service->alarm)
			fprintf(to, "alarm %s %s\n", service->alarms.count ? "-" : service->name,
				service->alarm);
	}
	print_items(to, view);
	for (size_t i = 0; i < view->services; i++) {
		const struct view_service *service = &view->service[i];
		for (const char *at = view_published(view, service); text_next(&at, "# ", line);)
			fprintf(to, "%.*s: %s\n", (int)strcspn(service->name, "@"), service->name,
				line);
	}
}

struct report *reports_load(struct view *view)
{
	struct report *all =
		allocated(arena_alloc(&view->arena, (view->members + 1) * sizeof(*all)));

	for (size_t i = 0; i < view->members; i++) {
		const struct control_member *member = &view->member[i];
		struct report *report = &all[i];
		report->text = text_read(&view->arena, REPORT_BYTES, &report->received,
					 REPORTS "/%s", member->view.name);
		report->current = view_is_up(member) &&
				  llabs(time(NULL) - report->received) < CURRENT_S &&
				  strncmp(report->text, BOOT, strlen(BOOT)) == 0 &&
				  strtoull(report->text + strlen(BOOT), NULL, 16) ==
					  member->view.said.boot_id;
	}
	return all;
}

bool report_has(const struct report *report, const char *prefix, const char *rest)
{
	char line[TEXT_LINE_BYTES];

	for (const char *at = report->text; report->current && text_next(&at, prefix, line);)
		if (strcmp(line, rest) == 0)
			return true;
	return false;
}
