#include "src/init/server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/control/protocol.h"
#include "src/init/caller.h"
#include "src/init/client_progress.h"
#include "src/init/cluster.h"
#include "src/init/instance.h"
#include "src/init/reload.h"
#include "src/init/serve_cluster.h"
#include "src/init/serve_members.h"
#include "src/init/serve_reload.h"
#include "src/init/serve_status.h"
#include "src/init/verify.h"
#include "src/machine/finish.h"

#define CLIENTS_MAX 64
/* The rest is for those that are answered at once. */
#define WAITING_MAX 48
/* Those that follow the members' events. */
#define WATCHERS_MAX 8
/* The gossip process answers at once, or the answer goes without it. */
#define GOSSIP_MS 500
/* No descriptor for a new client: the listener rests for so long. */
#define PAUSE_MS 100

struct client {
	struct watch watch;
	uint64_t serial; /* the order they came in */
	enum control_right right;
	char who[CALLER_BYTES]; /* if it may not ask for everything */
	/* A start, stop, restart or reload that is answered when the service, which may be gone or
	 * have another index by then, has got there. */
	bool waiting;
	bool put_off; /* a reload that is served again when its `verify` has ended */
	struct control_request request;
	uint32_t starts_before; /* restart: done only after a start later than this */
	uint32_t reload;	/* reload, scale: which, sv->reloads; 0: it was refused */
	uint32_t order;		/* move, drain, …: its serial, for cluster_progress() */
	uint64_t late_ms;	/* likewise, when it is late; 0: another verb */
	/* status, members, …: records [next, last) are still to be sent, then the END, unless that
	 * is waited for. */
	void (*fill)(struct control_record *record, size_t number);
	size_t next, last;
	struct control_end end;
	/* members: the question to the gossip process that is not answered yet, 0: none. */
	uint64_t asked, asked_until_ms;
	/* members --watch */
	bool watching, congested;
	struct members_cursor cursor;
};

static struct {
	struct supervisor *supervisor;
	struct watch listener;
	uint64_t serial;
	uint64_t paused_until_ms; /* the listener rests; 0: it does not */
	int reserve_fd; /* given up for a client when no other descriptor is left; -1 meanwhile */
	uint64_t first_ready_ms;
	size_t places; /* so many of these were ever needed */
	struct client client[CLIENTS_MAX];
} server;

static void open_reserve(void)
{
	if (server.reserve_fd < 0)
		server.reserve_fd = open("/", O_PATH | O_CLOEXEC);
}

static void drop(struct client *client)
{
	loop_close(&server.supervisor->loop, &client->watch);
	client->waiting = client->put_off = client->watching = client->congested = false;
	client->fill = NULL;
	client->late_ms = 0;
	client->asked = 0;
	client->end = (struct control_end){0};
	open_reserve();
}

static bool reply(struct client *client, enum control_type type, struct control_record *record)
{
	record->magic = CONTROL_MAGIC;
	record->type = (uint16_t)type;
	const size_t bytes = CONTROL_RECORD_BYTES + strlen(record->alarm);
	return send(client->watch.fd, record, bytes, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)bytes;
}

/* The one record of most answers: it fits into the empty buffer of a socket that nothing was sent
 * on. */
static void end(struct client *client, int code, const char *text)
{
	struct control_record record = {.end.code = code};

	snprintf(record.end.text, sizeof(record.end.text), "%s", text);
	reply(client, CONTROL_END, &record);
	drop(client);
}

/*
 * Sends as much of a long answer as the client's socket takes; the rest follows as the client
 * reads. One that never does costs its place in the table, no more.
 */
static void send_more(struct client *client)
{
	while (client->next <= client->last) {
		struct control_record record;
		enum control_type type = CONTROL_END;
		memset(&record, 0, sizeof(record));
		if (client->next < client->last) {
			client->fill(&record, client->next);
			type = (enum control_type)record.type;
		} else if (client->waiting) {
			client->fill = NULL;
			if (loop_modify(&server.supervisor->loop, &client->watch, EPOLLIN) < 0)
				drop(client);
			return;
		} else {
			record.end = client->end;
		}
		if (!reply(client, type, &record)) {
			if (errno != EAGAIN ||
			    loop_modify(&server.supervisor->loop, &client->watch, EPOLLOUT) < 0)
				drop(client);
			return;
		}
		client->next++;
	}
	drop(client);
}

