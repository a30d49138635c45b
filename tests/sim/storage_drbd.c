/* The model of DRBD, and what the program says of it: storage.h. */
#include "tests/sim/storage.h"

#include <stdio.h>
#include <string.h>

#include "services/node/network/paths.h"

#define TICK_US (20 * STORAGE_US)
#define SPLIT	2

/* --- sets of writes */

static void set_add(struct storage_set *set, unsigned i)
{
	set->bits[i / 64] |= UINT64_C(1) << i % 64;
}

static void set_remove(struct storage_set *set, unsigned i)
{
	set->bits[i / 64] &= ~(UINT64_C(1) << i % 64);
}

static bool set_has(const struct storage_set *set, unsigned i)
{
	return set->bits[i / 64] >> i % 64 & 1;
}

static bool set_within(const struct storage_set *part, const struct storage_set *whole)
{
	for (size_t i = 0; i < STORAGE_WRITES / 64; i++) {
		if (part->bits[i] & ~whole->bits[i])
			return false;
	}
	return true;
}

/* --- DRBD */

static bool is_idle(const struct storage_drbd *d)
{
	for (size_t k = 0; k < STORAGE_WRITES / 64; k++) {
		if (d->pending.bits[k] != 0)
			return false;
	}
	return true;
}

void storage_hang(struct storage_world *w, unsigned i, uint64_t us)
{
	struct storage_drbd *d = &w->node[i].drbd;
	storage_trace(w, "data%u's disk hangs for %.1f s", i + 1, (double)us / 1e6);
	d->hangs_from = w->now;
	d->hangs_until = w->now + us;
}

bool storage_hangs(const struct storage_world *w, unsigned i)
{
	return i < 2 && w->node[i].drbd.hangs_until > w->now;
}

/* It reads and writes the other one's. */
static bool has_no_disk(const struct storage_drbd *d)
{
	return d->disk == DISK_NONE && d->connected && d->peer_up_to_date;
}

void storage_send_facts(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	const struct storage_drbd *d = &n->drbd;
	struct storage_event event = {.kind = AT_FACTS, .node = (uint8_t)i, .boot = n->boot};
	event.facts = (struct fence_facts){
		.known = d->attached,
		.connected = d->connected,
		.linked = d->connected && d->disk == DISK_UP_TO_DATE && d->peer_up_to_date &&
			  !d->source && !d->target,
		.up_to_date = d->disk == DISK_UP_TO_DATE,
		.peer_outdated = d->peer_outdated && !d->connected && d->disk == DISK_UP_TO_DATE,
		.consistent = d->disk > DISK_INCONSISTENT,
		.outdated = d->disk == DISK_OUTDATED,
		.cut = !d->open,
		.writers = d->primary || d->promoting,
		.primary = d->primary,
		.silent = d->silent,
		.diskless = d->attached && d->disk == DISK_NONE,
		.order = d->order,
		.term = d->term,
		.unreached = d->connected ? 0 : d->unreached,
		.serial = ++n->facts_serial,
	};
	uint64_t at = w->now + storage_between(w, 100, storage_below(w, 10) == 0 ? 60000 : 3000);
	n->fifo_us = at > n->fifo_us ? at : n->fifo_us;
	storage_post(w, event, n->fifo_us);
}

/* Without a disk it reads the other one's. */
bool storage_has_all(const struct storage_world *w, unsigned i)
{
	const struct storage_drbd *d = &w->node[i].drbd;
	return set_within(&w->acked, &w->node[has_no_disk(d) ? !i : i].drbd.content);
}

/* Who goes on must have everything. */
static void check_whole(struct storage_world *w, unsigned i, const char *what)
{
	if (!storage_has_all(w, i))
		storage_fail(w, "%s %s without having all acknowledged writes", storage_life(w, i),
			     what);
}

/* Who was not told yet, and be it because it hangs, answers clients from its memory. */
static void check_unread(struct storage_world *w, unsigned i)
{
	const struct storage_node *peer = &w->node[!i];
	if (w->plan.strict && peer->up && !peer->leaving && peer->told_may_write &&
	    storage_mounted(w, !i))
		storage_fail(w, "%s acknowledges while %s may still be read", storage_life(w, i),
			     storage_life(w, !i));
}

