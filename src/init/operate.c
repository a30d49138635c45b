/* What an operator asks for, and what there is to tell one. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/init/cluster.h"
#include "src/init/conditions.h"
#include "src/init/instance.h"
#include "src/init/why.h"

/* A pool stands for its members. */
static void want(struct supervisor *sv, uint16_t index, bool wanted)
{
	sv->service[index].wanted = wanted && !sv->instance[index]->leaving;
	for (size_t i = 0; i < sv->count; i++)
		if (sv->node[i].pool == (int)index)
			sv->service[i].wanted = wanted;
}

/* The service, all it requires, and of pools the members, as a set. */
static void mark_all_required(const struct supervisor *sv, uint16_t index, bool *marked)
{
	marked[index] = true;
	for (size_t i = 0; i < sv->count; i++)
		marked[i] |= sv->node[i].pool == (int)index;
	/* Whatever a service requires stands before it: one way down meets them all, each once. */
	for (size_t i = sv->count; i-- > 0;) {
		if (!marked[i])
			continue;
		for (size_t k = 0; k < sv->node[i].requires_count; k++)
			marked[sv->node[i].requires[k]] = true;
		for (size_t m = 0; sv->node[i].is_pool && m < i; m++)
			marked[m] |= sv->node[m].pool == (int)i;
	}
}

/* "needed by a b c and 3 more; --force stops them too". Always -1. */
static int refuse(const struct supervisor *sv, const char *verb, const uint16_t *others,
		  size_t count, char *why, size_t why_bytes)
{
	size_t shown = 0, used = (size_t)snprintf(why, why_bytes, "%s", verb);

	for (; shown < count && used < why_bytes - 40; shown++)
		used += (size_t)snprintf(why + used, why_bytes - used, " %s",
					 sv->instance[others[shown]]->def->name);
	if (shown < count && used < why_bytes)
		used += (size_t)snprintf(why + used, why_bytes - used, " and %zu more",
					 count - shown);
	if (used < why_bytes)
		snprintf(why + used, why_bytes - used, "; --force stops %s too",
			 count == 1 ? "it" : "them");
	return -1;
}

static int refuse_if_needed(const struct supervisor *sv, uint16_t index, bool restart, bool force,
			    char *why, size_t why_bytes)
{
	uint16_t dependents[SERVICES_MAX];

	if (force)
		return 0;
	size_t count = graph_active_dependents(sv->node, sv->service, sv->count, index, restart,
					       dependents, SERVICES_MAX);
	return count ? refuse(sv, "needed by", dependents, count, why, why_bytes) : 0;
}

int supervise_start(struct supervisor *sv, uint16_t index, bool force, char *why, size_t why_bytes)
{
	bool marked[SERVICES_MAX] = {false}, excluded[SERVICES_MAX] = {false};
	uint16_t others[SERVICES_MAX];
	size_t count = 0;

	if (sv->goal != GOAL_RUN) {
		snprintf(why, why_bytes, "this node is shutting down");
		return -1;
	}
	if (sv->instance[index]->leaving) {
		snprintf(why, why_bytes, "it is in the configuration no more, and stops");
		return -1;
	}
	mark_all_required(sv, index, marked);
	for (size_t i = 0; i < sv->count; i++)
		for (size_t k = 0; marked[i] && k < sv->node[i].conflicts_count; k++)
			excluded[sv->node[i].conflicts[k]] = true;
	for (size_t i = 0; i < sv->count; i++)
		if (excluded[i] && sv->service[i].wanted)
			others[count++] = (uint16_t)i;
	if (count && !force)
		return refuse(sv, "conflicts with", others, count, why, why_bytes);
	for (size_t i = 0; i < count; i++)
		want(sv, others[i], false);
	for (size_t i = 0; i < sv->count; i++) {
		if (!marked[i])
			continue;
		want(sv, (uint16_t)i, true);
		supervise_event(sv, (uint16_t)i, LIFE_RESET);
	}
	supervise_settle(sv);
	return 0;
}

int supervise_stop(struct supervisor *sv, uint16_t index, bool force, char *why, size_t why_bytes)
{
	if (refuse_if_needed(sv, index, false, force, why, why_bytes) < 0)
		return -1;
	want(sv, index, false);
	supervise_settle(sv);
	return 0;
}

int supervise_restart(struct supervisor *sv, uint16_t index, bool force, char *why,
		      size_t why_bytes)
{
	if (sv->goal == GOAL_RUN && refuse_if_needed(sv, index, true, force, why, why_bytes) < 0)
		return -1;
	if (sv->goal == GOAL_RUN)
		for (size_t i = 0; i < sv->count; i++) {
			if (i != index && sv->node[i].pool != (int)index)
				continue;
			sv->service[i].renew = true;
			sv->instance[i]->only_reload = false;
		}
	return supervise_start(sv, index, force, why, why_bytes);
}

