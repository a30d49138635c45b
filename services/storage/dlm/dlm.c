/*
 * Worker `@dlm`: the part that dlm_controld plays elsewhere. The kernel's DLM asks it for
 * permission to join and leave lockspaces and is told who the members are; with the peer's process
 * it agrees on that first (view.h). It never declares anyone dead by itself, but by the fencing's
 * word (drbd): a lost connection halts nothing and releases nothing; a peer whose new
 * life shows itself has lost its old one.
 *
 * `@dlm prepare`, before, does what takes more rights than this process has.
 *
 * When this process ends, the kernel halts the lockspaces until the next one has agreed with the
 * peer to go on (saved.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "services/storage/dlm/control.h"
#include "services/storage/dlm/feature.h"
#include "services/storage/dlm/kernel.h"
#include "services/storage/dlm/link.h"
#include "services/storage/dlm/saved.h"
#include "services/storage/dlm/view.h"
#include "services/storage/dlm/wire.h"
#include "services/storage/drbd/fence_local.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/cluster/fence.h"
#include "src/worker/worker.h"

#define ALIVE_MS 10000 /* well below `watchdog` of dlm.service */

struct dlm {
	struct worker_context context;
	struct link link;
	int monitor_fd, event_fd, signal_fd;
	struct fence_client fence;
	bool ready, said_alone;
	struct control control;
};

/* The id that this boot has for the other nodes, too: half of what the supervising process gives
 * each process for its own. */
static int read_boot_id(uint8_t boot[WIRE_BOOT_BYTES])
{
	const char *invocation = getenv("INVOCATION_ID");
	unsigned long long id = 0;

	if (!invocation || sscanf(invocation, "%16llx", &id) != 1 || id == 0) {
		log_warnx(
			"INVOCATION_ID: found \"%s\", expected what supervisor gives its services",
			invocation ? invocation : "nothing");
		return -1;
	}
	control_boot_bytes(id, boot);
	return 0;
}

static uint16_t peer_id(const struct dlm *dlm)
{
	return dlm->context.peer ? dlm->context.peer->id : 0;
}

static size_t ids_of(const struct dlm *dlm, uint8_t members, uint16_t ids[2])
{
	size_t count = 0;

	if (members & dlm->control.self)
		ids[count++] = dlm->context.self->id;
	if (members & dlm->control.peer)
		ids[count++] = dlm->context.peer->id;
	return count;
}

static void say_view(const struct dlm *dlm, const struct control_lockspace *lockspace)
{
	const struct view *view = &lockspace->machine.view;
	const bool self = view->members & lockspace->machine.self;
	const bool peer = view->members & lockspace->machine.peer;

	log_info("lockspace %s: view %llu, members:%s%s%s%s", lockspace->name,
		 (unsigned long long)view->number, self ? " " : "",
		 self ? dlm->context.self->name : "", peer ? " " : "",
		 peer	? dlm->context.peer->name
		 : self ? ""
			: " none");
}

/* A kernel that refuses is reported; the views stay agreed, and the mount that waits fails or hangs
 * visibly. */
static void perform_in_kernel(struct dlm *dlm, const struct control_action *action)
{
	const struct control_lockspace *lockspace = &dlm->control.lockspace[action->lockspace];
	uint16_t ids[2];

	switch (action->what) {
	case CONTROL_STOP:
		kernel_stop(lockspace->name);
		break;
	case CONTROL_FORGET:
		kernel_forget(lockspace->name, peer_id(dlm));
		kernel_remove_node(peer_id(dlm));
		break;
	case CONTROL_START:
		kernel_start(lockspace->name, ids, ids_of(dlm, action->members, ids));
		say_view(dlm, lockspace);
		break;
	case CONTROL_JOINED:
		kernel_joined(lockspace->name);
		break;
	default:
		kernel_left(lockspace->name);
		say_view(dlm, lockspace);
		break;
	}
}

/*
 * The kernel's locks stay halted, and who waits for them cannot be killed: only a new life of the
 * machine gets on. The next process comes to the same end, and asks again.
 */
static _Noreturn void must_restart(const char *lockspace, const char *why)
{
	log_warnx("lockspace %s: %s: this machine must be reset", lockspace, why);
	if (!fence_ask_reset())
		log_warnx("the service fence does not take that");
	exit(1);
}

