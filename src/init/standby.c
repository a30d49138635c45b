#include "src/init/standby.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/init/cluster.h"
#include "src/init/conditions.h"
#include "src/init/instance.h"
#include "src/process/spawn.h"
#include "src/service/gate.h"

#define CALM_MS	 3000  /* what has just ended, or come to the lease's end, has left others to do */
#define AGAIN_MS 30000 /* after one that failed */

void standby_init(struct instance *instance)
{
	instance->standby = (struct standby){.pidfd = -1, .error_fd = -1, .gate = -1};
}

static const struct lease_view *lease_of(const struct instance *instance)
{
	const struct service_def *def = instance->def;

	for (size_t i = 0; i < def->condition_count; i++)
		if (def->condition[i].kind == CONDITION_LEASE)
			return cluster_lease(def->condition[i].argument);
	return NULL;
}

/* Down, and nothing is missing but the lease, which this node could hold; or it does, and what the
 * service requires is still on its way. */
static bool is_useful(const struct instance *instance)
{
	const struct supervisor *sv = instance->supervisor;
	const struct graph_service *service = &sv->service[instance->index];
	const struct lease_view *lease = lease_of(instance);

	return sv->goal == GOAL_RUN && service->wanted && service->life.state == LIFE_IDLE &&
	       lease && (cluster_lease_here(lease)->eligible || lease->held) &&
	       !conditions_missing_besides(sv, instance->def, CONDITION_LEASE) &&
	       instance->learn_fd == 0 && !instance->leaving && !instance->next;
}

static uint64_t due_ms(const struct instance *instance)
{
	const struct life *life = &instance->supervisor->service[instance->index].life;
	const uint64_t calm_ms = life->since_ms + CALM_MS;

	return calm_ms > instance->standby.after_ms ? calm_ms : instance->standby.after_ms;
}

static bool could_be(const struct instance *instance)
{
	return instance->def->standby && instance->standby.pid == 0 && instance->pid == 0 &&
	       is_useful(instance) && !lease_of(instance)->held;
}

static void prepare(struct instance *instance)
{
	struct standby *standby = &instance->standby;
	struct spawned spawned;
	int gate;

	if (!instance_prepare(instance, &spawned, &gate)) {
		standby->after_ms = loop_now_ms() + AGAIN_MS;
		return;
	}
	*standby = (struct standby){.pid = spawned.pid,
				    .pidfd = spawned.pidfd,
				    .error_fd = spawned.error_fd,
				    .gate = gate,
				    .after_ms = standby->after_ms};
}

void standby_discard(struct instance *instance)
{
	struct standby *standby = &instance->standby;

	if (standby->pid == 0 || standby->leaving)
		return;
	standby->leaving = true;
	close(standby->gate); /* it has taken nothing in hand that would have to be put in order */
	standby->gate = -1;
}

static void close_all(struct standby *standby)
{
	if (standby->error_fd >= 0)
		close(standby->error_fd);
	if (standby->pidfd >= 0)
		close(standby->pidfd);
	if (standby->gate >= 0)
		close(standby->gate);
	standby->pid = 0;
	standby->pidfd = standby->error_fd = standby->gate = -1;
	standby->leaving = false;
}

void standby_forget(struct instance *instance)
{
	if (instance->standby.pid > 0)
		close_all(&instance->standby);
}

void standby_follow(struct supervisor *sv)
{
	const uint64_t now_ms = loop_now_ms();

	for (size_t i = 0; i < sv->count; i++) {
		struct instance *instance = sv->instance[i];
		if (instance->standby.pid > 0 && !is_useful(instance))
			standby_discard(instance);
		else if (could_be(instance) && now_ms >= due_ms(instance))
			prepare(instance);
	}
}

uint64_t standby_next_ms(const struct supervisor *sv)
{
	uint64_t next_ms = 0;

	for (size_t i = 0; i < sv->count; i++) {
		const struct instance *instance = sv->instance[i];
		if (!could_be(instance))
			continue;
		if (next_ms == 0 || due_ms(instance) < next_ms)
			next_ms = due_ms(instance);
	}
	return next_ms;
}

void standby_reaped(struct instance *instance)
{
	struct standby *standby = &instance->standby;
	const struct service_def *def = instance->def;
	struct spawn_error error;
	char text[REASON_BYTES];

	if (!standby->leaving) {
		if (spawn_error_read(standby->error_fd, &error) > 0)
			log_warnx("%s: on standby: %s", def->name,
				  spawn_error_text(def, &def->start, &error, text, sizeof(text)));
		else
			log_warnx("%s: on standby: ended", def->name);
		standby->after_ms = loop_now_ms() + AGAIN_MS;
	}
	close_all(standby);
}

void standby_go(const struct instance *instance, int gate)
{
	const struct lease_view *lease = lease_of(instance);
	const char word = lease && lease->vacated ? WORKER_START_VACATED : WORKER_START;

	/* It waits, and the buffer is empty. Who has died meanwhile is reaped like any other. */
	send(gate, &word, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	close(gate);
}

bool standby_use(struct instance *instance, struct spawned *spawned)
{
	struct standby *standby = &instance->standby;

	if (standby->pid == 0 || standby->leaving || instance->learn_fd > 0)
		return false;
	*spawned = (struct spawned){
		.pid = standby->pid, .pidfd = standby->pidfd, .error_fd = standby->error_fd};
	standby_go(instance, standby->gate);
	standby->pid = 0;
	standby->pidfd = standby->error_fd = standby->gate = -1;
	return true;
}
