#include "services/node/network/card_line.h"

#include <arpa/inet.h>
#include <sodium.h>
#include <string.h>
#include <strings.h>

#include "services/node/network/paths.h"
#include "src/syntax/values.h"

#define FORM                                                                                      \
	"MAC ADDRESS/LENGTH [via GATEWAY], MAC dhcp, MAC slaac or MAC route NETWORK/LENGTH [via " \
	"GATEWAY], each with an optional mtu N"

const char *card_name(size_t number)
{
	static const char *const name[CARDS_MAX] = {"card0", "card1", "card2", "card3"};

	return name[number];
}

static bool parse_prefix(const struct place *place, const char *word, struct ip_prefix *prefix)
{
	struct ipv4_prefix four;
	struct ipv6_prefix six;

	if (strchr(word, ':')) {
		if (!value_prefix6(place, word, &six))
			return false;
		*prefix = (struct ip_prefix){.family = AF_INET6, .length = six.length};
		memcpy(prefix->bytes, &six.address, sizeof(six.address));
		return true;
	}
	if (!value_prefix(place, word, &four))
		return false;
	*prefix = (struct ip_prefix){.family = AF_INET, .length = four.length};
	memcpy(prefix->bytes, &four.address, sizeof(four.address));
	return true;
}

static bool is_network(const struct ip_prefix *prefix)
{
	for (size_t bit = prefix->length; bit < 8 * sizeof(prefix->bytes); bit++)
		if (prefix->bytes[bit / 8] & 0x80 >> bit % 8)
			return false;
	return true;
}

static bool parse_option(const struct place *place, char *const word[2], struct card_line *line)
{
	const uint8_t family = line->prefix.family;
	int64_t mtu = 0;

	if (strcasecmp(word[0], "via") == 0 && family && !line->gateway.family) {
		line->gateway.family = family;
		return inet_pton(family, word[1], line->gateway.bytes) == 1 ||
		       place_expected(place, word[1], "the gateway's IPv%d address",
				      family == AF_INET ? 4 : 6);
	}
	if (strcasecmp(word[0], "mtu") != 0 || line->mtu)
		return place_expected(place, word[0], FORM);
	if (!value_number(place, word[1], PATH_MTU_MIN, UINT16_MAX, &mtu))
		return false;
	line->mtu = (uint32_t)mtu;
	return true;
}

static enum card_line_kind kind_of(const char *word)
{
	static const char *const name[] = {
		[CARD_DHCP] = "dhcp", [CARD_SLAAC] = "slaac", [CARD_ROUTE] = "route"};

	for (enum card_line_kind kind = CARD_DHCP; kind <= CARD_ROUTE; kind++)
		if (strcasecmp(word, name[kind]) == 0)
			return kind;
	return CARD_ADDRESS;
}

static bool parse(struct arena *arena, const struct place *place, const char *value,
		  struct card_line *line)
{
	struct words words;
	size_t bytes = 0;

	if (!words_split(arena, place, value, &words))
		return false;
	*line = (struct card_line){.kind = words.count > 1 ? kind_of(words.word[1]) : CARD_ADDRESS};
	const size_t options = line->kind == CARD_ROUTE ? 3 : 2;
	if (words.count < options || (words.count - options) % 2)
		return place_expected(place, value, FORM);
	const char *mac = words.word[0], *prefix = words.word[options - 1];
	line->any = strcasecmp(mac, "any") == 0;
	if (!line->any &&
	    (sodium_hex2bin(line->mac, MAC_BYTES, mac, strlen(mac), ":-", &bytes, NULL) != 0 ||
	     bytes != MAC_BYTES))
		return place_expected(place, mac,
				      "a MAC address such as 52:54:00:12:34:56, or any");
	if ((line->kind == CARD_ADDRESS || line->kind == CARD_ROUTE) &&
	    !parse_prefix(place, prefix, &line->prefix))
		return false;
	if (line->kind == CARD_ROUTE && !is_network(&line->prefix))
		return place_expected(place, prefix, "a network, such as 10.0.0.0/8");
	for (size_t i = options; i < words.count; i += 2)
		if (!parse_option(place, &words.word[i], line))
			return false;
	return true;
}

static size_t number_of(const struct cards *cards, const struct card_line *line)
{
	for (size_t i = 0; !line->any && i < cards->line_count; i++)
		if (!cards->line[i].any && memcmp(cards->line[i].mac, line->mac, MAC_BYTES) == 0)
			return cards->line[i].number;
	return cards->count;
}

bool cards_add_line(struct cards *cards, struct arena *arena, const struct place *place,
		    const char *value)
{
	struct card_line line;

	if (!cards->line)
		cards->line = arena_alloc(arena, CARD_LINES_MAX * sizeof(line));
	if (!cards->line)
		return place_wrong(place, "out of memory");
	if (!parse(arena, place, value, &line))
		return false;
	line.number = (uint8_t)number_of(cards, &line);
	if (line.number == CARDS_MAX || cards->line_count == CARD_LINES_MAX)
		return place_wrong(place, "found more than %d cards or %d lines", CARDS_MAX,
				   CARD_LINES_MAX);
	if (line.number == cards->count && line.kind == CARD_ROUTE)
		return place_expected(place, value, "an address for that MAC address before it");
	cards->count += line.number == cards->count;
	cards->line[cards->line_count++] = line;
	return true;
}

static bool lines_equal(const struct card_line *a, const struct card_line *b)
{
	return a->kind == b->kind && a->any == b->any && memcmp(a->mac, b->mac, MAC_BYTES) == 0 &&
	       memcmp(&a->prefix, &b->prefix, sizeof(a->prefix)) == 0 &&
	       memcmp(&a->gateway, &b->gateway, sizeof(a->gateway)) == 0;
}

bool cards_equal(const struct cards *a, const struct cards *b)
{
	bool same = a->line_count == b->line_count;

	for (size_t i = 0; same && i < a->line_count; i++)
		same = lines_equal(&a->line[i], &b->line[i]);
	return same;
}

bool card_line_is_ipv6(const struct card_line *line)
{
	return line->kind == CARD_SLAAC || line->prefix.family == AF_INET6;
}

bool cards_have_ipv6(const struct cards *cards)
{
	for (size_t i = 0; i < cards->line_count; i++)
		if (card_line_is_ipv6(&cards->line[i]))
			return true;
	return false;
}
