#include "src/init/serve_cluster.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "src/base/log.h"
#include "src/config/timers.h"
#include "src/init/cluster.h"
#include "src/init/drain.h"
#include "src/init/why.h"

#define PATIENCE_MS   6000
#define CONNECT_TRIES 3 /* if both ends of DRBD connect at once, they wait and try again */

static const struct supervisor *seen; /* by the fill functions */
static struct why reasons;

static const char *name_of(const struct cluster_node *node)
{
	return node ? node->name : "";
}

static uint16_t index_of(const struct cluster_node *node)
{
	return (uint16_t)(node - cluster_view()->cluster->node);
}

/* ---- lease ---- */

static bool may_hold(const struct lease_view *lease, const struct cluster_node *node)
{
	return strcmp(node->role, cluster_lease_address(lease)->role) == 0;
}

static size_t nodes_of(const struct lease_view *lease)
{
	const struct cluster *cluster = cluster_view()->cluster;
	size_t count = 0;

	for (size_t i = 0; i < cluster->node_count; i++)
		count += may_hold(lease, &cluster->node[i]);
	return count;
}

static uint64_t left_until(uint64_t ms)
{
	const uint64_t now_ms = loop_now_ms();

	return ms > now_ms ? ms - now_ms : 0;
}

static void put_lease(struct control_lease *out, const struct lease_view *lease)
{
	const struct cluster_address *address = cluster_lease_address(lease);
	const struct node_lease *here = cluster_lease_here(lease);

	snprintf(out->name, sizeof(out->name), "%s", address->name);
	snprintf(out->role, sizeof(out->role), "%s", address->role);
	snprintf(out->prefer, sizeof(out->prefer), "%s", name_of(address->prefer));
	snprintf(out->holder, sizeof(out->holder), "%s", name_of(cluster_node_at(lease->holder)));
	snprintf(out->heir, sizeof(out->heir), "%s", name_of(cluster_node_at(lease->heir)));
	snprintf(out->state, sizeof(out->state), "%s", lease_state_name(lease->state));
	inet_ntop(AF_INET, &address->address.address, out->address, sizeof(out->address));
	if (address->address6.length)
		inet_ntop(AF_INET6, &address->address6.address, out->address6,
			  sizeof(out->address6));
	out->held = cluster_lease_held(lease);
	out->vacated = out->held && lease->vacated;
	out->eligible = here->eligible;
	out->in_use = here->in_use;
	out->left_ms = left_until(lease->holder_until_ms);
	out->rest_ms = left_until(lease->until_ms);
	out->failback_ms = address->failback_ms;
	out->hold_ms = address->hold_ms;
	why_lease(seen, lease, out->why, sizeof(out->why));
}

static void put_voice(struct control_record *record, const struct cluster_node *node,
		      const char *what)
{
	record->type = CONTROL_VOICE_RECORD;
	snprintf(record->voice.name, sizeof(record->voice.name), "%s", node->name);
	snprintf(record->voice.what, sizeof(record->voice.what), "%s", what);
	record->voice.self = node == cluster_view()->self;
}

size_t cluster_lease_records(void)
{
	const struct cluster_state *state = &cluster_view()->state;
	size_t count = 0;

	for (size_t i = 0; i < state->lease_count; i++)
		count += 1 + nodes_of(&state->lease[i]);
	return count;
}

void cluster_fill_lease(struct control_record *record, size_t number)
{
	const struct cluster_view *view = cluster_view();
	const struct lease_view *lease = view->state.lease;

	while (lease + 1 < view->state.lease + view->state.lease_count && number > nodes_of(lease))
		number -= 1 + nodes_of(lease++);
	if (number == 0) {
		record->type = CONTROL_LEASE_RECORD;
		put_lease(&record->lease, lease);
		return;
	}
	for (size_t k = 0; k < view->cluster->node_count; k++) {
		const struct cluster_node *node = &view->cluster->node[k];
		if (may_hold(lease, node) && --number == 0) {
			put_voice(record, node, lease_state_name(cluster_lease_state(lease, node)));
			return;
		}
	}
}

/* ---- fence ---- */

size_t cluster_fence_records(void)
{
	return 1 + (cluster_view()->cluster ? cluster_view()->cluster->voter_count : 0);
}

/* The number-th of the voters. */
static void put_voter(struct control_record *record, size_t place)
{
	const struct cluster *cluster = cluster_view()->cluster;
	const struct fence_kept *kept = &cluster_view()->state.fence.kept;

	for (size_t i = 0, count = 0; i < cluster->node_count; i++)
		if (cluster->node[i].voter && count++ == place)
			put_voice(record, &cluster->node[i],
				  kept->state == FENCE_CAMPAIGN		? why_vote(i, place)
				  : kept->certificate.voter_boot[place] ? "armed"
									: "not armed");
}

