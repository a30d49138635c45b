#include "services/web/certificates/reach.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/node/network/feature.h"
#include "src/base/bytes.h"
#include "src/base/crc32.h"
#include "src/base/subprocess.h"

#define CURL	     "/usr/bin/curl"
#define LOOKUP_TRIES 3 /* resolv.conf allows a second, and a name server may need more */
#define FETCHES_MAX  4
#define SERVERS_MAX  2	/* of a zone, that are asked */
#define MAPPED_BYTES 12 /* before the IPv4 address */

/* RFC 1035, 4.1 */
#define HEADER_BYTES   12
#define QUESTION_BYTES 4  /* behind the name */
#define RECORD_BYTES   10 /* between the name and the data */

/* Moves behind a name and `bytes` more. False: the response ends before. */
static bool skip(const uint8_t **at, const uint8_t *end, int bytes)
{
	const int name = dn_skipname(*at, end);

	if (name < 0 || name + bytes > end - *at)
		return false;
	*at += name + bytes;
	return true;
}

bool reach_parse(const uint8_t *response, size_t size, struct reach_addresses *found)
{
	if (size < HEADER_BYTES)
		return false;
	const uint8_t *at = response + HEADER_BYTES, *end = response + size;
	const unsigned code = response[3] & 0xf;
	for (unsigned questions = get16(response + 4); questions > 0; questions--)
		if (!skip(&at, end, QUESTION_BYTES))
			return false;
	for (unsigned answers = get16(response + 6); answers > 0; answers--) {
		if (!skip(&at, end, RECORD_BYTES))
			return false;
		const unsigned type = get16(at - RECORD_BYTES), length = get16(at - 2);
		const bool has_room = found->count < REACH_ADDRESSES_MAX;
		if (length > (size_t)(end - at))
			return false;
		if (has_room && type == ns_t_a && length == sizeof(struct in_addr))
			found->address[found->count++] = ipv4_mapped(at);
		else if (has_room && type == ns_t_aaaa && length == sizeof(struct in6_addr))
			memcpy(&found->address[found->count++], at, length);
		at += length;
	}
	return code == ns_r_noerror || code == ns_r_nxdomain;
}

static bool look_up(const char *name, int type, struct reach_addresses *found)
{
	uint8_t query[NS_PACKETSZ], response[8192];
	const int length =
		res_mkquery(ns_o_query, name, ns_c_in, type, NULL, 0, NULL, query, sizeof(query));

	for (int i = 0; length > 0 && i < LOOKUP_TRIES; i++) {
		const int size = res_send(query, length, response, sizeof(response));
		if (size > 0)
			return (size_t)size <= sizeof(response) &&
			       reach_parse(response, (size_t)size, found);
	}
	return false;
}

static bool is_within(const struct in6_addr *address, const struct in6_addr *network, unsigned bits)
{
	for (unsigned i = 0; i < bits; i++)
		if ((address->s6_addr[i / 8] ^ network->s6_addr[i / 8]) & 0x80 >> i % 8)
			return false;
	return true;
}

static bool is_within_ipv4(const struct in6_addr *address, const void *network, unsigned bits)
{
	const struct in6_addr ipv6 = ipv4_mapped(network);

	return is_within(address, &ipv6, MAPPED_BYTES * 8 + bits);
}

bool reach_is_public(const struct cluster *cluster, const struct in6_addr *address)
{
	/* RFC 6890, multicast, and Azure's metadata service. */
	static const struct {
		uint8_t network[4], bits;
	} closed[] = {{{0}, 8},
		      {{10}, 8},
		      {{100, 64}, 10},
		      {{127}, 8},
		      {{169, 254}, 16},
		      {{172, 16}, 12},
		      {{192}, 24},
		      {{192, 168}, 16},
		      {{198, 18}, 15},
		      {{224}, 3},
		      {{168, 63, 129, 16}, 32}};
	/* Teredo and 6to4 contain an IPv4 address. */
	static const struct in6_addr global = {.s6_addr = {0x20}}, teredo = {.s6_addr = {0x20, 1}},
				     six_to_four = {.s6_addr = {0x20, 2}};

	if (!IN6_IS_ADDR_V4MAPPED(address))
		return is_within(address, &global, 3) && !is_within(address, &teredo, 32) &&
		       !is_within(address, &six_to_four, 16);
	for (size_t i = 0; i < sizeof(closed) / sizeof(*closed); i++)
		if (is_within_ipv4(address, closed[i].network, closed[i].bits))
			return false;
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (is_within_ipv4(address, &node->address.address, node->address.length) ||
		    is_within_ipv4(address, &node->endpoint, 32))
			return false;
	}
	return true;
}

static bool is_on_card(const struct cards *cards, const struct in6_addr *address)
{
	for (size_t i = 0; i < cards->line_count; i++) {
		const struct card_line *line = &cards->line[i];
		if (line->kind == CARD_ADDRESS &&
		    (card_line_is_ipv6(line)
			     ? memcmp(line->prefix.bytes, address, sizeof(*address)) == 0
			     : is_within_ipv4(address, line->prefix.bytes, 32)))
			return true;
	}
	return false;
}

