/*
 * Leases: who may hold a service address now, by majority of the configured voters, as a pure state
 * machine (README.md tells why each rule is as it is).
 *
 * lease_step(state, event, now) -> actions; no clock, no socket, no allocation, no random source in
 * here. The same object code runs in the gossip process, the unit tests and the simulator.
 *
 * The caller hands in only what was sealed by the sender's life for *this* life of this node (boot
 * ids of both), reads the clock after the packet has come, and gives every step a `now_ms` that is
 * not less than the last one.
 *
 * A lease is for one life of one node: (lease, member, boot id). A voter grants it to one life for
 * grant_ms, counted from when it heard the question, and to another one only when that is over, or
 * when the holder has said that it lets go. A voter that has just started, and so may have
 * forgotten what it granted, grants nothing for grant_ms. The holder counts hold_ms from when it
 * *sent* the question that a majority said yes to; hold_ms * (1 + drift) < grant_ms, so that it has
 * let go before anybody else can be granted it, whatever the clocks do within the drift. No clocks
 * of two nodes are compared.
 *
 * Who may hold: nodes that say that they could (`eligible`: all that the services under the lease
 * require is ready there). The preferred node asks at once, others a moment later; none is
 * preempted, but for `failback_ms`: the holder itself hands over to the preferred one, once that
 * has been eligible for so long. A planned move is the holder's, too: it stops what is under the
 * lease (LEASE_CHANGED with held = false), keeps renewing until that is at rest (`in_use` false),
 * then lets go in favour of the new one, which voters keep it for, for a moment.
 *
 * Reference: Gray, Cheriton, "Leases", SOSP 1989; the majority is that of Lamport's Paxos without
 * its log.
 */
#ifndef SUPERVISOR_CLUSTER_LEASE_H
#define SUPERVISOR_CLUSTER_LEASE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEASES_MAX	  16 /* = CLUSTER_ADDRESSES_MAX */
#define LEASE_VOTERS_MAX  15
#define LEASE_NODES_MAX	  128	  /* = CLUSTER_NODES_MAX */
#define LEASE_NONE	  0xffffu /* no lease, no member */
#define LEASE_ACTIONS_MAX 512

struct lease_timers {	      /* milliseconds; derived from one knob: src/config/timers.h */
	uint32_t grant_ms;    /* how long a grant lasts, for the voter */
	uint32_t hold_ms;     /* … and for the holder, from the sending of its question */
	uint32_t renew_ms;    /* how often it asks again */
	uint32_t retry_ms;    /* who does not hold it asks again after so long, and a random part */
	uint32_t courtesy_ms; /* nodes that are not preferred wait so long before they ask */
};

/* What one lease is like; the same on all nodes. */
struct lease_rule {
	uint16_t prefer;      /* member; LEASE_NONE: nobody */
	uint32_t failback_ms; /* 0: it stays where it is */
	/* Members that may hold it at all (those of its role), bit by bit; all 0: any. Voters grant
	 * it to no others, and nobody believes others to hold it. */
	uint64_t able[LEASE_NODES_MAX / 64];
};

enum lease_kind {
	LEASE_ASK = 1, /* candidate, holder -> voter: grant me; `stamp` orders a life's questions */
	LEASE_GRANT = 2, /* voter: yes; echoes `stamp` */
	LEASE_REFUSE =
		3, /* voter: no; `about` holds it for `wait_ms` more at most; echoes `stamp` */
	LEASE_RELEASE = 4, /* holder -> voters and `about`: it is free; for `about` first, if any */
	LEASE_STATE = 5,   /* to all: what the sender is to this lease: `state` */
	LEASE_MOVE = 6, /* an operator's request, from a node whose operators count, to the holder:
			   hand over to `about` */
};

/* What a node is to a lease, as it says itself (LEASE_STATE), and as `supervisor lease` shows. */
enum lease_state {
	LEASE_UNABLE = 0,  /* not eligible */
	LEASE_READY = 1,   /* could hold it */
	LEASE_ASKING = 2,  /* asks for it */
	LEASE_HELD = 3,	   /* holds it */
	LEASE_LEAVING = 4, /* holds it, and lets go as soon as nothing needs it here */
};