static void send_records(struct client *client,
			 void (*fill)(struct control_record *record, size_t number), size_t first,
			 size_t last)
{
	client->fill = fill;
	client->next = first;
	client->last = last;
	send_more(client);
}

static void fill_service(struct control_record *record, size_t index)
{
	status_service(server.supervisor, index, record);
}

static void fill_alarms(struct control_record *record, size_t number)
{
	status_alarms(server.supervisor, number, record);
}

/* The node, then its services. */
static void fill_status(struct control_record *record, size_t number)
{
	if (number == 0)
		status_node(server.supervisor, server.first_ready_ms, record);
	else
		fill_service(record, number - 1);
}

static void status(struct client *client, const struct control_request *request, int index)
{
	struct control_record record;

	if (!request->name[0]) {
		send_records(client, fill_status, 0, server.supervisor->count + 1);
		return;
	}
	memset(&record, 0, sizeof(record));
	fill_status(&record, 0);
	if (reply(client, CONTROL_NODE_RECORD, &record))
		send_records(client, fill_service, (size_t)index, (size_t)index + 1);
	else
		drop(client);
}

/* ---- members ---- */

static void set_due(void)
{
	uint64_t due_ms = server.paused_until_ms;

	for (size_t i = 0; i < server.places; i++) {
		const struct client *client = &server.client[i];
		if (client->asked && (!due_ms || client->asked_until_ms < due_ms))
			due_ms = client->asked_until_ms;
		if (client->waiting && client->late_ms > loop_now_ms() &&
		    (!due_ms || client->late_ms < due_ms))
			due_ms = client->late_ms;
	}
	server.supervisor->control_due_ms = due_ms;
}

static void tell_members(struct client *client)
{
	client->asked = 0;
	send_records(client, members_fill, 0, members_count());
}

static void members(struct client *client)
{
	struct supervisor *sv = server.supervisor;

	if (!sv->config->cluster) {
		end(client, 1, "this node is of no cluster: there is no cluster.conf");
		return;
	}
	if (!cluster_view()->cluster) {
		end(client, 1, "no gossip process has run here yet");
		return;
	}
	client->asked = cluster_ask(sv);
	if (client->asked == 0) {
		tell_members(client);
		return;
	}
	client->asked_until_ms = loop_now_ms() + GOSSIP_MS;
	set_due();
}

/* Sends what happened since; the rest when the client has read that. */
static void tell_events(struct client *client)
{
	struct loop *loop = &server.supervisor->loop;
	struct control_record record;
	bool congested = false;

	for (;;) {
		memset(&record, 0, sizeof(record));
		if (!members_next(&client->cursor, &record))
			break;
		if (!reply(client, (enum control_type)record.type, &record)) {
			congested = errno == EAGAIN;
			if (!congested) {
				drop(client);
				return;
			}
			break;
		}
		members_advance(&client->cursor);
	}
	if (congested != client->congested &&
	    loop_modify(loop, &client->watch, EPOLLIN | (congested ? EPOLLOUT : 0)) < 0)
		drop(client);
	else
		client->congested = congested;
}

static void watch_members(struct client *client)
{
	size_t count = 0;

	for (size_t i = 0; i < server.places; i++)
		count += server.client[i].watching;
	if (!server.supervisor->config->cluster) {
		end(client, 1, "this node is of no cluster: there is no cluster.conf");
	} else if (count == WATCHERS_MAX) {
		end(client, 1, "too many others follow the members already");
	} else {
		client->watching = true;
		members_begin(&client->cursor);
		tell_events(client);
	}
}

static void gossip_news(void)
{
	const struct cluster_view *view = cluster_view();

	for (size_t i = 0; i < server.places; i++) {
		struct client *client = &server.client[i];
		if (client->asked && (!view->running || view->state.answered >= client->asked))
			tell_members(client);
		if (client->watching && !client->congested)
			tell_events(client);
	}
	set_due();
}

