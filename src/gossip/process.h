/*
 * Within src/gossip only: what the files of the gossip process share. gossip.c is its loop and what
 * the supervising process shows it, packets.c what goes over the network, report.c what the
 * supervising process is shown, votes.c leases and fencing.
 */
#ifndef SUPERVISOR_GOSSIP_PROCESS_H
#define SUPERVISOR_GOSSIP_PROCESS_H

#include <netinet/in.h>

#include "src/cluster/state.h"
#include "src/gossip/seal.h"
#include "src/gossip/votes.h"
#include "src/gossip/way.h"
#include "src/gossip/wire.h"

#define PROCESS_SOCKET_FD 0

struct peer {
	const struct setup_node *node;
	struct sockaddr_in address;
	struct seal_peer seal;
	struct way way;
	uint8_t version;       /* newest of the protocol that it speaks; 0: unknown */
	uint8_t reported;      /* state in the log */
	uint8_t conflict;      /* enum member_conflict, as shown */
	int send_errno;	       /* of the last send, said once */
	uint32_t elsewhere;    /* who holds its key at another address … */
	uint64_t elsewhere_us; /* … and when he proved it last; 0: nobody */
};

/* One configuration: everything that is indexed by member. */
struct table {
	struct cluster_setup setup; /* its secret key is wiped */
	struct peer peer[GOSSIP_NODES_MAX];
	uint64_t id[GOSSIP_NODES_MAX];
	struct member member[GOSSIP_NODES_MAX];
	uint16_t order[GOSSIP_NODES_MAX];
	struct member_tags tags[GOSSIP_NODES_MAX];
	struct membership_case cases[GOSSIP_NODES_MAX];
};

struct process {
	struct table table[2];
	struct table *now; /* NULL before the first configuration */
	struct wire_table ids;
	struct seal_self seal;
	struct membership membership;
	struct node_state node; /* as shown last */
	struct gossip_progress progress;

	uint64_t accused_us; /* a sibling said that our own name is held twice; 0: never */
	uint64_t budget_ms;  /* packets are counted since then, … */
	unsigned budget_used;
	bool filtered; /* the socket has its filter */
};
extern struct process process;

/* One event for the membership, and everything that follows from it. Nothing before the first
 * configuration. */
void process_step(const struct membership_event *event, uint64_t now_us);
uint64_t process_now_us(void);

/* packets.c */
void packets_send(const struct membership_action *action, uint64_t now_us);
void packets_send_vote(uint16_t to, const uint8_t *content, size_t bytes, uint64_t now_us);
/* False: as many as may be in so short a time, more may be waiting. */
bool packets_receive(void);
/* Lets the kernel drop what can be of no sibling. Once, when our boot id is known. */
void packets_filter(uint64_t boot_id);

/* report.c */
/* Once, before the first of them. False, with errno. */
bool report_open(void);
/* A member has changed. */
void report_member(uint16_t index);
void report_conflicts(uint64_t now_us);
/* Something may be new: it is shown at the end of the turn. */
void report_news(void);
/* Shows it now. False: there is no room. */
bool report_now(void);
/* … or this process ends. */
void report_or_end(void);
/* Shows what there is to show, if it is taken. */
void report_flush(void);

#endif