void cluster_fill_fence(struct control_record *record, size_t number)
{
	const struct cluster_view *view = cluster_view();

	if (number > 0) {
		put_voter(record, number - 1);
		return;
	}
	record->type = CONTROL_FENCE_RECORD;
	record->fence = (struct control_fence){.view = view->state.fence,
					       .drbd = view->node.facts,
					       .boot_id = seen->boot_id,
					       .voters = (uint32_t)view->cluster->voter_count,
					       .known = view->known,
					       .quorum = cluster_quorum(),
					       .draining = cluster_is_draining()};
	snprintf(record->fence.peer, sizeof(record->fence.peer), "%s", name_of(view->peer));
}

/* ---- why ---- */

size_t cluster_why(struct supervisor *sv, int index)
{
	seen = sv;
	if (index >= 0)
		why_service(sv, (uint16_t)index, &reasons);
	else
		why_all(sv, &reasons);
	return reasons.count;
}

void cluster_fill_why(struct control_record *record, size_t number)
{
	const struct why_line *line = &reasons.line[number];

	record->type = CONTROL_LINE_RECORD;
	record->line.depth = line->depth;
	snprintf(record->line.about, sizeof(record->line.about), "%s", line->about);
	snprintf(record->line.name, sizeof(record->line.name), "%s", line->name);
	snprintf(record->line.text, sizeof(record->line.text), "%s", line->text);
	snprintf(record->alarm, sizeof(record->alarm), "%s", line->alarm ? line->alarm : "");
}

/* ---- what is begun ---- */

static const struct cluster_node *node_named(const char *name, char *why, size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const struct cluster_node *node =
		name[0] ? cluster_find_node(view->cluster, name) : view->self;

	if (!node)
		snprintf(why, bytes, "no node called \"%s\" in cluster.conf", name);
	return node;
}

/* Its serial, 0 with a line in `why`. */
static uint32_t send_request(struct supervisor *sv, const struct node_request *request, char *why,
			     size_t bytes)
{
	const uint32_t serial = cluster_request(sv, request);

	if (serial == 0)
		snprintf(why, bytes, "the gossip process does not run");
	return serial;
}

static bool could_hold(const struct lease_view *lease, const struct cluster_node *node)
{
	const unsigned state = cluster_lease_state(lease, node);

	return state == LEASE_READY || state == LEASE_ASKING;
}

/* Why a lease, which `holder` holds, cannot go to `to` (NULL: to any other), "" if it can. */
static const char *why_not(const struct lease_view *lease, const struct cluster_node *holder,
			   const struct cluster_node *to, char *why, size_t bytes)
{
	const struct cluster_address *address = cluster_lease_address(lease);
	const struct cluster_node *self = cluster_view()->self;

	why[0] = '\0';
	if (to && !may_hold(lease, to))
		snprintf(why, bytes, "%s is of role %s; %s is for nodes of role %s", to->name,
			 to->role, address->name, address->role);
	else if (!holder)
		snprintf(why, bytes,
			 "nobody holds %s: who can, takes it by itself (supervisor why)",
			 address->name);
	else if (to ? !could_hold(lease, to) : !cluster_spare(lease, holder))
		snprintf(why, bytes, "%s could not hold %s now (there: supervisor why)",
			 to ? to->name : "no other node", address->name);
	else if (!cluster_lease_held(lease) && !self->operates)
		snprintf(why, bytes,
			 "the operators of %s are not obeyed by other nodes (operators =)",
			 self->name);
	return why;
}

static int begin_move(struct supervisor *sv, const struct control_request *request,
		      uint32_t *serial, char *why, size_t bytes)
{
	const struct lease_view *lease = cluster_lease(request->name);
	const struct cluster_node *to = NULL;

	if (!lease) {
		snprintf(why, bytes, "no lease called \"%s\" in cluster.conf", request->name);
		return -1;
	}
	if (request->node[0] && !(to = node_named(request->node, why, bytes)))
		return -1;
	const struct cluster_node *holder = cluster_node_at(lease->holder);
	const struct node_request move = {.kind = REQUEST_MOVE,
					  .lease = (uint16_t)(lease - cluster_view()->state.lease),
					  .to = to ? index_of(to) : (uint16_t)GOSSIP_NONE};
	*serial = holder ? index_of(holder) + 1u : 0;
	if (to && holder == to)
		return 0;
	if (why_not(lease, holder, to, why, bytes)[0])
		return -1;
	return send_request(sv, &move, why, bytes) ? 0 : -1;
}

