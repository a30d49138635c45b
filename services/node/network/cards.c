/*
 * Worker `@cards`: renames the network cards to card0, card1 … and configures them.
 *
 * The operator reaches the node only after this. So it configures all that it can, and fails only
 * if the machine has none of the cards.
 */
#include <errno.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "services/node/network/feature.h"
#include "services/node/network/links.h"
#include "src/base/log.h"
#include "src/kernel/kernel_file.h"
#include "src/worker/worker.h"

static bool is_hardware(const struct netlink_link *link)
{
	char device[PATH_MAX];

	snprintf(device, sizeof(device), "/sys/class/net/%s/device", link->name);
	return access(device, F_OK) == 0;
}

/* Azure gives a card a twin with the same MAC address, which the kernel makes its slave. */
static bool is_free(const struct netlink_link *link)
{
	char master[PATH_MAX];

	snprintf(master, sizeof(master), "/sys/class/net/%s/master", link->name);
	return link->has_mac && strncmp(link->name, "card", 4) != 0 && access(master, F_OK) < 0;
}

static bool matches(const struct card_line *line, const struct netlink_link *link, bool by_mac)
{
	if (by_mac)
		return !line->any && memcmp(line->mac, link->mac, MAC_BYTES) == 0;
	return is_hardware(link);
}

static void name_card(struct netlink *netlink, const struct card_line *line, bool by_mac)
{
	const char *name = card_name(line->number);
	struct netlink_link link;
	bool found = false;

	if (netlink_link_find(netlink, name, &link) == 0)
		return;
	struct if_nameindex *all = if_nameindex();
	if (!all)
		fatal("list the network cards");
	for (const struct if_nameindex *one = all; !found && one->if_index; one++)
		found = netlink_link_get(netlink, (int)one->if_index, &link) == 0 &&
			is_free(&link) && matches(line, &link, by_mac);
	if_freenameindex(all);
	if (found && !by_mac && !line->any)
		log_warnx("%s: no card has its MAC address: using %s", name, link.name);
	if (found && link_rename(netlink, link.index, name) < 0)
		log_warn("rename %s to %s", link.name, name);
}

static bool has_line(const struct cards *cards, size_t number,
		     bool (*is)(const struct card_line *line))
{
	for (size_t i = 0; i < cards->line_count; i++)
		if (cards->line[i].number == number && is(&cards->line[i]))
			return true;
	return false;
}

static bool is_slaac(const struct card_line *line)
{
	return line->kind == CARD_SLAAC;
}

/* Its index; 0: the machine does not have it. */
static int set_up(struct netlink *netlink, const struct cards *cards, size_t number)
{
	const char *name = card_name(number);
	struct netlink_link link;

	if (netlink_link_find(netlink, name, &link) < 0) {
		log_warnx("%s: " CARD_MISSING, name);
		return 0;
	}
	/* ARP must not show the tunnel's addresses, or a service address as a request's source. */
	kernel_file_writef("1", "/proc/sys/net/ipv4/conf/%s/arp_ignore", name);
	kernel_file_writef("2", "/proc/sys/net/ipv4/conf/%s/arp_announce", name);
	kernel_file_writef(has_line(cards, number, is_slaac) ? "1" : "0",
			   "/proc/sys/net/ipv6/conf/%s/accept_ra", name);
	kernel_file_writef(has_line(cards, number, card_line_is_ipv6) ? "0" : "1",
			   "/proc/sys/net/ipv6/conf/%s/disable_ipv6", name);
	if (netlink_link_set_up(netlink, link.index, true) < 0)
		log_warn("set %s up", name);
	return link.index;
}

static int add_address(struct netlink *netlink, int link, const struct ip_prefix *prefix)
{
	struct ipv6_prefix six = {.length = prefix->length};
	struct in_addr four;

	memcpy(&four, prefix->bytes, sizeof(four));
	memcpy(&six.address, prefix->bytes, sizeof(six.address));
	return prefix->family == AF_INET ? netlink_address_add(netlink, link, four, prefix->length)
					 : netlink_address6_add(netlink, link, &six);
}

static void configure(struct netlink *netlink, const struct card_line *line, int link)
{
	const struct ip_prefix everywhere = {.family = line->prefix.family};
	const char *name = card_name(line->number);

	if (line->mtu && link_set_mtu(netlink, link, line->mtu) < 0)
		log_warn("%s: set the MTU %u", name, line->mtu);
	if (line->kind == CARD_ROUTE &&
	    link_add_route(netlink, link, &line->prefix, &line->gateway) < 0)
		log_warn("%s: add a route", name);
	if (line->kind != CARD_ADDRESS)
		return;
	if (add_address(netlink, link, &line->prefix) < 0 && errno != EEXIST)
		log_warn("%s: add an address", name);
	if (line->gateway.family &&
	    link_add_route(netlink, link, &everywhere, &line->gateway) < 0 && errno != EEXIST)
		log_warn("%s: add its gateway", name);
}

int cards_worker(int argc, char **argv)
{
	struct worker_context context;
	struct netlink netlink;
	int link[CARDS_MAX] = {0};
	bool has_one = false;

	(void)argc;
	(void)argv;
	worker_load_only(&context, NULL);
	if (netlink_open(&netlink, 0) < 0)
		fatal("netlink socket");
	const struct cards *cards = &network_node(context.cluster, context.self)->cards;
	for (size_t i = 0; i < cards->line_count; i++)
		name_card(&netlink, &cards->line[i], true);
	for (size_t i = 0; i < cards->line_count; i++)
		name_card(&netlink, &cards->line[i], false);
	for (size_t number = 0; number < cards->count; number++) {
		link[number] = set_up(&netlink, cards, number);
		has_one |= link[number] != 0;
	}
	for (size_t i = 0; i < cards->line_count; i++)
		if (link[cards->line[i].number])
			configure(&netlink, &cards->line[i], link[cards->line[i].number]);
	return cards->count && !has_one;
}
