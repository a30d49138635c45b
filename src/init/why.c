#include "src/init/why.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "src/base/str.h"
#include "src/init/conditions.h"
#include "src/init/denials.h"

static struct why_line *__attribute__((format(printf, 5, 6)))
add(struct why *why, uint32_t depth, const char *about, const char *name, const char *fmt, ...)
{
	va_list ap;

	if (why->count == WHY_LINES_MAX)
		return &why->line[WHY_LINES_MAX - 1];
	struct why_line *line = &why->line[why->count++];
	line->depth = depth;
	line->about = about;
	line->alarm = NULL;
	snprintf(line->name, sizeof(line->name), "%s", name);
	va_start(ap, fmt);
	vsnprintf(line->text, sizeof(line->text), fmt, ap);
	va_end(ap);
	return line;
}

/* ---- who is there ---- */

const char *why_quorum(char *text, size_t bytes)
{
	const struct cluster *cluster = cluster_view()->cluster;
	size_t alive = 0;

	for (size_t i = 0; i < cluster->node_count; i++)
		alive += cluster->node[i].voter && cluster_is_alive(i);
	snprintf(text, bytes, "%zu of %zu voters %s alive, %zu are needed", alive,
		 cluster->voter_count, alive == 1 ? "is" : "are", cluster->voter_count / 2 + 1);
	for (size_t i = 0, named = 0; i < cluster->node_count; i++)
		if (cluster->node[i].voter && !cluster_is_alive(i))
			str_append(text, bytes, "%s %s",
				   named++ ? "" : "; silent:", cluster->node[i].name);
	return text;
}

static void members_line(const struct supervisor *sv, const struct condition *condition,
			 uint32_t depth, struct why *why)
{
	const struct cluster *cluster = cluster_view()->cluster;
	unsigned most, count = cluster_members(sv, condition->argument, condition->besides, &most);
	struct why_line *line = add(why, depth, "members", condition->argument,
				    "%u %s alive and ready%s, and `%s` is asked for", count,
				    count == 1 ? "is" : "are",
				    most > count ? " (too early to tell)" : "", condition->text);

	for (size_t i = 0, named = 0; cluster && i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (strcmp(node->role, condition->argument) != 0)
			continue;
		str_append(line->text, sizeof(line->text), "%s %s (%s)", named++ ? "," : ":",
			   node->name,
			   !cluster_is_alive(i)				? "not alive"
			   : cluster_view()->state.member[i].said.ready ? "ready"
									: "not ready");
	}
}

/* ---- storage ---- */

const char *why_vote(size_t index, size_t place)
{
	const struct cluster_state *state = &cluster_view()->state;
	const struct fence_view *said = &state->fence;

	if (place >= FENCE_VOTERS_MAX)
		return "no vote";
	uint64_t boot = said->kept.certificate.voter_boot[place];
	if (said->votes & (1u << place))
		return "yes";
	if (said->denials & (1u << place))
		return "no";
	if (boot == 0 || (cluster_is_alive(index) && index != state->self &&
			  state->member[index].said.boot_id != boot))
		return "no vote";
	return "silent";
}

/* Who said what, in a campaign. */
static void votes_line(uint32_t depth, struct why *why)
{
	static const char *const answers[] = {"yes", "no", "silent", "no vote"};
	static const char *const words[] = {"yes", "no (it voted for the peer, or has no vote)",
					    "no answer", "no vote since it started anew"};
	const struct cluster *cluster = cluster_view()->cluster;
	struct why_line *line = add(why, depth, "votes", "", "%s", "");

	for (size_t a = 0; a < 4; a++) {
		size_t named = 0;
		for (size_t i = 0, place = 0; i < cluster->node_count; i++) {
			if (!cluster->node[i].voter)
				continue;
			if (strcmp(why_vote(i, place++), answers[a]) != 0)
				continue;
			if (named++ == 0)
				str_append(line->text, sizeof(line->text),
					   "%s%s:", line->text[0] ? "; " : "", words[a]);
			str_append(line->text, sizeof(line->text), " %s", cluster->node[i].name);
		}
	}
}