static void acknowledge(struct storage_world *w, unsigned i, unsigned write)
{
	struct storage_node *n = &w->node[i];
	if (!set_has(&n->drbd.pending, write))
		return;
	set_remove(&n->drbd.pending, write);
	set_add(&w->acked, write);
	w->acks++;
	/* With both disks: what the other one has is safe, whatever became of this one meanwhile.
	 */
	if (!n->drbd.alone && n->drbd.peer_up_to_date && !set_has(&w->node[!i].drbd.content, write))
		storage_fail(w, "%s acknowledges what the other does not have", storage_life(w, i));
	if (n->drbd.alone) {
		check_whole(w, i, "acknowledges");
		storage_check_life(w, i);
		check_unread(w, i);
	}
}

static void acknowledge_all(struct storage_world *w, unsigned i)
{
	for (unsigned k = 0; k < w->writes; k++)
		acknowledge(w, i, k);
}

static void replicate(struct storage_world *w, unsigned i, unsigned write)
{
	struct storage_node *n = &w->node[i];
	storage_post(w,
		     (struct storage_event){.kind = AT_REPLICATE,
					    .node = !i,
					    .boot = w->node[!i].boot,
					    .connection = n->drbd.connection,
					    .write = write},
		     w->now + storage_between(w, 100, 4000));
}

static void ask_fence(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	storage_send_facts(w, i);
	n->drbd.question = n->facts_serial;
}

static void close_link(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	struct storage_drbd *d = &n->drbd;
	if (!d->connected)
		return;
	storage_trace(w, "%s loses the link%s", storage_life(w, i), d->primary ? ", frozen" : "");
	d->connected = d->source = d->target = d->peer_up_to_date = false;
	d->unreached = w->plan.tunnel ? FENCE_UNREACHED_MOST : 0;
	d->probed_us = w->now + storage_between(w, 1, 2) * STORAGE_ROUND_MS * STORAGE_US;
	w->lost_boot[0] = w->node[0].boot;
	w->lost_boot[1] = w->node[1].boot;
	if (d->primary)
		d->frozen = true;
	if (d->primary || d->promoting)
		ask_fence(w, i);
	else
		storage_send_facts(w, i);
}

void storage_break(struct storage_world *w)
{
	close_link(w, 0);
	close_link(w, 1);
}

static void generation(struct storage_world *w, struct storage_drbd *d)
{
	if (d->bitmap == 0) {
		d->bitmap = d->uuid;
		d->uuid = ++w->uuids;
	}
}

static void go_on_alone(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	const struct storage_node *peer = &w->node[!i];
	storage_trace(w, "%s goes on alone", storage_life(w, i));
	d->promoting = d->frozen = false;
	d->primary = d->alone = d->was_primary = d->peer_outdated = true;
	generation(w, d);
	if (peer->up && peer->drbd.alone && !peer->drbd.connected)
		storage_fail(w, "both go on alone");
	check_whole(w, i, "goes on alone");
	acknowledge_all(w, i);
	storage_send_facts(w, i);
}

/* Errors: DRBD goes on with the other one's disk, which knows that it has what this one has not. */
static void detach(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd, *p = &w->node[!i].drbd;
	const bool linked = d->connected && p->connected && d->connection == p->connection;
	d->disk = DISK_NONE;
	d->source = d->target = d->peer_up_to_date = false;
	if (linked) {
		p->source = p->target = p->peer_up_to_date = false;
		if (p->disk == DISK_UP_TO_DATE && (d->primary || p->primary))
			generation(w, p);
		if (p->disk != DISK_UP_TO_DATE)
			p->frozen = p->primary;
		storage_send_facts(w, !i);
	}
	d->peer_up_to_date = linked && p->disk == DISK_UP_TO_DATE;
	if (!d->peer_up_to_date)
		d->frozen = d->primary;
	storage_send_facts(w, i);
}

