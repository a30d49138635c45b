/* The key `card`. The worker `@cards` renames the cards to card0, card1 … and configures them. */
#ifndef SUPERVISOR_SERVICES_NETWORK_CARDS_H
#define SUPERVISOR_SERVICES_NETWORK_CARDS_H

#include "src/kernel/netlink_message.h"
#include "src/syntax/types.h"

#define CARDS_MAX 4

struct arena;
struct place;

struct card {
	bool any, dhcp;
	uint8_t mac[MAC_BYTES];
	struct ipv4_prefix address;
	struct in_addr gateway; /* 0: none. It may be outside the address's network */
	uint32_t mtu;		/* 0: the card's own */
};

/* False when reported. */
bool card_parse(struct arena *arena, const struct place *place, const char *value,
		struct card *card);
const char *card_name(size_t index);

#endif