/* It is alive, and nobody was told that it may be switched off, or is about to be. */
static bool stays(const struct cluster_node *node)
{
	if (node == cluster_view()->self)
		return !cluster_is_draining();
	return cluster_is_alive(index_of(node)) &&
	       member_drains(&cluster_view()->state.member[index_of(node)].said) == DRAIN_OFF;
}

/* Whether the voters that would be left are a majority, as seen from here. */
static bool keeps_quorum(const struct cluster_node *without)
{
	const struct cluster *cluster = cluster_view()->cluster;
	size_t left = 0;

	for (size_t i = 0; i < cluster->node_count; i++)
		left += cluster->node[i].voter && &cluster->node[i] != without &&
			stays(&cluster->node[i]);
	return 2 * left > cluster->voter_count;
}

/* "without php1 no majority of the voters is left: data1, web1 are drained or not alive" */
static void say_quorum(const struct cluster_node *without, char *why, size_t bytes)
{
	const struct cluster *cluster = cluster_view()->cluster;
	size_t used = (size_t)snprintf(why, bytes, "without %s no majority of the voters is left",
				       without->name);
	unsigned named = 0;

	for (size_t i = 0; i < cluster->node_count && used < bytes; i++)
		if (cluster->node[i].voter && &cluster->node[i] != without &&
		    !stays(&cluster->node[i]))
			used += (size_t)snprintf(why + used, bytes - used, "%s %s",
						 named++ ? "," : ":", cluster->node[i].name);
	if (named > 0 && used < bytes)
		snprintf(why + used, bytes - used, " %s drained or not alive",
			 named > 1 ? "are" : "is");
}

/* The disk of a data node's peer, as far as this node knows. */
static bool peer_has_all(const struct supervisor *sv, const struct cluster_node *node)
{
	const struct cluster_view *view = cluster_view();
	const struct cluster_node *peer =
		strcmp(node->role, "data") == 0 ? cluster_peer(view->cluster, node) : NULL;

	if (!peer)
		return true;
	if (node == view->self || peer == view->self)
		return view->node.facts.linked || view->node.away;
	return cluster_members(sv, "data", node->name, NULL) > 0;
}

/* Why a node had better not go, "" if it may. */
static void objection(const struct supervisor *sv, const struct cluster_node *node, char *why,
		      size_t bytes)
{
	const struct cluster_view *view = cluster_view();

	why[0] = '\0';
	for (size_t i = 0; i < view->state.lease_count; i++) {
		const struct lease_view *lease = &view->state.lease[i];
		if (lease->holder == index_of(node) && !cluster_spare(lease, node))
			snprintf(why, bytes, "no other node could hold %s",
				 cluster_lease_address(lease)->name);
	}
	if (!peer_has_all(sv, node))
		snprintf(why, bytes, "the disk of %s is not up to date",
			 cluster_peer(view->cluster, node)->name);
	if (node->voter && !keeps_quorum(node))
		say_quorum(node, why, bytes);
	if (!why[0] && view->cluster->node_count > 1 &&
	    cluster_members(sv, node->role, node->name, NULL) == 0)
		snprintf(why, bytes, "no other node of role %s is ready", node->role);
}

static int begin_drain(struct supervisor *sv, const struct control_request *request,
		       uint32_t *serial, char *why, size_t bytes)
{
	const struct cluster_node *node = node_named(request->node, why, bytes);
	bool on = request->verb == CONTROL_DRAIN;
	char text[160] = "";

	if (!node)
		return -1;
	if (on && !(request->flags & CONTROL_FORCE))
		objection(sv, node, text, sizeof(text));
	if (text[0]) {
		snprintf(why, bytes, "%s; --force drains %s all the same", text, node->name);
		return -1;
	}
	*serial = 0;
	if (node != cluster_view()->self) {
		*serial = send_request(
			sv,
			&(struct node_request){.kind = on ? REQUEST_DRAIN : REQUEST_UNDRAIN,
					       .node = index_of(node)},
			why, bytes);
		return *serial ? 0 : -1;
	}
	log_info("%s by an operator", on ? "drained" : "drained no more");
	cluster_drain(sv, on);
	supervise_settle(sv);
	return 0;
}

