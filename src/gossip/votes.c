/*
 * Leases and fencing in the gossip process: hands the two machines of src/cluster what comes from
 * siblings, from the membership and from the supervising process, and carries out what they ask
 * for. What they have to say to siblings is gathered, and goes out at the end of a turn, many
 * records in a packet; what must be kept before it is said is shown to the supervising process at
 * once.
 */
#include <string.h>
#include <time.h>

#include <sodium.h>

#include "src/base/log.h"
#include "src/gossip/process.h"
#include "src/gossip/requests.h"
#include "src/gossip/votes.h"

#define OUT_LEASES   512
#define OUT_FENCES   64
#define OUT_REQUESTS 16
/* What a sibling may say of this: some 40 packets a second are needed when everything moves. */
#define RATE_PACKETS 256u
#define NEVER	     UINT64_MAX

struct out {
	uint16_t to; /* GOSSIP_NONE: is out */
	struct vote_record record;
};

/* What both machines were made of: the same again changes nothing. */
struct made_of {
	struct setup_timers timers;
	uint16_t node_count, self, lease_count, voter_count, data_count;
	uint16_t voter[LEASE_VOTERS_MAX], data[2];
	uint64_t boot_id, voters_hash;
	uint64_t node[GOSSIP_NODES_MAX], lease[LEASES_MAX];
	struct lease_rule rule[LEASES_MAX];
};

static struct {
	bool ready;
	struct made_of made_of;
	struct leases leases;
	struct fence fence;
	struct vote_table table;
	uint64_t last_ms; /* time of the last step: none goes back */

	struct out out[OUT_LEASES + OUT_FENCES + OUT_REQUESTS];
	size_t out_count;
	struct seal_bucket bucket[GOSSIP_NODES_MAX];

	/* For the supervising process: as the last LEASE_CHANGED said. */
	struct lease_action held[LEASES_MAX];
	uint64_t facts, resumed; /* of fence_view */
	bool node_known;	 /* these machines were told how this node is */
} votes;

/* --- to siblings, at the end of the turn */

static void send_packet(uint16_t to, struct vote_packet *packet, uint64_t now)
{
	if (packet->bytes > 0)
		packets_send_vote(to, packet->content, packet->bytes, now);
	packet->bytes = 0;
}

/* All for one sibling, oldest first. */
static void send_all_to(uint16_t to, size_t from, uint64_t now)
{
	static struct vote_packet packet;

	packet.bytes = 0;
	for (size_t i = from; i < votes.out_count; i++) {
		if (votes.out[i].to != to)
			continue;
		votes.out[i].to = GOSSIP_NONE;
		if (vote_put(&packet, &votes.table, &votes.out[i].record))
			continue;
		send_packet(to, &packet, now);
		vote_put(&packet, &votes.table, &votes.out[i].record);
	}
	send_packet(to, &packet, now);
}

static void send_out(uint64_t now)
{
	for (size_t i = 0; i < votes.out_count; i++)
		if (votes.out[i].to != GOSSIP_NONE)
			send_all_to(votes.out[i].to, i, now);
	votes.out_count = 0;
}

void votes_queue(uint16_t to, const struct vote_record *record, uint64_t now)
{
	if (votes.out_count == sizeof(votes.out) / sizeof(votes.out[0]))
		send_out(now);
	votes.out[votes.out_count++] = (struct out){.to = to, .record = *record};
}

/* --- the machines' steps */

static uint64_t step_ms(uint64_t now)
{
	if (now / 1000 > votes.last_ms)
		votes.last_ms = now / 1000;
	return votes.last_ms;
}

static void lease_do(struct lease_event *event, uint64_t now)
{
	static struct lease_actions actions;

	if (!votes.ready || votes.leases.count == 0)
		return;
	randombytes_buf(&event->random, sizeof(event->random));
	lease_step(&votes.leases, event, step_ms(now), &actions);
	for (size_t i = 0; i < actions.count; i++) {
		const struct lease_action *action = &actions.action[i];
		if (action->type == LEASE_SEND) {
			const struct vote_record record = {.type = VOTE_LEASE,
							   .lease = action->message};
			votes_queue(action->to, &record, now);
		} else {
			votes.held[action->lease] = *action;
		}
	}
	report_news();
}

