/* The supervising process's end of the channel: states as a gossip process that was taken over
 * could show them. What passes must be told to those who follow whole and in order. */
#include <stdlib.h>
#include <string.h>

#include "src/init/serve_members.h"
#include "src/init/cluster.c"
#include "tests/fuzz/quiet.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static void follow(struct members_cursor *cursor)
{
	uint64_t last = 0;

	for (unsigned told = 0;; told++) {
		struct control_record record;
		memset(&record, 0, sizeof(record));
		if (!members_next(cursor, &record))
			return;
		must(told < 2 * HISTORY_EVENTS + 64);
		must(memchr(record.event.member.view.name, 0, GOSSIP_NAME_BYTES));
		must(record.event.member.view.said.tags_bytes <= MEMBERSHIP_TAGS_MAX);
		must(memchr(record.event.what, 0, sizeof(record.event.what)));
		/* "now" has the number of the first event that it does not contain. */
		const bool event = strcmp(record.event.what, "missed") != 0 &&
				   strcmp(record.event.what, "now") != 0;
		must(!event || record.event.number >= last);
		if (event)
			last = record.event.number + 1;
		members_advance(cursor);
	}
}

/* It may end this node, by a word that no check could tell from a true one: that is no finding. */
static bool is_the_end(const struct cluster_state *state)
{
	return state->fence.kept.state == FENCE_LOST;
}

/* A byte how many follow of where (16 bits) and which byte is there; the rest is as before. */
static size_t change_state(struct cluster_state *state, const uint8_t *data, size_t size)
{
	const size_t count = data[0] % 16, bytes = cluster_state_bytes(state);

	for (size_t i = 0; i < count && 4 + 3 * i <= size; i++)
		((uint8_t *)state)[(size_t)(data[1 + 3 * i] << 8 | data[2 + 3 * i]) % bytes] =
			data[3 + 3 * i];
	return 1 + 3 * count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct cluster cluster = {
		.name = "demo",
		.timers = {.lease = 1000},
		.node_count = 3,
		.address_count = 2,
		.address = {{.name = "x", .role = "web"}, {.name = "y", .role = "web"}},
		.node = {{.name = "a", .role = "web"},
			 {.name = "b", .role = "web"},
			 {.name = "c", .role = "web"}}};
	static struct config config = {.cluster = &cluster, .self = &cluster.node[0]};
	static struct supervisor supervisor = {.boot_id = 1, .config = &config};
	static struct cluster_state said, sent;
	struct members_cursor cursor;

	memset(&view, 0, sizeof(view));
	memset(&process, 0, sizeof(process));
	memset(&said, 0, sizeof(said));
	take_cluster(&supervisor);
	view.running = true;
	said = view.state;
	said.head = (struct state_head){.magic = STATE_MAGIC, .kind = STATE_CLUSTER};
	members_begin(&cursor);
	while (size > 0) {
		const size_t used = change_state(&said, data, size);
		const bool follows = data[0] / 16 == 7;
		sent = said;
		if (said.node_count == 3 && said.lease_count == 2 &&
		    cluster_state_valid(&sent, cluster_state_bytes(&sent)) && !is_the_end(&sent))
			take(&supervisor, &sent);
		else
			said = view.state;
		said.head = (struct state_head){.magic = STATE_MAGIC, .kind = STATE_CLUSTER};
		if (follows)
			follow(&cursor);
		data += used > size ? size : used;
		size -= used > size ? size : used;
	}
	follow(&cursor);
	for (size_t i = 0; i < view.state.lease_count; i++)
		must(!cluster_lease_held(&view.state.lease[i]) || cluster_next_ms() != 0);
	must(history()->next - history()->first <= HISTORY_EVENTS);
	for (size_t i = 0; i < members_count(); i++) {
		struct control_record record;
		memset(&record, 0, sizeof(record));
		members_fill(&record, i);
	}
	return 0;
}