/* A word from one that follows: it is gone, or can take more. */
static void watcher_ready(struct client *client)
{
	char byte;
	ssize_t n = recv(client->watch.fd, &byte, 1, MSG_DONTWAIT);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		tell_events(client);
	else
		drop(client);
}

static void answer_service(struct client *client)
{
	struct supervisor *sv = server.supervisor;
	const struct control_request *request = &client->request;
	char text[CONTROL_TEXT_BYTES], why[CONTROL_TEXT_BYTES - SERVICE_NAME_BYTES - 32];
	int index = supervise_find(sv, request->name);

	if (index < 0) {
		snprintf(text, sizeof(text), "%s: in the configuration no more", request->name);
		end(client, request->verb == CONTROL_STOP ? 0 : 1, text);
		return;
	}
	enum progress got = progress_of(sv, (enum control_verb)request->verb, (uint16_t)index,
					client->starts_before);
	if (got == PROGRESS_UNDER_WAY)
		return;
	supervise_why(sv, (uint16_t)index, why, sizeof(why));
	snprintf(text, sizeof(text), "%s: %s%s%s", request->name, status_word(&sv->service[index]),
		 why[0] ? ": " : "", why);
	end(client, got == PROGRESS_THERE ? 0 : 1, text);
}

static void answer_reload(struct client *client)
{
	enum progress got = progress_of_reload(server.supervisor, client->reload, client->end.text,
					       sizeof(client->end.text));

	if (got == PROGRESS_UNDER_WAY)
		return;
	client->end.code = got == PROGRESS_THERE ? 0 : 1;
	client->waiting = false;
	send_records(client, reload_record, 0, 0);
}

/* What goes on is told as it changes; who does not read that misses it. */
static void answer_cluster(struct client *client)
{
	struct supervisor *sv = server.supervisor;
	struct control_record record;
	char text[CONTROL_TEXT_BYTES];
	enum progress got = cluster_progress(sv, &client->request, client->order,
					     loop_now_ms() >= client->late_ms, text, sizeof(text));

	if (got != PROGRESS_UNDER_WAY) {
		end(client, got == PROGRESS_THERE ? 0 : 1, text);
		return;
	}
	if (strcmp(text, client->end.text) == 0)
		return;
	memset(&record, 0, sizeof(record));
	snprintf(client->end.text, sizeof(client->end.text), "%s", text);
	snprintf(record.line.text, sizeof(record.line.text), "%s", text);
	if (!reply(client, CONTROL_LINE_RECORD, &record) && errno != EAGAIN)
		drop(client);
}

static void answer_if_done(struct client *client)
{
	if (client->fill)
		return; /* still reads what comes before */
	if (client->late_ms) {
		answer_cluster(client);
		return;
	}
	if (client->reload)
		answer_reload(client);
	else
		answer_service(client);
}

/* What is still to be sent ends where the new set does. */
static void renumbered(struct supervisor *sv)
{
	for (size_t i = 0; i < server.places; i++) {
		struct client *client = &server.client[i];
		size_t most = client->fill == fill_status	   ? sv->count + 1
			      : client->fill == fill_service	   ? sv->count
			      : client->fill == members_fill	   ? members_count()
			      : client->fill == cluster_fill_lease ? cluster_lease_records()
			      : client->fill == cluster_fill_fence ? cluster_fence_records()
								   : client->last;
		if (client->last > most)
			client->last = most;
		if (client->next > client->last)
			client->next = client->last;
	}
}

static void changed(struct supervisor *sv, uint16_t index)
{
	unsigned ready, failed;

	(void)index;
	if (server.first_ready_ms == 0 && sv->goal == GOAL_RUN &&
	    supervise_all_ready(sv, &ready, &failed)) {
		server.first_ready_ms = loop_now_ms() - sv->started_ms;
		log_info("all services ready after %llu ms",
			 (unsigned long long)server.first_ready_ms);
	}
}