static void perform(struct dlm *dlm, const struct control_actions *actions)
{
	const struct cluster_node *peer = dlm->context.peer;
	struct wire_message message;

	for (size_t i = 0; i < actions->count; i++) {
		const struct control_action *action = &actions->action[i];
		const struct control_lockspace *lockspace =
			&dlm->control.lockspace[action->lockspace];
		switch (action->what) {
		case CONTROL_REMOVE_PEER:
			if (action->why)
				log_warnx("%s %s: its old life's locks are released", peer->name,
					  action->why);
			kernel_remove_node(peer->id);
			break;
		case CONTROL_ADD_PEER:
			if (kernel_add_node(peer->id, peer->address.address, false) < 0)
				link_break(&dlm->link, "the kernel refused its address");
			break;
		case CONTROL_SAVE:
			control_saved(&dlm->control, action->lockspace, peer_id(dlm), &message);
			/* The peer is shown nothing that the next process would not know. */
			if (saved_write(&message) < 0)
				fatalx("lockspace %s: what was agreed is not kept",
				       lockspace->name);
			break;
		case CONTROL_SHOW:
			link_show(&dlm->link, lockspace->name, &lockspace->machine);
			break;
		case CONTROL_BREAK:
			link_break(&dlm->link, action->why);
			break;
		case CONTROL_EXCLUDED:
			must_restart(lockspace->name, "the other node went on without this one");
		default:
			perform_in_kernel(dlm, action);
			break;
		}
	}
}

static void now_ready(struct dlm *dlm)
{
	if (!dlm->ready)
		worker_ready();
	dlm->ready = true;
}

static void follow_fence(struct dlm *dlm, struct control_actions *actions)
{
	const struct fence_word *word = &dlm->fence.word;

	control_word(&dlm->control, dlm->fence.known && word->state == FENCE_SOLO, word->lost_boot,
		     actions);
	perform(dlm, actions);
	if (dlm->control.alone && !dlm->said_alone) {
		worker_status("alone: %s is fenced", dlm->context.peer->name);
		now_ready(dlm);
	}
	dlm->said_alone = dlm->control.alone;
}

static void say_full(const char *lockspace)
{
	log_warnx("lockspace %s: more than %d", lockspace, CONTROL_LOCKSPACES_MAX);
}

static void follow_link(struct dlm *dlm, struct control_actions *actions)
{
	const char *peer = dlm->context.peer->name;
	struct wire_message message;
	enum link_event event;

	while ((event = link_step(&dlm->link, clock_now_ms(CLOCK_MONOTONIC), &message)) !=
	       LINK_NOTHING) {
		if (event == LINK_CONFIRMED) {
			control_linked(&dlm->control, control_boot_number(dlm->link.peer_boot),
				       actions);
			perform(dlm, actions);
			if (!dlm->control.linked)
				continue;
			log_info("connected with %s", peer);
			worker_status("connected with %s", peer);
			now_ready(dlm);
		} else if (event == LINK_LOST) {
			worker_status("waiting for %s", peer);
			control_unlinked(&dlm->control, actions);
			perform(dlm, actions);
		} else if (control_shown(&dlm->control, &message, actions)) {
			perform(dlm, actions);
		} else {
			say_full(message.lockspace);
		}
	}
}

static void follow_kernel(struct dlm *dlm, struct control_actions *actions)
{
	char name[WIRE_LOCKSPACE_BYTES];
	bool online = false;
	int got;

	while ((got = kernel_event_read(dlm->event_fd, &online, name, sizeof(name))) >= 0) {
		if (got != 1)
			continue;
		if (control_wish(&dlm->control, name, online, actions))
			perform(dlm, actions);
		else
			say_full(name);
	}
}

/* A lockspace from before this process: let in by an earlier one, or waiting to be. */
static void resume(const char *name, bool member, void *argument)
{
	struct dlm *dlm = argument;
	struct wire_message message;
	const bool saved = saved_read(&message, name);

	if (!control_resume(&dlm->control, name, true, member, saved ? &message : NULL,
			    peer_id(dlm)))
		must_restart(name,
			     "it is left from an earlier process, and what that knew is lost");
	if (saved)
		log_info("lockspace %s: going on from view %llu", name,
			 (unsigned long long)message.view.number);
}

/* The kernel has left it; the peer may not have heard so yet. */
static void resume_left(const struct wire_message *message, void *argument)
{
	struct dlm *dlm = argument;

	for (size_t i = 0; i < dlm->control.count; i++)
		if (strcmp(dlm->control.lockspace[i].name, message->lockspace) == 0)
			return;
	if (!control_resume(&dlm->control, message->lockspace, false, false, message, peer_id(dlm)))
		say_full(message->lockspace);
}

static int open_link(struct dlm *dlm, const uint8_t boot[WIRE_BOOT_BYTES])
{
	struct node_identity identity;

	worker_load_identity(&identity);
	int result = link_open(&dlm->link, dlm->context.self, dlm->context.peer,
			       identity.secret_key, boot);
	explicit_bzero(&identity, sizeof(identity));
	return result;
}