static void storage_lines(uint32_t depth, struct why *why)
{
	const struct cluster_view *view = cluster_view();
	const struct fence_view *fence = &view->state.fence;
	const struct fence_facts *facts = &view->node.facts;
	const char *peer = view->peer ? view->peer->name : "";
	const uint8_t state = fence->kept.state;
	const bool alive =
		view->peer && cluster_is_alive((size_t)(view->peer - view->cluster->node));
	char text[WHY_TEXT_BYTES];

	add(why, depth, "storage", peer, "%s",
	    cluster_fence_text(text)[0] ? text
					: "nothing was heard of the data nodes' agreement yet");
	if (state == FENCE_CAMPAIGN) {
		votes_line(depth + 1, why);
		if (alive && facts->unreached == FENCE_UNREACHED_ALL)
			add(why, depth + 1, "tunnel", "",
			    "no client responds in the tunnel, so this node asks for no votes");
	} else if (state == FENCE_BOOT) {
		const char *lack = fence->unequal
					   ? "both need the same watchdog: see their data profiles"
					   : "both disks are up to date: agreement is under way";
		if (!facts->known)
			lack = "DRBD has not been heard of yet: see the services fence and drbd";
		else if (!alive && facts->outdated)
			lack = "the peer is not there, and this disk is behind: the peer went on "
			       "without this node";
		else if (!alive && facts->up_to_date && facts->peer_outdated)
			lack = "the peer is not there, and was behind: this node continues alone "
			       "after a wait, if the voters know of no later writer";
		else if (!alive)
			lack = "the peer is not there, and nothing says that its disk is behind "
			       "this one";
		else if (fence->refused)
			lack = "the link was refused: nothing of either disk is thrown away "
			       "unasked";
		else if (!facts->connected)
			lack = "the peer is there, but DRBD has no connection to it";
		else if (!facts->linked)
			lack = "the disks are being synchronised";
		add(why, depth + 1, "drbd", peer, "%s", lack);
	}
	if (fence->refused)
		add(why, depth + 1, "operator", "", "on %s: supervisor fence discard %s%s",
		    fence->may_write ? peer : view->self->name,
		    fence->may_write ? peer : view->self->name,
		    fence->may_write ? " gives up what only that disk has"
				     : " gives up what only this disk has");
	if (alive && state == FENCE_BOOT && !fence->refused && facts->consistent &&
	    !facts->connected && !cluster_is_early())
		add(why, depth + 1, "operator", "",
		    "see to the disk of %s; if that is lost: switch %s off, then supervisor fence "
		    "confirm %s",
		    peer, peer, peer);
	if (alive || (state != FENCE_CAMPAIGN && state != FENCE_BOOT && !fence->waits))
		return;
	if (!fence_no_confirm(view->known ? fence : NULL, facts, peer, view->cluster->voter_count,
			      text, sizeof(text))[0])
		add(why, depth + 1, "operator", "",
		    "start %s, or, when it is off for certain and stays off: supervisor fence "
		    "confirm %s",
		    peer, peer);
	else
		add(why, depth + 1, "operator", "", "start %s; %s", peer, text);
}

/* ---- leases ---- */

static const char *unfit(const struct supervisor *sv, const struct candidate *c, char *text,
			 size_t bytes)
{
	const char *name = sv->instance[c->service]->def->name,
		   *other = sv->instance[c->other]->def->name;
	const struct cluster_address *unserved = cluster_unserved();
	const struct condition *missing;

	text[0] = '\0';
	switch (c->block) {
	case CANDIDATE_FIT:
		break;
	case CANDIDATE_NO_SERVICE:
		snprintf(text, bytes, "no service here runs under it");
		break;
	case CANDIDATE_NOT_WANTED:
		snprintf(text, bytes, "%s was stopped by an operator", name);
		break;
	case CANDIDATE_FAILED:
		snprintf(text, bytes, "%s has failed", name);
		break;
	case CANDIDATE_CONDITION:
		missing = conditions_missing_besides(sv, sv->instance[c->service]->def,
						     CONDITION_LEASE);
		snprintf(text, bytes, "%s waits for %s", name, missing ? missing->text : "?");
		break;
	case CANDIDATE_REQUIREMENT:
		snprintf(text, bytes, "%s requires %s, which is not ready", name, other);
		break;
	case CANDIDATE_STUCK:
		snprintf(text, bytes, "%s requires %s, which waits for a disk or a file server%s%s",
			 name, other, unserved ? ": nobody holds " : "",
			 unserved ? unserved->name : "");
		break;
	case CANDIDATE_DEGRADED:
		str_append(text, bytes, "%s: %s", other, sv->instance[c->other]->alarm);
		break;
	case CANDIDATE_CONFLICT:
		snprintf(text, bytes, "%s conflicts with %s, which runs", name, other);
		break;
	case CANDIDATE_BACKOFF:
		snprintf(text, bytes, "%s crashed, and waits before its next try", name);
		break;
	case CANDIDATE_BUSY:
		snprintf(text, bytes, "%s still stops", name);
		break;
	}
	return text;
}