void storage_break_disk(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	storage_trace(w, "data%u's disk gives errors", i + 1);
	d->broken = true;
	d->hangs_until = 0;
	if (w->node[i].up && d->attached && d->disk != DISK_NONE)
		detach(w, i);
}

void storage_mend_disk(struct storage_world *w, unsigned i)
{
	w->node[i].drbd.broken = false;
}

/* The handler has answered: the peer is fenced. */
static void handler_answers(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	d->question = 0;
	if (d->disk == DISK_NONE) /* there is nothing to go on with */
		return;
	d->peer_outdated = true;
	if (d->disk == DISK_CONSISTENT)
		d->disk = d->saved = DISK_UP_TO_DATE;
	if (d->promoting && d->disk != DISK_UP_TO_DATE) {
		d->promoting = false;
		storage_send_facts(w, i);
		return;
	}
	go_on_alone(w, i);
}

/* Which of the two has the data: -1 the first, 1 the second, 0 both; SPLIT: each has its own, since
 * an operator's word was not heeded. */
static int compare(struct storage_world *w)
{
	struct storage_drbd *a = &w->node[0].drbd, *b = &w->node[1].drbd;
	if (a->disk == DISK_INCONSISTENT || b->disk == DISK_INCONSISTENT) {
		if (a->disk == b->disk)
			storage_fail(w, "both disks are inconsistent");
		return a->disk == DISK_INCONSISTENT ? 1 : -1;
	}
	if (a->uuid == b->uuid) {
		bool crashed_a = a->was_primary && !a->primary;
		bool crashed_b = b->was_primary && !b->primary;
		if (crashed_a == crashed_b)
			return crashed_a ? (storage_below(w, 2) ? 1 : -1) : 0;
		return crashed_a ? -1 : 1;
	}
	if (a->bitmap == b->uuid)
		return -1;
	if (b->bitmap == a->uuid)
		return 1;
	if (w->words == 0)
		storage_fail(w, "split brain: the two disks went on apart");
	return a->discards == b->discards ? SPLIT : a->discards ? 1 : -1;
}

static void in_sync(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	d->disk = d->saved = DISK_UP_TO_DATE;
	d->source = d->target = false;
	d->peer_up_to_date = true;
	d->peer_outdated = false;
	d->bitmap = 0;
	d->was_primary = d->primary;
	d->unaware = false;
	storage_send_facts(w, i);
}

/* Nothing of either is thrown away: both stand alone, or one does, and the other tries on. */
static void refuse_link(struct storage_world *w)
{
	const unsigned which = (unsigned)storage_below(w, 3);
	storage_trace(w, "two histories: the link is refused");
	for (unsigned i = 0; i < 2; i++) {
		w->node[i].drbd.open = i == which;
		w->node[i].drbd.unaware = false;
		storage_send_facts(w, i);
	}
}

/* Somebody has no disk: nothing is compared, and what the other one has counts as current. But who
 * writes without a disk knows which data it has written to. */
static bool connect_diskless(struct storage_world *w)
{
	struct storage_drbd *a = &w->node[0].drbd, *b = &w->node[1].drbd;
	struct storage_drbd *without = a->disk == DISK_NONE ? a : b,
			    *with = a->disk == DISK_NONE ? b : a;
	if (without->disk != DISK_NONE)
		return false;
	if (with->disk <= DISK_INCONSISTENT ||
	    (without->primary && with->uuid != without->uuid && with->bitmap != without->uuid)) {
		without->open = false;
		storage_send_facts(w, without == b);
		return true;
	}
	storage_trace(w, "the link is up, to a disk that is not there");
	with->disk = DISK_UP_TO_DATE;
	a->connection = b->connection = ++w->connections;
	for (unsigned i = 0; i < 2; i++) {
		struct storage_drbd *d = &w->node[i].drbd;
		d->connected = true;
		d->alone = d->frozen = d->promoting = false;
		d->question = d->broken_us = 0;
		d->patience_us = storage_between(w, 500 * STORAGE_US, 1500 * STORAGE_US);
		d->source = d->target = false;
		d->peer_up_to_date = d == without;
		storage_send_facts(w, i);
		for (unsigned k = 0; k < w->writes; k++) {
			if (set_has(&d->pending, k))
				replicate(w, i, k);
		}
	}
	return true;
}