static int begin_confirm(struct supervisor *sv, const struct control_request *request, char *why,
			 size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const char *peer = name_of(view->peer);

	if (!peer[0] || strcmp(peer, request->node) != 0) {
		snprintf(why, bytes, "%s is not the other data node of this one (%s)",
			 request->node, peer[0] ? peer : "there is none");
		return -1;
	}
	if (fence_no_confirm(view->known ? &view->state.fence : NULL, &view->node.facts, peer,
			     view->cluster->voter_count, why, bytes)[0] ||
	    !send_request(sv, &(struct node_request){.kind = REQUEST_CONFIRM}, why, bytes))
		return -1;
	log_warnx("an operator says that %s is off for certain%s", peer,
		  view->node.facts.outdated ? ", and gives up what it wrote since" : "");
	return 0;
}

static int begin_discard(struct supervisor *sv, const struct control_request *request, char *why,
			 size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const char *peer = name_of(view->peer);

	if (strcmp(view->self->name, request->node) != 0) {
		snprintf(why, bytes, "this is %s: only a node itself gives up what its disk has",
			 view->self->name);
		return -1;
	}
	if (fence_no_discard(view->known ? &view->state.fence : NULL, peer, why, bytes)[0] ||
	    !send_request(sv, &(struct node_request){.kind = REQUEST_DISCARD}, why, bytes))
		return -1;
	log_warnx("an operator gives up what only this node's disk has: it follows %s", peer);
	return 0;
}

int cluster_begin(struct supervisor *sv, const struct control_request *request, uint32_t *serial,
		  char *why, size_t bytes)
{
	seen = sv;
	*serial = 0;
	if (!cluster_view()->cluster) {
		snprintf(why, bytes, "%s",
			 sv->config->cluster
				 ? "no gossip process has run here yet"
				 : "this node is of no cluster: there is no cluster.conf");
		return -1;
	}
	if (request->verb == CONTROL_MOVE)
		return begin_move(sv, request, serial, why, bytes);
	if (request->verb == CONTROL_CONFIRM)
		return begin_confirm(sv, request, why, bytes);
	if (request->verb == CONTROL_DISCARD)
		return begin_discard(sv, request, why, bytes);
	if (request->verb == CONTROL_LEASE || request->verb == CONTROL_FENCE)
		return 0;
	return begin_drain(sv, request, serial, why, bytes);
}

/* ---- how far it is ---- */

static enum progress of_move(const struct control_request *request, uint32_t before, bool late,
			     char *text, size_t bytes)
{
	const struct lease_view *lease = cluster_lease(request->name);

	if (!lease) {
		snprintf(text, bytes, "%s: in the configuration no more", request->name);
		return PROGRESS_STUCK;
	}
	const struct cluster_node *node = cluster_node_at(lease->holder);
	const char *holder = name_of(node);
	bool there = request->node[0] ? strcmp(holder, request->node) == 0
				      : node && lease->holder + 1u != before;
	if (there) {
		snprintf(text, bytes, "%s: held by %s", request->name, holder);
		return PROGRESS_THERE;
	}
	bool leaves = node && cluster_lease_state(lease, node) == LEASE_LEAVING;
	snprintf(text, bytes, "%s: %s%s", request->name,
		 leaves	   ? "its services are stopped on "
		 : *holder ? "still held by "
			   : "nobody holds it yet",
		 holder);
	return late && *holder && !leaves ? PROGRESS_STUCK : PROGRESS_UNDER_WAY;
}

static enum progress of_request(uint32_t serial, const char *node, bool late, char *text,
				size_t bytes)
{
	switch (cluster_answer(serial)) {
	case REQUEST_ACCEPTED:
		return PROGRESS_THERE;
	case REQUEST_REFUSED:
		snprintf(text, bytes, "%s does not obey operators of this node (`operators`)",
			 node);
		return PROGRESS_STUCK;
	case REQUEST_UNANSWERED:
		snprintf(text, bytes, "%s does not answer", node);
		return PROGRESS_STUCK;
	default:
		snprintf(text, bytes, "asks %s%s", node, late ? ", without an answer" : "");
		return late ? PROGRESS_STUCK : PROGRESS_UNDER_WAY;
	}
}

/* It holds nothing any more: whether anybody is still connected to it. An older program does not
 * say so. */
static enum progress of_clients(const struct cluster_node *node, bool late, char *text,
				size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const bool self = node == view->self;

	switch (self ? view->node.drain : member_drains(&view->state.member[index_of(node)].said)) {
	case DRAIN_DONE:
		return PROGRESS_THERE;
	case DRAIN_ON:
		snprintf(text, bytes, "%s: %s", node->name,
			 self ? drain_awaits() : "answers who is connected to it");
		return PROGRESS_UNDER_WAY;
	default:
		snprintf(text, bytes, "%s %s", node->name,
			 late ? "does not say that it drains: look there whether anybody is "
				"connected to it"
			      : "begins to drain");
		return late ? PROGRESS_STUCK : PROGRESS_UNDER_WAY;
	}
}

