/*
 * What the gossip process and the supervising process (PID 1 of a machine) tell each other.
 *
 * The gossip process exchanges packets with those of the other nodes, and decides: which nodes are
 * alive (membership.h), which of the two data nodes may write (fence.h), and which node holds a
 * service address (lease.h). The result is struct cluster_state. The supervising process knows how
 * this node is: struct node_state. It starts and stops services by what it is told, and keeps the
 * deadlines itself: a lease that was not renewed in time is over, whatever became of the gossip
 * process.
 *
 * Each sends its struct as a whole after every change that matters to the other. It travels over
 * the channel that `channel = yes` gives the service `gossip` (SOCK_SEQPACKET, fd 3): one struct a
 * datagram, cut off behind the last node that there is, in native byte order, since both ends are
 * the same executable.
 *
 * To the gossip process, in this order:
 *   struct cluster_state  only to a process that replaces another one of this boot: what that one
 *                         had sent last. The new one goes on with the members, and with what
 *                         fencing must remember; it asks for leases anew.
 *   struct cluster_setup  what it needs of the cluster file. Before this has come it sends no
 *                         packet. A later one replaces it; what is known of members whose name and
 *                         address are the same is kept.
 *   struct node_state     now, and after each change. A timer comes with it once, which the
 *                         gossip process has to set forward (links.c).
 *
 * From it: struct cluster_state. It is sent before any packet goes out that relies on what fencing
 * must remember; a gossip process that cannot send it ends. Any other change waits while the
 * channel is full, and is in the next one.
 *
 * The gossip process has no privileges and reads what strangers send. So the supervising process
 * checks every field of what it gets from there, and kills a process that sends anything invalid.
 *
 * Times are milliseconds of CLOCK_BOOTTIME of this machine (loop_now_ms()). A node or a lease is
 * named by its place in the cluster file, and so each struct has the number of the cluster_setup
 * that its places belong to.
 */
#ifndef SUPERVISOR_CLUSTER_STATE_H
#define SUPERVISOR_CLUSTER_STATE_H

#include <stddef.h>
#include <stdint.h>

#include "src/cluster/fence.h"
#include "src/cluster/lease.h"
#include "src/cluster/membership.h"

#define STATE_CHANNEL_FD      3
#define GOSSIP_NODES_MAX      LEASE_NODES_MAX /* = CLUSTER_NODES_MAX */
#define GOSSIP_NAME_BYTES     32	      /* = NAME_BYTES; names are padded with NULs */
#define GOSSIP_KEY_BYTES      32	      /* = KEY_BYTES */
#define GOSSIP_KEYS_MAX	      2		      /* = KEYS_MAX */
#define GOSSIP_TAGS_OWN_MAX   117	 /* of the cluster file: there is room for drain_tag() */
#define GOSSIP_DEADMAN_MS     3000	 /* the gossip process sets its timer so far ahead … */
#define GOSSIP_DEADMAN_SET_MS 1000	 /* … that often; it runs out when that process hangs */
#define GOSSIP_REQUEST_MS     3000	 /* another node has that long to answer a request */
#define GOSSIP_NONE	      LEASE_NONE /* no node; = FENCE_NONE */

#define STATE_MAGIC	  0x73743032u /* "st02": changes with the layout below */
#define STATE_ANSWERS	  8
#define STATE_ALARM_BYTES 16

enum state_kind { STATE_SETUP = 1, STATE_NODE = 2, STATE_CLUSTER = 3 };

struct state_head {
	uint32_t magic;
	uint16_t kind; /* enum state_kind */
	uint16_t reserved;
};

/* ---- what the gossip process needs of the cluster file ---- */

struct setup_lease {
	char name[GOSSIP_NAME_BYTES];
	char role[GOSSIP_NAME_BYTES]; /* only nodes of that role may hold it */
	uint16_t prefer;	      /* a node; GOSSIP_NONE: nobody */
	uint16_t reserved;
	uint32_t failback_ms;
};

struct setup_node {
	char name[GOSSIP_NAME_BYTES];
	char role[GOSSIP_NAME_BYTES];
	uint8_t key[GOSSIP_KEYS_MAX][GOSSIP_KEY_BYTES]; /* public; unused ones are 0 */
	uint32_t address;				/* IPv4, network byte order */
	uint32_t endpoint;				/* its packets use this instead; 0: none */
	uint16_t port;					/* host byte order */
	uint8_t key_count;				/* 0: nobody is believed to be it */
	uint8_t voter;	  /* 1: it votes; the voters' order is that of the nodes */
	uint8_t data;	  /* 1: one of the two data nodes; of none or of exactly two */
	uint8_t operates; /* 1: the requests of its operators count here */
	uint8_t reserved[2];
};

