/* The validators of what the gossip process and the fence worker show the supervising process: any
 * bytes, and a whole state of which some bytes are others. What is let pass must be safe to use as
 * the receivers do. */
#include <stdlib.h>
#include <string.h>

#include "src/cluster/words.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static union {
	struct cluster_setup setup;
	struct node_state node;
	struct cluster_state cluster;
	struct fence_report report;
	uint8_t byte[sizeof(struct cluster_state)];
} any;

static void use_cluster(const struct cluster_state *state)
{
	static struct cluster_state placed;
	static const struct cluster_setup setup = {
		.node_count = 2,
		.lease_count = 1,
		.node = {{.name = "b", .role = "web"}, {.name = "a", .role = "web"}},
		.lease = {{.name = "x"}},
	};
	char text[WORDS_BYTES];

	for (size_t i = 0; i < state->node_count; i++) {
		must(strlen(member_alarm_text(&state->member[i], text)) < sizeof(text));
		must(member_drains(&state->member[i].said) <= DRAIN_DONE);
	}
	must(strlen(fence_text(&state->fence, "b", 3, text)) < sizeof(text));
	cluster_state_place(&placed, state, &setup);
	must(placed.lease[0].holder == GOSSIP_NONE || placed.lease[0].holder < 2);
}

/* Pairs: where, in 16 bits, and which byte is there. */
static size_t make_cluster(const uint8_t *data, size_t size)
{
	any.cluster = (struct cluster_state){
		.head = {.magic = STATE_MAGIC, .kind = STATE_CLUSTER},
		.node_count = 2,
		.lease_count = 1,
		.lease = {{.name = "x", .holder = GOSSIP_NONE, .heir = GOSSIP_NONE}},
		.member = {{.name = "a", .role = "web"}, {.name = "b", .role = "web"}},
	};
	const size_t bytes = cluster_state_bytes(&any.cluster);
	for (; size >= 3; data += 3, size -= 3)
		any.byte[(size_t)(data[0] << 8 | data[1]) % bytes] = data[2];
	return bytes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 0 && data[0] % 2) {
		size = make_cluster(data + 1, size - 1);
	} else {
		size = size < sizeof(any) ? size : sizeof(any);
		memcpy(&any, data, size);
	}
	const bool setup = cluster_setup_valid(&any.setup, size);
	const bool node = node_state_valid(&any.node, size);
	const bool cluster = cluster_state_valid(&any.cluster, size);
	must(setup + node + cluster <= 1);
	if (cluster)
		use_cluster(&any.cluster);
	must(!fence_report_valid(&any.report, size) || any.report.lost <= 1);
	return 0;
}
