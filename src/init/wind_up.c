#include "src/init/wind_up.h"

#include "src/init/cluster.h"
#include "src/init/instance.h"

static bool goes_last(const struct supervisor *sv, const struct instance *instance)
{
	return instance && (instance == sv->gossip || instance == sv->fence) &&
	       sv->service[instance->index].wanted;
}

/* What they require stays with them: the network, the disk. */
void wind_up_begin(struct supervisor *sv)
{
	bool stays[SERVICES_MAX] = {false};

	for (size_t i = sv->count; i-- > 0;) {
		const bool gossip = sv->instance[i] == sv->gossip;
		stays[i] |= goes_last(sv, sv->instance[i]);
		for (size_t k = 0; stays[i] && k < sv->node[i].requires_count; k++)
			stays[sv->node[i].requires[k]] = true;
		for (size_t k = 0; stays[i] && gossip && k < sv->node[i].after_count; k++)
			stays[sv->node[i].after[k]] = true; /* its network */
	}
	for (size_t i = 0; i < sv->count; i++)
		if (!stays[i])
			sv->service[i].wanted = false;
}

static bool others_run(const struct supervisor *sv)
{
	for (size_t i = 0; i < sv->count; i++)
		if (!sv->service[i].wanted && !instance_rests(sv->instance[i]))
			return true;
	return false;
}

void wind_up_follow(struct supervisor *sv)
{
	const struct instance *last = goes_last(sv, sv->fence) ? sv->fence : sv->gossip;
	const bool holds = last == sv->gossip && cluster_process(sv) && cluster_holds_any();

	if (sv->goal == GOAL_RUN || !goes_last(sv, last) ||
	    (!sv->goal_forced && (others_run(sv) || holds)))
		return;
	if (last == sv->gossip)
		cluster_leave(sv);
	sv->service[last->index].wanted = false;
	wind_up_begin(sv);
	supervise_settle(sv);
}