struct setup_timers {
	struct lease_timers lease;
	struct fence_timers fence;
};

struct cluster_setup {
	struct state_head head;
	uint64_t number;  /* greater each time, never 0 */
	uint64_t boot_id; /* random, new at each start of the supervising process, never 0; the
			     same for a gossip process that takes the place of another */
	uint16_t self, node_count;
	uint8_t lease_count;
	uint8_t tags_bytes;
	uint8_t reserved[2];
	char cluster[GOSSIP_NAME_BYTES];
	uint8_t secret_key[GOSSIP_KEY_BYTES];
	char tags[MEMBERSHIP_TAGS_MAX]; /* our own; without a NUL, unused bytes are 0 */
	struct setup_timers timers;
	struct setup_lease lease[LEASES_MAX];
	struct setup_node node[GOSSIP_NODES_MAX]; /* node_count of them travel */
};

/* ---- how this node is ---- */

/* Whether a node drains; its siblings are told by a tag of that name. */
enum drain_state {
	DRAIN_OFF = 0,
	DRAIN_ON = 1,	/* it gives away what it has, and answers who is connected */
	DRAIN_DONE = 2, /* it may be switched off */
};

enum request_kind {
	REQUEST_MOVE = 1,    /* that `to` holds `lease`; GOSSIP_NONE: any other than now */
	REQUEST_DRAIN = 2,   /* that `node`, another one, drains … */
	REQUEST_UNDRAIN = 3, /* … or does so no more */
	REQUEST_CONFIRM = 4, /* that this node goes on, since the other data node is off */
	REQUEST_DISCARD = 5, /* that what only this node's disk has may go */
};

/* An operator's. */
struct node_request {
	uint32_t serial; /* another one for each request; 0: there was none */
	uint16_t kind;	 /* enum request_kind */
	uint16_t node; /* DRAIN, UNDRAIN: whom it is about; as told by another node: whose it is */
	uint16_t lease;
	uint16_t to;
};

/* What struct lease_event tells of a lease. */
struct node_lease {
	uint8_t eligible;
	uint8_t in_use;
	uint8_t reserved[2];
	uint32_t seen; /* lease_view.serial that was acted upon; 0: none yet */
};

struct node_state {
	struct state_head head;
	uint64_t setup;	 /* number of the one that the leases are of */
	uint64_t asked;	 /* asks for a new cluster_state, which has this number in `answered` */
	uint8_t ready;	 /* 1: all services of the profile are up, and it is not drained */
	uint8_t drain;	 /* enum drain_state */
	uint8_t away;	 /* 1: a drained data node whose disk is to be disconnected from the other
			    one's */
	uint8_t leaving; /* 1: it shuts down in order: the other nodes are to be told */
	uint16_t services, services_ready, services_failed;
	uint16_t reserved;
	char alarm[STATE_ALARM_BYTES]; /* what a person must see to: a word of a-z and -, padded
					  with NULs; "": nothing */
	struct node_request request;   /* the last one */
	struct fence_facts facts;      /* as the fence worker told them; serial 0: it has not yet */
	struct node_lease lease[LEASES_MAX];
};

/* ---- what the gossip process knows and decides ---- */

/* More than one machine has a member's key. */
enum member_conflict {
	CONFLICT_NONE = 0,
	CONFLICT_TWINS = 1,	/* two boots under one name: neither is believed */
	CONFLICT_CLONES = 2,	/* one boot with two clocks: copied, or set back; likewise */
	CONFLICT_ELSEWHERE = 3, /* one at `elsewhere`, too: that one is not believed */
};

/* What is believed of a member. */
struct member_said {
	uint8_t state; /* enum member_state */
	uint8_t ready; /* as it said last; 0 unless ALIVE or SUSPECT */
	uint8_t conflict;
	uint8_t tags_bytes;
	uint16_t services, services_ready, services_failed;
	uint16_t reserved[3];
	uint32_t generation;  /* how many lives its siblings remember */
	uint32_t incarnation; /* statements of that life */
	uint32_t elsewhere;   /* CONFLICT_ELSEWHERE: IPv4 address, network byte order */
	uint32_t tags_hash;
	uint64_t boot_id;		/* 0: unknown */
	char tags[MEMBERSHIP_TAGS_MAX]; /* without a NUL, unused bytes are 0 */
};