static void settled(struct supervisor *sv)
{
	for (size_t i = 0; i < server.places; i++)
		if (server.client[i].waiting && !server.client[i].put_off)
			answer_if_done(&server.client[i]);
	if (!sv->control_due_ms || loop_now_ms() < sv->control_due_ms)
		return;
	uint64_t now_ms = loop_now_ms();
	if (server.paused_until_ms && now_ms >= server.paused_until_ms) {
		server.paused_until_ms = 0;
		open_reserve();
		if (loop_modify(&sv->loop, &server.listener, EPOLLIN) < 0)
			log_warn("control socket");
	}
	for (size_t i = 0; i < server.places; i++)
		if (server.client[i].asked && now_ms >= server.client[i].asked_until_ms)
			tell_members(&server.client[i]);
	set_due();
}

static size_t waiting_clients(void)
{
	size_t count = 0;

	for (size_t i = 0; i < server.places; i++)
		count += server.client[i].waiting;
	return count;
}

/* False: answered that it may not. */
static bool may_wait(struct client *client, const struct control_request *request)
{
	if ((request->flags & CONTROL_NO_WAIT) || waiting_clients() < WAITING_MAX)
		return true;
	end(client, 1, "too many others wait for a service already; try --no-wait");
	return false;
}

static void wait_for(struct client *client, const struct control_request *request)
{
	client->request = *request;
	client->reload = 0;
	client->late_ms = 0;
	client->waiting = true;
	answer_if_done(client);
}

static void operate(struct client *client, const struct control_request *request, uint16_t index)
{
	struct supervisor *sv = server.supervisor;
	bool force = request->flags & CONTROL_FORCE;
	char why[CONTROL_TEXT_BYTES];
	int rc;

	if (!may_wait(client, request))
		return;
	if (request->verb == CONTROL_RESTART && !reload_before_restart(sv, &index)) {
		end(client, 1, "the changed configuration has none any more");
		return;
	}
	client->starts_before = sv->service[index].life.starts;
	if (request->verb == CONTROL_START)
		rc = supervise_start(sv, index, force, why, sizeof(why));
	else if (request->verb == CONTROL_STOP)
		rc = supervise_stop(sv, index, force, why, sizeof(why));
	else
		rc = supervise_restart(sv, index, force, why, sizeof(why));
	if (rc < 0) {
		end(client, 1, why);
		return;
	}
	if (request->flags & CONTROL_NO_WAIT) {
		end(client, 0, "");
		return;
	}
	const int asker = caller_service(sv, client->who);
	if (request->verb != CONTROL_STOP && progress_waits_for(sv, index, asker)) {
		snprintf(why, sizeof(why),
			 "%s starts once %s is ready, whose own start waits here for that: use "
			 "--no-wait",
			 request->name, sv->instance[asker]->def->name);
		end(client, 1, why);
		return;
	}
	wait_for(client, request);
}

/* One service reads its configuration again. */
static void reload_service(struct client *client, const struct control_request *request,
			   uint16_t index)
{
	char why[CONTROL_TEXT_BYTES];

	if (supervise_reload(server.supervisor, index, why, sizeof(why)) < 0)
		end(client, 1, why);
	else if (request->flags & CONTROL_NO_WAIT)
		end(client, 0, "");
	else
		wait_for(client, request);
}

static void serve_cluster(struct client *client, const struct control_request *request)
{
	char why[CONTROL_TEXT_BYTES] = "";

	if (!may_wait(client, request))
		return;
	if (cluster_begin(server.supervisor, request, &client->order, why, sizeof(why)) < 0)
		end(client, 1, why);
	else if (request->verb == CONTROL_LEASE)
		send_records(client, cluster_fill_lease, 0, cluster_lease_records());
	else if (request->verb == CONTROL_FENCE)
		send_records(client, cluster_fill_fence, 0, cluster_fence_records());
	else if (request->flags & CONTROL_NO_WAIT)
		end(client, 0, "");
	else {
		client->request = *request;
		client->reload = 0;
		client->waiting = true;
		client->late_ms = loop_now_ms() + cluster_patience_ms(request);
		set_due();
		answer_if_done(client);
	}
}

