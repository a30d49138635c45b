#include "services/node/address/finish.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"
#include "src/kernel/ingress_filter.h"
#include "src/kernel/netlink.h"
#include "src/kernel/tcp_abort.h"
#include "src/kernel/tcp_look.h"
#include "src/worker/worker.h"

#define LONG_MS	     150 /* whoever has waited for so long is waited for with new ones let in */
#define LOOK_MS	     10	 /* between two looks at the connections */
#define ASK_EVERY_MS 50
#define ASK_MS	     100 /* for the answer to a question about the lease */
#define FIRST_ASKS   10	 /* of the first question, if there is no answer */
#define MARGIN_MS    200 /* of the lease's time, that must be left */
#define EXTEND_MS    250 /* the least time that this process gets before it is killed */
#define QUIET_MS     250 /* the next question of a page that asks one after the other has come */
#define VISITS_MAX   256 /* ended in a round; those beyond are found by the next */
#define ROUNDS	     16
#define EARLY_MAX    512 /* all that a database server lets in, by its settings */

/* How long somebody is waited for. */
struct patience {
	uint32_t finish_ms; /* with new visitors let in */
	uint32_t shut_ms;   /* after that, without; then again with them, if that takes longer */
	uint32_t fresh_ms;  /* who was silent for less: has just come, or there is more to say */
};

/* A page is connected to its database until it ends, whatever it does meanwhile, and PHP gives it
 * 30 s (max_execution_time). Silent for longer are connections that PHP keeps for later pages,
 * which try them first. New pages have to wait for the next server in any case, and ask after 1 s
 * and 3 s, as TCP does: most of those that came just before have ended by then. */
static const struct patience with_visitors = {.finish_ms = 5000, .shut_ms = 1000, .fresh_ms = 20},
			     with_pages = {.finish_ms = 30000, .shut_ms = 3000, .fresh_ms = 30000};

#define OPEN_STATES                                                                            \
	(1u << TCP_LOOK_ESTABLISHED | 1u << TCP_LOOK_SYN_RECEIVED | 1u << TCP_LOOK_FIN_WAIT1 | \
	 1u << TCP_LOOK_CLOSE_WAIT | 1u << TCP_LOOK_LAST_ACK | 1u << TCP_LOOK_CLOSING)

static int shut_door(const struct cluster_address *address, int interface)
{
	struct bpf_insn insn[DOOR_INSNS_MAX];

	return door_shut(interface, insn, door_without_new(address, insn));
}

struct visits {
	const struct cluster_address *address;
	uint16_t files_port;
	const struct patience *patience;
	bool end; /* all are to be ended */
	uint32_t fresh_ms;
	uint32_t from_ms, to_ms; /* who has waited for so long is waited for */
	bool more;		 /* than there is room for in `id` */
	size_t unanswered, count;
	struct inet_diag_sockid id[VISITS_MAX];
	/* Pages that were there at some moment, by their cookies: only they are waited for. */
	enum { ALL, NOTE_EARLY, ONLY_EARLY } who;
	uint64_t shut_ms; /* if set, only earlier requests count, until their response begins */
	size_t early_count;
	uint32_t early[EARLY_MAX][2];
};

/* One that waits for its next request, or for nothing any more, is not. */
static bool is_owed(const struct inet_diag_msg *message, const struct tcp_info *info,
		    uint32_t fresh_ms)
{
	if (message->idiag_state != TCP_LOOK_ESTABLISHED &&
	    message->idiag_state != TCP_LOOK_CLOSE_WAIT)
		return true;
	return message->idiag_rqueue > 0 || message->idiag_wqueue > 0 ||
	       (info->tcpi_bytes_received > 0 && info->tcpi_bytes_sent == 0) ||
	       info->tcpi_last_data_recv < info->tcpi_last_data_sent ||
	       info->tcpi_last_data_sent < fresh_ms;
}

static bool is_early(struct visits *visits, const uint32_t cookie[2])
{
	const size_t bytes = sizeof(visits->early[0]);

	if (visits->who == NOTE_EARLY && visits->early_count < EARLY_MAX)
		memcpy(visits->early[visits->early_count++], cookie, bytes);
	for (size_t i = 0; i < visits->early_count; i++)
		if (memcmp(visits->early[i], cookie, bytes) == 0)
			return true;
	return false;
}

