/*
 * Which of the two data nodes may go on writing when the replication link between them is gone: at
 * most one, whatever happened. A pure state machine (README.md has the protocol, why it is
 * safe, and the model that checks it).
 *
 * DRBD freezes the writers of both sides in the moment the link drops, and asks. While both disks
 * are equal and the link is up, the two data nodes agree on a *certificate*: an epoch, the boot ids
 * of both, and the boot id of every voter that is there. When the link is lost a data node
 * campaigns for that epoch. A voter votes once an epoch, and only if its own present boot id and
 * the candidate's stand in the certificate: one that has rebooted, and so forgotten, has no vote
 * until the next certificate. A majority of the *configured* voters wins; two winners of one epoch
 * would share a voter.
 *
 * The rules:
 *  1. The certificate of e+1 is proposed by the data node that is SOLO, if one is, else by the one
 *     with the lower id; signed (promised) by the other, then committed by the first. Whoever has
 *     promised e+1 never campaigns at e or below any more. Who is SOLO never signs, so that it
 *     gives up its right in the very step that makes the new one.
 *  2. A data node votes for itself, and for its peer only after it has yielded (or while it has
 *     nothing to campaign with).
 *  3. Only a node whose disk is up to date campaigns; another yields.
 *  4. With a majority the link is cut for good (FENCE_CUT, until `cut` is reported), before anybody
 *     is told: the loser's life never connects again. Then SOLO: FENCE_RESUME, and FENCE_WON to
 *     all.
 *  5. Who hears from the other one that it won, while it holds (or held) the certificate itself,
 *     resets at once (FENCE_RESET); so does who hears it from a voter, if the denials it has, and
 *     the winner's own, leave no majority: the word of one voter is not enough. Who sees that votes
 *     for the other put a majority out of reach yields if it is not the preferred one, and stays
 *     frozen until it hears of the victory; the preferred goes on asking.
 *  6. If the link is whole again before anybody won, all is as before: a new epoch.
 *  7. SOLO without a campaign only if the peer's disk is outdated by its own consent or by an
 *     earlier victory (`peer_outdated`: DRBD's metadata keeps it over a reboot), by an operator's
 *     word (fence_accepts_confirm), or by the peer's own: a new life of it that has a consistent
 *     disk and knows of no victory of its own (its old life is over, and did not win), or one that
 *     has given up the certificate. An operator's word, and nothing else, is enough for a disk that
 *     is behind, too: what the peer wrote since is given up with it.
 *  8. The node that is not preferred waits courtesy_ms before it asks, unless the peer is dead for
 *     the gossip. A node that loses packets of most voters waits three times as long on top of
 *     that, so that the one with the better network goes on. That is no part of safety.
 *  9. Who has promised e+1 to a peer of the same two lives, and has not heard of the commit, may
 *     ask for e+1 all the same, but tentatively (`base` = e): a voter refuses that if it voted for
 *     the peer at e or later, and having agreed it votes for nobody at e.
 * 10. A node whose disk is behind, and which has no writers, gives its certificate up and is in
 *     BOOT again.
 * 11. A vote is overwritten only by a later epoch of one of the same lives, or when both of its
 *     lives are known to be over.
 * 12. With wait_ms ("strict-reads") a winner whose link is cut tells of its victory, but goes on
 *     only when the other life cannot even read any more: when a new one of it shows itself, when
 *     wait_ms are over, in which the other's watchdog must have reset it, or by FENCE_CONFIRM.
 *     There is no certificate then between machines of unequal watchdog_ms, or without one. Safety
 *     of what is written does not depend on it.
 * 13. An operator's word that goes on with a disk begins a new *term*, whose number (the time of
 *     day, or more) lies on that disk from then on, and on the peer's as soon as that follows. What
 *     a disk of an earlier term knows of its peer's (rule 7) does not count any more. Its node
 *     cannot know that by itself: so whoever would go on alone from BOOT asks first, until a
 *     majority of the voters and all of them that are alive have said who went on last, and in
 *     which term. If it was the other one, by an operator's word that is not older, it waits, or
 *     resets if it is SOLO. If nobody remembers anything, since all were off, it gives the peer
 *     meet_ms to show itself. Two that claim to be ahead of each other in the same term both wait.
 *     Who hears of a later term, by whomever, has it noted on its disk, and that this is behind:
 *     all others may forget. A disk that is in use cannot take the number: its node's next life has
 *     it from the voters. So a pair asks them, too, once each, and makes a new certificate if it
 *     hears of a later term of its own.
 * 14. Who is in BOOT and meets a peer that is SOLO has that noted on its disk (FENCE_FOLLOWS)
 *     before the link may come up: whoever is switched off then, it never goes on by itself again.
 *     When each disk has changes of its own, DRBD refuses the link, and nothing is thrown away but
 *     by an operator's word: FENCE_DISCARD, on the node whose changes are given up.
 *
 * A node that is drained leaves in order while it runs on, and stays in BOOT.
 * 15. A disk that hangs gives no error, but the kernel cuts no link before that disk has answered.
 *     So a node whose disk is silent asks for no votes, and takes none. After patience_ms it gives
 *     way: it cuts the link if that is up, yields, and shows so; its peer, unless its own disk is
 *     silent, too, campaigns at once. Who has won and cannot cut the link within act_ms, or finds
 *     its own disk silent, gives its votes back. None of this happens without the other one being
 *     there, and able: it would help nobody. Whose disk answers again gives the link a moment to
 *     come back before it asks. Who gives way resets no sooner than courtesy_ms after that, as if
 *     the news of the victory were late: its leases are let go by then, and need not run out.
 * 16. Who yields leaves the right to go on to the other one, who needs no votes then. If both have
 *     yielded, it is the one's who did so first, since the other one knew; and if neither knew, the
 *     preferred one's. So it is nobody's only while the two do not hear each other.
 *
 * 17. A disk that gives errors is used no more in this life. In a pair its node goes on with the
 *     peer's until it is away (FENCE_AWAY, which the caller sees to); then, and in any other state,
 *     it links nobody: DRBD would take whatever disk it meets for the current one.
 *
 * 18. Votes travel outside the tunnel, and clients inside it. So a node asks reach_ms later for each
 *     quarter of the live clients that it does not reach, and not at all while it reaches none.
 *     When it reaches one again, the link gets time to come back first. None of this applies if the
 *     peer is dead, has yielded or gives way. Like rule 8, it is no part of safety.
 *
 * Of each member the caller delivers what its present life says, as far as it has met that: after
 * the first word of a new life nothing of an older one any more. Within a life words may be lost,
 * come late, twice and in any order.
 *
 * What DRBD is told, and in what order, is the caller's: see the actions. Two things are numbered,
 * because words cross on the way: commands to the link (`order`), and facts (`serial`).
 * A question of DRBD is told as new facts, and answered by a FENCE_RESUME of their serial or a
 * later one only: an answer to an earlier loss of the link is none to this one.
 */
