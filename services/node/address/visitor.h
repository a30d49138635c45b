/*
 * Who has asked the web address for something, and how far his connection had got: enough to tell
 * him, from another machine, that the one that was to answer is no more. Pure: packets and lists in
 * memory.
 *
 * A visitor who waits sends nothing, so nobody answers him by a reset. The next holder of the
 * address therefore sends him a keep-alive probe (RFC 9293, 3.8.4) in the name of his old
 * connection. He acknowledges it, to a machine that knows of no such connection, and whose kernel
 * says so. CTDB's tickle does that with numbers that fit no connection. Firewalls and address
 * translators on the way, which most visitors have, drop those; so each request's own numbers are
 * kept here.
 */
#ifndef SUPERVISOR_SERVICES_ADDRESS_VISITOR_H
#define SUPERVISOR_SERVICES_ADDRESS_VISITOR_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

struct visitor {
	struct in6_addr client, server; /* an IPv4 address as ::ffff:a.b.c.d */
	uint16_t client_port, server_port;
	uint32_t sequence, expected; /* the next byte that he sends, and that he waits for; both 0:
					not known */
	uint32_t clock, echo;	     /* of his timestamps (RFC 7323); both 0: he has none */
};

/* An IPv4 or IPv6 packet from him with content, which may have been cut behind the TCP header.
 * False: it is none. */
bool visitor_read_packet(const uint8_t *packet, size_t bytes, struct visitor *visitor);

#define VISITOR_PROBE_BYTES 72 /* at most: IPv6, TCP, timestamps */

/* The probe, a whole packet. Its size. */
size_t visitor_write_probe(const struct visitor *visitor, uint8_t packet[VISITOR_PROBE_BYTES]);

/*
 * What the nodes of one role tell each other, a UDP datagram each. ASK: whoever hears this is to
 * say, for a while, who visits it. LIST: those who do, with the number of the question: who has not
 * read that cannot know it.
 */
#define VISITOR_MESSAGE_BYTES 1368
#define VISITOR_LIST_MAX      26

enum visitor_message_type { VISITOR_ASK = 1, VISITOR_LIST = 2 };

struct visitor_message {
	enum visitor_message_type type;
	uint64_t number;
	size_t count; /* of a list, which may be empty */
	struct visitor visitor[VISITOR_LIST_MAX];
};

size_t visitor_write_message(const struct visitor_message *message,
			     uint8_t bytes[VISITOR_MESSAGE_BYTES]);
/* False: it is none that this release knows. */
bool visitor_read_message(const uint8_t *bytes, size_t length, struct visitor_message *message);

/*
 * A table of them. Where many meet in one set, who was seen last stays: so it never grows, and one
 * who floods it displaces little.
 */
#define VISITORS_WAYS 8
#define VISITORS_MAX  16384

struct visitors {
	struct visitors_slot {
		struct visitor visitor;
		uint64_t seen_ms; /* 0: the slot is free */
	} slot[VISITORS_MAX];
};

/* The slot of this connection, taken for it if it has none; `seen_ms` is the caller's to set. */
struct visitors_slot *visitors_slot_of(struct visitors *visitors, const struct visitor *visitor);
/* Whether it has one. */
bool visitors_has(const struct visitors *visitors, const struct visitor *visitor);

#endif
