#include "src/init/conditions.h"

#include <string.h>
#include <unistd.h>

#include "src/init/cluster.h"
#include "src/init/instance.h"

/* By the lease's place in cluster_view(). */
static struct {
	struct candidate candidate;
	uint64_t unfit_since_ms; /* 0: it is fit */
	uint64_t until_ms;	 /* the patience with that; 0: there is none */
} judged[LEASES_MAX];

static bool compare(uint32_t count, enum comparison comparison, uint32_t number)
{
	switch (comparison) {
	case LESS:
		return count < number;
	case AT_MOST:
		return count <= number;
	case EQUAL:
		return count == number;
	case AT_LEAST:
		return count >= number;
	case MORE:
		return count > number;
	}
	return false;
}

/* Only if it does however many of those that nobody knows of yet are there. */
static bool count_holds(const struct supervisor *sv, const struct condition *condition)
{
	unsigned most;
	const unsigned least = cluster_members(sv, condition->argument, condition->besides, &most);

	return compare(least, condition->comparison, condition->number) &&
	       compare(most, condition->comparison, condition->number);
}

static bool holds(const struct supervisor *sv, const struct condition *condition)
{
	switch (condition->kind) {
	case CONDITION_LEASE:
		return cluster_lease_held(cluster_lease(condition->argument));
	case CONDITION_PATH:
		return access(condition->argument, F_OK) == 0;
	case CONDITION_QUORUM:
		return cluster_quorum();
	case CONDITION_STORAGE:
		return cluster_may_write(sv);
	case CONDITION_UNDRAINED:
		return !cluster_view()->node.away;
	case CONDITION_MEMBER:
		return count_holds(sv, condition);
	}
	return false;
}

static bool is_lease(const struct condition *condition, const char *lease)
{
	return condition->kind == CONDITION_LEASE && strcmp(condition->argument, lease) == 0;
}

const struct condition *conditions_missing(const struct supervisor *sv,
					   const struct service_def *def)
{
	for (size_t i = 0; i < def->condition_count; i++)
		if (!holds(sv, &def->condition[i]))
			return &def->condition[i];
	return NULL;
}

/*
 * But for the lease, and for the storage while it is decided who goes on with that: who wins serves
 * at once what the loser held, and one that had just been granted a lease would let it go for that
 * moment. Until then the services that wait for the storage hide the address.
 */
static bool could_run_under(const struct supervisor *sv, const struct service_def *def,
			    const char *lease)
{
	for (size_t i = 0; i < def->condition_count; i++) {
		const struct condition *condition = &def->condition[i];
		if (!is_lease(condition, lease) && !holds(sv, condition) &&
		    !(condition->kind == CONDITION_STORAGE && cluster_storage_is_disputed()))
			return false;
	}
	return !def->refused;
}

const struct condition *conditions_missing_besides(const struct supervisor *sv,
						   const struct service_def *def,
						   enum condition_kind kind)
{
	for (size_t i = 0; i < def->condition_count; i++)
		if (def->condition[i].kind != kind && !holds(sv, &def->condition[i]))
			return &def->condition[i];
	return NULL;
}

bool conditions_hold(const struct supervisor *sv, const struct service_def *def)
{
	return !def->refused && !conditions_missing(sv, def);
}

bool conditions_linger(struct supervisor *sv, uint16_t index)
{
	struct instance *instance = sv->instance[index];
	const bool hold = conditions_hold(sv, instance->def);

	if (hold || instance->def->linger_ms == 0 || sv->goal != GOAL_RUN ||
	    !life_is_active(&sv->service[index].life)) {
		instance->linger_until_ms = 0;
		return hold;
	}
	if (instance->linger_until_ms == 0)
		instance->linger_until_ms = loop_now_ms() + instance->def->linger_ms;
	return loop_now_ms() < instance->linger_until_ms;
}

/*
 * This node has left it to the other one to go on, who does so only when nothing that is still
 * written here counts. Once the address is hidden, which is for those services that wait for
 * `storage`, nobody waits for what they require: it may wait for a disk that hangs.
 */