/* False: a web node has only an address that a router has given it. */
static bool knows_web_ipv6(const struct cluster *cluster)
{
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cards *cards = &network_node(cluster, &cluster->node[i])->cards;
		bool written = false;
		for (size_t n = 0; n < cards->line_count; n++)
			written |= cards->line[n].kind == CARD_ADDRESS &&
				   card_line_is_ipv6(&cards->line[n]);
		if (strcmp(cluster->node[i].role, "web") == 0 && cards_have_ipv6(cards) && !written)
			return false;
	}
	return true;
}

static bool is_web_address(const struct cluster *cluster, const struct in6_addr *address)
{
	for (size_t i = 0; i < cluster->address_count; i++) {
		const struct cluster_address *own = &cluster->address[i];
		if (strcmp(own->role, "web") == 0 &&
		    (is_within_ipv4(address, &own->address.address, 32) ||
		     (own->address6.length && is_within(address, &own->address6.address, 128))))
			return true;
	}
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (strcmp(node->role, "web") == 0 &&
		    (is_within_ipv4(address, &node->address.address, 32) ||
		     is_on_card(&network_node(cluster, node)->cards, address) ||
		     (node->endpoint.s_addr && is_within_ipv4(address, &node->endpoint, 32))))
			return true;
	}
	return false;
}

/* `address`: as in a URL. Returns whether it has responded. */
static bool fetch(const char *token, const char *name, const char *address, struct reach *reach)
{
	char url[512], secure[64], others[64], output[32768] = "";
	const char *const argument[] = {
		CURL, "--disable", "--silent", "--globoff", "--fail", "--max-time", "5",
		"--max-filesize", "16384", "--write-out", "\n%{http_code}",
		/* The authority also follows redirects, and takes any certificate there. */
		"--location", "--max-redirs", "3", "--proto-redir", "=http,https", "--insecure",
		"--connect-to", secure, "--connect-to", others, url, NULL};
	const struct subprocess curl = {.argv = (char *const *)(uintptr_t)argument,
					.environment = (char *const[]){NULL}, /* no proxy */
					.flags = SUBPROCESS_TIED};

	snprintf(url, sizeof(url), "http://%s/.well-known/acme-challenge/" REACH_FILE, name);
	snprintf(secure, sizeof(secure), ":443:%s:443", address);
	snprintf(others, sizeof(others), "::%s:80", address);
	subprocess_capture(&curl, output, sizeof(output));
	/* Only a status below 400 has a body. */
	const long status = output[0] == '\n' && strlen(output) == 4 ? strtol(output, NULL, 10)
			    : output[0]				     ? 200
								     : 0;
	if (strncmp(output, token, strlen(token)) == 0) {
		reach->leads = LEADS_HERE;
		snprintf(reach->reason, sizeof(reach->reason), "through %s", address);
	} else if (status == 0) {
		snprintf(reach->reason, sizeof(reach->reason), "%s does not respond", address);
	} else if (status == 401 || status == 403 || status == 429 || status >= 500) {
		/* A CDN may keep us out, and let the authority in. */
		snprintf(reach->reason, sizeof(reach->reason), "%s responds with %ld", address,
			 status);
	} else {
		reach->leads = LEADS_ELSEWHERE;
		snprintf(reach->reason, sizeof(reach->reason), "%s is another server", address);
	}
	return status != 0;
}

#define ADDRESS_TEXT_BYTES (INET6_ADDRSTRLEN + 2)

/* Of one name. */
struct survey {
	const struct cluster *cluster;
	const char *token, *name;
	int fetches;
	bool direct;			    /* it has a web node's IPv4 address */
	char unchecked[ADDRESS_TEXT_BYTES]; /* the IPv6 address of rule 6; "": none */
};

static struct reach check_address(struct survey *survey, const struct in6_addr *address)
{
	const bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(address);
	char ipv6[INET6_ADDRSTRLEN], text[ADDRESS_TEXT_BYTES];
	struct reach reach = {.leads = LEADS_UNKNOWN};

	if (is_ipv4)
		inet_ntop(AF_INET, address->s6_addr + MAPPED_BYTES, text, sizeof(text));
	else
		snprintf(text, sizeof(text), "[%s]",
			 inet_ntop(AF_INET6, address, ipv6, sizeof(ipv6)));
	if (is_web_address(survey->cluster, address)) {
		survey->direct |= is_ipv4;
		reach.leads = LEADS_HERE;
		snprintf(reach.reason, sizeof(reach.reason), "%s", text);
	} else if (!reach_is_public(survey->cluster, address)) {
		snprintf(reach.reason, sizeof(reach.reason), "%s is not a public web address",
			 text);
	} else if ((survey->fetches++ >= FETCHES_MAX ||
		    !fetch(survey->token, survey->name, text, &reach)) &&
		   !is_ipv4) {
		memcpy(survey->unchecked, text, sizeof(text));
	}
	return reach;
}

