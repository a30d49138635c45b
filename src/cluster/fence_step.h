/*
 * Within src/cluster only: what the files of the fencing machine share. fence.c is the data node,
 * fence_certificate.c what it agrees on with its peer, fence_term.c what an operator's word
 * changes, fence_silence.c what a disk that hangs does, fence_yield.c who gives up, fence_turn.c
 * who asks first, fence_voter.c the voter. One struct fence_stepping lives while one event is
 * handled.
 */
#ifndef SUPERVISOR_CLUSTER_FENCE_STEP_H
#define SUPERVISOR_CLUSTER_FENCE_STEP_H

#include "src/cluster/fence.h"

struct fence_stepping {
	struct fence *f;
	struct fence_actions *actions;
	uint64_t now;
	bool lossy; /* the event's */
};

static inline bool fence_same_lives(const struct fence_certificate *a,
				    const struct fence_certificate *b)
{
	return a->boot[0] == b->boot[0] && a->boot[1] == b->boot[1];
}

static inline unsigned fence_count_bits(uint32_t bits)
{
	return (unsigned)__builtin_popcount(bits);
}

/* NULL: there is no room; what matters is repeated. */
struct fence_action *fence_act(struct fence_stepping *s, enum fence_action_type type);
/* The message's certificate is `about`'s epoch and boots, or all of it; the rest is the caller's.
 * NULL: no room, or `to` is nobody. */
struct fence_message *fence_send(struct fence_stepping *s, uint16_t to, enum fence_kind kind,
				 const struct fence_certificate *about);
/* To all voters and the peer. */
void fence_send_all(struct fence_stepping *s, enum fence_kind kind,
		    const struct fence_certificate *about, uint8_t flags);
void fence_set_state(struct fence_stepping *s, enum fence_state state);
uint16_t fence_peer_of(const struct fence *f);
/* What the link was last told has been done, so that the facts are about that. */
bool fence_link_obeyed(const struct fence *f);

/* fence_begin.c: DRBD was told to connect, and does not any more: it met another history. */
bool fence_stands_alone(const struct fence *f);
/* Place in the voters' list; FENCE_VOTERS_MAX: none. */
size_t fence_place(const struct fence *f, uint16_t member);

/* fence_certificate.c */
bool fence_has_signed(const struct fence *f);
/* What a campaign is for. */
const struct fence_certificate *fence_campaign_certificate(const struct fence *f);
/* The highest epoch that this node has to do with. */
uint32_t fence_own_epoch(const struct fence *f);
/* The life of the peer that the certificate names is over. */
bool fence_peer_over(const struct fence *f);
bool fence_may_propose(const struct fence *f);
void fence_propose(struct fence_stepping *s);
void fence_sign(struct fence_stepping *s);
void fence_on_propose(struct fence_stepping *s, const struct fence_certificate *c);
void fence_on_sign(struct fence_stepping *s, const struct fence_certificate *c);
void fence_on_commit(struct fence_stepping *s, const struct fence_certificate *c);

/* fence_term.c */
/* The local disk says that the peer's is behind. */
bool fence_claims(const struct fence *f);
/* … which does not count any more, or the peer's says the same. */
bool fence_is_overruled(const struct fence *f);
/* Every voter that is alive has said what it knows of later terms … */
bool fence_has_heard_all(const struct fence *f);
/* … and so has everybody else who could know. */
bool fence_has_asked(const struct fence *f, uint64_t now);
/* That was heard of: by a FENCE_FOLLOWS the disk is to have it … */
uint32_t fence_last_term(const struct fence *f);
/* … and does not yet. */
bool fence_is_being_noted(const struct fence *f);
/* The local disk was given up by a word, and does not know, though this node does by now: from the
 * peer, or when all others have said what they know. */
bool fence_is_unaware(const struct fence *f, uint64_t now);
void fence_ask_term(struct fence_stepping *s);
/* A voter's answer to that. */
void fence_on_term(struct fence_stepping *s, size_t place, const struct fence_message *message);
void fence_answer_term(const struct fence *f, struct fence_message *answer);
/* Who goes on tells the voters, and a voter hears of it. */
void fence_announce_term(struct fence_stepping *s);
void fence_note_term(struct fence_stepping *s, const struct fence_message *message);
void fence_begin_term(struct fence_stepping *s, uint32_t word);

/* fence_silence.c */
void fence_be_patient(struct fence_stepping *s);
/* This node does, and there is somebody whose disk answers; the peer does. */
bool fence_gives_way(const struct fence *f);
bool fence_peer_gives_way(const struct fence *f);
/* Has won by votes, which the other one could make use of, and is not able to. */
bool fence_cannot_act(const struct fence *f, uint64_t now);

/* fence_yield.c */
/* Once for each certificate. */
void fence_yield(struct fence_stepping *s);
void fence_send_yield(struct fence_stepping *s);
void fence_on_peer_yield(struct fence_stepping *s, const struct fence_message *message);
/* The peer has yielded, and this node not, or before that. */
bool fence_inherits(const struct fence *f);
/* Somebody is left who could go on. */
bool fence_may_yield(const struct fence *f);

/* fence_turn.c */
uint32_t fence_courtesy_ms(const struct fence_stepping *s);
/* Sets when this node asks: at once without a rival, else `after_ms` and its courtesy from now. */
void fence_take_turn(struct fence_stepping *s, uint32_t after_ms);
/* After new facts. */
void fence_on_reach(struct fence_stepping *s, uint32_t unreached_before);
/* When it asks the voters next; UINT64_MAX: not as things are. */
uint64_t fence_ask_ms(const struct fence *f);

/* fence_voter.c */
/* 0: this voter's vote is `side`'s, for this certificate; else why not (enum fence_denial). */
uint8_t fence_grant(struct fence_stepping *s, const struct fence_certificate *certificate,
		    uint32_t base, uint8_t side);
void fence_on_ask(struct fence_stepping *s, uint8_t side, const struct fence_message *message);
void fence_on_yield(struct fence_stepping *s, uint8_t side, const struct fence_message *message);
void fence_note_winner(struct fence_stepping *s, uint8_t side,
		       const struct fence_certificate *certificate);

#endif
