#include "src/init/prefork.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

#include "src/base/log.h"
#include "src/init/instance.h"
#include "src/init/log_link.h"
#include "src/init/ready.h"
#include "src/process/clients.h"

/* No file tells of a fork, or of the end of a connection: it is looked for, less often the longer
 * it takes. */
#define FIRST_PAUSE_MS 5
#define LAST_PAUSE_MS  200

static void memory_ready(struct watch *watch, uint32_t events)
{
	struct instance *instance = watch->owner;
	unsigned long killed = cgroup_oom_count(watch->fd);
	char line[96];

	(void)events;
	if (killed <= instance->prefork.killed)
		return;
	snprintf(line, sizeof(line), "%lu of its processes killed: out of memory (%s)\n",
		 killed - instance->prefork.killed,
		 cgroup_oom_name(cgroup_oom(instance->cgroup_fd)));
	instance->prefork.killed = killed;
	log_link_write(instance, line);
}

void prefork_init(struct instance *instance)
{
	instance->prefork =
		(struct prefork){.memory = {.fd = -1, .ready = memory_ready, .owner = instance}};
}

bool prefork_is(const struct instance *instance)
{
	return instance->def->prefork && instance->cgroup_fd >= 0;
}

static void look_again(struct prefork *prefork)
{
	prefork->look_at_ms = loop_now_ms() + prefork->pause_ms;
	if (prefork->pause_ms < LAST_PAUSE_MS)
		prefork->pause_ms += prefork->pause_ms / 2 + 1;
}

static void look_for_process(struct instance *instance)
{
	instance->prefork.look_at_ms = 0;
	if (cgroup_has_more(instance->cgroup_fd, instance->pid)) {
		ready_over(instance);
		supervise_event(instance->supervisor, instance->index, LIFE_BECAME_READY);
	} else {
		look_again(&instance->prefork);
	}
}

void prefork_executing(struct instance *instance)
{
	struct prefork *prefork = &instance->prefork;

	prefork->killed = 0;
	prefork->pause_ms = FIRST_PAUSE_MS;
	prefork->memory.fd = cgroup_oom_open(instance->cgroup_fd);
	/* No such file: no controller for memory, which is said already. */
	if (prefork->memory.fd >= 0 &&
	    loop_add(&instance->supervisor->loop, &prefork->memory, EPOLLPRI) < 0)
		log_warn("%s: memory.events", instance->def->name);
	if (instance->def->ready == READY_NOW)
		look_for_process(instance);
}

static bool is_at_work(const struct instance *instance, struct clients_snapshot *snapshot)
{
	const struct service_def *def = instance->def;

	for (size_t i = 0; i < def->listen_count; i++)
		if (clients_accepted(snapshot, &def->listen[i]) != 0)
			return true;
	return def->listen_count == 0; /* nobody can tell */
}

static bool is_due(const struct instance *instance, uint64_t now_ms)
{
	return instance->prefork.look_at_ms && instance->prefork.look_at_ms <= now_ms;
}

/* Only stopping pools without a pending signal are still due here. */
static void kill_idle(struct supervisor *sv, uint64_t now_ms)
{
	struct clients_snapshot snapshot = {0};

	for (size_t i = 0; i < sv->count; i++) {
		struct instance *instance = sv->instance[i];
		if (!is_due(instance, now_ms))
			continue;
		instance->prefork.look_at_ms = 0;
		if (is_at_work(instance, &snapshot))
			look_again(&instance->prefork);
		else if (cgroup_kill(instance->cgroup_fd) < 0)
			log_warn("%s: kill its cgroup", instance->def->name);
	}
	clients_snapshot_free(&snapshot);
}

/* A process that has not run since the stop signal is still in accept(2). When it runs, it takes a
 * waiting client even if it has been killed. So all signals are checked before the connections are
 * read. */
void prefork_timers(struct supervisor *sv, uint64_t now_ms)
{
	bool any_left = false;

	for (size_t i = 0; i < sv->count; i++) {
		struct instance *instance = sv->instance[i];
		if (!is_due(instance, now_ms))
			continue;
		if (sv->service[i].life.state != LIFE_STOPPING)
			look_for_process(instance);
		else if (cgroup_signal_is_pending(instance->cgroup_fd, instance->def->stop_signal))
			look_again(&instance->prefork);
		else
			any_left = true;
	}
	if (any_left)
		kill_idle(sv, now_ms);
}

void prefork_stop(struct instance *instance)
{
	if (instance_signal(instance, SIGKILL) < 0 && errno != ESRCH)
		log_warn("%s: kill its main process", instance->def->name);
	if (cgroup_signal(instance->cgroup_fd, instance->def->stop_signal) < 0)
		log_warn("%s: signal its processes", instance->def->name);
	cgroup_signal(instance->cgroup_fd, SIGCONT);
	/* Not at once: a client may just be on its way from the socket to a process. */
	instance->prefork.pause_ms = LAST_PAUSE_MS;
	look_again(&instance->prefork);
}

void prefork_over(struct instance *instance)
{
	instance->prefork.look_at_ms = 0;
	loop_close(&instance->supervisor->loop, &instance->prefork.memory);
}

void prefork_text(const struct instance *instance, char *text, size_t bytes)
{
	const struct prefork *prefork = &instance->prefork;
	int used = snprintf(text, bytes, "%u processes", instance->def->prefork_count);

	if (prefork->killed > 0 && used > 0 && (size_t)used < bytes)
		snprintf(text + used, bytes - (size_t)used, "; %lu killed for want of memory",
			 prefork->killed);
}