static void serve_why(struct client *client, int index)
{
	/* Who still reads an earlier answer: that is forgotten now. */
	for (size_t i = 0; i < server.places; i++)
		if (server.client[i].fill == cluster_fill_why && server.client[i].watch.fd >= 0)
			drop(&server.client[i]);
	size_t count = cluster_why(server.supervisor, index);
	if (count == 0)
		end(client, 0, "nothing waits here");
	else
		send_records(client, cluster_fill_why, 0, count);
}

static bool is_put_off(struct client *client, const struct control_request *request,
		       const char *refused)
{
	client->request = *request;
	client->waiting = client->put_off = reload_outcome()->put_off;
	if (!client->put_off)
		reload_refusal(&client->end, refused);
	return client->put_off;
}

static void reload_all(struct client *client, const struct control_request *request)
{
	struct supervisor *sv = server.supervisor;
	const size_t size = (size_t)request->number;
	int rc =
		request->verb == CONTROL_SCALE ? reload_scale(sv, request->name, size) : reload(sv);

	if (rc < 0 && is_put_off(client, request, "refused, nothing was changed"))
		return;
	client->request = *request;
	client->reload = sv->reloads;
	client->late_ms = 0;
	client->waiting = rc == 0 && !(request->flags & CONTROL_NO_WAIT);
	send_records(client, reload_record, 0, reload_records());
	if (client->waiting)
		answer_if_done(client);
}

static void check_reload(struct client *client, const struct control_request *request)
{
	const char *file = request->name[0] ? request->name : NULL; /* beside cluster.conf */

	client->end = (struct control_end){.text = "nothing was changed: a reload would do this"};
	if (reload_check(server.supervisor, file) == 0 ||
	    !is_put_off(client, request, "a reload would be refused"))
		send_records(client, reload_record, 0, reload_records());
}

static void reload_request(struct client *client, const struct control_request *request, int index)
{
	const bool check = request->flags & CONTROL_CHECK;

	if (!check && !may_wait(client, request))
		return;
	/* Who still reads what an earlier one did: that is about to be forgotten. */
	bool whole = check || request->verb == CONTROL_SCALE || !request->name[0];
	for (size_t i = 0; whole && i < server.places; i++)
		if (server.client[i].fill == reload_record && server.client[i].watch.fd >= 0)
			drop(&server.client[i]);
	if (check)
		check_reload(client, request);
	else if (whole)
		reload_all(client, request);
	else
		reload_service(client, request, (uint16_t)index);
}

static void verified(void)
{
	for (struct client *c = server.client; c < server.client + server.places; c++)
		if (c->put_off) {
			c->waiting = c->put_off = false;
			reload_request(c, &c->request, -1);
		}
}

static void send_signal(struct client *client, const struct control_request *request,
			uint16_t index)
{
	char text[CONTROL_TEXT_BYTES] = "";

	if (request->number < 1 || request->number >= NSIG) {
		snprintf(text, sizeof(text), "no signal has the number %d", (int)request->number);
		end(client, 2, text);
		return;
	}
	supervise_signal(server.supervisor, index, request->number, text, sizeof(text));
	end(client, text[0] ? 1 : 0, text);
}

/* Whoever is left holding the connection answers: the service's new process. */
static void serve_learn(struct client *client, const struct control_request *request,
			uint16_t index)
{
	char why[CONTROL_TEXT_BYTES];

	if (supervise_learn(server.supervisor, index, client->watch.fd,
			    request->flags & CONTROL_FORCE, why, sizeof(why)) < 0)
		end(client, 1, why);
	else
		drop(client);
}

static void shut_down(struct client *client, const struct control_request *request)
{
	struct supervisor *sv = server.supervisor;
	static const enum goal goals[] = {
		[CONTROL_POWEROFF] = GOAL_POWEROFF,
		[CONTROL_REBOOT] = GOAL_REBOOT,
		[CONTROL_HALT] = GOAL_HALT,
		[CONTROL_KEXEC] = GOAL_KEXEC,
	};
	enum goal goal = goals[request->number];

	if (goal == GOAL_KEXEC && !(sv->machine && finish_can_kexec())) {
		end(client, 1,
		    sv->machine ? "no kernel is loaded (/sys/kernel/kexec_loaded): kexec -l, which "
				  "loads one, comes first"
				: "--kexec: this supervisor is not the init of a machine");
		return;
	}
	log_info("asked to %s", supervise_goal_name(goal));
	end(client, 0, "");
	supervise_shutdown(sv, goal);
}

