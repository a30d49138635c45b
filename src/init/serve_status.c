#include "src/init/serve_status.h"

#include <stdio.h>

#include "src/config/known_programs.h"
#include "src/init/denials.h"
#include "src/init/instance.h"
#include "src/init/lock_down.h"
#include "src/init/serve_members.h"

const char *status_word(const struct graph_service *s)
{
	if (s->life.state == LIFE_IDLE && s->wanted)
		return "waiting";
	return life_state_name(s->life.state);
}

static void fill_health(struct control_service *out, const struct probe *probe)
{
	const struct health *health = &probe->health;

	if (!probe->policy.has_check && !health->watchdog_ms)
		out->health = CONTROL_UNWATCHED;
	else if (probe->result == PROBE_BAD)
		out->health = CONTROL_ILL;
	else if (probe->result == PROBE_GOOD || (!probe->policy.has_check && health->ping_ms))
		out->health = CONTROL_WELL;
	else
		out->health = CONTROL_UNKNOWN;
	out->check_failures = health->failures;
	snprintf(out->check, sizeof(out->check), "%s", probe->text);
}

void status_service(const struct supervisor *sv, size_t index, struct control_record *record)
{
	const struct graph_service *s = &sv->service[index];
	const struct instance *instance = sv->instance[index];
	struct control_service *out = &record->service;

	record->type = CONTROL_SERVICE_RECORD;
	snprintf(out->name, sizeof(out->name), "%s", instance->def->name);
	snprintf(out->state, sizeof(out->state), "%s", status_word(s));
	out->wanted = s->wanted;
	out->running = instance->pid > 0;
	out->pid = instance->pid;
	out->starts = s->life.starts;
	out->failures = s->life.failures;
	out->since_ms = loop_now_ms() - s->life.since_ms;
	supervise_why(sv, (uint16_t)index, out->why, sizeof(out->why));
	if (!out->why[0] && s->life.state == LIFE_READY)
		known_program_lacks(instance->def, out->why, sizeof(out->why));
	snprintf(record->alarm, sizeof(record->alarm), "%s", instance->alarm);
	out->denied = denials_count(instance);
	snprintf(out->denied_last, sizeof(out->denied_last), "%s", instance->denied);
	fill_health(out, &instance->probe);
}

void status_alarms(const struct supervisor *sv, size_t number, struct control_record *record)
{
	const size_t index = number / ALARM_PARTS_MAX, part = number % ALARM_PARTS_MAX;

	record->type = CONTROL_ALARMS_RECORD;
	if (index < sv->count && part < sv->instance[index]->alarm_items.count)
		snprintf(record->alarm, sizeof(record->alarm), "%s",
			 sv->instance[index]->alarm_items.part[part]);
}

void status_node(const struct supervisor *sv, uint64_t boot_ms, struct control_record *record)
{
	struct control_node *out = &record->node;
	unsigned ready, failed;

	record->type = CONTROL_NODE_RECORD;
	bool all = supervise_all_ready(sv, &ready, &failed);
	snprintf(out->name, sizeof(out->name), "%s",
		 sv->config->self ? sv->config->self->name : "");
	snprintf(out->profile, sizeof(out->profile), "%s", sv->config->profile);
	out->ready = all && sv->goal == GOAL_RUN;
	out->stopping = sv->goal != GOAL_RUN;
	out->services = (uint16_t)sv->count;
	out->services_ready = (uint16_t)ready;
	out->services_failed = (uint16_t)failed;
	out->up_ms = loop_now_ms() - sv->started_ms;
	out->boot_ms = boot_ms;
	const struct instance *alarmed = supervise_alarm(sv);
	if (alarmed)
		snprintf(record->alarm, sizeof(record->alarm), "%s", alarmed->alarm);
	else
		members_alarm(record->alarm, sizeof(record->alarm));
	snprintf(out->alarm, sizeof(out->alarm), "%.*s", (int)sizeof(out->alarm) - 1,
		 record->alarm);
	lock_down_missing(sv, out->lock_down, sizeof(out->lock_down));
}