static bool is_unanswered_since(const struct tcp_info *info, uint64_t since_ms)
{
	return info->tcpi_last_data_recv + LONG_MS >= loop_now_ms() - since_ms &&
	       (info->tcpi_bytes_sent == 0 ||
		info->tcpi_last_data_recv < info->tcpi_last_data_sent);
}

static void see(const struct tcp_connection *connection, void *context)
{
	const struct tcp_info *info = &connection->info;
	struct visits *visits = context;

	if (!tcp_look_is_at(connection, visits->address))
		return;
	visits->unanswered +=
		ntohs(connection->message.id.idiag_sport) != visits->files_port &&
		is_owed(&connection->message, info, visits->fresh_ms) &&
		info->tcpi_last_data_recv >= visits->from_ms &&
		info->tcpi_last_data_recv < visits->to_ms &&
		(!visits->shut_ms || is_unanswered_since(info, visits->shut_ms)) &&
		(visits->who == ALL || is_early(visits, connection->message.id.idiag_cookie));
	if (visits->end && visits->count < VISITS_MAX)
		visits->id[visits->count++] = connection->message.id;
	else
		visits->more = true;
}

/* How many are owed an answer; ends those that there are if they are to be ended. */
static size_t look(struct netlink *netlink, struct visits *visits)
{
	static const uint8_t families[] = {AF_INET, AF_INET6};

	visits->unanswered = 0;
	visits->more = false;
	for (size_t f = 0; f < sizeof(families); f++) {
		visits->count = 0;
		if (tcp_look(netlink, families[f], OPEN_STATES, 0, see, visits) < 0)
			log_warn("look for connections");
		for (size_t i = 0; i < visits->count; i++)
			if (tcp_abort_one(netlink, families[f], &visits->id[i]) < 0 &&
			    errno != ENOENT)
				log_warn("end a connection");
	}
	return visits->unanswered;
}

/* Until when nobody else can hold the lease, as the supervising process has it; 0: somebody can.
 * `known` if it does not say so soon. */
static uint64_t sure_until(const char *lease, uint64_t known)
{
	const uint64_t start_ms = loop_now_ms();
	struct control_lease found;

	if (!client_lease(lease, ASK_MS, &found))
		return known;
	return found.rest_ms ? start_ms + found.rest_ms : 0;
}

/* The same when nothing is known yet. Process 1 is busy then: it is stopping other services too. */
static uint64_t first_sure_until(const char *lease)
{
	for (int i = 0; i < FIRST_ASKS; i++) {
		const uint64_t until_ms = sure_until(lease, UINT64_MAX);
		if (until_ms != UINT64_MAX)
			return until_ms;
		worker_extend(EXTEND_MS);
	}
	return 0;
}

/* Asks for all the time that the lease leaves: a busy host can pause this machine at any step. */
static void extend(uint64_t until_ms)
{
	const uint64_t earliest_ms = loop_now_ms() + MARGIN_MS + EXTEND_MS;

	worker_extend(EXTEND_MS +
		      (until_ms > earliest_ms ? (uint32_t)(until_ms - earliest_ms) : 0));
}

/* As `visits` says. False: somebody is owed an answer at end_ms still, or when the lease is not
 * sure for long any more (*until_ms, as it is known). */
static bool wait_for_answers(struct netlink *netlink, struct visits *visits, uint64_t *until_ms,
			     uint64_t end_ms)
{
	uint64_t asked_ms = loop_now_ms();

	while (look(netlink, visits) > 0) {
		/* First: after a pause, the lease may have been renewed meanwhile. */
		if (loop_now_ms() >= asked_ms + ASK_EVERY_MS) {
			asked_ms = loop_now_ms();
			*until_ms = sure_until(visits->address->name, *until_ms);
			extend(*until_ms);
		}
		if (loop_now_ms() >= end_ms || loop_now_ms() + MARGIN_MS >= *until_ms)
			return false;
		poll(NULL, 0, LOOK_MS);
	}
	return true;
}

/* Visitors who have waited for long; pages, which can take any time at any moment of theirs, if
 * they are there now. */
static void wait_for_the_long(struct netlink *netlink, struct visits *visits, uint64_t *until_ms,
			      uint64_t end_ms)
{
	const bool pages = visits->address->database;

	visits->from_ms = pages ? 0 : LONG_MS;
	visits->to_ms = UINT32_MAX;
	if (pages) {
		visits->early_count = 0;
		visits->who = NOTE_EARLY;
		look(netlink, visits);
		visits->who = ONLY_EARLY;
	}
	wait_for_answers(netlink, visits, until_ms, end_ms);
	visits->who = ALL;
}