static void connect_link(struct storage_world *w)
{
	if (connect_diskless(w))
		return;
	int direction = compare(w);
	if (direction == SPLIT) {
		refuse_link(w);
		return;
	}
	uint64_t connection = ++w->connections;
	storage_trace(w, "the link is up%s",
		      direction == 0  ? ""
		      : direction < 0 ? ", data1 to data2"
				      : ", data2 to data1");
	for (unsigned i = 0; i < 2; i++) {
		struct storage_drbd *d = &w->node[i].drbd;
		d->connected = true;
		d->connection = connection;
		d->alone = d->frozen = false;
		d->question = d->broken_us = 0;
		d->patience_us = storage_between(w, 500 * STORAGE_US, 1500 * STORAGE_US);
		d->source = direction == (i == 0 ? -1 : 1);
		d->target = direction != 0 && !d->source;
		if (d->promoting)
			d->promoting = false;
	}
	for (unsigned i = 0; i < 2; i++) {
		struct storage_drbd *d = &w->node[i].drbd;
		if (direction == 0) {
			in_sync(w, i);
		} else if (d->source) {
			d->disk = DISK_UP_TO_DATE; /* the other one's is new, or behind */
			d->peer_up_to_date = false;
			if (!w->flag_until_synced)
				d->peer_outdated = false;
			storage_send_facts(w, i);
		} else {
			if (d->primary)
				storage_fail(w, "%s would be overwritten while it is primary",
					     storage_life(w, i));
			d->disk = d->saved = DISK_INCONSISTENT;
			d->peer_up_to_date = true;
			storage_send_facts(w, i);
		}
		for (unsigned k = 0; k < w->writes; k++) {
			if (set_has(&d->pending, k))
				replicate(w, i, k);
		}
	}
	if (direction != 0)
		storage_post(w, (struct storage_event){.kind = AT_SYNCED, .connection = connection},
			     w->now + storage_between(w, 5 * STORAGE_US, 2500 * STORAGE_US));
}

static void synced(struct storage_world *w, uint64_t connection)
{
	for (unsigned i = 0; i < 2; i++) {
		if (!storage_hangs(w, i))
			continue;
		storage_post(w, (struct storage_event){.kind = AT_SYNCED, .connection = connection},
			     w->node[i].drbd.hangs_until);
		return;
	}
	for (unsigned i = 0; i < 2; i++) {
		const struct storage_drbd *d = &w->node[i].drbd;
		if (!w->node[i].up || !d->connected || d->connection != connection)
			return;
	}
	unsigned source = w->node[0].drbd.source ? 0 : 1;
	struct storage_drbd *s = &w->node[source].drbd, *t = &w->node[!source].drbd;
	if (!s->source || !t->target) /* one of the disks gave an error */
		return;
	storage_trace(w, "data%u is synchronised", !source + 1);
	t->content = s->content;
	t->uuid = s->uuid;
	in_sync(w, source);
	in_sync(w, !source);
}

/* What the fence worker sees of it, and DRBD on the other side. */
static void watch_disk(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	const bool silent =
		storage_hangs(w, i) && w->now - d->hangs_from >= STORAGE_SILENT_MS * STORAGE_US;
	if (is_idle(d) || !d->connected || !storage_hangs(w, !i))
		d->waits_us = 0;
	else if (d->waits_us == 0)
		d->waits_us = w->now;
	else if (w->now - d->waits_us >= STORAGE_KO_MS * STORAGE_US)
		close_link(w, i);
	if (silent == d->silent)
		return;
	d->silent = silent;
	storage_send_facts(w, i);
}

static void watch_link(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd, *p = &w->node[!i].drbd;
	if (!d->connected)
		return;
	bool path = storage_path(w, i, !i);
	bool gone = !w->node[!i].up || !p->connected || p->connection != d->connection;
	if (path && gone && w->node[!i].up) {
		close_link(w, i);
	} else if (!path || gone) {
		d->broken_us += TICK_US;
		if (d->broken_us >= d->patience_us)
			close_link(w, i);
	} else {
		d->broken_us = 0;
	}
}

