#include "src/gossip/vote_wire.h"

#include <sodium.h>
#include <string.h>

#include "src/base/bytes.h"

#define FENCE_FLAGS \
	(FENCE_SHOWS_FREE | FENCE_SHOWS_CONSISTENT | FENCE_SHOWS_OUTDATED | FENCE_SHOWS_RENEW)
#define FENCE_MORE_FLAGS 0xf0
#define MORE_FLAGS_SHIFT 32

_Static_assert(LEASE_NONE == MEMBERSHIP_NONE, "one number for nobody");
_Static_assert(VOTE_FENCE_MAX_BYTES <= UINT8_MAX, "a record's size is a byte");
_Static_assert(VOTE_HEADER_BYTES + VOTE_FENCE_MAX_BYTES <= WIRE_CONTENT_MAX_BYTES, "each fits");

static uint64_t finish(crypto_generichash_state *state)
{
	uint8_t hash[crypto_generichash_BYTES_MIN];

	crypto_generichash_final(state, hash, sizeof(hash));
	return get64(hash);
}

static void begin(crypto_generichash_state *state, const char *label, const char *cluster)
{
	crypto_generichash_init(state, NULL, 0, crypto_generichash_BYTES_MIN);
	crypto_generichash_update(state, (const uint8_t *)label, strlen(label) + 1);
	crypto_generichash_update(state, (const uint8_t *)cluster, strlen(cluster) + 1);
}

uint64_t vote_lease_id(const char *cluster, const char *lease)
{
	crypto_generichash_state state;

	begin(&state, "lease", cluster);
	crypto_generichash_update(&state, (const uint8_t *)lease, strlen(lease) + 1);
	return finish(&state);
}

uint64_t vote_voters_hash(const char *cluster, const char *const *voter, size_t count,
			  uint32_t grant_ms)
{
	crypto_generichash_state state;
	uint8_t time[4];

	put32(time, grant_ms);
	begin(&state, "voters", cluster);
	for (size_t i = 0; i < count; i++)
		crypto_generichash_update(&state, (const uint8_t *)voter[i], strlen(voter[i]) + 1);
	crypto_generichash_update(&state, time, sizeof(time));
	return finish(&state);
}

/* --- out */

static size_t put_lease(uint8_t *out, const struct vote_table *table, const struct lease_message *m)
{
	out[2] = m->kind;
	out[3] = m->state;
	put32(out + 4, m->wait_ms);
	put64(out + 8, table->lease[m->lease]);
	put64(out + 16, m->about == LEASE_NONE ? 0 : table->nodes->id[m->about]);
	put64(out + 24, m->stamp);
	return VOTE_LEASE_BYTES;
}

static size_t voter_boots(const struct fence_certificate *certificate)
{
	size_t count = FENCE_VOTERS_MAX;

	while (count > 0 && certificate->voter_boot[count - 1] == 0)
		count--;
	return count;
}

/*
 * SHOW, DENY and WON name no voters. What releases after the first have to say with them stands in
 * the first voter's place, which that one reads and does not look at: the term, and flags that it
 * would refuse.
 */
static bool has_more(uint8_t kind)
{
	return kind == FENCE_SHOW || kind == FENCE_DENY || kind == FENCE_WON;
}

static size_t put_fence(uint8_t *out, const struct fence_message *m)
{
	const uint64_t more = m->term | (uint64_t)(m->flags & FENCE_MORE_FLAGS) << MORE_FLAGS_SHIFT;
	size_t boots = voter_boots(&m->certificate);

	out[2] = m->kind;
	out[3] = m->state;
	out[4] = m->reason;
	out[5] = m->side;
	out[6] = (uint8_t)boots;
	out[7] = m->flags & FENCE_FLAGS;
	put32(out + 8, m->certificate.epoch);
	put32(out + 12, m->base);
	put64(out + 16, m->certificate.boot[0]);
	put64(out + 24, m->certificate.boot[1]);
	for (size_t i = 0; i < boots; i++)
		put64(out + VOTE_FENCE_BYTES + 8 * i, m->certificate.voter_boot[i]);
	if (has_more(m->kind) && more != 0) {
		out[6] = 1;
		put64(out + VOTE_FENCE_BYTES, more);
		return VOTE_FENCE_BYTES + 8;
	}
	return VOTE_FENCE_BYTES + 8 * boots;
}

static size_t put_request(uint8_t *out, const struct vote_request *request)
{
	out[2] = request->kind;
	out[3] = 0;
	put32(out + 4, request->serial);
	return VOTE_REQUEST_BYTES;
}

bool vote_put(struct vote_packet *packet, const struct vote_table *table,
	      const struct vote_record *record)
{
	uint8_t out[VOTE_FENCE_MAX_BYTES];
	uint64_t voters = 0;
	size_t bytes = 0;

	if (record->type == VOTE_LEASE) {
		voters = record->lease.voters;
		bytes = put_lease(out, table, &record->lease);
	} else if (record->type == VOTE_FENCE) {
		voters = record->fence.voters;
		bytes = put_fence(out, &record->fence);
	} else {
		bytes = put_request(out, &record->request);
	}
	if (packet->bytes == 0) {
		memset(packet->content, 0, VOTE_HEADER_BYTES);
		packet->content[0] = VOTE_VERSION;
		packet->bytes = VOTE_HEADER_BYTES;
	}
	if (bytes > sizeof(packet->content) - packet->bytes)
		return false;
	out[0] = (uint8_t)record->type;
	out[1] = (uint8_t)bytes;
	if (record->type != VOTE_REQUEST)
		put64(packet->content + 8, voters);
	memcpy(packet->content + packet->bytes, out, bytes);
	packet->bytes += bytes;
	return true;
}

