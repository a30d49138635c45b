#include "src/init/links.h"

#include <errno.h>
#include <signal.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/init/cluster.h"
#include "src/init/fence_link.h"
#include "src/init/instance.h"
#include "src/init/log_link.h"
#include "src/service/pulse.h"

static struct instance *find(const struct supervisor *sv, const char *name)
{
	const int index = supervise_find(sv, name);

	return index >= 0 && !sv->instance[index]->leaving ? sv->instance[index] : NULL;
}

void links_find(struct supervisor *sv)
{
	sv->gossip = find(sv, "gossip");
	sv->log = find(sv, "log");
	sv->fence = find(sv, "fence");
}

/* ---- whether the gossip process is there ---- */

/* A timer that the gossip process, its owner, sets forward for as long as it goes on: nobody is
 * woken to look at one that is well. */
static struct watch silence = {.fd = -1};
static uint64_t set_ms; /* when we set it last */

static bool set_silence(void)
{
	const struct itimerspec when = {.it_value = {.tv_sec = GOSSIP_DEADMAN_MS / 1000}};

	set_ms = loop_now_ms();
	return timerfd_settime(silence.fd, 0, &when, NULL) == 0;
}

static void is_silent(struct watch *watch, uint32_t events)
{
	const struct instance *gossip = watch->owner;
	uint64_t expired;

	(void)events;
	if (read(watch->fd, &expired, sizeof(expired)) != sizeof(expired))
		return;
	if (loop_now_ms() < set_ms + GOSSIP_DEADMAN_MS) {
		log_warnx("%s: made its timer run out too soon: ended", gossip->def->name);
		instance_signal(gossip, SIGKILL);
	}
	const enum pulse_verdict verdict = pulse_look(cluster_pulse());
	if (verdict == PULSE_ASK)
		cluster_ask(gossip->supervisor);
	if (verdict == PULSE_KILL) {
		log_warnx("%s: does not answer: killed", gossip->def->name);
		instance_signal(gossip, SIGKILL);
	}
	if (!set_silence())
		log_warn("timer of the gossip process");
}

static void watch_gossip(struct supervisor *sv, struct instance *gossip)
{
	silence = (struct watch){.ready = is_silent, .owner = gossip};
	silence.fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
	if (silence.fd < 0 || !set_silence() || loop_add(&sv->loop, &silence, EPOLLIN) < 0)
		log_warn("timer of the gossip process");
	cluster_deadman(sv, silence.fd);
}

bool links_alive(void)
{
	return !pulse_is_lost(cluster_pulse());
}

/* ---- all of them ---- */

void links_opened(struct supervisor *sv, struct instance *instance)
{
	if (instance == sv->gossip) {
		cluster_opened(sv, instance);
		if (cluster_process(sv))
			watch_gossip(sv, instance);
	} else if (instance == sv->log) {
		log_link_opened(sv, instance);
	} else if (instance == sv->fence) {
		fence_link_opened(sv, instance);
	}
}

void links_closed(struct supervisor *sv, struct instance *instance)
{
	if (instance != silence.owner)
		return;
	cluster_closed(instance);
	loop_close(&sv->loop, &silence);
	silence.owner = NULL;
}