/* The tunnel's probes. The voters that are no data nodes are the clients. */
static void watch_clients(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	struct path paths[STORAGE_NODES];

	if (!w->plan.tunnel || w->now < d->probed_us)
		return;
	d->probed_us = w->now + STORAGE_ROUND_MS * STORAGE_US;
	for (unsigned k = 0; k < w->plan.voters; k++)
		paths[k] = (struct path){.role = k < 2 ? "data" : "php",
					 .alive = w->node[i].alive[k],
					 .full = storage_path(w, i, k) &&
						 storage_below(w, 1000) >= w->loss_permille};
	const uint32_t before = d->unreached;
	d->unreached = paths_unreached(paths, w->plan.voters);
	if (d->unreached != before && !d->connected)
		storage_send_facts(w, i);
}

/* Who has been told of the word for a while has no excuse any more. */
static void watch_word(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	const struct fence_kept *k = &w->node[i].fence.kept;
	const bool told = d->attached && !storage_hangs(w, i) && k->known_by == 1 + !i &&
			  k->known_term > d->term;
	if (!told)
		d->told_us = 0;
	else if (d->told_us == 0)
		d->told_us = w->now;
	else if (w->now - d->told_us > 2 * STORAGE_HEAR_MS * STORAGE_US)
		d->unaware = false;
}

static void promote(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	struct storage_drbd *d = &n->drbd;
	/* As the supervising process does. */
	if (has_no_disk(d) && n->fence.kept.state == FENCE_PAIRED)
		storage_away(w, i, true);
	if (n->away && d->primary && n->dlm.space == SPACE_OUT && d->connected && is_idle(d)) {
		d->primary = d->was_primary = false;
		storage_send_facts(w, i);
	}
	if (n->away || !n->told_may_write || d->primary || d->promoting || n->leaving ||
	    !d->attached)
		return;
	if (d->connected) {
		/* The peer has its say. */
		const bool current = d->disk == DISK_UP_TO_DATE && !d->target;
		if (!current || !storage_path(w, 0, 1) ||
		    w->node[!i].drbd.connection != d->connection || !w->node[!i].drbd.connected)
			return;
		d->primary = d->was_primary = true;
		check_whole(w, i, "is promoted");
		storage_send_facts(w, i);
	} else if (d->disk >= DISK_CONSISTENT) {
		d->promoting = true;
		ask_fence(w, i);
	} else if (d->disk == DISK_OUTDATED && n->told_force) {
		/* The kernel asks nobody. */
		d->disk = d->saved = DISK_UP_TO_DATE;
		d->bitmap = 0; /* the kernel forgets it with a warning */
		go_on_alone(w, i);
	}
}

void storage_drbd_lose(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	if (storage_below(w, 2)) {
		storage_trace(w, "data%u is lost for good, and gets a new disk", i + 1);
		*d = (struct storage_drbd){.saved = DISK_INCONSISTENT};
	} else {
		storage_trace(w, "data%u is said to be lost for good, and keeps its disk", i + 1);
		d->unaware = true;
		d->told_us = 0;
		w->words++;
	}
	for (size_t k = 0; k < STORAGE_WRITES / 64; k++)
		w->acked.bits[k] &= w->node[!i].drbd.content.bits[k];
}

bool storage_writable(const struct storage_world *w, unsigned i)
{
	const struct storage_drbd *d = &w->node[i].drbd;
	return w->node[i].up && d->primary && !d->frozen;
}

bool storage_completes(const struct storage_world *w, unsigned i)
{
	const struct storage_drbd *d = &w->node[i].drbd, *p = &w->node[!i].drbd;
	bool linked =
		w->node[!i].up && d->connected && p->connected && d->connection == p->connection;
	return storage_writable(w, i) && (d->alone || linked);
}