int supervise_reload(struct supervisor *sv, uint16_t index, char *why, size_t why_bytes)
{
	const char *reason = "it has neither reload nor reload-signal in its file";
	bool asked = false;

	/* A pool stands for its members. */
	for (size_t i = 0; i < sv->count; i++) {
		if ((i != index && sv->node[i].pool != (int)index) ||
		    sv->instance[i]->policy.reload == LIFE_RELOAD_NONE)
			continue;
		enum life_state state = sv->service[i].life.state;
		reason = "it is not ready";
		asked |= state == LIFE_READY || state == LIFE_RELOADING;
		supervise_event(sv, (uint16_t)i, LIFE_RELOAD);
	}
	if (!asked) {
		snprintf(why, why_bytes, "%s: %s", sv->instance[index]->def->name, reason);
		return -1;
	}
	supervise_settle(sv);
	return 0;
}

int supervise_learn(struct supervisor *sv, uint16_t index, int channel, bool force, char *why,
		    size_t why_bytes)
{
	struct instance *instance = sv->instance[index];
	enum service_kind kind = instance->def->kind;
	int own = fcntl(channel, F_DUPFD_CLOEXEC, 3);

	if (instance->learn_fd > 0)
		close(instance->learn_fd);
	instance->learn_fd = own;
	if (kind == SERVICE_POOL || kind == SERVICE_GROUP || own < 0)
		snprintf(why, why_bytes, "%s: %s", instance->def->name,
			 own < 0 ? strerror(errno)
				 : "it runs nothing itself; one of what it stands for may");
	else if (supervise_restart(sv, index, force, why, why_bytes) == 0)
		return 0;
	if (own >= 0)
		close(own);
	instance->learn_fd = 0;
	return -1;
}

/* How many; -1 with errno. */
static int signal_processes(const struct instance *instance, int number)
{
	if (instance->cgroup_fd >= 0)
		return cgroup_signal(instance->cgroup_fd, number);
	if (instance->pid == 0)
		return 0;
	/* Without a cgroup: its process group, or it alone if it leads none. */
	if (kill(-instance->pid, number) == 0)
		return 1;
	return instance_signal(instance, number) < 0 ? -1 : 1;
}

void supervise_signal(const struct supervisor *sv, uint16_t index, int number, char *problem,
		      size_t bytes)
{
	int signalled = 0;

	problem[0] = '\0';
	for (size_t i = 0; i < sv->count; i++) {
		if (i != index && sv->node[i].pool != (int)index)
			continue;
		const int count = signal_processes(sv->instance[i], number);
		if (count < 0)
			snprintf(problem, bytes, "signal %d to %s: %s", number,
				 sv->instance[i]->def->name, strerror(errno));
		else
			signalled += count;
	}
	if (signalled == 0 && problem[0] == '\0')
		snprintf(problem, bytes, "%s has no process", sv->instance[index]->def->name);
}

static void lease_text(const struct supervisor *sv, const struct lease_view *lease, char *text,
		       size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const char *name = cluster_lease_address(lease)->name;
	char reason[REASON_BYTES];

	if (lease->state == LEASE_LEAVING)
		snprintf(text, bytes, "gives lease %s away", name);
	else if (lease->holder != GOSSIP_NONE && lease->holder != view->state.self)
		snprintf(text, bytes, "lease %s is held by %s", name,
			 cluster_node_at(lease->holder)->name);
	else if (lease->state == LEASE_ASKING)
		snprintf(text, bytes, "asks for lease %s: %u of %zu voters said yes", name,
			 lease->yes, view->cluster->voter_count);
	else
		snprintf(text, bytes, "lease %s: %s", name,
			 why_lease(sv, lease, reason, sizeof(reason)));
}

static void why_condition(const struct supervisor *sv, const struct service_def *def, char *text,
			  size_t bytes)
{
	const struct condition *condition = conditions_missing(sv, def);
	const struct lease_view *lease = NULL;
	char storage[WORDS_BYTES] = "";

	if (!condition)
		return;
	if (condition->kind == CONDITION_LEASE)
		lease = cluster_lease(condition->argument);
	if (condition->kind == CONDITION_STORAGE)
		cluster_fence_text(storage);
	if (lease)
		lease_text(sv, lease, text, bytes);
	else if (storage[0])
		snprintf(text, bytes, "storage: %s", storage);
	else if (condition->kind == CONDITION_QUORUM && cluster_view()->cluster)
		why_quorum(text, bytes);
	else
		snprintf(text, bytes, "waits for %s",
			 condition->kind == CONDITION_PATH ? condition->argument : condition->text);
}

