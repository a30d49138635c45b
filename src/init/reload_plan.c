#include "src/init/reload_plan.h"

#include <string.h>

#include "src/init/cluster_setup.h"
#include "src/init/instance.h"
#include "src/init/live.h"
#include "src/process/admission.h"

/* --- may it be? */

static const char *text_of(const char *text)
{
	return text ? text : "nothing";
}

static bool differs(struct config_report *report, const char *what, const char *old,
		    const char *new)
{
	if (strcmp(text_of(old), text_of(new)) == 0)
		return false;
	config_report_add(report, "node", 0,
			  "%s: found %s, and this node runs with %s: that cannot change while it "
			  "runs",
			  what, text_of(new), text_of(old));
	return true;
}

/* Who this node is was told to the kernel, to its siblings and to its storage. */
static void check_identity(const struct config *old, const struct config *new,
			   struct config_report *report)
{
	const struct cluster_node *a = old->self, *b = new->self;

	if (old->service_count == 0 && !old->node)
		return; /* it was nobody: its first configuration was refused */
	differs(report, "name", old->node, new->node);
	if (differs(report, "cluster", old->cluster ? old->cluster->name : NULL,
		    new->cluster ? new->cluster->name : NULL) ||
	    !a || !b)
		return;
	const char *fixed = cluster_setup_differs(old->cluster, new->cluster);
	if (fixed)
		config_report_add(
			report, "cluster.conf", 0,
			"%s: cannot change while the cluster runs: each node's word counts "
			"for what the others go by; stop all nodes, then start them with the "
			"new file",
			fixed);
	differs(report, "role", a->role, b->role);
	if (old->has_identity && !new->has_identity)
		config_report_add(report, "node.conf", 0,
				  "found no key for this node, which it needs as long as it runs");
	if (a->address.address.s_addr != b->address.address.s_addr ||
	    a->address.length != b->address.length)
		config_report_add(report, "node", 0,
				  "found another address, expected the one that it runs with");
	if (!a->disk && !b->disk)
		return;
	differs(report, "disk", a->disk, b->disk);
	if (a->id != b->id)
		config_report_add(report, "node", 0,
				  "found it as [node] number %u of cluster.conf, and its storage "
				  "runs with %u: that cannot change while it runs",
				  b->id, a->id);
}

/* … or is about to. */
static bool log_runs(const struct supervisor *sv)
{
	return sv->log && (sv->head_start_ms || life_is_active(&sv->service[sv->log->index].life));
}

/* Who has to stop first stands behind the new services. */
static void find_old(const struct supervisor *sv, struct reload_plan *plan,
		     struct config_report *report)
{
	const struct config *config = plan->config;

	plan->count = config->service_count;
	for (size_t i = 0; i < plan->count; i++)
		plan->step[i] =
			(struct reload_step){.old = supervise_find(sv, config->service[i].name)};
	for (size_t i = 0; i < sv->count; i++) {
		if (instance_rests(sv->instance[i]) ||
		    config_find(config, sv->instance[i]->def->name) >= 0)
			continue;
		if (plan->count == SERVICES_MAX) {
			config_report_add(report, "services", 0,
					  "found more than %d, those that have to stop first "
					  "included",
					  SERVICES_MAX);
			return;
		}
		plan->step[plan->count++] = (struct reload_step){.old = (int)i};
	}
}

static void check_services(const struct supervisor *sv, const struct config *config,
			   struct config_report *report)
{
	/* A profile that is being written, most likely. */
	if (config->service_count == 0 && sv->count > 0)
		config_report_add(report, "services", 0,
				  "found none at all, which would stop every service");
	if (log_runs(sv) && config_find(config, "log") < 0)
		config_report_add(
			report, "services", 0,
			"found no log, which keeps what others write as long as they run");
}

bool reload_same_process(const struct service_def *a, const struct service_def *b)
{
	return memcmp(a->digest, b->digest, DIGEST_BYTES) == 0 && a->kind == b->kind &&
	       a->has_user == b->has_user && a->uid == b->uid && a->gid == b->gid &&
	       admission_can_follow(a, b);
}

/* --- who is wanted */

static const struct instance *old_instance(const struct supervisor *sv,
					   const struct reload_step *step)
{
	return step->old < 0 ? NULL : sv->instance[step->old];
}

/* What it was to run by until now. */
static const struct service_def *definition_before(const struct instance *instance)
{
	return instance->next ? instance->next : instance->def;
}

static bool old_is_wanted(const struct supervisor *sv, const struct reload_step *step,
			  const struct service_def *def)
{
	const struct instance *instance = old_instance(sv, step);

	/* It was to go, and is not any more; or it moved between the lines of the profile. */
	if (instance->leaving || definition_before(instance)->on_request != def->on_request)
		return !def->on_request;
	return sv->service[step->old].wanted;
}

static bool want_new(struct reload_plan *plan, const uint16_t *list, size_t count)
{
	bool grew = false;

	for (size_t k = 0; k < count; k++) {
		struct reload_step *step = &plan->step[list[k]];
		if (step->old < 0 && !step->wanted)
			step->wanted = grew = true;
	}
	return grew;
}