/* The supervising process orders by what it is shown: the link by `kept`, the answer to DRBD by
 * `resumed`, a reset by the state LOST. True: something was to be kept, and is. */
static bool fence_show(const struct fence_actions *actions)
{
	bool kept = false, must = false;

	for (size_t i = 0; i < actions->count; i++) {
		const struct fence_action *action = &actions->action[i];
		kept |= action->type == FENCE_KEEP;
		must |= action->type == FENCE_RESUME || action->type == FENCE_RESET;
		if (action->type == FENCE_RESUME)
			votes.resumed = action->serial;
	}
	if (kept || must)
		report_or_end();
	return kept;
}

static void lease_by_fence(uint64_t now)
{
	struct lease_event event;

	while (votes.leases.count > 0 &&
	       fence_lease_event(&votes.fence, &votes.leases, step_ms(now), &event))
		lease_do(&event, now);
}

/* Loss from one voter may be that voter's fault. Loss from most of them is this node's. */
static bool is_lossy(void)
{
	size_t others = 0, lossy = 0;

	for (size_t i = 0; i < votes.made_of.voter_count; i++) {
		const uint16_t voter = votes.made_of.voter[i];
		if (voter == process.now->setup.self)
			continue;
		others++;
		lossy += way_loss_permille(&process.now->peer[voter].way) > 0;
	}
	return 2 * lossy > others;
}

static void fence_do(const struct fence_event *event, uint64_t now)
{
	static struct fence_actions actions;
	struct fence_event next = *event;

	/* What follows from that it was kept, may be to be kept, too; not for ever. */
	for (unsigned rounds = 0; votes.ready && rounds < 8; rounds++) {
		next.lossy = is_lossy();
		fence_step(&votes.fence, &next, step_ms(now), &actions);
		const bool kept = fence_show(&actions);
		for (size_t i = 0; i < actions.count; i++) {
			const struct fence_action *action = &actions.action[i];
			const struct vote_record record = {.type = VOTE_FENCE,
							   .fence = action->message};
			if (action->type == FENCE_SEND)
				votes_queue(action->to, &record, now);
		}
		report_news();
		if (!kept)
			break;
		next = (struct fence_event){.type = FENCE_KEPT};
	}
	lease_by_fence(now);
}

/* --- from the membership */

static bool is_there(uint16_t index)
{
	uint8_t state = process.now->member[index].state;

	return state == MEMBER_ALIVE || state == MEMBER_SUSPECT;
}

static bool has_quorum(void)
{
	size_t alive = 0;

	for (size_t i = 0; i < votes.made_of.voter_count; i++)
		alive += votes.made_of.voter[i] == process.now->setup.self ||
			 is_there(votes.made_of.voter[i]);
	return 2 * alive > votes.made_of.voter_count;
}

void votes_member(uint16_t index, uint64_t now)
{
	const struct peer *peer = &process.now->peer[index];
	const struct member *member = &process.now->member[index];
	/* Before that nothing can be said to it. */
	bool proven = peer->seal.boot_id != 0 && peer->seal.boot_id == member->boot_id;

	if (!votes.ready || index == process.now->setup.self)
		return;
	struct lease_event lease = {.type = LEASE_MEMBER,
				    .from = index,
				    .alive = is_there(index) && proven,
				    .boot_id = member->boot_id};
	lease_do(&lease, now);
	struct fence_event fence = {.type = FENCE_MEMBER,
				    .from = index,
				    .alive = is_there(index) && proven,
				    .boot_id = proven ? member->boot_id : 0,
				    .quorum = has_quorum()};
	fence_do(&fence, now);
}

/* --- from siblings */

static void heard(uint16_t from, const struct vote_record *record, uint64_t boot_id, uint64_t now)
{
	if (record->type == VOTE_LEASE) {
		/* An operator's request counts from those alone whose operators count. */
		if (record->lease.kind == LEASE_MOVE && !process.now->peer[from].node->operates)
			return;
		struct lease_event event = {.type = LEASE_RECEIVED,
					    .from = from,
					    .boot_id = boot_id,
					    .message = &record->lease};
		lease_do(&event, now);
	} else if (record->type == VOTE_FENCE) {
		struct fence_event event = {.type = FENCE_RECEIVED,
					    .from = from,
					    .boot_id = boot_id,
					    .quorum = has_quorum(),
					    .message = &record->fence};
		fence_do(&event, now);
	} else {
		requests_received(from, &record->request, now);
	}
}

