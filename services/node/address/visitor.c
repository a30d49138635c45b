#include "services/node/address/visitor.h"

#include <string.h>

#include "src/base/bytes.h"

enum { FLAG_PUSH = 0x08, FLAG_ACK = 0x10 };

enum {
	IP4_BYTES = 20,
	IP6_BYTES = 40,
	TCP_BYTES = 20,
	TIMESTAMPS = 8,
	TIMESTAMPS_BYTES = 10,
	HOPS = 64,
	/* A server's timestamps count milliseconds. He has seen later ones since he asked, and
	 * silently drops what looks older (PAWS): so the probe's is three days ahead. */
	LATER_MS = 1 << 28,
};

/* Where TCP begins, and how much there is of it; 0: this is no whole packet of it. */
static size_t read_ip(const uint8_t *p, size_t bytes, struct visitor *visitor, size_t *length)
{
	if (bytes >= IP4_BYTES && p[0] >> 4 == 4) {
		const size_t header = (p[0] & 15u) * 4;
		if (header < IP4_BYTES || p[9] != IPPROTO_TCP || (get16(p + 6) & 0x3fff) != 0 ||
		    get16(p + 2) < header)
			return 0;
		visitor->client = ipv4_mapped(p + 12);
		visitor->server = ipv4_mapped(p + 16);
		*length = get16(p + 2) - header;
		return header;
	}
	if (bytes >= IP6_BYTES && p[0] >> 4 == 6 && p[6] == IPPROTO_TCP) {
		memcpy(&visitor->client, p + 8, sizeof(visitor->client));
		memcpy(&visitor->server, p + 24, sizeof(visitor->server));
		*length = get16(p + 4);
		return IP6_BYTES;
	}
	return 0;
}

static void read_timestamps(const uint8_t *option, size_t bytes, struct visitor *visitor)
{
	for (size_t at = 0; at < bytes && option[at] != 0;
	     at += option[at] == 1 ? 1 : option[at + 1]) {
		if (option[at] == 1)
			continue;
		if (bytes - at < 2 || option[at + 1] < 2)
			return;
		if (option[at] == TIMESTAMPS && option[at + 1] == TIMESTAMPS_BYTES &&
		    bytes - at >= TIMESTAMPS_BYTES) {
			visitor->clock = get32(option + at + 2);
			visitor->echo = get32(option + at + 6);
			return;
		}
	}
}

bool visitor_read_packet(const uint8_t *packet, size_t bytes, struct visitor *visitor)
{
	size_t length = 0;

	memset(visitor, 0, sizeof(*visitor));
	const size_t at = read_ip(packet, bytes, visitor, &length);
	if (at == 0 || bytes < at + TCP_BYTES)
		return false;
	const uint8_t *tcp = packet + at;
	const size_t header = (size_t)(tcp[12] >> 4) * 4;
	if (header < TCP_BYTES || header >= length || bytes < at + header || !(tcp[13] & FLAG_ACK))
		return false;
	visitor->client_port = get16(tcp);
	visitor->server_port = get16(tcp + 2);
	visitor->sequence = get32(tcp + 4) + (uint32_t)(length - header);
	visitor->expected = get32(tcp + 8);
	read_timestamps(tcp + TCP_BYTES, header - TCP_BYTES, visitor);
	return true;
}

/* RFC 1071. What stands before an IPv4 address in its long form adds 0xffff, which is nothing in
 * this sum: so both families have the same one. */
static uint16_t checksum(const struct visitor *visitor, const uint8_t *tcp, size_t bytes)
{
	uint32_t sum = IPPROTO_TCP + (uint32_t)bytes;

	for (size_t i = 0; i < sizeof(struct in6_addr); i += 2)
		sum += (uint32_t)get16(visitor->client.s6_addr + i) +
		       get16(visitor->server.s6_addr + i);
	for (size_t i = 0; i < bytes; i += 2)
		sum += get16(tcp + i);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t)~sum;
}

static size_t write_ip(const struct visitor *visitor, uint8_t *p, size_t tcp_bytes)
{
	if (IN6_IS_ADDR_V4MAPPED(&visitor->server)) {
		p[0] = 0x45;
		put16(p + 2, (uint32_t)(IP4_BYTES + tcp_bytes));
		p[8] = HOPS;
		p[9] = IPPROTO_TCP; /* the kernel adds the header's checksum: raw(7) */
		memcpy(p + 12, visitor->server.s6_addr + 12, 4);
		memcpy(p + 16, visitor->client.s6_addr + 12, 4);
		return IP4_BYTES;
	}
	p[0] = 0x60;
	put16(p + 4, (uint32_t)tcp_bytes);
	p[6] = IPPROTO_TCP;
	p[7] = HOPS;
	memcpy(p + 8, &visitor->server, sizeof(visitor->server));
	memcpy(p + 24, &visitor->client, sizeof(visitor->client));
	return IP6_BYTES;
}

