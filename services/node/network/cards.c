#include "services/node/network/cards.h"

#include <errno.h>
#include <limits.h>
#include <net/if.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "services/node/network/feature.h"
#include "services/node/network/links.h"
#include "services/node/network/paths.h"
#include "src/base/log.h"
#include "src/kernel/kernel_file.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

#define FORM "MAC ADDRESS/LENGTH [via GATEWAY] [mtu N], or MAC dhcp [mtu N]"

const char *card_name(size_t index)
{
	static const char *const name[CARDS_MAX] = {"card0", "card1", "card2", "card3"};

	return name[index];
}

static bool parse_option(const struct place *place, char *const word[2], struct card *card)
{
	int64_t mtu = 0;

	if (strcasecmp(word[0], "via") == 0 && !card->dhcp && !card->gateway.s_addr)
		return value_ipv4(place, word[1], &card->gateway);
	if (strcasecmp(word[0], "mtu") != 0 || card->mtu)
		return place_expected(place, word[0], FORM);
	if (!value_number(place, word[1], PATH_MTU_MIN, UINT16_MAX, &mtu))
		return false;
	card->mtu = (uint32_t)mtu;
	return true;
}

bool card_parse(struct arena *arena, const struct place *place, const char *value,
		struct card *card)
{
	struct words words;
	size_t bytes = 0;

	if (!words_split(arena, place, value, &words))
		return false;
	if (words.count < 2 || words.count % 2)
		return place_expected(place, value, FORM);
	const char *mac = words.word[0];
	*card = (struct card){.any = strcasecmp(mac, "any") == 0,
			      .dhcp = strcasecmp(words.word[1], "dhcp") == 0};
	if (!card->any &&
	    (sodium_hex2bin(card->mac, MAC_BYTES, mac, strlen(mac), ":-", &bytes, NULL) != 0 ||
	     bytes != MAC_BYTES))
		return place_expected(place, mac,
				      "a MAC address such as 52:54:00:12:34:56, or any");
	if (!card->dhcp && !value_prefix(place, words.word[1], &card->address))
		return false;
	for (size_t i = 2; i < words.count; i += 2)
		if (!parse_option(place, &words.word[i], card))
			return false;
	return true;
}

/* `any` is the first card that has no name yet, and that no other line names by its MAC. */
static bool matches(const struct network_node *node, const struct card *card,
		    const struct netlink_link *link)
{
	char device[PATH_MAX];

	snprintf(device, sizeof(device), "/sys/class/net/%s/device", link->name);
	if (!link->has_mac || strncmp(link->name, "card", 4) == 0 ||
	    (card->any && access(device, F_OK) < 0))
		return false;
	for (const struct card *line = node->card; line < node->card + node->card_count; line++)
		if (!line->any && memcmp(line->mac, link->mac, MAC_BYTES) == 0)
			return line == card;
	return card->any;
}

static int find_card(struct netlink *netlink, const struct network_node *node, size_t index)
{
	struct netlink_link link;
	int found = 0;

	if (netlink_link_find(netlink, card_name(index), &link) == 0)
		return link.index;
	struct if_nameindex *all = if_nameindex();
	if (!all)
		fatal("list the network cards");
	for (const struct if_nameindex *one = all; !found && one->if_index; one++)
		if (netlink_link_get(netlink, (int)one->if_index, &link) == 0 &&
		    matches(node, &node->card[index], &link))
			found = link.index;
	if_freenameindex(all);
	if (!found)
		fatalx("%s: this machine has no such card, or the image lacks its driver",
		       card_name(index));
	if (link_rename(netlink, found, card_name(index)) < 0)
		fatal("rename %s to %s", link.name, card_name(index));
	return found;
}

static void configure(struct netlink *netlink, const struct card *card, const char *name, int link)
{
	/* ARP must not show the tunnel's addresses, or a service address as a request's source. */
	kernel_file_writef("1", "/proc/sys/net/ipv4/conf/%s/arp_ignore", name);
	kernel_file_writef("2", "/proc/sys/net/ipv4/conf/%s/arp_announce", name);
	kernel_file_writef("1", "/proc/sys/net/ipv6/conf/%s/disable_ipv6", name);
	if (card->mtu && link_set_mtu(netlink, link, card->mtu) < 0)
		log_warn("%s: set the MTU %u", name, card->mtu);
	if (netlink_link_set_up(netlink, link, true) < 0)
		fatal("set %s up", name);
	if (!card->dhcp &&
	    netlink_address_add(netlink, link, card->address.address, card->address.length) < 0 &&
	    errno != EEXIST)
		fatal("%s: add its address", name);
	if (card->gateway.s_addr && link_add_gateway(netlink, link, card->gateway) < 0 &&
	    errno != EEXIST)
		fatal("%s: add its gateway", name);
}

int cards_worker(int argc, char **argv)
{
	struct worker_context context;
	struct netlink netlink;

	(void)argc;
	(void)argv;
	worker_load_only(&context, NULL);
	if (netlink_open(&netlink, 0) < 0)
		fatal("netlink socket");
	const struct network_node *node = network_node(context.cluster, context.self);
	for (size_t i = 0; i < node->card_count; i++)
		configure(&netlink, &node->card[i], card_name(i), find_card(&netlink, node, i));
	return 0;
}