#ifndef SUPERVISOR_CLUSTER_FENCE_H
#define SUPERVISOR_CLUSTER_FENCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FENCE_VOTERS_MAX  15 /* = LEASE_VOTERS_MAX */
#define FENCE_NONE	  0xffffu
#define FENCE_ACTIONS_MAX 64

/* Of fence_facts.unreached. */
#define FENCE_UNREACHED_MOST 3u /* or it is not known yet */
#define FENCE_UNREACHED_ALL  4u

struct fence_timers {
	uint32_t ask_ms;      /* a campaign asks again that often */
	uint32_t courtesy_ms; /* rule 8 */
	uint32_t show_ms;     /* a data node shows its state to its peer (and a winner to all) that
				 often, while anything is open; 0 changes nothing in PAIRED */
	uint32_t wait_ms;     /* rule 12; 0: no */
	uint32_t watchdog_ms; /* this machine resets itself after so long a silence; 0: never */
	uint32_t meet_ms;     /* rule 13 */
	uint32_t patience_ms; /* rule 15: a disk that is silent may be so for so long */
	uint32_t act_ms;      /* likewise: a winner has to have cut the link by then */
	uint32_t doubt_ms;    /* with the link up, a peer that the gossip calls dead is cut off so
				 much later */
	uint32_t hear_ms;     /* rule 13: after that whoever is alive has been heard */
	uint32_t reach_ms;    /* rule 18: a peer that waits so much less asks first */
};

