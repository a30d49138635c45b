#include "src/init/fence_link.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/init/cluster.h"
#include "src/init/instance.h"
#include "src/machine/finish.h"

#define EXIT_RESET 3

static struct {
	struct fence_orders shown; /* to the present worker */
	uint8_t state;		   /* enum fence_state, as the console has it */
	bool put_away;		   /* a reset was not needed any more, and that was said */
} worker;

/* Every moment in which this node lives on may be one too many; unless it shuts down, and nothing
 * is left that could write. */
static void reset(struct supervisor *sv, const char *why)
{
	const struct cluster_view *view = cluster_view();

	if (sv->goal != GOAL_RUN && sv->fence &&
	    (!view->node.facts.writers || instance_rests(sv->fence))) {
		if (!worker.put_away)
			log_info("fence: %s goes on, and this node's disk is put away",
				 view->peer ? view->peer->name : "the peer");
		worker.put_away = true;
		return;
	}
	log_warnx("fence: %s; RESET", why);
	if (sv->machine)
		finish_reset();
	for (size_t i = 0; i < sv->count; i++)
		instance_act(sv->instance[i], LIFE_DO_KILL);
	_exit(EXIT_RESET);
}

/* Reads one message; false: there is none any more, or it was no message. */
static bool receive(struct instance *fence)
{
	struct supervisor *sv = fence->supervisor;
	struct fence_report report;

	const ssize_t n = recv(fence->channel.fd, &report, sizeof(report), MSG_TRUNC);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return false;
	if (n <= 0) {
		loop_close(&sv->loop, &fence->channel); /* its exit follows */
		return false;
	}
	if (!fence_report_valid(&report, (size_t)n)) {
		log_warnx("%s: sent an invalid message of %zd bytes: ended", fence->def->name, n);
		instance_signal(fence, SIGKILL);
		return false;
	}
	if (report.lost)
		reset(sv, "the locks of this node were given up by the other one");
	else
		cluster_facts(sv, &report.facts);
	return true;
}

static void channel_ready(struct watch *watch, uint32_t events)
{
	(void)events;
	receive(watch->owner);
}

/* That the last writer has gone may have been said before the peer went on. */
static void catch_up(const struct supervisor *sv)
{
	while (sv->fence && sv->fence->channel.fd >= 0 && receive(sv->fence))
		;
}

void fence_link_follow(struct supervisor *sv)
{
	const uint8_t state = cluster_view()->state.fence.kept.state;
	char text[WORDS_BYTES];

	if (state != worker.state && cluster_fence_text(text)[0])
		log_info("fence: %s", text);
	worker.state = state;
	if (state == FENCE_LOST && sv->goal != GOAL_RUN)
		catch_up(sv);
	if (state == FENCE_LOST)
		reset(sv, cluster_fence_text(text)[0] ? text : "this node has lost");
	fence_link_show(sv);
}

/* A worker that does not take what it must know is worth nothing: the next one is shown all. */
void fence_link_show(struct supervisor *sv)
{
	const struct cluster_view *view = cluster_view();
	const struct instance *fence = sv->fence;
	const struct fence_orders orders = {
		.magic = STATE_MAGIC, .drains = cluster_is_draining(), .fence = view->state.fence};

	if (!fence || fence->channel.fd < 0 || !view->known ||
	    memcmp(&orders, &worker.shown, sizeof(orders)) == 0)
		return;
	worker.shown = orders;
	if (send(fence->channel.fd, &orders, sizeof(orders), MSG_NOSIGNAL) >= 0 || errno == EPIPE)
		return;
	log_warn("tell %s", fence->def->name);
	instance_signal(fence, SIGKILL);
}

void fence_link_opened(struct supervisor *sv, struct instance *fence)
{
	fence->channel.ready = channel_ready;
	if (loop_add(&sv->loop, &fence->channel, EPOLLIN) < 0)
		log_warn("watch the fence worker");
	memset(&worker.shown, 0, sizeof(worker.shown));
	fence_link_show(sv);
}
