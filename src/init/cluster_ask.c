/* What conditions, and people, ask of the cluster: docs in cluster.h. */
#include <string.h>

#include "src/init/cluster.h"
#include "src/init/cluster_setup.h"

#define STALE_MS 3000  /* what was said of members counts for so long without a gossip process */
#define EARLY_MS 60000 /* who was not heard of so long after our start, is not there */

/* ---- leases ---- */

const struct cluster_node *cluster_node_at(uint16_t index)
{
	const struct cluster *cluster = cluster_view()->cluster;

	return cluster && index < cluster->node_count ? &cluster->node[index] : NULL;
}

const struct lease_view *cluster_lease(const char *name)
{
	const struct cluster_view *view = cluster_view();

	for (size_t i = 0; i < view->state.lease_count; i++)
		if (strcmp(view->cluster->address[i].name, name) == 0)
			return &view->state.lease[i];
	return NULL;
}

static size_t place_of(const struct lease_view *lease)
{
	return (size_t)(lease - cluster_view()->state.lease);
}

const struct cluster_address *cluster_lease_address(const struct lease_view *lease)
{
	return &cluster_view()->cluster->address[place_of(lease)];
}

const struct node_lease *cluster_lease_here(const struct lease_view *lease)
{
	return &cluster_view()->node.lease[place_of(lease)];
}

bool cluster_lease_held(const struct lease_view *lease)
{
	return lease && lease->held && loop_now_ms() < lease->until_ms;
}

bool cluster_holds_any(void)
{
	const struct cluster_state *state = &cluster_view()->state;

	for (size_t i = 0; i < state->lease_count; i++) {
		const struct lease_view *lease = &state->lease[i];
		if (cluster_lease_here(lease)->in_use || lease->state >= LEASE_HELD ||
		    cluster_lease_held(lease))
			return true;
	}
	return false;
}

unsigned cluster_lease_state(const struct lease_view *lease, const struct cluster_node *node)
{
	const struct cluster_view *view = cluster_view();

	return view->state.member[node - view->cluster->node].lease[place_of(lease)];
}

const struct cluster_node *cluster_spare(const struct lease_view *lease,
					 const struct cluster_node *besides)
{
	const struct cluster *cluster = cluster_view()->cluster;

	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		const unsigned state = cluster_lease_state(lease, node);
		if (node != besides &&
		    strcmp(node->role, cluster_lease_address(lease)->role) == 0 &&
		    (state == LEASE_READY || state == LEASE_ASKING))
			return node;
	}
	return NULL;
}

const struct cluster_address *cluster_unserved(void)
{
	const struct cluster_view *view = cluster_view();

	for (size_t i = 0; i < view->state.lease_count; i++) {
		const struct lease_view *lease = &view->state.lease[i];
		if (lease->name[0] && lease->holder == GOSSIP_NONE &&
		    view->cluster->address[i].has_sites)
			return &view->cluster->address[i];
	}
	return NULL;
}

/* ---- members ---- */

/* What is known of them is not too old. */
static bool is_fresh(void)
{
	const struct cluster_view *view = cluster_view();

	return view->cluster && (view->running || loop_now_ms() - view->since_ms < STALE_MS);
}

bool cluster_is_alive(size_t index)
{
	const struct cluster_state *state = &cluster_view()->state;

	return index < state->node_count &&
	       (index == state->self || state->member[index].said.state == MEMBER_ALIVE ||
		state->member[index].said.state == MEMBER_SUSPECT);
}

static bool is_gone(size_t index)
{
	const uint8_t state = cluster_view()->state.member[index].said.state;

	return state == MEMBER_DEAD || state == MEMBER_LEFT;
}

bool cluster_quorum(void)
{
	const struct cluster *cluster = cluster_view()->cluster;
	size_t alive = 0;

	if (!is_fresh())
		return false;
	for (size_t i = 0; i < cluster->node_count; i++)
		alive += cluster->node[i].voter && cluster_is_alive(i);
	return 2 * alive > cluster->voter_count;
}

bool cluster_is_early(void)
{
	const struct cluster_view *view = cluster_view();

	return view->cluster && loop_now_ms() < view->begun_ms + EARLY_MS;
}

unsigned cluster_members(const struct supervisor *sv, const char *role, const char *besides,
			 unsigned *most)
{
	const struct cluster_view *view = cluster_view();
	const bool fresh = is_fresh(), early = !fresh || cluster_is_early();
	const struct cluster *cluster = fresh ? view->cluster : sv->config->cluster;
	unsigned count = 0, maybe = 0;

	for (size_t i = 0; cluster && i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (strcmp(node->role, role) != 0 || (besides && strcmp(node->name, besides) == 0))
			continue;
		if (fresh && cluster_is_alive(i) && view->state.member[i].said.ready)
			count++;
		else if (early && !(fresh && is_gone(i)))
			maybe++;
	}
	if (most)
		*most = count + maybe;
	return count;
}

/* ---- storage ---- */

bool cluster_may_write(const struct supervisor *sv)
{
	const struct config *config = sv->config;

	if (!config->cluster || !config->self || strcmp(config->self->role, "data") != 0)
		return false;
	return !cluster_is_of_pair(config->cluster, config->self) ||
	       cluster_view()->state.fence.may_write;
}

bool cluster_storage_is_disputed(void)
{
	const uint8_t state = cluster_view()->state.fence.kept.state;

	return (state == FENCE_CAMPAIGN || state == FENCE_CUTTING) && !cluster_has_yielded();
}

bool cluster_has_yielded(void)
{
	return fence_has_yielded(&cluster_view()->state.fence.kept);
}

const char *cluster_fence_text(char text[WORDS_BYTES])
{
	const struct cluster_view *view = cluster_view();

	text[0] = '\0';
	if (view->peer)
		fence_text(&view->state.fence, view->peer->name, view->cluster->voter_count, text);
	return text;
}

/* ---- time ---- */

static void sooner(uint64_t *next_ms, uint64_t ms)
{
	if (ms > loop_now_ms() && (*next_ms == 0 || ms < *next_ms))
		*next_ms = ms;
}

uint64_t cluster_next_ms(void)
{
	const struct cluster_view *view = cluster_view();
	uint64_t next_ms = 0;

	for (size_t i = 0; i < view->state.lease_count; i++)
		if (cluster_lease_held(&view->state.lease[i]))
			sooner(&next_ms, view->state.lease[i].until_ms);
	if (view->cluster && !view->running)
		sooner(&next_ms, view->since_ms + STALE_MS);
	if (view->cluster)
		sooner(&next_ms, view->begun_ms + EARLY_MS);
	return next_ms;
}