/* Numbers are the wire's and of the messages to the supervising process. */
enum fence_state {
	FENCE_NO_PART = 0,  /* not a data node of a pair: only a voter */
	FENCE_BOOT = 1,	    /* nothing agreed in this life: neither writes nor serves */
	FENCE_PAIRED = 2,   /* certificate, link up */
	FENCE_CAMPAIGN = 3, /* link lost: frozen, asks for votes */
	FENCE_CUTTING = 4, /* has the votes, or needs none (rule 7); the link is being cut for good;
			      then rule 12 */
	FENCE_SOLO = 5,	   /* goes on alone */
	FENCE_LOST = 6,	   /* must reset */
};

struct fence_certificate {
	uint32_t epoch;	  /* 0: none */
	uint32_t unused;  /* 0 */
	uint64_t boot[2]; /* of the data nodes, the one with the lower id first */
	uint64_t voter_boot[FENCE_VOTERS_MAX]; /* by place in the voters' list; 0: has no vote */
};

enum fence_kind {
	FENCE_SHOW = 1,	   /* data -> peer: state, epoch, boots; `won` */
	FENCE_PROPOSE = 2, /* lower data -> higher: certificate */
	FENCE_SIGN = 3,	   /* higher -> lower: the same certificate, promised */
	FENCE_COMMIT = 4,  /* lower -> higher */
	FENCE_ASK = 5,	   /* candidate -> voter: certificate; of epoch 0: rule 13 */
	FENCE_VOTE = 6,	   /* voter -> candidate: yes, for this (epoch, boots) */
	FENCE_DENY = 7,	   /* voter -> candidate: no; `winner_known`: the other one has won */
	FENCE_YIELD = 8,   /* data -> voters and peer: not at this (epoch, boots), ever */
	FENCE_WON = 9,	   /* winner -> all; of epoch 0: rule 13 */
};

struct fence_message {
	uint8_t kind;
	uint8_t state;	/* SHOW */
	uint8_t reason; /* DENY: enum fence_denial */
	uint8_t side;	/* WON, DENY: which data node (0, 1) has won or has the vote */
	uint8_t flags;	/* enum fence_flags */
	uint32_t base;	/* ASK: epoch of the last certificate that is committed; the same as
			   certificate.epoch, or less: rule 9. SHOW: timers.watchdog_ms */
	uint32_t term;	/* SHOW: of the sender's disk; WON, and DENY of epoch 0: … by which `side`
			   goes on, or did when it was heard of last */
	uint64_t voters; /* hash of the voters' list */
	struct fence_certificate
		certificate; /* full in PROPOSE, SIGN, ASK; else epoch and boots only */
};

enum fence_flags {
	FENCE_SHOWS_FREE = 1, /* nothing at this epoch or below is, or will be, the sender's */
	FENCE_SHOWS_CONSISTENT = 2, /* facts.consistent */
	FENCE_SHOWS_OUTDATED = 4,   /* facts.peer_outdated */
	FENCE_SHOWS_RENEW = 8,	    /* wants a new epoch: the link was lost for a moment */
	FENCE_SHOWS_DISCARD = 16,   /* gives up the changes of its own: the link may come up */
	FENCE_SHOWS_REFUSED = 32,   /* the link was refused: rule 14 */
	FENCE_SHOWS_SILENT = 64,    /* facts.silent: rule 15 … */
	FENCE_SHOWS_WAY = 128,	    /* … and it gives way */
	/* YIELD: */
	FENCE_YIELDS_ABLE = 1, /* its disk is one to go on with, and answers */
	FENCE_YIELDS_LAST = 2, /* the receiver had yielded before */
	/* WON and DENY of epoch 0: */
	FENCE_TELLS_BOTH = 16,	/* not only `side` goes on: the two are a pair */
	FENCE_TELLS_KNOWN = 32, /* DENY: … and the voter has heard that in its present life */
};

