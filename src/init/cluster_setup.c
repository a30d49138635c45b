#include "src/init/cluster_setup.h"

#include <string.h>

#include "src/config/timers.h"

#define ROLE_DATA "data"

static_assert(GOSSIP_NODES_MAX == CLUSTER_NODES_MAX, "all nodes are shown");
static_assert(LEASES_MAX == CLUSTER_ADDRESSES_MAX, "and all addresses");
static_assert(GOSSIP_NAME_BYTES == NAME_BYTES, "as they are called");
static_assert(GOSSIP_KEYS_MAX == KEYS_MAX, "with all keys …");
static_assert(GOSSIP_KEY_BYTES == KEY_BYTES, "… whole");
static_assert(CLUSTER_VOTERS_MAX == LEASE_VOTERS_MAX, "check knows how many");
static_assert(TAGS_BYTES == GOSSIP_TAGS_OWN_MAX + 1, "all of them are told");

static bool is_data(const struct cluster_node *node)
{
	return strcmp(node->role, ROLE_DATA) == 0;
}

static bool is_voter(const struct cluster_node *node)
{
	return node->voter;
}

bool cluster_is_of_pair(const struct cluster *cluster, const struct cluster_node *node)
{
	return is_data(node) && cluster_peer(cluster, node) != NULL;
}

/* ---- what cannot change ---- */

static const struct cluster_node *next_of(const struct cluster *cluster, size_t *at,
					  bool (*counts)(const struct cluster_node *node))
{
	while (*at < cluster->node_count)
		if (counts(&cluster->node[(*at)++]))
			return &cluster->node[*at - 1];
	return NULL;
}

/* The same names in the same order. */
static bool same_nodes(const struct cluster *a, const struct cluster *b,
		       bool (*counts)(const struct cluster_node *node))
{
	size_t i = 0, k = 0;

	for (;;) {
		const struct cluster_node *one = next_of(a, &i, counts);
		const struct cluster_node *other = next_of(b, &k, counts);
		if (!one || !other)
			return one == other;
		if (strcmp(one->name, other->name) != 0)
			return false;
	}
}

const char *cluster_setup_differs(const struct cluster *before, const struct cluster *now)
{
	if (!same_nodes(before, now, is_voter))
		return "voters";
	if (!same_nodes(before, now, is_data))
		return "data nodes";
	if (before->strict_reads != now->strict_reads)
		return "strict-reads";
	return before->timers.lease != now->timers.lease ? "lease" : NULL;
}

/* ---- what is shown ---- */

static struct setup_timers make_timers(const struct cluster *cluster,
				       const struct watchdog_def *watchdog, uint32_t open_ms)
{
	struct timers t;

	/* One that did not open resets nobody, and the peer is told so; strict reads stay what they
	 * are. */
	timers_derive(&t, cluster, open_ms ? open_ms : watchdog->device ? watchdog->timeout_ms : 0);
	return (struct setup_timers){
		.lease = {.grant_ms = t.grant,
			  .hold_ms = t.hold,
			  .renew_ms = t.renew,
			  .retry_ms = t.retry,
			  .courtesy_ms = t.courtesy},
		.fence = {.ask_ms = t.fence_ask,
			  .courtesy_ms = t.fence_courtesy,
			  .show_ms = t.fence_show,
			  .meet_ms = t.fence_meet,
			  .act_ms = t.fence_act,
			  .patience_ms = t.disk_patience - t.disk_silent,
			  .wait_ms = t.wait,
			  .watchdog_ms = open_ms,
			  .doubt_ms = t.fence_silence - t.gossip_dead,
			  .hear_ms = t.gossip_dead,
			  .reach_ms = t.fence_reach},
	};
}

static void make_lease(struct setup_lease *lease, const struct cluster *cluster,
		       const struct cluster_address *address)
{
	*lease = (struct setup_lease){
		.prefer = address->prefer ? (uint16_t)(address->prefer - cluster->node)
					  : (uint16_t)GOSSIP_NONE,
		.failback_ms = address->failback_ms,
	};
	memcpy(lease->name, address->name, sizeof(lease->name));
	memcpy(lease->role, address->role, sizeof(lease->role));
}

static void make_node(struct setup_node *out, const struct cluster *cluster,
		      const struct cluster_node *node)
{
	*out = (struct setup_node){
		.address = node->address.address.s_addr,
		.endpoint = node->endpoint.s_addr,
		.port = cluster->gossip_port,
		.key_count = (uint8_t)node->key_count,
		.voter = node->voter,
		.data = cluster_is_of_pair(cluster, node),
		.operates = node->operates,
	};
	memcpy(out->name, node->name, sizeof(out->name));
	memcpy(out->role, node->role, sizeof(out->role));
	memcpy(out->key, node->key, sizeof(out->key));
}

void cluster_setup_make(struct cluster_setup *setup, const struct config *config, uint32_t open_ms)
{
	const struct cluster *cluster = config->cluster;

	*setup = (struct cluster_setup){
		.head = {.magic = STATE_MAGIC, .kind = STATE_SETUP},
		.self = (uint16_t)(config->self - cluster->node),
		.node_count = (uint16_t)cluster->node_count,
		.lease_count = (uint8_t)cluster->address_count,
		.tags_bytes = (uint8_t)strlen(config->self->tags),
		.timers = make_timers(cluster, &config->watchdog, open_ms),
	};
	memcpy(setup->cluster, cluster->name, sizeof(setup->cluster));
	memcpy(setup->tags, config->self->tags, setup->tags_bytes);
	for (size_t i = 0; i < cluster->address_count; i++)
		make_lease(&setup->lease[i], cluster, &cluster->address[i]);
	for (size_t i = 0; i < cluster->node_count; i++)
		make_node(&setup->node[i], cluster, &cluster->node[i]);
}
