/*
 * The key `card`. Pure. Each line gives a card one address or one route. Lines with the same MAC
 * address are for the same card, and each line with `any` is for a card of its own.
 */
#ifndef SUPERVISOR_SERVICES_NETWORK_CARD_LINE_H
#define SUPERVISOR_SERVICES_NETWORK_CARD_LINE_H

#include "src/kernel/netlink.h"
#include "src/syntax/types.h"

#define CARDS_MAX      4
#define CARD_LINES_MAX 32

struct arena;
struct place;

enum card_line_kind { CARD_ADDRESS, CARD_DHCP, CARD_SLAAC, CARD_ROUTE };

/* Of either family. All zero: there is none. */
struct ip_prefix {
	uint8_t family, length;
	uint8_t bytes[sizeof(struct in6_addr)];
};

struct card_line {
	enum card_line_kind kind;
	bool any;
	uint8_t mac[MAC_BYTES];
	uint8_t number;		 /* of the card */
	struct ip_prefix prefix; /* the address, or the route's network */
	struct ip_prefix
		gateway; /* of the route, or else the default one. It may be in no network */
	uint32_t mtu;	 /* 0: the card's own */
};

struct cards {
	struct card_line *line;
	size_t line_count, count;
};

/* False when reported. */
bool cards_add_line(struct cards *cards, struct arena *arena, const struct place *place,
		    const char *value);
/* Whether they give the same addresses and routes. */
bool cards_equal(const struct cards *a, const struct cards *b);
bool card_line_is_ipv6(const struct card_line *line);
bool cards_have_ipv6(const struct cards *cards);
const char *card_name(size_t number);

#endif