enum fence_denial {
	FENCE_DENY_NO_VOTE = 1,	    /* the voter's boot id is another than in the certificate */
	FENCE_DENY_GIVEN = 2,	    /* voted for the other one */
	FENCE_DENY_WON = 3,	    /* the other one has won */
	FENCE_DENY_OLD = 4,	    /* knows of a later epoch of these two lives */
	FENCE_DENY_NOT_YIELDED = 5, /* a data node, which campaigns itself */
};

/*
 * What is so with DRBD here, as far as this machine has to know. The fence worker finds it out, the
 * supervising process hands it on, the gossip process decides by it, and people are shown it: each
 * passes this struct on as it is, so it has no padding, and fence_facts_valid() says what may come.
 */
struct fence_facts {
	bool known;	    /* the rest has been looked at in this life */
	bool connected;	    /* replication link up */
	bool linked;	    /* … and both disks up to date: a certificate may be made */
	bool up_to_date;    /* the local disk is (DRBD 8.4: UpToDate; Consistent does not count) */
	bool peer_outdated; /* the metadata say that the peer's disk is behind (Outdated, or worse
			       while this one is up to date and it is not being synchronised) */
	bool consistent;    /* the local disk's content is from one moment: UpToDate, Consistent or
			       Outdated; not Inconsistent, new or missing */
	bool outdated;	    /* … and is known to be behind the peer's */
	bool cut;	    /* the link will not come up by itself: by our command, or not told to
			       connect yet in this life */
	bool writers;	    /* primary, or about to: there is something to freeze */
	bool primary;
	bool silent;	/* the local disk has not answered for a while */
	bool diskless;	/* it gave errors and is not used: while connected, the peer's is */
	uint32_t order; /* number of the last FENCE_CUT or FENCE_CONNECT that was carried out; 0:
			    none */
	uint32_t term;	/* on the local disk */
	uint32_t
		unreached; /* rule 18: quarters of the live clients, rounded up; 0 while connected */
	uint64_t serial;   /* of these facts: not 0, and greater each time */
};

_Static_assert(sizeof(struct fence_facts) == 32, "no padding");

/* For what another process has sent: whether each field is in range. */
bool fence_facts_valid(const struct fence_facts *facts);

enum fence_event_type {
	FENCE_TIME,
	FENCE_FACTS,	/* `facts` */
	FENCE_RECEIVED, /* `message` from `from`, who lives as `boot_id`, proven */
	FENCE_MEMBER,	/* `from` is `alive` or not, as `boot_id`: a hint, and for voters the boot
			   id that a certificate may name */
	FENCE_CONFIRM,	/* an operator's word, given at `word`: the peer is off, go on with the data
			   that are here */
	FENCE_DISCARD,	/* an operator's word: the changes that only the local disk has may go */
	FENCE_AWAY,	/* `alive`: this node is to leave the pair; else it may come back */
	FENCE_KEPT,	/* what FENCE_KEEP asked for is kept (nothing waits for it) */
};

struct fence_event {
	enum fence_event_type type;
	struct fence_facts facts;
	uint16_t from;
	uint64_t boot_id;
	uint32_t word; /* seconds since 1970 */
	bool alive;
	bool quorum; /* MEMBER: a majority of the voters is alive, this node included */
	bool lossy;  /* any type: this node has lately lost packets of most other voters */
	const struct fence_message *message;
};