static void free_what_is_hidden(const struct supervisor *sv, struct candidate_service *about)
{
	for (size_t i = 0; i < sv->count; i++) {
		const struct service_def *def = sv->instance[i]->def;
		bool hides = false;
		for (size_t k = 0; about[i].under && k < def->condition_count; k++)
			hides |= def->condition[k].kind == CONDITION_STORAGE;
		for (size_t k = 0; hides && k < sv->node[i].requires_count; k++)
			about[sv->node[i].requires[k]].unwaited = true;
	}
}

static struct candidate judge(const struct supervisor *sv, const struct lease_view *lease)
{
	static struct candidate_service about[SERVICES_MAX];
	const char *name = cluster_lease_address(lease)->name;

	for (size_t i = 0; i < sv->count; i++) {
		const struct service_def *def = sv->instance[i]->def;
		about[i] = (struct candidate_service){.on_request = def->on_request,
						      .stuck = probe_is_stuck(sv->instance[i]),
						      .degraded = sv->instance[i]->degraded};
		for (size_t k = 0; k < def->condition_count; k++) {
			if (!is_lease(&def->condition[k], name))
				continue;
			about[i].under = true;
			about[i].unwaited |= def->condition[k].unwaited;
		}
		about[i].others_hold = could_run_under(sv, def, name);
	}
	if (cluster_has_yielded())
		free_what_is_hidden(sv, about);
	return candidate_judge(sv->node, sv->service, about, sv->count, cluster_lease_held(lease));
}

/*
 * A holder is given `hold` to become fit again: what serves the address is restarted more quickly
 * than the address moves. One that never will, and one that does not hold it, is not. One that
 * waits for a disk or a file server keeps it until another node is ready: that one may reach it.
 * For a server that nobody has, all wait alike, and to move would cut off those who wait here.
 */
static bool is_patient(size_t i, uint64_t now_ms)
{
	const struct lease_view *lease = &cluster_view()->state.lease[i];
	const enum candidate_block block = judged[i].candidate.block;
	const uint64_t until_ms = judged[i].unfit_since_ms + cluster_lease_address(lease)->hold_ms;

	if (!cluster_lease_here(lease)->eligible || !lease->held || candidate_is_final(block))
		return false;
	if (now_ms < until_ms) {
		judged[i].until_ms = until_ms;
		return true;
	}
	return candidate_is_poor(block) && !cluster_spare(lease, cluster_view()->self);
}

/* Nobody holds it, and nobody who is well could. Who has offered itself does so until somebody has
 * it: two that looked at each other would both draw back. */
static bool is_last_resort(size_t i)
{
	const struct lease_view *lease = &cluster_view()->state.lease[i];

	return candidate_is_poor(judged[i].candidate.block) && lease->name[0] &&
	       lease->holder == GOSSIP_NONE &&
	       (cluster_lease_here(lease)->eligible || !cluster_spare(lease, cluster_view()->self));
}

void conditions_tell_leases(struct supervisor *sv)
{
	const struct cluster_view *view = cluster_view();
	const uint64_t now_ms = loop_now_ms();

	for (size_t i = 0; i < view->state.lease_count; i++) {
		const struct candidate candidate = judge(sv, &view->state.lease[i]);
		bool eligible = candidate.block == CANDIDATE_FIT;

		judged[i].candidate = candidate;
		judged[i].until_ms = 0;
		if (eligible)
			judged[i].unfit_since_ms = 0;
		else if (judged[i].unfit_since_ms == 0 ||
			 (candidate.block == CANDIDATE_STUCK && cluster_unserved()))
			judged[i].unfit_since_ms = now_ms;
		eligible = eligible || is_patient(i, now_ms) || is_last_resort(i);
		cluster_show_lease(i, eligible && sv->goal == GOAL_RUN, candidate.in_use);
	}
}

uint64_t conditions_next_ms(const struct supervisor *sv)
{
	const struct cluster_view *view = cluster_view();
	uint64_t next_ms = 0;

	(void)sv;
	for (size_t i = 0; i < view->state.lease_count; i++)
		if (judged[i].until_ms && (next_ms == 0 || judged[i].until_ms < next_ms))
			next_ms = judged[i].until_ms;
	return next_ms;
}

const struct candidate *conditions_candidate(const char *lease)
{
	const struct lease_view *view = cluster_lease(lease);

	return view ? &judged[view - cluster_view()->state.lease].candidate : NULL;
}