/* Slow pages that were requested before new clients were shut out. Long downloads and later requests
 * on open connections do not count: on a busy site they would always take the whole time. */
static void wait_for_slow_pages(struct netlink *netlink, struct visits *visits, uint64_t *until_ms,
				uint64_t shut_ms)
{
	visits->shut_ms = shut_ms;
	const bool any = look(netlink, visits) > 0;
	wait_for_answers(netlink, visits, until_ms, shut_ms + visits->patience->finish_ms);
	visits->shut_ms = 0;
	if (any)
		wait_for_answers(netlink, visits, until_ms,
				 loop_now_ms() + visits->patience->shut_ms);
}

/* With new visitors let in, then without, and again if that takes somebody longer: the door is shut
 * when this returns, if it can be. */
static void answer_all(struct netlink *netlink, struct visits *visits, int interface,
		       uint64_t until_ms)
{
	const struct patience *patience = visits->patience;
	const uint64_t end_ms = loop_now_ms() + patience->finish_ms;

	for (;;) {
		wait_for_the_long(netlink, visits, &until_ms, end_ms);
		extend(until_ms);
		int door = shut_door(visits->address, interface);
		if (door < 0)
			log_warn("%s: keep new visitors out while the last ones are answered",
				 visits->address->name);
		const uint64_t shut_ms = loop_now_ms();
		extend(until_ms);
		until_ms = sure_until(visits->address->name, until_ms);
		visits->from_ms = 0;
		visits->to_ms = patience->finish_ms;
		/* There is always one: at least not while it asks. */
		if (loop_now_ms() >= end_ms && visits->fresh_ms > QUIET_MS)
			visits->fresh_ms = QUIET_MS;
		if (wait_for_answers(netlink, visits, &until_ms,
				     loop_now_ms() + patience->shut_ms) ||
		    door < 0 || loop_now_ms() + MARGIN_MS >= until_ms)
			return;
		if (loop_now_ms() >= end_ms) {
			if (!visits->address->database)
				wait_for_slow_pages(netlink, visits, &until_ms, shut_ms);
			return;
		}
		close(door);
	}
}

/* How many of them were owed an answer. */
static size_t end_all(struct netlink *netlink, struct visits *visits)
{
	visits->from_ms = 0;
	visits->to_ms = UINT32_MAX;
	visits->end = true;
	size_t unanswered = look(netlink, visits);
	for (int i = 1; i < ROUNDS && visits->more; i++)
		look(netlink, visits);
	return unanswered;
}

/* NULL, and said: it cannot be known who is connected. */
static struct visits *visits_to(const struct cluster_address *address, struct netlink *netlink)
{
	static struct visits visits;

	tcp_abort_open(netlink);
	if (netlink->fd < 0) {
		log_warn("look for connections to %s", address->name);
		return NULL;
	}
	visits.address = address;
	visits.patience = address->database ? &with_pages : &with_visitors;
	visits.fresh_ms = visits.patience->fresh_ms;
	return &visits;
}

bool finish_visits(const struct cluster_address *address, uint16_t files_port, int interface)
{
	struct netlink netlink;
	uint64_t until_ms = first_sure_until(address->name);

	if (until_ms <= loop_now_ms() + MARGIN_MS)
		return false;
	extend(until_ms);
	struct visits *visits = visits_to(address, &netlink);
	if (!visits)
		return false;
	visits->files_port = files_port;
	answer_all(&netlink, visits, interface, until_ms);
	worker_extend(EXTEND_MS);
	size_t unanswered = end_all(&netlink, visits);
	netlink_close(&netlink);
	if (unanswered > 0)
		log_warnx("%s: %zu visitors were not answered in time: told so", address->name,
			  unanswered);
	return true;
}

void finish_abandoned(const struct cluster_address *address, int interface)
{
	struct netlink netlink;

	if (sure_until(address->name, 0) <= loop_now_ms() + MARGIN_MS)
		return;
	struct visits *visits = visits_to(address, &netlink);
	if (!visits)
		return;
	shut_door(address, interface); /* until this process ends */
	end_all(&netlink, visits);
	netlink_close(&netlink);
}

void finish_lost(const struct cluster_address *address)
{
	struct netlink netlink;
	struct visits *visits = visits_to(address, &netlink);

	if (!visits)
		return;
	end_all(&netlink, visits);
	netlink_close(&netlink);
}
