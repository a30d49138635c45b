#include "src/cli/view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"
#include "src/worker/text.h"
#include "src/base/utf8.h"
#include "src/cli/client.h"

#define ASK_MS		5000
#define PUBLISHED_BYTES (4 << 20)
#define FAILURES	3

#define APPEND(view, vector, count)                                                          \
	((vector) = allocated(arena_grow(&(view)->arena, vector, count, sizeof(*(vector)))), \
	 &(vector)[(count)++])

static const char *keep(struct view *view, const char *text)
{
	return *text ? utf8_make_printable(
			       allocated(arena_strndup(&view->arena, text, strlen(text))))
		     : "";
}

static void hear(void *owner, const struct control_record *record)
{
	const struct control_service *service = &record->service;
	struct view *view = owner;

	view->whole = record->type == CONTROL_END;
	if (record->type == CONTROL_NODE_RECORD)
		view->node = record->node;
	else if (record->type == CONTROL_FENCE_RECORD)
		view->fence = record->fence;
	else if (record->type == CONTROL_MEMBER_RECORD)
		*APPEND(view, view->member, view->members) = record->member;
	else if (record->type == CONTROL_LEASE_RECORD)
		*APPEND(view, view->lease, view->leases) = record->lease;
	else if (record->type == CONTROL_SERVICE_RECORD)
		*APPEND(view, view->service, view->services) =
			(struct view_service){.name = keep(view, service->name),
					      .state = keep(view, service->state),
					      .why = keep(view, service->why),
					      .alarm = keep(view, record->alarm),
					      .running = service->running,
					      .starts = service->starts,
					      .failures = service->failures,
					      .since_ms = service->since_ms};
}

struct alarm_reader {
	struct arena *arena;
	struct view_alarms alarms;
};

static void hear_alarms(void *owner, const struct control_record *record)
{
	struct alarm_reader *reader = owner;
	struct view_alarms *alarms = &reader->alarms;
	char *rest = allocated(arena_strndup(reader->arena, record->alarm, strlen(record->alarm)));

	for (char *kind = NULL; (kind = strsep(&rest, "\t")) && rest;) {
		char *site = text_split(utf8_make_printable(kind)), *text = text_split(site);
		alarms->item = allocated(arena_grow(reader->arena, alarms->item, alarms->count,
						    sizeof(*alarms->item)));
		alarms->item[alarms->count++] =
			(struct view_alarm){kind, strcmp(site, "-") == 0 ? "" : site, text};
	}
}

struct view_alarms view_load_alarms(struct arena *arena, const char *run, const char *service)
{
	struct control_request request = {.verb = CONTROL_ALARMS};
	struct alarm_reader reader = {.arena = arena};

	snprintf(request.name, sizeof(request.name), "%s", service);
	return client_ask(run, &request, ASK_MS, hear_alarms, &reader) ? reader.alarms
								       : (struct view_alarms){0};
}

bool view_load(struct view *view, const char *run, unsigned parts)
{
	static const uint16_t verbs[] = {CONTROL_MEMBERS, CONTROL_LEASE, CONTROL_STATUS,
					 CONTROL_FENCE};

	run = run ? run : getenv("SUPERVISOR_RUN");
	arena_free(&view->arena);
	*view = (struct view){.whole = run != NULL};
	for (size_t i = 0; view->whole && i < sizeof(verbs) / sizeof(*verbs); i++) {
		if (!(parts >> i & 1))
			continue;
		view->whole = false;
		client_ask(run, &(struct control_request){.verb = verbs[i]}, ASK_MS, hear, view);
	}
	for (struct view_service *s = view->service;
	     view->whole && s && s < view->service + view->services; s++)
		if (*s->alarm)
			s->alarms = view_load_alarms(&view->arena, run, s->name);
	return view->whole;
}

const struct control_member *view_member(const struct view *view, const char *name)
{
	for (size_t i = 0; i < view->members; i++)
		if (strcmp(view->member[i].view.name, name) == 0)
			return &view->member[i];
	return NULL;
}

const struct control_lease *view_lease(const struct view *view, const char *name)
{
	for (size_t i = 0; i < view->leases; i++)
		if (strcmp(view->lease[i].name, name) == 0)
			return &view->lease[i];
	return NULL;
}

const struct view_service *view_service(const struct view *view, const char *name,
					const char *instance)
{
	char whole[SERVICE_NAME_BYTES];

	if (instance) {
		snprintf(whole, sizeof(whole), "%s@%s", name, instance);
		name = whole;
	}
	for (size_t i = 0; i < view->services; i++)
		if (strcmp(view->service[i].name, name) == 0)
			return &view->service[i];
	return NULL;
}

bool view_is_up(const struct control_member *member)
{
	return member && (member->view.said.state == MEMBER_ALIVE ||
			  member->view.said.state == MEMBER_SUSPECT);
}

bool view_has_failed(const struct view_service *service)
{
	return strcmp(service->state, "failed") == 0 ||
	       (strcmp(service->state, "backoff") == 0 && service->failures >= FAILURES);
}

const char *view_published(struct view *view, const struct view_service *service)
{
	const int length = (int)strcspn(service->name, "@");

	if (!service->running || strcmp(service->state, "ready") != 0)
		return "";
	return text_read(&view->arena, PUBLISHED_BYTES, NULL, "/run/metrics-%.*s/%s", length,
			 service->name,
			 service->name[length] ? service->name + length + 1 : "node");
}

const char *view_alarm_kind(const char *alarm, char kind[STATE_ALARM_BYTES])
{
	snprintf(kind, STATE_ALARM_BYTES, "%.*s", (int)strspn(alarm, "abcdefghijklmnopqrstuvwxyz-"),
		 alarm);
	return kind;
}