static bool takes_writes(const struct storage_world *w, unsigned i)
{
	return storage_writable(w, i) && w->writes < STORAGE_WRITES && !w->node[i].drbd.target &&
	       !storage_hangs(w, i) && !w->quiet[i];
}

void storage_commit(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	if (!takes_writes(w, i))
		return;
	unsigned write = w->writes++;
	if (d->disk != DISK_NONE)
		set_add(&d->content, write);
	set_add(&d->pending, write);
	if (d->connected)
		replicate(w, i, write);
	else if (d->alone)
		acknowledge(w, i, write);
	else
		storage_fail(w, "%s is neither frozen nor linked nor alone", storage_life(w, i));
}

static void write_one(struct storage_world *w, unsigned i)
{
	if (takes_writes(w, i) &&
	    (!w->plan.leases || storage_addressed(w, i, 0) || storage_addressed(w, i, 1)) &&
	    storage_lock(w, i, (unsigned)storage_below(w, STORAGE_LOCKS)))
		storage_commit(w, i);
}

static void watchdog(struct storage_world *w, unsigned i)
{
	const struct storage_node *n = &w->node[i];
	if (!w->plan.strict || !n->up || n->paused_until <= w->now ||
	    w->now - n->paused_at < STORAGE_WATCHDOG_MS * STORAGE_US)
		return;
	storage_power(w, i, false);
	storage_post(w, (struct storage_event){.kind = AT_POWER, .node = (uint8_t)i},
		     w->now + storage_between(w, 1000 * STORAGE_US, 4000 * STORAGE_US));
}

void storage_drbd_tick(struct storage_world *w)
{
	for (unsigned i = 0; i < 2; i++) {
		struct storage_node *n = &w->node[i];
		watchdog(w, i);
		if (!n->up || n->paused_until > w->now)
			continue;
		watch_disk(w, i);
		watch_word(w, i);
		watch_link(w, i);
		watch_clients(w, i);
		promote(w, i);
		storage_dlm_tick(w, i);
		storage_lease_tick(w, i);
		if (w->plan.leases)
			storage_database_tick(w, i);
		if (storage_below(w, 10) == 0)
			write_one(w, i);
	}
	const struct storage_drbd *a = &w->node[0].drbd, *b = &w->node[1].drbd;
	if (storage_path(w, 0, 1) && !storage_hangs(w, 0) && !storage_hangs(w, 1) && a->attached &&
	    b->attached && a->open && b->open && !a->connected && !b->connected &&
	    storage_below(w, 8) == 0)
		connect_link(w);
}

/* --- orders */

/* Its disk is behind from now on, and both know. */
static void consent(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd, *p = &w->node[!i].drbd;
	d->primary = d->was_primary = d->open = false;
	if (d->disk != DISK_NONE)
		d->disk = d->saved = DISK_OUTDATED;
	p->peer_outdated = true;
	close_link(w, i);
	p->connected = false; /* told by the peer: not frozen */
	w->lost_boot[0] = w->node[0].boot;
	if (p->primary) {
		p->alone = true;
		generation(w, p);
		acknowledge_all(w, !i);
	}
	p->source = p->target = p->peer_up_to_date = false;
	storage_send_facts(w, !i);
}

static void note_on_disk(struct storage_drbd *d, const struct fence_action *action)
{
	if (d->primary || d->promoting || d->connected || d->disk == DISK_NONE)
		return;
	if (action->term > d->term)
		d->term = action->term;
	if (action->how & FENCE_FOLLOWS && d->disk >= DISK_CONSISTENT)
		d->disk = d->saved = DISK_OUTDATED;
}