/* --- in */

static bool lease_good(const uint8_t *in)
{
	return in[1] == VOTE_LEASE_BYTES && in[2] >= LEASE_ASK && in[2] <= LEASE_MOVE &&
	       in[3] <= LEASE_LEAVING;
}

static bool fence_good(const uint8_t *in)
{
	return in[1] >= VOTE_FENCE_BYTES && in[2] >= FENCE_SHOW && in[2] <= FENCE_WON &&
	       in[3] <= FENCE_LOST && in[4] <= FENCE_DENY_NOT_YIELDED && in[5] <= 1 &&
	       in[6] <= FENCE_VOTERS_MAX && in[7] <= FENCE_FLAGS &&
	       in[1] == VOTE_FENCE_BYTES + 8u * in[6];
}

static bool request_good(const uint8_t *in)
{
	return in[1] == VOTE_REQUEST_BYTES && in[2] >= VOTE_DRAIN && in[2] <= VOTE_REFUSED &&
	       in[3] == 0 && get32(in + 4) != 0;
}

/* `left` is at least VOTE_REQUEST_BYTES. */
static bool record_good(const uint8_t *in, size_t left)
{
	if (in[1] < VOTE_REQUEST_BYTES || in[1] > left)
		return false;
	switch (in[0]) {
	case VOTE_LEASE:
		return lease_good(in);
	case VOTE_FENCE:
		return fence_good(in);
	case VOTE_REQUEST:
		return request_good(in);
	default:
		return false;
	}
}

bool vote_begin(struct vote_cursor *cursor, const uint8_t *content, size_t bytes)
{
	if (bytes < VOTE_HEADER_BYTES || bytes > WIRE_CONTENT_MAX_BYTES ||
	    content[0] != VOTE_VERSION || !sodium_is_zero(content + 1, 7))
		return false;
	*cursor = (struct vote_cursor){.at = content + VOTE_HEADER_BYTES,
				       .end = content + bytes,
				       .voters = get64(content + 8)};
	for (const uint8_t *in = cursor->at; in < cursor->end; in += in[1]) {
		size_t left = (size_t)(cursor->end - in);
		if (left < VOTE_REQUEST_BYTES || !record_good(in, left))
			return false;
	}
	return true;
}

/* False: about something that is not in the table. */
static bool get_lease(const uint8_t *in, const struct vote_table *table, struct lease_message *m)
{
	uint64_t lease = get64(in + 8), about = get64(in + 16);
	uint16_t index = 0;

	while (index < table->lease_count && table->lease[index] != lease)
		index++;
	*m = (struct lease_message){
		.kind = in[2],
		.state = in[3],
		.lease = index,
		.about = about == 0 ? LEASE_NONE : wire_find(table->nodes, about),
		.wait_ms = get32(in + 4),
		.stamp = get64(in + 24),
	};
	return index < table->lease_count && (about == 0 || m->about != LEASE_NONE);
}

static void get_fence(const uint8_t *in, struct fence_message *m)
{
	memset(m, 0, sizeof(*m));
	m->kind = in[2];
	m->state = in[3];
	m->reason = in[4];
	m->side = in[5];
	m->certificate.epoch = get32(in + 8);
	m->flags = in[7];
	m->base = get32(in + 12);
	m->certificate.boot[0] = get64(in + 16);
	m->certificate.boot[1] = get64(in + 24);
	if (has_more(m->kind)) {
		const uint64_t more = in[6] > 0 ? get64(in + VOTE_FENCE_BYTES) : 0;
		m->term = (uint32_t)more;
		m->flags |= more >> MORE_FLAGS_SHIFT & FENCE_MORE_FLAGS;
		return;
	}
	for (size_t i = 0; i < in[6]; i++)
		m->certificate.voter_boot[i] = get64(in + VOTE_FENCE_BYTES + 8 * i);
}

void vote_next(struct vote_cursor *cursor, const struct vote_table *table,
	       struct vote_record *record)
{
	while (cursor->at < cursor->end) {
		const uint8_t *in = cursor->at;
		cursor->at += in[1];
		memset(record, 0, sizeof(*record));
		record->type = (enum vote_record_type)in[0];
		if (record->type == VOTE_LEASE && get_lease(in, table, &record->lease)) {
			record->lease.voters = cursor->voters;
			return;
		}
		if (record->type == VOTE_FENCE) {
			get_fence(in, &record->fence);
			record->fence.voters = cursor->voters;
			return;
		}
		if (record->type == VOTE_REQUEST) {
			record->request =
				(struct vote_request){.kind = in[2], .serial = get32(in + 4)};
			return;
		}
	}
	record->type = VOTE_END;
}