enum fence_action_type {
	FENCE_SEND,    /* `message` to member `to` */
	FENCE_KEEP,    /* struct fence_kept of this machine has changed: keep it (the caller hands
			  it to the supervising process) before anything else of this step is done:
			  it is the first action */
	FENCE_STATE,   /* the state is `state` now */
	FENCE_CUT,     /* disconnect DRBD by force, and report `cut` with this `order` */
	FENCE_CONNECT, /* let DRBD connect (the peer's present life may), report with this `order`
			*/
	FENCE_RESUME,  /* answer DRBD's question, if the facts that told of it are not newer
			  than `serial`: the peer is fenced; tell the DLM that the peer's life
			  `boot_id` is over (0: it knows  none that could be) */
	FENCE_RESET,   /* reset this machine now, without writing anything */
};

/* How FENCE_CONNECT, or at last FENCE_CUT, is carried out. */
enum fence_how {
	FENCE_FOLLOWS = 1,  /* the local disk is noted as behind first */
	FENCE_DISCARDS = 2, /* … and what only it has is given up */
	FENCE_CONSENTS = 4, /* CUT: the peer knows that this disk is behind from then on */
};

struct fence_action {
	enum fence_action_type type;
	uint16_t to;
	uint8_t state;
	uint8_t how; /* enum fence_how */
	uint32_t order;
	uint32_t term; /* CUT, CONNECT: noted on the local disk first, unless that is in use */
	uint64_t boot_id, serial;
	struct fence_message message;
};

struct fence_actions {
	size_t count;
	struct fence_action action[FENCE_ACTIONS_MAX];
};

enum fence_yielded {
	FENCE_YIELDED = 1,
	FENCE_YIELDED_LAST = 2, /* the peer had yielded before */
};

/* What must outlive the process, but not the boot. Plain bytes: copied as they are. */
struct fence_kept {
	/* As a voter. */
	struct fence_certificate voted; /* epoch and boots; epoch 0: never */
	uint8_t voted_side;
	uint8_t winner;	  /* 0: not known, 1 + side: has won `voted` */
	uint8_t freed;	  /* who has the vote yielded */
	uint8_t known_by; /* who went on last: 0: was told nothing yet, 1 + side, 3: both */
	/* As a data node. */
	uint8_t state;
	uint8_t yielded;     /* at `certificate` and `proposed`: 0 or enum fence_yielded */
	uint8_t command;     /* the last one to the link: enum fence_action_type; 0: none */
	uint8_t forced;	     /* SOLO by an operator's word, with a disk that is behind */
	uint32_t order;	     /* its number */
	uint32_t how;	     /* enum fence_how */
	uint32_t promised;   /* epoch */
	uint32_t numbered;   /* the highest epoch that this node has proposed */
	uint32_t term;	     /* that the local disk follows, or will when it is not in use */
	uint32_t known_term; /* … as a voter: in which term */
	uint64_t lost_boot;  /* SOLO: of the peer's life that lost; 0: none is known */
	struct fence_certificate certificate, proposed;
};