size_t visitor_write_probe(const struct visitor *visitor, uint8_t packet[VISITOR_PROBE_BYTES])
{
	const bool stamped = visitor->clock != 0 || visitor->echo != 0;
	const size_t bytes = TCP_BYTES + (stamped ? 2 + TIMESTAMPS_BYTES : 0);

	memset(packet, 0, VISITOR_PROBE_BYTES);
	const size_t at = write_ip(visitor, packet, bytes);
	uint8_t *tcp = packet + at;
	put16(tcp, visitor->server_port);
	put16(tcp + 2, visitor->client_port);
	/* A byte that he has already: he says so. */
	put32(tcp + 4, visitor->expected - 1);
	put32(tcp + 8, visitor->sequence);
	tcp[12] = (uint8_t)(bytes / 4 << 4);
	tcp[13] = FLAG_ACK;
	put16(tcp + 14, 0xffff);
	if (stamped) {
		tcp[TCP_BYTES] = tcp[TCP_BYTES + 1] = 1; /* so that the option ends on a word */
		tcp[TCP_BYTES + 2] = TIMESTAMPS;
		tcp[TCP_BYTES + 3] = TIMESTAMPS_BYTES;
		put32(tcp + TCP_BYTES + 4, visitor->echo + LATER_MS);
		put32(tcp + TCP_BYTES + 8, visitor->clock);
	}
	put16(tcp + 16, checksum(visitor, tcp, bytes));
	return at + bytes;
}

enum { VERSION = 1, HEAD_BYTES = 16, RECORD_BYTES = 52 };

static_assert(HEAD_BYTES + VISITOR_LIST_MAX * RECORD_BYTES == VISITOR_MESSAGE_BYTES,
	      "a full list is the longest message");

static const uint8_t magic[2] = {'S', 'V'};

size_t visitor_write_message(const struct visitor_message *message,
			     uint8_t bytes[VISITOR_MESSAGE_BYTES])
{
	memset(bytes, 0, HEAD_BYTES);
	memcpy(bytes, magic, sizeof(magic));
	bytes[2] = VERSION;
	bytes[3] = (uint8_t)message->type;
	bytes[4] = (uint8_t)message->count;
	put64(bytes + 8, message->number);
	for (size_t i = 0; i < message->count; i++) {
		const struct visitor *visitor = &message->visitor[i];
		uint8_t *p = bytes + HEAD_BYTES + i * RECORD_BYTES;
		memcpy(p, &visitor->client, 16);
		memcpy(p + 16, &visitor->server, 16);
		put16(p + 32, visitor->client_port);
		put16(p + 34, visitor->server_port);
		put32(p + 36, visitor->sequence);
		put32(p + 40, visitor->expected);
		put32(p + 44, visitor->clock);
		put32(p + 48, visitor->echo);
	}
	return HEAD_BYTES + message->count * RECORD_BYTES;
}

bool visitor_read_message(const uint8_t *bytes, size_t length, struct visitor_message *message)
{
	if (length < HEAD_BYTES || memcmp(bytes, magic, sizeof(magic)) != 0 ||
	    bytes[2] != VERSION || (bytes[3] != VISITOR_ASK && bytes[3] != VISITOR_LIST) ||
	    bytes[4] > VISITOR_LIST_MAX || length != HEAD_BYTES + (size_t)bytes[4] * RECORD_BYTES)
		return false;
	message->type = (enum visitor_message_type)bytes[3];
	message->count = bytes[4];
	message->number = get64(bytes + 8);
	for (size_t i = 0; i < message->count; i++) {
		const uint8_t *p = bytes + HEAD_BYTES + i * RECORD_BYTES;
		struct visitor *visitor = &message->visitor[i];
		memcpy(&visitor->client, p, 16);
		memcpy(&visitor->server, p + 16, 16);
		visitor->client_port = get16(p + 32);
		visitor->server_port = get16(p + 34);
		visitor->sequence = get32(p + 36);
		visitor->expected = get32(p + 40);
		visitor->clock = get32(p + 44);
		visitor->echo = get32(p + 48);
	}
	return true;
}

/* FNV-1a over what makes a connection. */
static uint32_t hash(const struct visitor *visitor)
{
	uint32_t sum = fnv32(&visitor->client, sizeof(visitor->client));

	sum = (sum ^ visitor->client_port) * 16777619u;
	sum = (sum ^ visitor->server_port) * 16777619u;
	return sum ^ sum >> 15;
}

static bool is_same(const struct visitor *a, const struct visitor *b)
{
	return a->client_port == b->client_port && a->server_port == b->server_port &&
	       memcmp(&a->client, &b->client, sizeof(a->client)) == 0 &&
	       memcmp(&a->server, &b->server, sizeof(a->server)) == 0;
}

static size_t set_of(const struct visitor *visitor)
{
	return hash(visitor) % (VISITORS_MAX / VISITORS_WAYS) * VISITORS_WAYS;
}

struct visitors_slot *visitors_slot_of(struct visitors *visitors, const struct visitor *visitor)
{
	struct visitors_slot *set = &visitors->slot[set_of(visitor)], *oldest = set;

	for (size_t i = 0; i < VISITORS_WAYS; i++) {
		if (set[i].seen_ms != 0 && is_same(&set[i].visitor, visitor))
			return &set[i];
		if (set[i].seen_ms < oldest->seen_ms)
			oldest = &set[i];
	}
	*oldest = (struct visitors_slot){.visitor = *visitor};
	return oldest;
}

bool visitors_has(const struct visitors *visitors, const struct visitor *visitor)
{
	const struct visitors_slot *set = &visitors->slot[set_of(visitor)];

	for (size_t i = 0; i < VISITORS_WAYS; i++)
		if (set[i].seen_ms != 0 && is_same(&set[i].visitor, visitor))
			return true;
	return false;
}