/* The way to it, since the gossip process started. It changes all the time, and is no news. */
struct member_way {
	uint8_t version;	/* newest of the protocol that it speaks; 0: unknown */
	uint8_t session;	/* 1: its boot is proven */
	uint16_t loss_permille; /* of its last packets */
	uint32_t rtt_us;	/* smoothed; 0: not measured yet */
	uint32_t rtt_min_us, rtt_last_us;
	uint64_t sent, received, missed; /* heartbeats */
};

struct member_view {
	char name[GOSSIP_NAME_BYTES];
	char role[GOSSIP_NAME_BYTES];
	uint32_t address; /* IPv4, network byte order */
	uint8_t revoked;  /* 1: the cluster file gives it no key */
	uint8_t reserved[3];
	uint8_t lease[LEASES_MAX]; /* enum lease_state: what it is to each, as it said last */
	struct member_said said;
	struct member_way way;
};

struct lease_view {
	char name[GOSSIP_NAME_BYTES]; /* "": nothing was heard of it yet */
	uint16_t holder;	      /* whom this node believes to hold it; GOSSIP_NONE */
	uint16_t heir;		      /* LEAVING: for whom; GOSSIP_NONE: anybody */
	uint8_t state;		      /* enum lease_state, of this node */
	uint8_t yes;		      /* voters that said yes to its present question */
	uint8_t held;	 /* 1: this node may act as the holder until `until_ms`, by its own clock */
	uint8_t vacated; /* `held`: whoever held it last was at rest, and said so, just before */
	uint32_t serial; /* another one each time that `held` changes; 0: it never was. It is
			    acted upon, and then said to be seen, before the lease is let go */
	uint32_t reserved;
	uint64_t until_ms; /* `held`; LEAVING: all under it must be at rest by then; else 0 */
	uint64_t holder_until_ms; /* at the latest, unless it renews; 0: nobody */
};

enum fence_unequal { FENCE_UNEQUAL_PEER = 1, FENCE_UNEQUAL_OWN = 2 };

/* Who of the two data nodes may go on, as the gossip process decides it: src/cluster/fence.h. */
struct fence_view {
	uint8_t may_write;
	uint8_t peer_alive;
	uint8_t peer_state;  /* enum fence_state, as it showed in its present life; 0: not yet */
	uint8_t waits;	     /* fence_waits() */
	uint8_t refused;     /* fence_is_refused() */
	uint8_t confirmable; /* fence_accepts_confirm() */
	uint8_t discardable; /* fence_accepts_discard() */
	uint8_t unequal;     /* fence_is_unequal(): the peer's watchdog, or our own is not there */
	uint16_t votes, denials; /* of the present campaign, bit by place in the voters' list */
	uint32_t reserved;
	uint64_t peer_boot; /* proven; 0: never heard */
	uint64_t facts;	    /* serial of the fence_facts that were heard last; 0: none */
	uint64_t resumed;   /* what DRBD asked up to these facts is answered: the peer is fenced */
	struct fence_kept kept;
};

/* Why a packet was not used. */
enum gossip_drop {
	GOSSIP_DROP_SHORT,    /* shorter or longer than any packet, or cut off */
	GOSSIP_DROP_MAGIC,    /* not a gossip packet, or of a version not understood */
	GOSSIP_DROP_SOURCE,   /* from an address that is no sibling's */
	GOSSIP_DROP_FLOOD,    /* its sender sent more than anyone needs; not looked at */
	GOSSIP_DROP_REPLAY,   /* seen before, or older than the window */
	GOSSIP_DROP_BOOT,     /* sealed for or by another boot than the present one */
	GOSSIP_DROP_SEAL,     /* forged, damaged, or sealed with another key */
	GOSSIP_DROP_CONTENT,  /* well sealed, but not well formed */
	GOSSIP_DROP_SEND,     /* could not be sent */
	GOSSIP_DROP_CONFLICT, /* from a name that two hold: neither is believed */
	GOSSIP_DROP_KERNEL,   /* by the socket's filter, which lets pass what could be of a
				 sibling; or there was no room */
	GOSSIP_DROP_REASONS,
};