const char *why_lease(const struct supervisor *sv, const struct lease_view *lease, char *text,
		      size_t bytes)
{
	const struct cluster_view *view = cluster_view();
	const struct cluster_address *address = cluster_lease_address(lease);
	const struct candidate *candidate = conditions_candidate(address->name);
	bool able = view->self && strcmp(view->self->role, address->role) == 0;
	char unable[WHY_TEXT_BYTES] = "", quorum[WHY_TEXT_BYTES];

	text[0] = '\0';
	if (lease->holder == GOSSIP_NONE && !cluster_quorum())
		snprintf(text, bytes, "nobody can hold it: %s", why_quorum(quorum, sizeof(quorum)));
	else if (lease->holder == GOSSIP_NONE)
		snprintf(text, bytes, "nobody holds it");
	if (able && cluster_is_draining())
		snprintf(unable, sizeof(unable), "it is drained");
	else if (able && candidate)
		unfit(sv, candidate, unable, sizeof(unable));
	if (unable[0])
		str_append(text, bytes, "%s%s could not hold it: %s", text[0] ? "; " : "",
			   view->self->name, unable);
	return text;
}

static void condition_lines(const struct supervisor *sv, const struct condition *condition,
			    uint32_t depth, struct why *why);
static void chain(const struct supervisor *sv, size_t index, uint32_t depth, struct why *why);

static void lease_lines(const struct supervisor *sv, const struct lease_view *lease, uint32_t depth,
			struct why *why)
{
	const struct cluster_view *view = cluster_view();
	const struct cluster_address *address = cluster_lease_address(lease);
	const struct cluster_node *holder = cluster_node_at(lease->holder);
	const struct cluster_node *heir = cluster_node_at(lease->heir);
	const struct candidate *candidate = conditions_candidate(address->name);
	char text[WHY_TEXT_BYTES];

	if (lease->state == LEASE_LEAVING) {
		add(why, depth, "lease", address->name, "is being given away%s%s",
		    heir ? " to " : "", heir ? heir->name : "");
	} else if (holder && holder != view->self) {
		add(why, depth, "lease", address->name, "is held by %s", holder->name);
		add(why, depth + 1, "operator", "", "to have it here: supervisor lease move %s %s",
		    address->name, view->self->name);
	} else if (lease->state == LEASE_ASKING) {
		add(why, depth, "lease", address->name, "is asked for: %u of %zu voters said yes",
		    lease->yes, view->cluster->voter_count);
		if (!cluster_quorum())
			add(why, depth + 1, "quorum", "", "%s", why_quorum(text, sizeof(text)));
	} else if (!cluster_quorum()) {
		add(why, depth, "lease", address->name, "nobody can hold it");
		add(why, depth + 1, "quorum", "", "%s", why_quorum(text, sizeof(text)));
	} else {
		add(why, depth, "lease", address->name, "nobody holds it");
	}
	if (holder || !candidate || candidate->block == CANDIDATE_FIT || !view->self)
		return;
	add(why, depth + 1, "node", view->self->name, "could not hold it: %s",
	    unfit(sv, candidate, text, sizeof(text)));
	if (candidate->block == CANDIDATE_REQUIREMENT || candidate->block == CANDIDATE_STUCK)
		chain(sv, candidate->other, depth + 2, why);
	else if (candidate->block == CANDIDATE_CONDITION)
		condition_lines(sv,
				conditions_missing_besides(
					sv, sv->instance[candidate->service]->def, CONDITION_LEASE),
				depth + 2, why);
	else if (candidate->block == CANDIDATE_FAILED)
		chain(sv, candidate->service, depth + 2, why);
}

static void condition_lines(const struct supervisor *sv, const struct condition *condition,
			    uint32_t depth, struct why *why)
{
	const struct lease_view *lease;
	char text[WHY_TEXT_BYTES];

	if (!condition)
		return;
	switch (condition->kind) {
	case CONDITION_LEASE:
		lease = cluster_lease(condition->argument);
		if (lease)
			lease_lines(sv, lease, depth, why);
		else
			add(why, depth, "lease", condition->argument,
			    "nothing was heard of it: no gossip process has run here yet");
		break;
	case CONDITION_PATH:
		add(why, depth, "path", "", "there is no %s", condition->argument);
		break;
	case CONDITION_QUORUM:
		add(why, depth, "quorum", "", "%s",
		    cluster_view()->cluster ? why_quorum(text, sizeof(text)) : "no cluster");
		break;
	case CONDITION_MEMBER:
		members_line(sv, condition, depth, why);
		break;
	case CONDITION_STORAGE:
		storage_lines(depth, why);
		break;
	case CONDITION_UNDRAINED:
		add(why, depth, "operator", "", "this node is drained: supervisor undrain");
		break;
	}
}