/* Rule 6. */
static void judge_unchecked(const struct survey *survey, struct reach *reach)
{
	const size_t used = strlen(reach->reason);

	if (survey->direct && knows_web_ipv6(survey->cluster)) {
		reach->leads = LEADS_ELSEWHERE;
		snprintf(reach->reason, sizeof(reach->reason), "its AAAA record %s is no web node",
			 survey->unchecked);
	} else {
		snprintf(reach->reason + used, sizeof(reach->reason) - used, "; %s is not checked",
			 survey->unchecked);
	}
}

/* The names in the NS records of that zone. Returns their number. */
static size_t find_servers(const char *zone, char server[SERVERS_MAX][NS_MAXDNAME])
{
	uint8_t query[NS_PACKETSZ], response[8192];
	const int length = res_mkquery(ns_o_query, zone, ns_c_in, ns_t_ns, NULL, 0, NULL, query,
				       sizeof(query));
	const int size = length > 0 ? res_send(query, length, response, sizeof(response)) : -1;
	size_t count = 0;

	if (size < HEADER_BYTES || (size_t)size > sizeof(response))
		return 0;
	const uint8_t *at = response + HEADER_BYTES, *end = response + size;
	if (!skip(&at, end, QUESTION_BYTES))
		return 0;
	for (unsigned answers = get16(response + 6);
	     answers > 0 && count < SERVERS_MAX && skip(&at, end, RECORD_BYTES) &&
	     get16(at - 2) <= (size_t)(end - at);
	     answers--, at += get16(at - 2))
		if (get16(at - RECORD_BYTES) == ns_t_ns)
			count += dn_expand(response, end, at, server[count], NS_MAXDNAME) > 0;
	return count;
}

static bool ask_server(const struct in6_addr *server, const char *name, int type,
		       struct reach_addresses *found)
{
	uint8_t query[NS_PACKETSZ], response[NS_PACKETSZ];
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(NS_DEFAULTPORT)};
	const struct timeval patience = {.tv_sec = 1};
	const int length =
		res_mkquery(ns_o_query, name, ns_c_in, type, NULL, 0, NULL, query, sizeof(query));
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	ssize_t size = -1;

	if (fd < 0)
		return false;
	memcpy(&to.sin_addr, server->s6_addr + MAPPED_BYTES, sizeof(to.sin_addr));
	if (length > 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) == 0 &&
	    connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
	    send(fd, query, (size_t)length, 0) == length)
		size = recv(fd, response, sizeof(response), 0);
	close(fd);
	return size >= HEADER_BYTES && get16(response) == get16(query) &&
	       reach_parse(response, (size_t)size, found);
}

/* A resolver keeps the old record for hours, while other clients have the new one already. */
static bool look_up_uncached(const struct cluster *cluster, const char *name,
			     struct reach_addresses *found)
{
	char server[SERVERS_MAX][NS_MAXDNAME];
	size_t count = 0;

	for (const char *zone = name; count == 0 && strchr(zone, '.'); zone = strchr(zone, '.') + 1)
		count = find_servers(zone, server);
	for (size_t i = 0; i < count; i++) {
		struct reach_addresses own = {0};
		if (look_up(server[i], ns_t_a, &own) && own.count > 0 &&
		    IN6_IS_ADDR_V4MAPPED(own.address) && reach_is_public(cluster, own.address) &&
		    ask_server(own.address, name, ns_t_a, found) &&
		    ask_server(own.address, name, ns_t_aaaa, found))
			return found->count > 0; /* none: an alias into another zone, perhaps */
		found->count = 0;
	}
	return false;
}

struct reach reach_check(const struct cluster *cluster, const char *token, const char *name,
			 const struct reach *known, bool uncached)
{
	struct reach result = {.leads = LEADS_ELSEWHERE, .reason = "it has no address"};
	struct reach_addresses found = {0};
	struct survey survey = {.cluster = cluster, .token = token, .name = name};
	uint32_t digest = 0;
	bool any_here = false;

	if (!(uncached && look_up_uncached(cluster, name, &found)) &&
	    (!look_up(name, ns_t_a, &found) || !look_up(name, ns_t_aaaa, &found)))
		return (struct reach){.leads = LEADS_UNKNOWN, .reason = "its DNS lookup fails"};
	/* Name servers vary the order. */
	for (size_t i = 0; i < found.count; i++)
		digest += crc32(0, found.address[i].s6_addr, sizeof(found.address[i]));
	digest = digest ? digest : REACH_NO_ADDRESS;
	if (known && known->addresses == digest)
		return *known;
	for (size_t i = 0; i < found.count && (i == 0 || result.leads != LEADS_ELSEWHERE); i++) {
		const struct reach one = check_address(&survey, &found.address[i]);
		any_here |= one.leads == LEADS_HERE;
		if (i == 0 || one.leads > result.leads)
			result = one;
	}
	if (result.leads == LEADS_HERE && survey.unchecked[0])
		judge_unchecked(&survey, &result);
	result.addresses = digest;
	result.any_here = any_here;
	return result;
}