struct fence {
	struct fence_timers timers;
	uint16_t self, data[2]; /* members; data[0] has the lower id and is preferred */
	uint8_t side;		/* 0, 1; 2: only a voter, or there is no pair */
	size_t voter_count;
	uint16_t voter[FENCE_VOTERS_MAX];
	uint64_t voters_hash, boot_id;
	uint64_t voter_boot[FENCE_VOTERS_MAX]; /* of those that are alive; 0 */
	uint64_t peer_boot;		       /* proven; 0: never heard */
	bool peer_alive, peer_dead, quorum;    /* peer_dead: was alive, and no longer is … */
	uint64_t doubt_until_ms;	       /* … which is not acted upon before, by itself */
	uint64_t data_boot[2];		       /* proven, of the data nodes; 0 */
	uint8_t peer_state, peer_flags; /* as it showed in its present life; 0: nothing yet */
	uint32_t peer_epoch, peer_watchdog_ms, peer_term;
	struct fence_facts facts;
	struct fence_kept kept;
	uint32_t votes, denials;	 /* of the present campaign, bit by place in the list */
	bool defeated;			 /* somebody said that the other one won */
	bool renew;			 /* a new epoch is wanted */
	bool asked;			 /* in the present campaign */
	uint32_t shows;			 /* since the last change */
	bool confirmed;			 /* in the present campaign: the peer is off */
	uint64_t wait_until_ms;		 /* rule 12; 0: it has not come to that */
	uint32_t voters_alive, answered; /* rule 13, bit by place in the list */
	bool remembered;		 /* one of them was told something */
	uint64_t claims_since_ms;	 /* 0: it has not come to that */
	uint64_t patient_until_ms;	 /* facts.silent; 0: is not, or … */
	bool impatient;			 /* … for longer than any disk that is well */
	uint64_t lets_go_until_ms;	 /* it has given way, and does not reset before */
	uint64_t act_until_ms;		 /* CUTTING */
	bool peer_yielded;		 /* at this certificate … */
	bool peer_leaves;		 /* … and has no later one that this node does not know */
	uint8_t peer_yields;		 /* enum fence_flags of that */
	bool showed_silent;		 /* the last time */
	uint64_t connect_boot;		 /* the peer's life that the link was last made for */
	bool discards;			 /* rule 14 */
	bool away;			 /* an operator has drained this node */
	uint64_t turn_ms;		 /* rule 18: its delay counts from then */
	uint64_t ask_due_ms, show_due_ms, propose_due_ms, order_due_ms;
};

struct fence_config {
	struct fence_timers timers;
	uint16_t self;
	uint16_t data[2]; /* FENCE_NONE, both: there is no pair */
	size_t voter_count;
	const uint16_t *voter;
	uint64_t voters_hash, boot_id;
	const struct fence_kept
		*kept; /* of an earlier process of this boot; NULL: this is the first */
};

void fence_init(struct fence *fence, const struct fence_config *config, uint64_t now_ms);
void fence_step(struct fence *fence, const struct fence_event *event, uint64_t now_ms,
		struct fence_actions *actions);
/* UINT64_MAX: nothing is due. */
uint64_t fence_next_ms(const struct fence *fence);

/* Whether this node may write and serve: PAIRED or SOLO, or CUTTING because the peer's disk is
 * behind: DRBD has frozen nobody then, and with a disk like that the peer neither campaigns nor
 * writes, whatever becomes of the link. Or CUTTING because the peer has yielded (rule 16): it can
 * go on only if this node yields in turn, so what is read here is current, and writers wait in
 * DRBD. Not with strict reads, where this node has to wait. */
bool fence_may_write(const struct fence *fence);
/* Rule 12: there is no new certificate, since the watchdogs are not known to be there, and alike.
 */
bool fence_is_unequal(const struct fence *fence);
/* … and whether it has won and waits. */
bool fence_waits(const struct fence *fence);
/* This node has lost its link, and left the right to go on to the other one. If that does, this
 * machine will reset itself, and until then it serves nobody: it need not keep its addresses. */
bool fence_has_yielded(const struct fence_kept *kept);
/* Rule 15: this node gives way before `ms`, unless its disk answers. */
bool fence_gives_way_by(const struct fence *fence, uint64_t ms);
/* Who gives way to its peer keeps nothing that the peer would have to wait for: what the leases of
 * this node (lease.h) have to be told next for that; false: nothing. */
struct leases;
struct lease_event;
bool fence_lease_event(const struct fence *fence, const struct leases *leases, uint64_t now_ms,
		       struct lease_event *event);
/* Whether an operator's word that the peer is off would change anything: this node waits, the peer
 * is not alive, and the disk here is one to go on with. */
bool fence_accepts_confirm(const struct fence *fence);
/* Whether that word was given for a disk that is behind: it is to be taken for the current one. */
bool fence_may_force(const struct fence_kept *kept);
/* Each disk has changes of its own, so that DRBD has refused the link. */
bool fence_is_refused(const struct fence *fence);
/* Whether an operator may give up those of this node here and now. */
bool fence_accepts_discard(const struct fence *fence);
const char *fence_state_name(unsigned state);

#endif