void storage_order(struct storage_world *w, unsigned i, const struct fence_action *action)
{
	struct storage_drbd *d = &w->node[i].drbd;
	switch (action->type) {
	case FENCE_CUT:
	case FENCE_CONNECT:
		if (action->order <= d->order)
			break;
		if (storage_hangs(w, i)) { /* the kernel waits; the socket may be closed before */
			if (action->type == FENCE_CUT && storage_below(w, 2))
				close_link(w, i);
			storage_post(w,
				     (struct storage_event){.kind = AT_ORDER,
							    .node = (uint8_t)i,
							    .boot = w->node[i].boot,
							    .action = *action},
				     d->hangs_until);
			break;
		}
		if (action->how & FENCE_CONSENTS && d->connected && !d->primary &&
		    d->disk != DISK_NONE && storage_path(w, 0, 1) && !storage_hangs(w, !i)) {
			storage_trace(w, "%s leaves the pair", storage_life(w, i));
			d->order = action->order;
			consent(w, i);
			break;
		}
		note_on_disk(d, action);
		d->open = action->type == FENCE_CONNECT;
		d->discards = d->open && action->how & FENCE_DISCARDS;
		d->order = action->order;
		if (!d->open)
			close_link(w, i);
		storage_send_facts(w, i);
		break;
	case FENCE_RESUME:
		if (d->question != 0 && action->serial >= d->question && !d->connected)
			handler_answers(w, i);
		break;
	default:
		break;
	}
}

/* It leaves in order: nothing writes any more, and the peer, if it is there, knows that this disk
 * will be behind. */
bool storage_drbd_leave(struct storage_world *w, unsigned i)
{
	struct storage_node *n = &w->node[i];
	struct storage_drbd *d = &n->drbd;
	if (!n->up || n->paused_until > w->now || i > 1 || !d->connected || d->source ||
	    d->target || !storage_path(w, 0, 1) || n->dlm.space != SPACE_OUT)
		return false;
	if (!is_idle(d))
		return false;
	const struct storage_drbd *p = &w->node[!i].drbd;
	if (!p->connected || p->connection != d->connection || p->disk != DISK_UP_TO_DATE)
		return false;
	storage_trace(w, "%s leaves in order", storage_life(w, i));
	n->leaving = true;
	consent(w, i);
	return true;
}

void storage_drbd_crash(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	d->open = d->connected = d->primary = d->promoting = d->frozen = d->alone = false;
	d->source = d->target = d->peer_up_to_date = false;
	d->question = 0;
	d->silent = d->attached = false;
	d->heard_us = 0;
	d->order = 0;
	memset(&d->pending, 0, sizeof(d->pending));
	w->lost_boot[0] = w->node[0].boot;
	w->lost_boot[1] = w->node[1].boot;
}

void storage_drbd_boot(struct storage_world *w, unsigned i)
{
	struct storage_drbd *d = &w->node[i].drbd;
	d->disk = DISK_NONE;
	if (d->broken) /* nor does anything start that needs it */
		return;
	if (storage_hangs(w, i)) { /* it is attached later */
		storage_post(w,
			     (struct storage_event){.kind = AT_ATTACH,
						    .node = (uint8_t)i,
						    .boot = w->node[i].boot},
			     d->hangs_until);
		return;
	}
	d->attached = true;
	d->attached_us = w->now;
	d->disk = d->saved;
	if (d->saved == DISK_UP_TO_DATE && !d->peer_outdated)
		d->disk = DISK_CONSISTENT;
	storage_send_facts(w, i);
}

void storage_drbd_event(struct storage_world *w, const struct storage_event *event)
{
	unsigned i = event->node;
	struct storage_drbd *d = &w->node[i].drbd;
	bool same = d->connected && d->connection == event->connection;
	if (event->kind == AT_ATTACH) {
		storage_drbd_boot(w, i);
		return;
	}
	if (event->kind == AT_SYNCED) {
		synced(w, event->connection);
		return;
	}
	if (!same || !storage_path(w, 0, 1))
		return;
	if (storage_hangs(w, i)) {
		storage_post(w, *event, d->hangs_until);
		return;
	}
	if (event->kind == AT_ACKNOWLEDGE) {
		acknowledge(w, i, event->write);
		return;
	}
	if (d->disk != DISK_NONE)
		set_add(&d->content, event->write);
	storage_check_life(w, !i);
	storage_post(w,
		     (struct storage_event){.kind = AT_ACKNOWLEDGE,
					    .node = !i,
					    .boot = w->node[!i].boot,
					    .connection = event->connection,
					    .write = event->write},
		     w->now + storage_between(w, 100, 4000));
}
