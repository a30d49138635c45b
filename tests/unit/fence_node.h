/* For the tests of the fencing machine: one node at a time, and what it does and says. */
#ifndef SUPERVISOR_TESTS_FENCE_NODE_H
#define SUPERVISOR_TESTS_FENCE_NODE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "src/cluster/fence.h"

#define HASH	7u
#define BOOT(i) (100u + (i))

static const uint16_t voters[] = {0, 1, 2, 3, 4};
static struct fence_actions out;
static uint64_t serial;

static uint32_t wait_ms, watchdog_ms, doubt_ms, hear_ms;

static inline void start(struct fence *f, uint16_t self, const struct fence_kept *kept)
{
	const struct fence_config config = {
		.timers = {.ask_ms = 100,
			   .courtesy_ms = 300,
			   .show_ms = 200,
			   .meet_ms = 5000,
			   .patience_ms = 2000,
			   .act_ms = 1000,
			   .wait_ms = wait_ms,
			   .watchdog_ms = watchdog_ms,
			   .doubt_ms = doubt_ms,
			   .hear_ms = hear_ms,
			   .reach_ms = 2000},
		.self = self,
		.data = {0, 1},
		.voter_count = 5,
		.voter = voters,
		.voters_hash = HASH,
		.boot_id = BOOT(self),
		.kept = kept,
	};
	fence_init(f, &config, 0);
	for (uint16_t i = 0; i < 5; i++) {
		const struct fence_event event = {.type = FENCE_MEMBER,
						  .from = i,
						  .boot_id = BOOT(i),
						  .alive = true,
						  .quorum = true};
		fence_step(f, &event, 0, &out);
	}
}

static inline const struct fence_action *done(enum fence_action_type type)
{
	for (size_t i = 0; i < out.count; i++) {
		if (out.action[i].type == type)
			return &out.action[i];
	}
	return NULL;
}

static inline const struct fence_message *sent(uint16_t to, enum fence_kind kind)
{
	for (size_t i = 0; i < out.count; i++) {
		if (out.action[i].type == FENCE_SEND && out.action[i].to == to &&
		    out.action[i].message.kind == kind)
			return &out.action[i].message;
	}
	return NULL;
}

static inline void hear_as(struct fence *f, uint64_t now, uint16_t from, uint64_t boot,
			   const struct fence_message *message)
{
	const struct fence_event event = {
		.type = FENCE_RECEIVED, .from = from, .boot_id = boot, .message = message};
	fence_step(f, &event, now, &out);
}

static inline void facts(struct fence *f, uint64_t now, struct fence_facts facts)
{
	facts.known = facts.consistent = true;
	facts.serial = ++serial;
	facts.order = f->kept.order;
	fence_step(f, &(struct fence_event){.type = FENCE_FACTS, .facts = facts}, now, &out);
}

static const struct fence_facts linked = {
	.connected = true, .linked = true, .up_to_date = true, .writers = true};
static const struct fence_facts unlinked = {.up_to_date = true, .writers = true};
static const struct fence_facts cut = {.up_to_date = true, .writers = true, .cut = true};

static inline struct fence_certificate certificate(uint32_t epoch)
{
	struct fence_certificate c = {.epoch = epoch, .boot = {BOOT(0), BOOT(1)}};
	for (unsigned i = 0; i < 5; i++)
		c.voter_boot[i] = BOOT(i);
	return c;
}

static inline struct fence_message message(enum fence_kind kind, uint32_t epoch)
{
	return (struct fence_message){.kind = (uint8_t)kind,
				      .voters = HASH,
				      .base = epoch,
				      .certificate = certificate(epoch)};
}

static inline void peer_shows(struct fence *f, uint64_t now, uint64_t boot, enum fence_state state)
{
	struct fence_message show = message(FENCE_SHOW, 0);
	show.base = watchdog_ms;
	show.state = (uint8_t)state;
	show.flags = FENCE_SHOWS_CONSISTENT | (state == FENCE_BOOT ? FENCE_SHOWS_FREE : 0);
	hear_as(f, now, 1, boot, &show);
}

/* The first data node, with a certificate of epoch 1. */
static inline void pair(struct fence *f)
{
	start(f, 0, NULL);
	peer_shows(f, 5, BOOT(1), FENCE_BOOT);
	facts(f, 10, linked);
	const struct fence_message *proposal = sent(1, FENCE_PROPOSE);
	assert_non_null(proposal);
	struct fence_message sign = *proposal;
	sign.kind = FENCE_SIGN;
	hear_as(f, 20, 1, BOOT(1), &sign);
	assert_int_equal(f->kept.state, FENCE_PAIRED);
	assert_int_equal(out.action[0].type, FENCE_KEEP);
	assert_non_null(sent(1, FENCE_COMMIT));
}

static inline void vote(struct fence *f, uint64_t now, uint16_t from)
{
	struct fence_message yes = message(FENCE_VOTE, f->kept.certificate.epoch);
	hear_as(f, now, from, BOOT(from), &yes);
}

static const struct fence_event peer_gone = {
	.type = FENCE_MEMBER, .from = 1, .boot_id = BOOT(1), .quorum = true};
static const struct fence_event peer_there = {
	.type = FENCE_MEMBER, .from = 1, .boot_id = BOOT(1), .alive = true, .quorum = true};
static const struct fence_event time_passes = {.type = FENCE_TIME};
static const struct fence_event confirm = {.type = FENCE_CONFIRM};

#endif