int votes_packet(uint16_t from, const struct seal_opened *opened, uint64_t now)
{
	struct vote_cursor cursor;
	static struct vote_record record;

	if (!votes.ready)
		return 0;
	if (!seal_take_token(&votes.bucket[from], RATE_PACKETS, now))
		return GOSSIP_DROP_FLOOD + 1;
	if (!vote_begin(&cursor, opened->content, opened->content_bytes))
		return GOSSIP_DROP_CONTENT + 1;
	for (;;) {
		vote_next(&cursor, &votes.table, &record);
		if (record.type == VOTE_END)
			return 0;
		heard(from, &record, opened->header.sender_boot, now);
	}
}

/* --- from the supervising process */

static void node_leases(const struct node_state *node, const struct node_state *before,
			uint64_t now)
{
	for (uint16_t i = 0; i < votes.leases.count; i++) {
		const struct node_lease *lease = &node->lease[i];
		struct lease_event event = {.type = LEASE_ELIGIBLE,
					    .lease = i,
					    .eligible = lease->eligible == 1,
					    .in_use = lease->in_use == 1,
					    .seen = lease->seen};
		if (!votes.node_known || memcmp(lease, &before->lease[i], sizeof(*lease)) != 0)
			lease_do(&event, now);
	}
	struct lease_event drain = {.type = LEASE_DRAIN, .eligible = node->drain == DRAIN_OFF};
	if (!votes.node_known || drain.eligible != (before->drain == DRAIN_OFF))
		lease_do(&drain, now);
}

static void node_fence(const struct node_state *node, const struct node_state *before, uint64_t now)
{
	const struct fence_event away = {
		.type = FENCE_AWAY, .alive = node->away == 1, .quorum = has_quorum()};
	const struct fence_event facts = {
		.type = FENCE_FACTS, .quorum = has_quorum(), .facts = node->facts};

	if (!votes.node_known || node->away != before->away)
		fence_do(&away, now);
	if (node->facts.serial == 0 ||
	    (votes.node_known && node->facts.serial == before->facts.serial))
		return;
	votes.facts = node->facts.serial;
	fence_do(&facts, now);
}

static void on_request(const struct node_request *request, uint64_t now)
{
	struct lease_event move = {
		.type = LEASE_MOVE_HERE, .lease = request->lease, .to = request->to};
	struct fence_event word = {.type = request->kind == REQUEST_CONFIRM ? FENCE_CONFIRM
									    : FENCE_DISCARD,
				   .quorum = has_quorum(),
				   .word = (uint32_t)time(NULL)};

	if (request->kind == REQUEST_DRAIN || request->kind == REQUEST_UNDRAIN)
		requests_send(request, now);
	else if (request->kind != REQUEST_MOVE)
		fence_do(&word, now);
	else if (request->lease < votes.leases.count &&
		 (move.to == GOSSIP_NONE || move.to < process.ids.count))
		lease_do(&move, now);
}

/* What was requested before this process had heard anything was for another one. */
void votes_node(const struct node_state *node, const struct node_state *before, uint64_t now)
{
	node_leases(node, before, now);
	node_fence(node, before, now);
	votes.node_known = true;
	if (before->head.magic != 0 && node->request.serial != before->request.serial)
		on_request(&node->request, now);
}

/* --- the beginning */

static void describe_nodes(struct made_of *made, const struct table *t)
{
	const char *voter[LEASE_VOTERS_MAX];

	made->data[0] = made->data[1] = FENCE_NONE;
	for (uint16_t i = 0; i < t->setup.node_count; i++) {
		const struct setup_node *node = &t->setup.node[i];
		made->node[i] = t->id[i];
		if (node->data && made->data_count < 2)
			made->data[made->data_count++] = i;
		if (!node->voter)
			continue;
		if (made->voter_count == LEASE_VOTERS_MAX)
			fatalx("more than %u voters", LEASE_VOTERS_MAX);
		voter[made->voter_count] = node->name;
		made->voter[made->voter_count++] = i;
	}
	if (made->data_count == 1)
		made->data[0] = FENCE_NONE;
	made->voters_hash = vote_voters_hash(t->setup.cluster, voter, made->voter_count,
					     made->timers.lease.grant_ms);
}