/* Of the gossip process. No news either. */
struct gossip_progress {
	uint64_t ticks, late_ticks; /* 200 ms periods seen; those that came so late that others are
				       not judged by them */
	uint64_t packets_in, packets_out; /* in: accepted ones only */
	uint64_t bytes_in, bytes_out;	  /* UDP payload */
	uint64_t suspicions, objections;
	uint32_t health;  /* local health: 0 good, 8: timeouts are nine times as long */
	uint8_t locked;	  /* 1: its memory stays in memory */
	uint8_t realtime; /* 1: it runs before ordinary processes */
	uint8_t reserved[2];
	uint64_t dropped[GOSSIP_DROP_REASONS]; /* by enum gossip_drop */
};

enum request_answer {
	REQUEST_ACCEPTED = 1,
	REQUEST_REFUSED = 2,	/* that node does not obey our operators */
	REQUEST_UNANSWERED = 3, /* nothing came back within GOSSIP_REQUEST_MS */
};

struct state_answer {
	uint32_t serial; /* of the request; 0: none */
	uint32_t answer; /* enum request_answer */
};

struct cluster_state {
	struct state_head head;
	uint64_t setup;		       /* number of the one that all places are of */
	uint64_t answered;	       /* node_state.asked, the newest */
	uint64_t changes;	       /* of members, since the gossip process started */
	struct node_request requested; /* of another node's operator, to be obeyed: the last one */
	uint16_t self, node_count;
	uint8_t lease_count;
	uint8_t reserved[7];
	struct state_answer answer[STATE_ANSWERS]; /* by serial modulo STATE_ANSWERS */
	struct gossip_progress progress;
	struct fence_view fence;
	struct lease_view lease[LEASES_MAX];
	struct member_view member[GOSSIP_NODES_MAX]; /* node_count of them travel */
};

static_assert(sizeof(struct setup_lease) == 72, "no padding");
static_assert(sizeof(struct setup_node) == 144, "no padding");
static_assert(offsetof(struct cluster_setup, node) == 1440, "no padding");
static_assert(sizeof(struct node_state) == 224, "no padding");
static_assert(offsetof(struct member_said, boot_id) == 32, "no padding");
static_assert(sizeof(struct member_view) == 296, "no padding");
static_assert(sizeof(struct lease_view) == 64, "no padding");
static_assert(sizeof(struct fence_view) == 40 + sizeof(struct fence_kept), "no padding");
static_assert(offsetof(struct cluster_state, member) == 1816, "no padding");

/* ---- the fence worker ---- */

/*
 * Service `fence`, over the same kind of channel. It reports what is so with DRBD, at first and
 * after every change, and is shown what the gossip process decides, whenever that is another: the
 * link is to be as the last command says (fence_kept: `command`, `order`, `how`, `term`), and may
 * have been brought there by an earlier worker. A question of DRBD is answered by `resumed`: it
 * counts only if it was said after the loss of that very link had been heard.
 */
struct fence_report {
	uint32_t magic;
	uint32_t lost;		  /* 1: the lock manager went on without this life: reset it */
	struct fence_facts facts; /* `lost`: all 0 */
};

struct fence_orders {
	uint32_t magic;
	uint32_t drains; /* 1: this node gives all away */
	struct fence_view fence;
};

bool fence_report_valid(const struct fence_report *report, size_t bytes);
bool fence_orders_valid(const struct fence_orders *orders, size_t bytes);

/* ---- */

/* How much of it travels. */
size_t cluster_setup_bytes(const struct cluster_setup *setup);
size_t cluster_state_bytes(const struct cluster_state *state);

/* Whether the first `bytes` bytes are a whole one. */
bool cluster_setup_valid(const struct cluster_setup *setup, size_t bytes);
bool node_state_valid(const struct node_state *state, size_t bytes);
/* … with all its fields in range. */
bool cluster_state_valid(const struct cluster_state *state, size_t bytes);

/* Whether somebody has to hear of `now` who knows `before`. */
bool cluster_state_is_news(const struct cluster_state *now, const struct cluster_state *before);
/* What was known under an earlier setup, in the places of this one: of nodes that have the same
 * name, role and address, and of leases that have the same name. The others are unknown. */
void cluster_state_place(struct cluster_state *state, const struct cluster_state *before,
			 const struct cluster_setup *setup);

#endif
