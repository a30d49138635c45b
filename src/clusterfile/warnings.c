/* What the readers of the files let pass, and what fails or surprises only on the running machines.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "src/clusterfile/warnings.h"

#include "src/site/site.h"

/* mkfs.ocfs2 writes the cluster's name into a field of so many bytes. */
#define OCFS2_CLUSTER_NAME_MAX 16

struct doubts {
	const struct cluster *cluster;
	const char *directory;
	struct config_report *report, *warnings;
	struct arena arena;
};

static void cluster_wrong(struct doubts *doubts, const char *key, const char *text)
{
	const char *file = arena_printf(&doubts->arena, "%s/cluster.conf", doubts->directory);
	config_report_add(doubts->report, file ? file : "cluster.conf", 0, "%s: %s", key, text);
}

static void doubt_limits(struct doubts *doubts)
{
	const struct cluster *cluster = doubts->cluster;
	char text[160];

	if (cluster->voter_count > CLUSTER_VOTERS_MAX) {
		snprintf(text, sizeof(text), "found %zu nodes, expected at most %d",
			 cluster->voter_count, CLUSTER_VOTERS_MAX);
		cluster_wrong(doubts, "voters", text);
	}
	if (strlen(cluster->name) > OCFS2_CLUSTER_NAME_MAX) {
		snprintf(text, sizeof(text),
			 "found \"%s\", expected at most %d letters: the filesystem's cluster name "
			 "has no "
			 "room for more",
			 cluster->name, OCFS2_CLUSTER_NAME_MAX);
		cluster_wrong(doubts, "cluster", text);
	}
}

/* A network's own address and its broadcast address are no host's; networks of one or two addresses
 * have neither (RFC 3021). */
static void doubt_address(struct doubts *doubts, const char *kind, const char *name,
			  const struct ipv4_prefix *prefix)
{
	const uint32_t host = prefix->length < 32 ? ~0U >> prefix->length : 0;
	const uint32_t part = ntohl(prefix->address.s_addr) & host;
	char text[160], address[INET_ADDRSTRLEN] = "";

	if (prefix->length > 30 || (part != 0 && part != host))
		return;
	inet_ntop(AF_INET, &prefix->address, address, sizeof(address));
	snprintf(text, sizeof(text),
		 "found %s/%u of %s %s, expected an address of a host: it is the network's %s",
		 address, prefix->length, kind, name, part == 0 ? "own" : "broadcast address");
	cluster_wrong(doubts, "address", text);
}

static void doubt_addresses(struct doubts *doubts)
{
	const struct cluster *cluster = doubts->cluster;

	for (size_t i = 0; i < cluster->node_count; i++)
		doubt_address(doubts, "node", cluster->node[i].name, &cluster->node[i].address);
	for (size_t i = 0; i < cluster->address_count; i++)
		doubt_address(doubts, "address", cluster->address[i].name,
			      &cluster->address[i].address);
}

static void doubt_shares(struct doubts *doubts)
{
	const struct cluster *cluster = doubts->cluster;
	char what[2 * NAME_BYTES + 40];

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		snprintf(what, sizeof(what), "site %s: nfs = nearest", share->name);
		if (share->nearest)
			config_report_add(
				doubts->warnings, what, 0,
				"nodes reach it through different servers. flock and fcntl "
				"then exclude each other only among nodes of the same server, "
				"not across all PHP nodes");
		snprintf(what, sizeof(what), "site %s", share->name);
		if (share->name[strlen(share->name) - 1] == '.')
			config_report_add(doubts->warnings, what, 0,
					  "the final dot is part of its directory and its SSH "
					  "user. Leave it out if the site is new");
		size_t j = 0;
		while (j < i && cluster->share[j].user != share->user)
			j++;
		snprintf(what, sizeof(what), "sites %s and %s have the same user",
			 cluster->share[j].name, share->name);
		if (j < i)
			config_report_add(
				doubts->warnings, what, 0,
				"only the PHP nodes keep the pages of one from the files of "
				"the other, the file server does not");
	}
}

void check_cluster(const struct cluster *cluster, const char *directory,
		   struct config_report *report, struct config_report *warnings)
{
	struct doubts doubts = {cluster, directory, report, warnings, {0}};

	doubt_limits(&doubts);
	doubt_addresses(&doubts);
	doubt_shares(&doubts);
	for (const struct feature *const *feature = features; *feature; feature++)
		if ((*feature)->warn)
			(*feature)->warn(cluster, warnings);
	arena_free(&doubts.arena);
}