static void describe_leases(struct made_of *made, const struct table *t)
{
	made->lease_count = t->setup.lease_count;
	for (uint16_t i = 0; i < made->lease_count; i++) {
		const struct setup_lease *said = &t->setup.lease[i];
		struct lease_rule *rule = &made->rule[i];
		made->lease[i] = vote_lease_id(t->setup.cluster, said->name);
		rule->prefer = said->prefer < t->setup.node_count ? said->prefer : LEASE_NONE;
		rule->failback_ms = said->failback_ms;
		for (uint16_t n = 0; n < t->setup.node_count; n++)
			if (strcmp(t->setup.node[n].role, said->role) == 0)
				rule->able[n / 64] |= 1ull << (n % 64);
		for (uint16_t k = 0; k < i; k++)
			if (made->lease[k] == made->lease[i])
				fatalx("two leases are called %s", said->name);
	}
}

static void begin_leases(const struct made_of *made, uint64_t now)
{
	const struct lease_config config = {
		.timers = made->timers.lease,
		.count = made->lease_count,
		.node_count = made->node_count,
		.voter_count = made->voter_count,
		.self = made->self,
		.voter = made->voter,
		.voters_hash = made->voters_hash,
		.boot_id = made->boot_id,
		.rule = made->rule,
	};
	lease_init(&votes.leases, &config, step_ms(now));
}

static uint16_t index_of(uint64_t wanted, const uint64_t *id, uint16_t count)
{
	for (uint16_t i = 0; i < count; i++)
		if (id[i] == wanted)
			return i;
	return LEASE_NONE;
}

/* All voters get a new cluster file at once. If they fell silent, every lease would end. */
static void renumber_leases(const struct made_of *made, const struct made_of *old, uint64_t now)
{
	static struct leases before;
	uint16_t place[GOSSIP_NODES_MAX], origin[LEASES_MAX];

	before = votes.leases;
	begin_leases(made, now);
	/* The hash covers the length of a grant. */
	if (made->boot_id != old->boot_id || made->voters_hash != old->voters_hash ||
	    made->node[made->self] != old->node[old->self])
		return;
	for (uint16_t i = 0; i < old->node_count; i++)
		place[i] = index_of(old->node[i], made->node, made->node_count);
	for (uint16_t i = 0; i < made->lease_count; i++)
		origin[i] = index_of(made->lease[i], old->lease, old->lease_count);
	lease_keep_grants(&votes.leases, &before, place, origin);
}

static void begin_fence(const struct made_of *made, const struct fence_kept *kept, uint64_t now)
{
	const struct fence_config config = {
		.timers = made->timers.fence,
		.self = made->self,
		.data = {made->data[0], made->data[1]},
		.voter_count = made->voter_count,
		.voter = made->voter,
		.voters_hash = made->voters_hash,
		.boot_id = made->boot_id,
		.kept = kept,
	};
	fence_init(&votes.fence, &config, step_ms(now));
}

void votes_configure(const struct table *t, const struct fence_kept *inherited, uint64_t now)
{
	static struct made_of made;
	struct fence_kept kept;

	memset(&made, 0, sizeof(made));
	made.timers = t->setup.timers;
	made.node_count = t->setup.node_count;
	made.self = t->setup.self;
	made.boot_id = t->setup.boot_id;
	describe_nodes(&made, t);
	describe_leases(&made, t);
	votes.table = (struct vote_table){.nodes = &process.ids,
					  .lease_count = made.lease_count,
					  .lease = votes.made_of.lease};
	if (!votes.ready || memcmp(&made, &votes.made_of, sizeof(made)) != 0) {
		/* What this process itself has promised, it remembers best. */
		if (votes.ready && votes.made_of.boot_id == made.boot_id) {
			kept = votes.fence.kept;
			inherited = &kept;
		}
		if (votes.ready)
			renumber_leases(&made, &votes.made_of, now);
		else
			begin_leases(&made, now);
		votes.made_of = made;
		votes.out_count = 0;
		votes.facts = votes.resumed = 0;
		votes.node_known = false;
		memset(votes.held, 0, sizeof(votes.held));
		begin_fence(&made, inherited, now);
		votes.ready = true;
	}
	requests_configure();
	for (uint16_t i = 0; i < made.node_count; i++)
		votes_member(i, now);
}

