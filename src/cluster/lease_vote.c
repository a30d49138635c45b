/*
 * The voter's side. A voter keeps its grants in memory only. After a restart it has forgotten them,
 * so it grants nothing until all of them must have run out.
 *
 * Packets may overtake each other. So a question carries its sender's clock, and what is taken back
 * are the questions up to one: an older question that comes later is not granted again, and a
 * newer one is not taken back by an older word.
 */
#include "src/cluster/lease_step.h"

bool vote_here(const struct leases *l)
{
	for (size_t v = 0; v < l->voter_count; v++)
		if (l->voter[v] == l->self)
			return true;
	return false;
}

static uint16_t renumbered(const uint16_t *place, uint16_t member)
{
	return member == LEASE_NONE ? LEASE_NONE : place[member];
}

/* A grant to nobody refuses everybody until it ends. A removed node may still act as the holder,
 * and a new lease may have been removed a moment ago. */
void lease_keep_grants(struct leases *leases, const struct leases *before, const uint16_t *place,
		       const uint16_t *origin)
{
	for (size_t i = 0; i < leases->count; i++) {
		struct lease_grant *grant = &leases->lease[i].grant;
		if (origin[i] == LEASE_NONE) {
			grant->until_ms = leases->silent_until_ms;
			continue;
		}
		*grant = before->lease[origin[i]].grant;
		grant->to = renumbered(place, grant->to);
		grant->heir = renumbered(place, grant->heir);
		grant->released = renumbered(place, grant->released);
	}
	leases->silent_until_ms = before->silent_until_ms;
}

static void refuse(struct lease_pass *p, size_t i, uint16_t to, uint64_t stamp, uint16_t about,
		   uint64_t until_ms)
{
	struct lease_message m = {
		.kind = LEASE_REFUSE,
		.lease = (uint16_t)i,
		.about = about,
		.wait_ms = (uint32_t)(until_ms - p->now),
		.stamp = stamp,
	};

	if (to == p->l->self)
		hold_refused(p, i, to, &m);
	else
		lease_send(p, to, &m);
}

void vote_ask(struct lease_pass *p, size_t i, uint16_t from, uint64_t boot_id, uint64_t stamp)
{
	struct leases *l = p->l;
	struct lease *lease = &l->lease[i];
	struct lease_grant *grant = &lease->grant;

	if (!vote_here(l) || !lease_able(lease, from))
		return;
	if (p->now < l->silent_until_ms) {
		refuse(p, i, from, stamp, LEASE_NONE, l->silent_until_ms);
		return;
	}
	if (p->now < grant->until_ms && (grant->to != from || grant->boot_id != boot_id)) {
		refuse(p, i, from, stamp, grant->to, grant->until_ms);
		return;
	}
	if (p->now < grant->heir_until_ms && grant->heir != from) {
		refuse(p, i, from, stamp, grant->heir, grant->heir_until_ms);
		return;
	}
	if (grant->released == from && grant->released_boot_id == boot_id &&
	    stamp <= grant->released_stamp)
		return;
	if (grant->to != from || grant->boot_id != boot_id || stamp > grant->stamp)
		grant->stamp = stamp;
	grant->to = from;
	grant->boot_id = boot_id;
	grant->until_ms = p->now + l->timers.grant_ms;
	grant->heir_until_ms = 0;
	if (from == l->self) {
		hold_granted(p, i, from, stamp);
		return;
	}
	lease_send(p, from,
		   &(struct lease_message){.kind = LEASE_GRANT,
					   .lease = (uint16_t)i,
					   .about = LEASE_NONE,
					   .stamp = stamp});
}

void vote_release(struct lease_pass *p, size_t i, uint16_t from, uint64_t boot_id,
		  const struct lease_message *m)
{
	struct lease_grant *grant = &p->l->lease[i].grant;
	bool known = grant->released == from && grant->released_boot_id == boot_id;

	if (!vote_here(p->l) || (known && m->stamp <= grant->released_stamp))
		return;
	grant->released = from;
	grant->released_boot_id = boot_id;
	grant->released_stamp = m->stamp;
	if (grant->to != from || grant->boot_id != boot_id || grant->stamp > m->stamp)
		return;
	grant->until_ms = 0;
	if (m->about == LEASE_NONE)
		return;
	grant->heir = m->about;
	grant->heir_until_ms = p->now + lease_reserve_ms(p->l);
}
