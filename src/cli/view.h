/* What process 1 of this node knows at one moment. */
#ifndef SUPERVISOR_CLI_VIEW_H
#define SUPERVISOR_CLI_VIEW_H

#include "src/base/arena.h"
#include "src/control/protocol.h"

enum { VIEW_MEMBERS = 1, VIEW_LEASES = 2, VIEW_SERVICES = 4, VIEW_FENCE = 8, VIEW_ALL = 15 };

/* One of src/worker/alarms.h. */
struct view_alarm {
	const char *kind, *site, *text; /* `site` may be "" */
};

struct view_alarms {
	struct view_alarm *item;
	size_t count;
};

struct view_service {
	const char *name, *state, *why, *alarm;
	struct view_alarms alarms; /* what `alarm` sums up; none if that is the only one */
	bool running;
	uint32_t starts, failures;
	uint64_t since_ms;
};

/* All zero at first. */
struct view {
	struct arena arena;
	struct control_node node;   /* with VIEW_SERVICES */
	struct control_fence fence; /* `peer` is "" unless this is one of two data nodes */
	struct control_member *member;
	struct control_lease *lease;
	struct view_service *service;
	size_t members, leases, services;
	bool whole;
};

/* Frees the earlier content. `run`: NULL in a worker. False: process 1 has not responded. */
bool view_load(struct view *view, const char *run, unsigned parts);

struct view_alarms view_load_alarms(struct arena *arena, const char *run, const char *service);

/* NULL: there is none of that name. */
const struct control_member *view_member(const struct view *view, const char *name);
const struct control_lease *view_lease(const struct view *view, const char *name);
/* `instance` may be NULL. */
const struct view_service *view_service(const struct view *view, const char *name,
					const char *instance);

/* A suspect counts as up. `member` may be NULL. */
bool view_is_up(const struct control_member *member);
/* It has given up, or fails again and again. */
bool view_has_failed(const struct view_service *service);
/* What a running service has published (src/worker/metrics.h), or "". */
const char *view_published(struct view *view, const struct view_service *service);
/* The first word of an alarm. Returns `kind`. */
const char *view_alarm_kind(const char *alarm, char kind[STATE_ALARM_BYTES]);

#endif