static void serve(struct client *client, const struct control_request *request)
{
	struct supervisor *sv = server.supervisor;
	int index = request->name[0] ? supervise_find(sv, request->name) : -1;
	bool may_lack = request->verb == CONTROL_STATUS || request->verb == CONTROL_RELOAD ||
			request->verb == CONTROL_WHY;
	bool names_file = request->verb == CONTROL_RELOAD && request->flags & CONTROL_CHECK;
	bool needs_service = !names_file && request->verb != CONTROL_MEMBERS &&
			     request->verb != CONTROL_WATCH && request->verb != CONTROL_SHUTDOWN &&
			     !(may_lack && !request->name[0]) &&
			     (request->verb < CONTROL_LEASE || request->verb == CONTROL_WHY ||
			      request->verb == CONTROL_ALARMS);

	if (needs_service && index < 0) {
		char text[CONTROL_TEXT_BYTES];
		snprintf(text, sizeof(text), "no service called \"%s\" in profile %s",
			 request->name, sv->config->profile);
		end(client, 1, text);
		return;
	}
	switch (request->verb) {
	case CONTROL_STATUS:
		status(client, request, index);
		break;
	case CONTROL_ALARMS: {
		const size_t first = (size_t)index * ALARM_PARTS_MAX;
		send_records(client, fill_alarms, first,
			     first + sv->instance[index]->alarm_items.count);
		break;
	}
	case CONTROL_MEMBERS:
		members(client);
		break;
	case CONTROL_WATCH:
		watch_members(client);
		break;
	case CONTROL_KILL:
		send_signal(client, request, (uint16_t)index);
		break;
	case CONTROL_RELOAD:
	case CONTROL_SCALE:
		reload_request(client, request, index);
		break;
	case CONTROL_WAKE: {
		const char *problem = reload_awake(sv);
		end(client, problem != NULL, problem ? problem : "");
		break;
	}
	case CONTROL_SHUTDOWN:
		shut_down(client, request);
		break;
	case CONTROL_WHY:
		serve_why(client, index);
		break;
	case CONTROL_LEARN:
		serve_learn(client, request, (uint16_t)index);
		break;
	case CONTROL_LEASE:
	case CONTROL_FENCE:
	case CONTROL_MOVE:
	case CONTROL_DRAIN:
	case CONTROL_UNDRAIN:
	case CONTROL_CONFIRM:
	case CONTROL_DISCARD:
		serve_cluster(client, request);
		break;
	default:
		operate(client, request, (uint16_t)index);
		break;
	}
}

static void refuse(struct client *client, enum control_verb verb)
{
	char text[CONTROL_TEXT_BYTES];

	snprintf(text, sizeof(text), "refused to %s: it takes control = %s in its service file",
		 client->who, control_right_needed(verb) == RIGHT_ALL ? "all" : "read");
	caller_refused("command", client->who);
	end(client, 1, text);
}

static void client_ready(struct watch *watch, uint32_t events)
{
	struct client *client = watch->owner;
	struct control_request request;

	(void)events;
	if (client->fill) {
		send_more(client);
		return;
	}
	if (client->watching) {
		watcher_ready(client);
		return;
	}
	ssize_t n = recv(watch->fd, &request, sizeof(request), MSG_DONTWAIT | MSG_TRUNC);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0 || client->waiting || client->asked)
		drop(client);
	else if (!control_request_valid(&request, (size_t)n))
		end(client, 2,
		    "request not understood: is the command of the same version as the "
		    "supervisor?");
	else if (client->right < control_right_needed((enum control_verb)request.verb))
		refuse(client, (enum control_verb)request.verb);
	else
		serve(client, &request);
}

/* Who has kept his place longest without waiting for something; NULL: all wait. */
static struct client *oldest_idle(void)
{
	struct client *oldest = NULL;