/* --- time, and what the supervising process is shown */

uint64_t votes_next_ms(void)
{
	uint64_t next = requests_next_ms(), lease = NEVER, fence = NEVER;

	if (votes.ready) {
		lease = votes.leases.count ? lease_next_ms(&votes.leases) : NEVER;
		fence = fence_next_ms(&votes.fence);
	}
	next = lease < next ? lease : next;
	return fence < next ? fence : next;
}

void votes_time(uint64_t now)
{
	struct lease_event lease = {.type = LEASE_TIME};
	struct fence_event fence = {.type = FENCE_TIME};

	if (!votes.ready)
		return;
	lease_by_fence(now);
	if (votes.leases.count && now / 1000 >= lease_next_ms(&votes.leases))
		lease_do(&lease, now);
	if (now / 1000 >= fence_next_ms(&votes.fence)) {
		fence.quorum = has_quorum();
		fence_do(&fence, now);
	}
	requests_time(now);
}

static void describe_lease(struct cluster_state *state, uint16_t index)
{
	const struct lease *lease = &votes.leases.lease[index];
	const struct lease_action *held = &votes.held[index];
	const uint16_t holder = lease->holder;
	struct lease_view *view = &state->lease[index];

	*view = (struct lease_view){
		.holder = holder,
		.heir = lease->state == LEASE_LEAVING ? lease->heir : GOSSIP_NONE,
		.state = lease->state,
		.held = held->held,
		.vacated = held->vacated,
		.serial = held->serial,
		.until_ms = held->held			    ? held->until_ms
			    : lease->state == LEASE_LEAVING ? lease->until_ms
							    : 0,
		.holder_until_ms = holder == GOSSIP_NONE	? 0
				   : lease->holder_until_ms > 0 ? lease->holder_until_ms
								: 1,
	};
	memcpy(view->name, process.now->setup.lease[index].name, sizeof(view->name));
	for (size_t v = 0; lease->state == LEASE_ASKING && v < votes.leases.voter_count; v++)
		if (lease->vote[v].yes_ms == lease->stamp_ms && lease->stamp_ms != 0)
			view->yes++;
	for (uint16_t n = 0; n < votes.leases.node_count; n++)
		if (n == votes.leases.self)
			state->member[n].lease[index] = lease->state;
		else if (is_there(n))
			state->member[n].lease[index] =
				lease_node_state(&votes.leases, index, n, votes.leases.now_ms);
}

static void describe_fence(struct fence_view *view)
{
	const struct fence *fence = &votes.fence;
	const bool unequal = fence->peer_state != 0 && fence_is_unequal(fence);

	*view = (struct fence_view){
		.may_write = fence_may_write(fence),
		.peer_alive = fence->peer_alive,
		.peer_state = fence->peer_state,
		.waits = fence_waits(fence),
		.refused = fence_is_refused(fence),
		.confirmable = fence_accepts_confirm(fence),
		.discardable = fence_accepts_discard(fence),
		.unequal = !unequal			    ? 0
			   : fence->timers.watchdog_ms == 0 ? FENCE_UNEQUAL_OWN
							    : FENCE_UNEQUAL_PEER,
		.votes = (uint16_t)fence->votes,
		.denials = (uint16_t)fence->denials,
		.peer_boot = fence->peer_boot,
		.facts = votes.facts,
		.resumed = votes.resumed,
		.kept = fence->kept,
	};
}

void votes_describe(struct cluster_state *state)
{
	state->lease_count = (uint8_t)votes.leases.count;
	for (uint16_t i = 0; i < votes.leases.count; i++)
		describe_lease(state, i);
	describe_fence(&state->fence);
	requests_describe(state);
}

void votes_flush(uint64_t now)
{
	if (votes.ready)
		send_out(now);
}
