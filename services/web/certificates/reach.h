/*
 * Whether a host name leads to this cluster, as an authority would find.
 *
 * 1. The name servers are asked. /etc/hosts is not: it leads every site's name here.
 * 2. An address of a web node leads here, without a request.
 * 3. Another public address may be a balancer's or a CDN's. It is asked for a file that only this
 *    cluster has. Redirects are followed, but every connection goes to port 80 or 443 of that address.
 * 4. No other address gets a packet: the site's owner chooses what the name servers say.
 * 5. One address that leads elsewhere decides. Otherwise one that leads here does.
 * 6. A data node may have no IPv6, which an authority tries first. So a public IPv6 address that
 *    gives no response leads elsewhere if the name has a web node's own IPv4 address: no CDN is in
 *    front of the site then. Otherwise the reason names it as unchecked.
 */
#ifndef SUPERVISOR_SERVICES_CERTIFICATES_REACH_H
#define SUPERVISOR_SERVICES_CERTIFICATES_REACH_H

#include <netinet/in.h>
#include <stdint.h>

#include "src/config/cluster.h"

#define REACH_ADDRESSES_MAX 32
#define REACH_NO_ADDRESS    1		       /* as `addresses` */
#define REACH_FILE	    "supervisor-check" /* of rule 3, among the challenges */

/* Stored. A later one overrides an earlier one (5). */
enum leads { LEADS_UNKNOWN, LEADS_HERE, LEADS_ELSEWHERE, LEADS_COUNT };

struct reach {
	enum leads leads;
	uint32_t addresses; /* a digest of them; 0: the name servers did not respond */
	bool any_here;	    /* one address leads here, whatever the others do */
	char reason[96];
};

/*
 * Takes up to half a minute. `token` is the content of REACH_FILE. `known` may be NULL. If the name still has those addresses, that is
 * the result, and no server is asked. `uncached`: the zone's own name server is asked, if it can be.
 */
struct reach reach_check(const struct cluster *cluster, const char *token, const char *name,
			 const struct reach *known, bool uncached);

/* The rest is pure. IPv4 addresses are mapped: ::ffff:192.0.2.1. */
struct reach_addresses {
	struct in6_addr address[REACH_ADDRESSES_MAX];
	size_t count;
};

/* Adds those of a DNS response. False: it is damaged, or reports an error other than NXDOMAIN. */
bool reach_parse(const uint8_t *response, size_t size, struct reach_addresses *found);
bool reach_is_public(const struct cluster *cluster, const struct in6_addr *address);

#endif