	for (size_t i = 0; i < server.places; i++) {
		struct client *client = &server.client[i];
		if (client->watch.fd >= 0 && !client->waiting && !client->watching &&
		    (!oldest || client->serial < oldest->serial))
			oldest = client;
	}
	return oldest;
}

static struct client *find_place(void)
{
	for (size_t i = 0; i < server.places; i++)
		if (server.client[i].watch.fd < 0)
			return &server.client[i];
	if (server.places < CLIENTS_MAX) {
		struct client *client = &server.client[server.places++];
		client->watch = (struct watch){.fd = -1, .ready = client_ready, .owner = client};
		return client;
	}
	struct client *oldest =
		oldest_idle(); /* there is one: fewer may wait than there are places */
	drop(oldest);
	return oldest;
}

/* At once: later, the number may be another process's. */
static void look_at(struct client *client)
{
	struct ucred peer = {0};
	socklen_t bytes = sizeof(peer);

	client->right = RIGHT_NONE;
	client->who[0] = '\0';
	if (getsockopt(client->watch.fd, SOL_SOCKET, SO_PEERCRED, &peer, &bytes) == 0)
		client->right = caller_right(server.supervisor, peer.pid, client->who);
}

static int accept_client(int listener)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd >= 0 || (errno != EMFILE && errno != ENFILE))
		return fd;
	if (server.reserve_fd < 0) {
		struct client *oldest = oldest_idle();
		if (oldest)
			drop(oldest); /* whose descriptor is the reserve now */
	}
	if (server.reserve_fd < 0) {
		errno = EMFILE;
		return -1;
	}
	close(server.reserve_fd);
	server.reserve_fd = -1;
	return accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
}

static void accept_ready(struct watch *watch, uint32_t events)
{
	struct supervisor *sv = server.supervisor;

	(void)events;
	int fd = accept_client(watch->fd);
	if (fd < 0) {
		if (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED)
			return;
		/* It would be readable, and fail, again and again. */
		log_warn("accept a command");
		if (loop_modify(&sv->loop, watch, 0) == 0)
			server.paused_until_ms = loop_now_ms() + PAUSE_MS;
		set_due();
		return;
	}
	struct client *client = find_place();
	client->serial = ++server.serial;
	client->watch.fd = fd;
	look_at(client);
	if (loop_add(&sv->loop, &client->watch, EPOLLIN) < 0)
		drop(client);
	else
		client_ready(&client->watch, EPOLLIN); /* most have said by now what they want */
}

int control_open(struct supervisor *sv)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	server.supervisor = sv;
	server.reserve_fd = -1;
	open_reserve();
	caller_open();
	char path[sizeof(address.sun_path)];
	if ((size_t)snprintf(path, sizeof(path), "%s/control", sv->run_dir) >=
	    sizeof(path) - sizeof(".new")) {
		log_warnx("control socket: %s is too long a directory", sv->run_dir);
		return -1;
	}
	/* It gets its name when it listens: whoever finds it there gets through. */
	snprintf(address.sun_path, sizeof(address.sun_path), "%.*s.new",
		 (int)(sizeof(path) - sizeof(".new")), path);
	unlink(address.sun_path);
	server.listener = (struct watch){.ready = accept_ready};
	server.listener.fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (server.listener.fd < 0 ||
	    bind(server.listener.fd, (struct sockaddr *)&address, sizeof(address)) < 0 ||
	    chmod(address.sun_path, 0600) < 0 || listen(server.listener.fd, 128) < 0 ||
	    rename(address.sun_path, path) < 0 ||
	    loop_add(&sv->loop, &server.listener, EPOLLIN) < 0) {
		log_warn("control socket %s", path);
		return -1;
	}
	sv->changed = changed;
	sv->settled = settled;
	cluster_on_news(gossip_news);
	verify_on_end(verified);
	sv->renumbered = renumbered;
	return 0;
}

void control_clean_up(void)
{
	char path[sizeof(((struct sockaddr_un *)NULL)->sun_path)];

	snprintf(path, sizeof(path), "%s/control", server.supervisor->run_dir);
	unlink(path);
}