const char *supervise_why(const struct supervisor *sv, uint16_t index, char *text, size_t bytes)
{
	const struct graph_service *s = &sv->service[index];
	const struct instance *instance = sv->instance[index];
	const char *other = sv->instance[s->blocker]->def->name;

	text[0] = '\0';
	switch (s->life.state) {
	case LIFE_IDLE:
		if (instance->def->refused)
			snprintf(text, bytes, "refused: %s", instance->def->refused);
		else if (s->block == GRAPH_CONFLICT)
			snprintf(text, bytes, "conflicts with %s", other);
		else if (s->block == GRAPH_CONDITION)
			why_condition(sv, instance->def, text, bytes);
		else if (s->block == GRAPH_REQUIREMENT)
			snprintf(text, bytes, "requires %s", other);
		else if (s->block == GRAPH_ORDER)
			snprintf(text, bytes, "starts after %s", other);
		else if (s->block == GRAPH_DEPENDENT)
			snprintf(text, bytes, "waits for %s to stop", other);
		else if (s->block == GRAPH_NO_MEMBER)
			snprintf(text, bytes, "no member is ready");
		else if (instance->reason[0])
			snprintf(text, bytes, "%s", instance->reason);
		break;
	case LIFE_STARTING:
		if (instance->start_at_ms)
			snprintf(text, bytes, "waits: %s", instance->reason);
		else if (instance->status[0])
			snprintf(text, bytes, "%s", instance->status);
		else
			probe_why(instance, text, bytes);
		break;
	case LIFE_READY:
		if (!s->held_up && s->block == GRAPH_DEPENDENT)
			snprintf(text, bytes, "waits for %s to stop", other);
		else
			probe_why(instance, text, bytes);
		if (text[0] == '\0')
			snprintf(text, bytes, "%s",
				 instance->reload_command.problem[0]
					 ? instance->reload_command.problem
					 : instance->status);
		if (text[0] == '\0' && instance->def->prefork)
			prefork_text(instance, text, bytes);
		break;
	case LIFE_RELOADING:
		snprintf(text, bytes, "%s", instance->status);
		break;
	default:
		snprintf(text, bytes, "%s%s", s->life.given_up ? "too many restarts; " : "",
			 instance->reason);
		break;
	}
	return text;
}

const struct instance *supervise_alarm(const struct supervisor *sv)
{
	for (size_t i = 0; i < sv->count; i++)
		if (sv->instance[i]->alarm[0])
			return sv->instance[i];
	return NULL;
}

void supervise_alarm_word(const struct supervisor *sv, char *word, size_t bytes)
{
	const struct instance *instance = supervise_alarm(sv);
	const char *text = instance ? instance->alarm : "";
	const size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyz-");

	if (instance && (text[length] != ':' || length == 0 || length >= bytes))
		snprintf(word, bytes, "on");
	else
		snprintf(word, bytes, "%.*s", (int)length, text);
}

static bool is_missing(const struct supervisor *sv, size_t i)
{
	const struct graph_service *s = &sv->service[i];
	const struct service_def *def = sv->instance[i]->def;

	/* A pool is ready while one of its members is: their coming and going is no news. */
	return def->pool < 0 && s->wanted && (s->conditions_hold || def->refused) &&
	       !s->life.listens && s->life.state != LIFE_READY && s->life.state != LIFE_ENDED;
}

/* A service in a slice runs the site's own code, which can end it at will: out of memory, say. */
static bool concerns_only_its_site(const struct supervisor *sv, size_t i)
{
	const struct instance *instance = sv->instance[i];
	const struct life *life = &sv->service[i].life;
	const bool past_first_start =
		life->starts > 1 || (life->starts == 1 && life->state != LIFE_STARTING);

	return instance->def->of_site &&
	       (instance->arrives || (instance->def->slice.name && past_first_start));
}

bool supervise_may_be_asked(const struct supervisor *sv, bool was_ready)
{
	for (size_t i = 0; i < sv->count; i++) {
		const bool excused =
			was_ready && sv->instance[i]->excused && sv->service[i].comes_back;
		if (is_missing(sv, i) && !concerns_only_its_site(sv, i) && !excused)
			return false;
	}
	return true;
}

bool supervise_all_ready(const struct supervisor *sv, unsigned *ready, unsigned *failed)
{
	bool all = true;

	*ready = *failed = 0;
	for (size_t i = 0; i < sv->count; i++) {
		const struct graph_service *s = &sv->service[i];
		if (s->life.state == LIFE_READY || s->life.listens)
			++*ready;
		else if (s->life.state == LIFE_FAILED || s->life.state == LIFE_BACKOFF)
			++*failed;
		all = all && !is_missing(sv, i);
	}
	return all;
}