/* Whom a service waits for, -1: nobody. */
static int blocker_of(const struct supervisor *sv, size_t index)
{
	const struct graph_service *s = &sv->service[index];

	if (s->life.state != LIFE_IDLE && !(s->life.state == LIFE_READY && !s->held_up))
		return -1;
	switch (s->block) {
	case GRAPH_REQUIREMENT:
	case GRAPH_ORDER:
	case GRAPH_DEPENDENT:
	case GRAPH_CONFLICT:
		return s->blocker;
	case GRAPH_NO_MEMBER:
		for (size_t i = 0; i < sv->count; i++)
			if (sv->node[i].pool == (int)index)
				return (int)i;
		return -1;
	default:
		return -1;
	}
}

static void chain(const struct supervisor *sv, size_t index, uint32_t depth, struct why *why)
{
	char text[WHY_TEXT_BYTES];

	for (size_t steps = 0; steps <= sv->count; steps++, depth++) {
		const struct graph_service *s = &sv->service[index];
		const struct service_def *def = sv->instance[index]->def;
		bool waits = s->life.state == LIFE_IDLE && s->wanted;
		supervise_why(sv, (uint16_t)index, text, sizeof(text));
		if (s->life.state == LIFE_IDLE && !s->wanted && !text[0])
			snprintf(text, sizeof(text), "%s",
				 sv->goal != GOAL_RUN ? "this node is shutting down"
				 : def->on_request    ? "it runs on request only: supervisor start"
						      : "an operator stopped it");
		add(why, depth, "service", def->name, "%s%s%s",
		    waits ? "waiting" : life_state_name(s->life.state), text[0] ? ": " : "", text);
		if (waits && s->block == GRAPH_CONDITION)
			condition_lines(sv, conditions_missing(sv, def), depth + 1, why);
		int next = blocker_of(sv, index);
		if (next < 0)
			return;
		index = (size_t)next;
	}
}

static void alarm_line(const struct instance *instance, struct why *why)
{
	if (instance->alarm[0])
		add(why, 0, "alarm", instance->def->name, "%s", "")->alarm = instance->alarm;
}

void why_service(const struct supervisor *sv, uint16_t index, struct why *why)
{
	const struct instance *instance = sv->instance[index];
	uint64_t denied = denials_count(instance);

	why->count = 0;
	alarm_line(instance, why);
	chain(sv, index, 0, why);
	if (denied > 0)
		add(why, 0, "denied", "", "%llu system call%s; the last that was told: %s",
		    (unsigned long long)denied, denied == 1 ? "" : "s", instance->denied);
}

/* It waits for a lease that another node holds, as it has to. */
static bool is_spare(const struct supervisor *sv, size_t index)
{
	const struct condition *condition = conditions_missing(sv, sv->instance[index]->def);
	const struct lease_view *lease = condition && condition->kind == CONDITION_LEASE
						 ? cluster_lease(condition->argument)
						 : NULL;

	return lease && lease->holder != GOSSIP_NONE && lease->holder != cluster_view()->state.self;
}

/* It ought to be there, and is not. */
static bool is_missed(const struct graph_service *s)
{
	return s->wanted && !s->life.listens && s->life.state != LIFE_READY &&
	       s->life.state != LIFE_ENDED;
}

/* Whom it waits for has a line of its own, and the rest follows from that. */
static bool is_explained_by_another(const struct supervisor *sv, size_t index)
{
	const struct graph_service *s = &sv->service[index];
	const int blocker = blocker_of(sv, index);

	return !is_missed(s) || (blocker >= 0 && is_missed(&sv->service[blocker])) ||
	       (s->life.state == LIFE_IDLE && s->block == GRAPH_CONDITION && is_spare(sv, index));
}

/* Whether the chain of one of them leads to the data nodes' agreement. */
static bool waits_for_storage(const struct supervisor *sv)
{
	for (size_t i = 0; i < sv->count; i++) {
		const struct condition *condition = conditions_missing(sv, sv->instance[i]->def);
		if (condition && condition->kind == CONDITION_STORAGE &&
		    !is_explained_by_another(sv, i))
			return true;
	}
	return false;
}

void why_all(const struct supervisor *sv, struct why *why)
{
	const struct cluster_view *view = cluster_view();
	char text[WHY_TEXT_BYTES];

	why->count = 0;
	for (size_t i = 0; i < sv->count; i++)
		alarm_line(sv->instance[i], why);
	if (cluster_is_draining())
		add(why, 0, "operator", "", "this node is drained: supervisor undrain");
	if (view->cluster && !cluster_quorum())
		add(why, 0, "quorum", "", "%s", why_quorum(text, sizeof(text)));
	/* Before the services, of which there may be more than have room: it has what a person can
	 * do. */
	if (view->known && view->peer &&
	    (!view->state.fence.may_write || view->state.fence.refused) && !waits_for_storage(sv))
		storage_lines(0, why);
	for (size_t i = 0; i < sv->count; i++)
		if (!is_explained_by_another(sv, i))
			chain(sv, i, 0, why);
}
