/* What the readers of the files let pass, and what fails or surprises only on the running machines.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/compile/check.h"
#include "src/compile/load.h"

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

/* closed = "/a /b" is one path, and guards neither. */
static void doubt_guards(struct doubts *doubts, const char *what, const struct words *patterns)
{
	for (size_t i = 0; i < patterns->count; i++)
		if (strstr(patterns->word[i], " /") || strstr(patterns->word[i], " *"))
			config_report_add(
				doubts->warnings, what, 0,
				"\"%s\" is one path. Leave out the quotes if it is a list",
				patterns->word[i]);
}

static void doubt_shares(struct doubts *doubts)
{
	const struct cluster *cluster = doubts->cluster;
	char what[2 * NAME_BYTES + 40];

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		snprintf(what, sizeof(what), "share %s: nfs = nearest", share->name);
		if (share->nearest)
			config_report_add(
				doubts->warnings, what, 0,
				"nodes reach it through different servers. flock and fcntl "
				"then exclude each other only among nodes of the same server, "
				"not across all PHP nodes");
		snprintf(what, sizeof(what), "share %s", share->name);
		doubt_guards(doubts, what, &share->closed);
		doubt_guards(doubts, what, &share->no_php);
		if (share->name[strlen(share->name) - 1] == '.')
			config_report_add(doubts->warnings, what, 0,
					  "the final dot is part of its directory and its SSH "
					  "user. Leave it out if the site is new");
		size_t j = 0;
		while (j < i && cluster->share[j].user != share->user)
			j++;
		snprintf(what, sizeof(what), "shares %s and %s have the same user",
			 cluster->share[j].name, share->name);
		if (j < i)
			config_report_add(
				doubts->warnings, what, 0,
				"only the PHP nodes keep the pages of one from the files of "
				"the other, the file server does not");
	}
}

static void doubt_acme(struct doubts *doubts)
{
	const struct cluster *cluster = doubts->cluster;
	const char *host = cluster->acme[0] ? cluster->acme + strlen("https://") : "127.0.0.1";

	if (cluster->nameservers.count == 0 && host[0] != '[' &&
	    host[strspn(host, "0123456789.:/")])
		config_report_add(doubts->warnings, "acme", 0,
				  "the data nodes ask for certificates there, and know no names "
				  "without a nameserver");
}

void check_cluster(const struct cluster *cluster, const char *directory,
		   struct config_report *report, struct config_report *warnings)
{
	struct doubts doubts = {cluster, directory, report, warnings, {0}};

	doubt_limits(&doubts);
	doubt_addresses(&doubts);
	doubt_shares(&doubts);
	doubt_acme(&doubts);
	arena_free(&doubts.arena);
}

static bool ends_with(const char *text, const char *suffix)
{
	size_t length = strlen(text), wanted = strlen(suffix);
	return length > wanted && strcmp(text + length - wanted, suffix) == 0;
}

/* Where a file of that name is looked for; NULL: it is nobody's business. */
static const char *home(const char *name)
{
	return ends_with(name, ".service")   ? "services/ or services/ANY/"
	       : ends_with(name, ".profile") ? "profiles/"
	       : strcmp(name, "cluster.conf") == 0 || strcmp(name, "node.conf") == 0
		       ? "the directory itself"
		       : NULL;
}

static bool at_home(const char *name, const char *folder, int depth)
{
	if (ends_with(name, ".service"))
		return strncmp(folder, "services", 8) == 0 && depth <= 2;
	if (ends_with(name, ".profile"))
		return strcmp(folder, "profiles") == 0 && depth == 1;
	return depth == 0;
}

/* `folder`: below the directory, "" at first. Returns how many files have a place here. */
static size_t look_into(struct arena *arena, struct config_report *report, const char *directory,
			const char *folder, int depth)
{
	const char *path = arena_printf(arena, "%s%s%s", directory, *folder ? "/" : "", folder);
	struct dirent **entry;
	int count = path && depth <= 4 ? scandir(path, &entry, NULL, alphasort) : 0;
	size_t known = 0;

	for (int i = 0; i < count; i++) {
		const char *name = entry[i]->d_name, *where = home(name);
		if (name[0] == '.')
			;
		else if (where && at_home(name, folder, depth))
			known++;
		else if (where)
			config_report_add(report, path, 0,
					  "found %s, where nobody looks for it, expected it in %s",
					  name, where);
		else if (entry[i]->d_type == DT_DIR)
			known += look_into(
				arena, report, directory,
				arena_printf(arena, "%s%s%s", folder, *folder ? "/" : "", name),
				depth + 1);
		free(entry[i]);
	}
	if (count > 0)
		free(entry);
	return known;
}

void check_places(const char *directory, bool given, struct config_report *report)
{
	struct arena arena = {0};
	size_t before = report->seen;

	if (look_into(&arena, report, directory, "", 0) == 0 && given && report->seen == before)
		config_report_add(report, directory, 0,
				  "found no cluster.conf, no services/*.service and no "
				  "profiles/*.profile, expected one of them");
	arena_free(&arena);
}