static enum progress of_drain(const struct supervisor *sv, const struct control_request *request,
			      uint32_t serial, bool late, char *text, size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const struct cluster_node *node = node_named(request->node, text, bytes);
	bool self = node == view->self;

	if (!node)
		return PROGRESS_STUCK;
	enum progress answer =
		self ? PROGRESS_THERE : of_request(serial, node->name, late, text, bytes);
	if (answer != PROGRESS_THERE)
		return answer;
	if (request->verb == CONTROL_UNDRAIN) {
		snprintf(text, bytes, "%s takes part again", node->name);
		return PROGRESS_THERE;
	}
	if (self && !cluster_is_draining()) {
		snprintf(text, bytes, "somebody else said: undrain");
		return PROGRESS_STUCK;
	}
	for (size_t i = 0; i < view->state.lease_count; i++) {
		const struct lease_view *lease = &view->state.lease[i];
		unsigned state = cluster_lease_state(lease, node);
		bool held = self ? cluster_lease_held(lease) : lease->holder == index_of(node);
		const char *what = held && state != LEASE_LEAVING ? "still holds it"
				   : held || state == LEASE_LEAVING ||
						   (self && cluster_lease_here(lease)->in_use)
					   ? "stops what runs under it"
				   : lease->holder == GOSSIP_NONE && cluster_spare(lease, node)
					   ? "waits until another node holds it"
					   : NULL;
		if (!may_hold(lease, node) || !what)
			continue;
		snprintf(text, bytes, "%s: %s %s", cluster_lease_address(lease)->name, node->name,
			 what);
		return PROGRESS_UNDER_WAY;
	}
	enum progress clients = of_clients(node, late, text, bytes);
	if (clients != PROGRESS_THERE)
		return clients;
	if (!peer_has_all(sv, node) || (node->voter && !keeps_quorum(node))) {
		char why[160];
		objection(sv, node, why, sizeof(why));
		snprintf(text, bytes, "%s holds nothing, but leave it on: %s", node->name, why);
		return PROGRESS_STUCK;
	}
	snprintf(text, bytes, "%s holds nothing and may be switched off; undrain takes it back",
		 node->name);
	return PROGRESS_THERE;
}

/* The word was given; it has done its work once the disk is in use. Whoever is about to use it is
 * waited for. */
static enum progress of_confirm(bool late, char *text, size_t bytes)
{
	const bool may_write = cluster_view()->state.fence.may_write;
	const struct fence_facts *facts = &cluster_view()->node.facts;
	char state[WORDS_BYTES];

	cluster_fence_text(state);
	if (may_write && facts->primary) {
		snprintf(text, bytes, "%s", state);
		return PROGRESS_THERE;
	}
	if (may_write)
		snprintf(text, bytes,
			 "%s, once its disk is in use: see supervisor why drbd-primary", state);
	else
		snprintf(text, bytes, "still undecided: %s", state);
	return late && !(may_write && facts->writers) ? PROGRESS_STUCK : PROGRESS_UNDER_WAY;
}

/* Done once the link is up: from then on it is a synchronisation like any other. */
static enum progress of_discard(bool late, char *text, size_t bytes)
{
	const char *peer = name_of(cluster_view()->peer);

	if (cluster_view()->node.facts.connected) {
		snprintf(text, bytes, "connected: this disk follows that of %s", peer);
		return PROGRESS_THERE;
	}
	snprintf(text, bytes, "waits for %s, which has to let the link come up again", peer);
	return late ? PROGRESS_STUCK : PROGRESS_UNDER_WAY;
}

uint64_t cluster_patience_ms(const struct control_request *request)
{
	struct timers timers;

	if (request->verb != CONTROL_DISCARD)
		return PATIENCE_MS;
	timers_derive(&timers, cluster_view()->cluster, 0);
	return PATIENCE_MS + (uint64_t)CONNECT_TRIES * timers.drbd_connect_int;
}

enum progress cluster_progress(const struct supervisor *sv, const struct control_request *request,
			       uint32_t serial, bool late, char *text, size_t bytes)
{
	text[0] = '\0';
	if (request->verb == CONTROL_MOVE)
		return of_move(request, serial, late, text, bytes);
	if (request->verb == CONTROL_CONFIRM)
		return of_confirm(late, text, bytes);
	if (request->verb == CONTROL_DISCARD)
		return of_discard(late, text, bytes);
	return of_drain(sv, request, serial, late, text, bytes);
}