struct lease_message {
	uint8_t kind;	  /* enum lease_kind */
	uint8_t state;	  /* STATE; RELEASE: LEASE_LEAVING if an operator asked for it, or 0 */
	uint16_t lease;	  /* index */
	uint16_t about;	  /* REFUSE, RELEASE, MOVE, STATE (the heir): member; LEASE_NONE */
	uint32_t wait_ms; /* REFUSE */
	uint64_t stamp;	  /* ASK, GRANT, REFUSE; RELEASE: of the last question it takes back */
	uint64_t voters;  /* hash of the voters' list: messages about another list are not heard */
};

enum lease_event_type {
	LEASE_TIME,	 /* lease_next_ms() has come, or any other time */
	LEASE_ELIGIBLE,	 /* this node: `lease`, `eligible`, `in_use`, `seen` */
	LEASE_RECEIVED,	 /* `message` from `from`, who lives as `boot_id`, proven */
	LEASE_MEMBER,	 /* `from` is now `alive` (or not) as `boot_id`: a hint only */
	LEASE_MOVE_HERE, /* an operator's request, here: move `lease` to `to` (LEASE_NONE: to any
			    other) */
	LEASE_DRAIN,	 /* `eligible` false: this node holds nothing from now on, true: again */
	LEASE_LAPSE,	 /* likewise, and what it holds is not renewed until it is at rest */
	LEASE_PAUSE,	 /* `eligible` false: it asks no voter, but acts as before, until true */
};

struct lease_event {
	enum lease_event_type type;
	uint64_t random; /* with every event */
	uint16_t lease, from, to;
	bool eligible, in_use, alive;
	/* ELIGIBLE: `serial` of the newest LEASE_CHANGED for this lease that the sender of this has
	 * acted upon; 0: none yet. Every LEASE_CHANGED whose serial is new is answered by an
	 * ELIGIBLE, also if nothing else has changed: nothing is let go before it is known that who
	 * acts has heard of it, and is at rest. */
	uint32_t seen;
	uint64_t boot_id;
	const struct lease_message *message;
};

enum lease_action_type {
	LEASE_SEND,    /* `message` to member `to` */
	LEASE_CHANGED, /* this node now may (until `until_ms`, of its own clock) or may not act as
			  holder. Told again at each renewal, with the same `serial`: whoever acts
			  must stop at until_ms by himself when nothing newer was told */
};

struct lease_action {
	enum lease_action_type type;
	uint16_t to;
	struct lease_message message;
	uint16_t lease;
	bool held;
	bool vacated;	 /* held: whoever held it last was at rest, and said so, just before */
	uint32_t serial; /* another one each time that `held` changes; never 0 */
	uint64_t until_ms;
};

struct lease_actions {
	size_t count;
	struct lease_action action[LEASE_ACTIONS_MAX];
};

/* The fields are lease.c's own; they are here so that the caller owns the memory. What `supervisor
 * lease` shows: state, until_ms, holder, holder_until_ms, and of each node state and heard_ms. */
struct lease_grant { /* as a voter */
	uint16_t to; /* LEASE_NONE: nobody */
	uint64_t boot_id, stamp, until_ms;
	uint16_t heir; /* kept for it … */
	uint64_t heir_until_ms;
	uint16_t released; /* who took back last, and which questions */
	uint64_t released_boot_id, released_stamp;
};

struct lease_node { /* what a node said of itself */
	uint8_t state;
	uint8_t told;		     /* what it was told of our state */
	uint64_t since_ms, heard_ms; /* READY or ASKING since */
};

struct lease_vote {	      /* what a voter said to this node */
	uint64_t yes_ms;      /* newest question that it granted; 0: none */
	uint16_t refused_for; /* to the present question: who has it; LEASE_NONE: it has just
				 started, and grants nothing */
	uint64_t refused_until_ms;
};

/* An operator here has asked for a move from another node: repeated until that is seen. */
struct lease_move {
	uint16_t holder, to;
	uint64_t due_ms, end_ms; /* end_ms 0: there is none */
};