/* A machine that replaces the peer has another key. A reload cannot change the pair otherwise. */
static void reload_keys(struct dlm *dlm)
{
	struct node_identity identity;

	if (!worker_reload(&dlm->context))
		return;
	if (!dlm->context.peer)
		fatalx("cluster.conf no longer has the other data node");
	dlm->link.self = dlm->context.self;
	dlm->link.peer = dlm->context.peer;
	worker_load_identity(&identity);
	link_set_keys(&dlm->link, dlm->context.peer, identity.secret_key);
	explicit_bzero(&identity, sizeof(identity));
}

static int open_all(struct dlm *dlm)
{
	const struct worker_context *context = &dlm->context;
	uint8_t boot[WIRE_BOOT_BYTES];

	if (read_boot_id(boot) < 0)
		return -1;
	dlm->signal_fd = worker_signals();
	dlm->event_fd = kernel_event_open();
	if (dlm->signal_fd < 0 || dlm->event_fd < 0 || (context->peer && open_link(dlm, boot) < 0))
		return -1;
	const bool low = !context->peer || context->self->id < context->peer->id;
	const uint8_t peer = low ? VIEW_HIGH : VIEW_LOW;
	control_init(&dlm->control, low ? VIEW_LOW : VIEW_HIGH, context->peer ? peer : 0);
	kernel_lockspaces(resume, dlm);
	dlm->monitor_fd = kernel_open(dlm->control.count > 0);
	saved_each(resume_left, dlm);
	if (dlm->monitor_fd < 0 ||
	    kernel_add_node(context->self->id, context->self->address.address, true) < 0)
		return -1;
	return 0;
}

/* 1 after an orderly end, 0 to go on, -1 on an error that leaves no sense in going on. */
static int wait_and_follow(struct dlm *dlm, struct control_actions *actions)
{
	struct pollfd fds[3 + LINK_POLL_FDS] = {{.fd = dlm->signal_fd, .events = POLLIN},
						{.fd = dlm->event_fd, .events = POLLIN}};
	size_t count = 2;
	int timeout_ms = -1;

	if (dlm->context.peer)
		count += link_poll(&dlm->link, fds + 2, clock_now_ms(CLOCK_MONOTONIC), &timeout_ms);
	if (dlm->context.peer)
		count += fence_client_poll(&dlm->fence, fds + count, clock_now_ms(CLOCK_MONOTONIC),
					   &timeout_ms);
	if (timeout_ms < 0 || timeout_ms > ALIVE_MS)
		timeout_ms = ALIVE_MS;
	worker_alive();
	if (poll(fds, (nfds_t)count, timeout_ms) < 0 && errno != EINTR) {
		log_warn("poll");
		return -1;
	}
	const enum worker_order order =
		fds[0].revents ? worker_order(dlm->signal_fd) : WORKER_NO_ORDER;
	if (order == WORKER_STOP)
		return 1;
	if (order == WORKER_RELOAD && dlm->context.peer)
		reload_keys(dlm);
	if (fds[1].revents)
		follow_kernel(dlm, actions);
	if (dlm->context.peer) {
		follow_link(dlm, actions);
		fence_client_step(&dlm->fence, clock_now_ms(CLOCK_MONOTONIC));
		follow_fence(dlm, actions);
	}
	return 0;
}

/* A lockspace that is still in use halts; its description stays for the next process. */
static void close_all(struct dlm *dlm)
{
	bool in_use = false;

	for (size_t i = 0; i < dlm->control.count; i++) {
		if (!dlm->control.lockspace[i].machine.member)
			continue;
		log_warnx("lockspace %s is still in use: it halts", dlm->control.lockspace[i].name);
		in_use = true;
	}
	if (dlm->context.peer)
		link_close(&dlm->link);
	if (!in_use)
		kernel_close(dlm->monitor_fd);
}

int dlm_worker(int argc, char **argv)
{
	static struct dlm dlm;
	static struct control_actions actions;
	int rc;

	const bool prepares = argc == 2 && strcmp(argv[1], "prepare") == 0;

	if (argc != 1 && !prepares)
		return worker_usage("expected prepare, or no argument; found \"%s\"", argv[1]);
	worker_load_only(&dlm.context, NULL);
	if (prepares)
		return kernel_prepare(dlm.context.cluster->name) < 0 ? 1 : 0;
	fence_client_init(&dlm.fence, FENCE_CLIENT_LOCKS);
	if (open_all(&dlm) < 0)
		return 1;
	if (!dlm.context.peer)
		worker_ready();
	else
		worker_status("waiting for %s", dlm.context.peer->name);
	/* Alone with what an earlier process left: what can go on without the peer does. */
	control_started(&dlm.control, &actions);
	perform(&dlm, &actions);
	while ((rc = wait_and_follow(&dlm, &actions)) == 0)
		;
	close_all(&dlm);
	return rc < 0 ? 1 : 0;
}