/* A new service starts unless it is on request only, or of a pool that an operator has stopped. One
 * on request that runs brings along what is new of what it needs. */
static void decide_wanted(const struct supervisor *sv, struct reload_plan *plan)
{
	const struct config *config = plan->config;
	bool grew = true;

	for (size_t i = 0; i < config->service_count; i++)
		if (plan->step[i].old >= 0)
			plan->step[i].wanted =
				old_is_wanted(sv, &plan->step[i], &config->service[i]);
	for (size_t i = 0; i < config->service_count; i++) {
		const struct service_def *def = &config->service[i];
		if (plan->step[i].old >= 0)
			continue;
		plan->step[i].wanted = def->pool >= 0 && plan->step[def->pool].old >= 0
					       ? plan->step[def->pool].wanted
					       : !def->on_request;
	}
	while (grew) {
		grew = false;
		for (size_t i = 0; i < config->service_count; i++) {
			const struct service_def *def = &config->service[i];
			if (!plan->step[i].wanted)
				continue;
			grew |= want_new(plan, def->requires, def->requires_count);
			grew |= def->kind != SERVICE_POOL &&
				want_new(plan, def->wants, def->wants_count);
		}
	}
}

/* --- what becomes of each */

static enum reload_change change_of(const struct supervisor *sv, const struct reload_step *step,
				    const struct service_def *def)
{
	const struct instance *instance = old_instance(sv, step);

	if (!instance)
		return step->wanted ? RELOAD_STARTED : RELOAD_ADDED;
	const struct graph_service *service = &sv->service[step->old];
	const struct service_def *before = definition_before(instance);
	const bool same = reload_same_process(before, def);
	if (same && !instance->leaving && service->wanted != step->wanted)
		return step->wanted ? RELOAD_STARTED : RELOAD_STOPPED;
	if (same && !instance->leaving && memcmp(before->live, def->live, DIGEST_BYTES) == 0)
		return RELOAD_NOTHING;
	return !same && step->wanted && service->life.state != LIFE_IDLE ? RELOAD_RESTARTED
									 : RELOAD_UPDATED;
}

static bool can_reload(const struct service_def *def, const struct life *life)
{
	return (def->reload.argv.count > 0 || def->reload_signal) &&
	       (life->state == LIFE_READY || life->state == LIFE_RELOADING ||
		life->state == LIFE_STARTING);
}

/*
 * Files under it, or parts of the cluster file, say something else. What is expanded from that
 * restarts as ever; a worker that reads the cluster file itself does so when it starts next, unless
 * it can be asked to or its file says that it restarts. Nobody's storage goes down for somebody
 * else's share.
 */
static unsigned follows_of(const struct supervisor *sv, const struct reload_step *step,
			   const struct service_def *def, const bool *changed)
{
	const struct instance *instance = old_instance(sv, step);
	bool how[CLUSTER_FOLLOWS] = {false};

	if (!instance || !life_is_active(&sv->service[step->old].life) ||
	    sv->service[step->old].life.starts == 0 || !reload_same_process(instance->def, def) ||
	    (sv->service[step->old].renew && !instance->only_reload))
		return 0; /* it starts, and reads what is there then */
	for (int part = 0; part < CLUSTER_PARTS; part++)
		how[def->reads_cluster[part]] |= changed[part];
	if (how[CLUSTER_RESTART])
		return 1u << RELOAD_RESTARTED;
	const bool can = can_reload(def, &sv->service[step->old].life);
	const bool reload = can && (how[CLUSTER_RELOAD] || live_files_differ(instance->def, def));
	const bool later = how[CLUSTER_LATER] || (how[CLUSTER_RELOAD] && !can);
	return (reload ? 1u << RELOAD_RELOADED : 0) | (later ? 1u << RELOAD_LATER : 0);
}

static void decide_changes(const struct supervisor *sv, struct reload_plan *plan)
{
	const struct config *config = plan->config;
	bool changed[CLUSTER_PARTS];

	for (int part = 0; part < CLUSTER_PARTS; part++)
		changed[part] = memcmp(sv->config->cluster_part[part], config->cluster_part[part],
				       DIGEST_BYTES) != 0;
	for (size_t i = 0; i < plan->count; i++) {
		struct reload_step *step = &plan->step[i];
		if (i >= config->service_count) {
			step->change =
				sv->instance[step->old]->leaving ? RELOAD_NOTHING : RELOAD_STOPPED;
			continue;
		}
		step->change = change_of(sv, step, &config->service[i]);
		step->follows = follows_of(sv, step, &config->service[i], changed);
	}
}

void reload_plan_make(const struct supervisor *sv, struct config *config, struct reload_plan *plan,
		      struct config_report *report)
{
	plan->config = config;
	check_identity(sv->config, config, report);
	find_old(sv, plan, report);
	check_services(sv, config, report);
	if (report->count > 0)
		return;
	decide_wanted(sv, plan);
	decide_changes(sv, plan);
}
