/*
 * What the supervising process knows of the cluster, and shows of this node: its end of the channel
 * to the gossip process (src/cluster/state.h). All that comes is validated; a process that breaks
 * the rules is killed and starts anew, and is shown what is known. Decisions about leases and
 * fencing are taken in the gossip process. Here they are kept, and deadlines are enforced: a lease
 * that was not renewed is not held once its time is over, whatever became of the gossip process.
 */
#ifndef SUPERVISOR_INIT_CLUSTER_H
#define SUPERVISOR_INIT_CLUSTER_H

#include "src/cluster/state.h"
#include "src/cluster/words.h"
#include "src/init/supervise.h"
#include "src/service/pulse.h"

struct cluster_view {
	/* Of the supervisor's configuration; NULL: no gossip process was started yet. All places
	 * are its. */
	const struct cluster *cluster;
	const struct cluster_node *self;
	const struct cluster_node *peer; /* the other data node; NULL: this is no node of a pair */
	bool running;			 /* there is a gossip process */
	uint64_t since_ms;		 /* … or not, since then */
	uint64_t begun_ms;		 /* `cluster` has been there since then */
	bool known;			 /* one has shown `state` */
	uint64_t drain_ms;		 /* this node has lost its disk, and drains then; 0: not */
	struct cluster_state state;
	struct node_state node;
	uint64_t member_since_ms[CLUSTER_NODES_MAX]; /* each in its state */
};

const struct cluster_view *cluster_view(void);

/* ---- the channel ---- */

void cluster_opened(struct supervisor *supervisor, struct instance *gossip);
/* Takes in all that it had said. */
void cluster_closed(struct instance *gossip);
/* The supervisor has another configuration. `changed`: in what the gossip process has to know. */
void cluster_reload(struct supervisor *supervisor, bool changed);
/* Takes in all that it has said: for who was busy for longer than a lease is held without its word.
 */
void cluster_catch_up(struct supervisor *supervisor);
/* Whether it answers cluster_ask(). */
struct pulse *cluster_pulse(void);
/* NULL: it does not run. */
const struct instance *cluster_process(const struct supervisor *supervisor);
/* Hands it a timer that it sets forward as long as it goes on. */
void cluster_deadman(struct supervisor *supervisor, int timer_fd);
/* Asks for round trips, losses and counters as they are now: view.state.answered reaches the number
 * that is returned. 0: there is nobody to answer. */
uint64_t cluster_ask(struct supervisor *supervisor);
/* Called after each event of history.h, and when a question is answered or cannot be any more. */
void cluster_on_news(void (*news)(void));

/* ---- what this node shows ---- */

/* In each supervise_settle(), after all decisions are taken: whether all of it is up. */
void cluster_show(struct supervisor *supervisor);
/*
 * Before that, of every lease, after all that follows from cluster_lease_held() is decided
 * (`in_use` is of after that): the gossip process lets nothing go before it is shown that what it
 * said was acted upon.
 */
void cluster_show_lease(size_t lease, bool eligible, bool in_use);
/* What the fence worker said. */
void cluster_facts(struct supervisor *supervisor, const struct fence_facts *facts);
/* In each supervise_settle(), before any decision: see view.drain_ms. */
void cluster_drain_if_due(struct supervisor *supervisor, uint64_t now_ms);
/* This node gives away what it holds and takes nothing, or does again. */
void cluster_drain(struct supervisor *supervisor, bool on);
static inline bool cluster_is_draining(void)
{
	return cluster_view()->node.drain != DRAIN_OFF;
}
/* It may be switched off: until it drains no more. */
void cluster_drained(void);
/*
 * A drained data node leaves the pair, if there is one that is whole: its filesystem is unmounted,
 * and its disk is behind from then on, by its own consent. Whatever becomes of the machine after
 * that, be it that it stands still, concerns nobody. True: it has left, or there is none to leave.
 */
bool cluster_leave_pair(struct supervisor *supervisor);
/* This node leaves in good order. */
void cluster_leave(struct supervisor *supervisor);
/* An operator's request: its serial, whose answer cluster_answer() has within GOSSIP_REQUEST_MS if
 * it is about another node. 0: no gossip process runs. */
uint32_t cluster_request(struct supervisor *supervisor, const struct node_request *request);
/* enum request_answer; 0: none yet. */
unsigned cluster_answer(uint32_t serial);

/* ---- what conditions ask: cluster_ask.c ---- */

/* NULL: none, GOSSIP_NONE. */
const struct cluster_node *cluster_node_at(uint16_t index);
/* This node holds one, or something still runs under one. */
bool cluster_holds_any(void);
/* NULL: there is no such lease. */
const struct lease_view *cluster_lease(const char *name);
const struct cluster_address *cluster_lease_address(const struct lease_view *lease);
/* As cluster_show_lease() was told last. */
const struct node_lease *cluster_lease_here(const struct lease_view *lease);
/* Whether this node may act as its holder now; NULL: no. */
bool cluster_lease_held(const struct lease_view *lease);
/* enum lease_state: what that node, which may be this one, is to the lease. */
unsigned cluster_lease_state(const struct lease_view *lease, const struct cluster_node *node);
/* Another node than `besides` that says that it could hold the lease; NULL: none does. */
const struct cluster_node *cluster_spare(const struct lease_view *lease,
					 const struct cluster_node *besides);
/* A service address through which nodes reach shares, and which nobody holds: whoever waits for a
 * file server is not better off elsewhere. NULL: each has its server. */
const struct cluster_address *cluster_unserved(void);
/* In the first minute after this node's start: whoever is missed may be on his way. */
bool cluster_is_early(void);
/* Whether that member is alive as far as this node knows; this one always is. */
bool cluster_is_alive(size_t index);
/* Whether a majority of the configured voters is alive, this node included. */
bool cluster_quorum(void);
/*
 * How many nodes of that role are alive and ready, this node included; `besides` (NULL: nobody) is
 * left out. `most`, unless NULL: how many may be. Without news of the others that is all of them,
 * and for a while after this node's start all that are not known to be gone: nobody has been heard
 * yet, or they are starting as well.
 */
unsigned cluster_members(const struct supervisor *supervisor, const char *role, const char *besides,
			 unsigned *most);
/* Whether this data node may write and serve: PAIRED or SOLO. A data node without a peer in the
 * cluster file always may. */
bool cluster_may_write(const struct supervisor *supervisor);
/* It is being decided whether this one may go on, or the other data node. */
bool cluster_storage_is_disputed(void);
/* fence_has_yielded() */
bool cluster_has_yielded(void);
/* What fencing is in, and waits for: a line, "" for a node that is of no pair. Returns `text`. */
const char *cluster_fence_text(char text[WORDS_BYTES]);
/* When one of these answers may be another one by the passing of time alone; 0: never. */
uint64_t cluster_next_ms(void);

#endif