struct lease {
	struct lease_rule rule;
	struct lease_grant grant;
	uint8_t state; /* enum lease_state, of this node */
	bool eligible, in_use;
	bool by_operator;	   /* LEAVING because an operator asked for it */
	bool stay;		   /* held because an operator asked for it: no failback */
	bool seen_held;		   /* somebody is known to have held it */
	uint16_t heir;		   /* LEAVING: for whom; LEASE_NONE: anybody else */
	uint8_t tries, unanswered; /* questions that were refused, and not answered */
	uint8_t losses;		   /* by illness, in a short while */
	uint8_t repeats;	   /* of the last RELEASE */
	uint32_t refused;	   /* bit by place in the list: has refused the present question */
	uint32_t serial, seen;	   /* of LEASE_CHANGED; `told`: there was one */
	bool told;
	uint64_t stamp_ms;	   /* of the present question */
	uint64_t floor_ms;	   /* answers to questions up to this one are void */
	uint64_t until_ms;	   /* HELD, LEAVING */
	uint64_t ask_due_ms;	   /* ASKING, HELD, LEAVING */
	uint64_t backoff_ms;	   /* READY: does not ask before */
	uint64_t urgent_until_ms;  /* it is the heir */
	uint64_t vacated_until_ms; /* the last holder let go in order: worth knowing until then */
	bool vacated;		   /* HELD: it had, when this node took it */
	uint64_t eligible_ms, lost_ms, calm_ms; /* hold-down after a flap: until calm_ms */
	uint64_t repeat_due_ms, tell_due_ms, tell_all_ms;
	struct lease_message release; /* the one to be repeated */
	struct lease_move move;
	uint16_t holder;	  /* whom this node believes to hold it; LEASE_NONE: nobody */
	uint64_t holder_until_ms; /* … or before which nobody can be granted it */
	struct lease_vote vote[LEASE_VOTERS_MAX];
	struct lease_node node[LEASE_NODES_MAX];
};

struct lease_member {
	bool alive;
	uint64_t boot_id;
};

struct leases {
	struct lease_timers timers;
	size_t count, node_count, voter_count;
	uint16_t self;
	uint16_t voter[LEASE_VOTERS_MAX]; /* members */
	uint64_t voters_hash, boot_id;
	uint64_t silent_until_ms; /* as a voter: grants nothing before */
	uint64_t quiet_until_ms;  /* takes nothing back before: an earlier process of this life may
				     have told that it is held */
	bool draining, lapsing, pausing;
	uint64_t now_ms; /* of the last step */
	struct lease_member member[LEASE_NODES_MAX];
	struct lease lease[LEASES_MAX];
};

struct lease_config {
	struct lease_timers timers;
	size_t count, node_count, voter_count;
	uint16_t self;
	const uint16_t *voter;
	uint64_t voters_hash, boot_id;
	const struct lease_rule *rule; /* count */
};

void lease_init(struct leases *leases, const struct lease_config *config, uint64_t now_ms);
/*
 * Right after lease_init() for another table of nodes or leases, with the same life, voters and
 * timers: the voter keeps its grants, and so need not be silent. `place` has the new number of each
 * node of `before`; `origin` has the old number of each lease. Both have LEASE_NONE for none.
 */
void lease_keep_grants(struct leases *leases, const struct leases *before, const uint16_t *place,
		       const uint16_t *origin);
/* Appends to nothing: sets *actions. */
void lease_step(struct leases *leases, const struct lease_event *event, uint64_t now_ms,
		struct lease_actions *actions);
/* When LEASE_TIME is due next. */
uint64_t lease_next_ms(const struct leases *leases);

/* What is held when LEASE_PAUSE comes is held for so long, also if the last question is lost. */
uint32_t lease_left_ms(const struct lease_timers *timers);
/* What `member`, another node, last said to be to the lease; LEASE_UNABLE after a while of silence.
 */
uint8_t lease_node_state(const struct leases *leases, size_t lease, uint16_t member,
			 uint64_t now_ms);
const char *lease_state_name(unsigned state);

#endif
