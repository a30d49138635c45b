#include "src/clusterfile/parse.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "src/clusterfile/site_keys.h"
#include "src/config/timers.h"
#include "src/syntax/lines.h"
#include "src/syntax/values.h"
#include "src/clusterfile/site_files.h"

/* docs/reference/cluster-file.md says why these. */
#define ADDRESS_HOLD_MS 3000
#define LEASE_MS	1000
#define NFS_LEASE_MS	35000
#define NFS_GRACE_MS	15000

/* The entry that the present section describes. */
static struct cluster_node *node(struct parser *parser)
{
	return &parser->cluster->node[parser->cluster->node_count - 1];
}

static bool set_voters(struct parser *parser, const struct place *place, const char *value)
{
	return words_split(parser->arena, place, value, &parser->voters);
}

static bool set_operators(struct parser *parser, const struct place *place, const char *value)
{
	return strcmp(value, "none") == 0 ||
	       words_split(parser->arena, place, value, &parser->operators);
}

static bool set_node_key(struct parser *parser, const struct place *place, const char *value)
{
	struct cluster_node *entry = node(parser);
	struct words words;

	if (strcmp(value, "none") == 0)
		return true;
	if (!words_split(parser->arena, place, value, &words))
		return false;
	if (words.count > KEYS_MAX)
		return place_wrong(place, "found %zu keys, expected one, or an old and a new one",
				   words.count);
	for (size_t i = 0; i < words.count; i++) {
		if (!value_key(place, words.word[i], entry->key[entry->key_count]))
			return false;
		if (entry->key_count > 0 &&
		    memcmp(entry->key[0], entry->key[entry->key_count], KEY_BYTES) == 0)
			return place_wrong(place, "found the same key twice");
		entry->key_count++;
	}
	return true;
}

/* Words KEY=VALUE for the siblings to read. */
static bool set_node_tags(struct parser *parser, const struct place *place, const char *value)
{
	char *tags = node(parser)->tags, name[NAME_BYTES], checked[NAME_BYTES];
	struct words words;
	size_t used = 0;

	if (!words_split(parser->arena, place, value, &words))
		return false;
	for (size_t i = 0; i < words.count; i++) {
		const char *word = words.word[i];
		size_t length = strlen(word), name_length = strcspn(word, "=");
		if (name_length == length || name_length >= sizeof(name))
			return place_expected(place, word, "KEY=VALUE");
		snprintf(name, sizeof(name), "%.*s", (int)name_length, word);
		if (!value_name(place, name, checked))
			return false;
		if (strcmp(name, "drain") == 0)
			return place_expected(place, word,
					      "another name: a node says itself whether it drains");
		for (size_t at = 0; at < length; at++)
			if (word[at] <= ' ' || word[at] > '~')
				return place_expected(place, word, "printable ASCII, no blanks");
		if (used + (used > 0) + length >= TAGS_BYTES)
			return place_wrong(place, "found more than %d bytes", TAGS_BYTES - 1);
		used += (size_t)snprintf(tags + used, TAGS_BYTES - used, "%s%s", used ? " " : "",
					 word);
	}
	return true;
}

static bool set_address_prefer(struct parser *parser, const struct place *place, const char *value)
{
	parser->prefer[parser->cluster->address_count - 1] = (struct reference){place->line, value};
	return true;
}

#define AT(member)	   offsetof(struct cluster, member)
#define AT_NODE(member)	   offsetof(struct cluster_node, member)
#define AT_ADDRESS(member) offsetof(struct cluster_address, member)

const struct key own_top_keys[] = {
	{"cluster", "required", "name of the cluster, at most 16 characters", REQUIRED, KIND_NAME,
	 .at = AT(name)},
	{"voters", "required", "nodes that vote, an odd number; a majority of them must be alive",
	 REQUIRED | COMMAS, .set = set_voters, .parts = PART(CLUSTER_NODES)},
	{"operators", "the data nodes",
	 "nodes that may apply settings, drain other nodes and move their addresses, or `none`",
	 COMMAS, .set = set_operators, .parts = PART(CLUSTER_NODES)},
	{"lease", "`1s`",
	 "duration of a lease, 500ms to 30s; most failover times are derived from it", 0, KIND_TIME,
	 .at = AT(timers.lease), .least = TIMERS_LEASE_MIN_MS, .most = TIMERS_LEASE_MAX_MS,
	 .step = 100, .parts = PART(CLUSTER_TIMES)},
	{"strict-reads", "`no`",
	 "`yes`: a data node continues alone only after the lost data node can no longer serve "
	 "reads",
	 0, KIND_BOOL, .at = AT(strict_reads), .parts = PART(CLUSTER_TIMES)},
	{"gossip-port", "`7946`", "UDP port for gossip, and TCP port for distributing settings", 0,
	 KIND_PORT, .at = AT(gossip_port), .least = 1, .most = 65535},
	{"gateway", "none", "IPv4 address of the default router of all nodes", 0, KIND_IPV4,
	 .at = AT(gateway), .parts = PART(CLUSTER_NODES)},
	{"idle-stop", "`never`", "time without a request after which a site sleeps, 1s to 24h", 0,
	 KIND_TIME, .at = AT(idle_stop_ms), .least = 1000, .most = 86400000, .none = "never",
	 .parts = PART(CLUSTER_SHARES)},
	{"ports", "`by-name`",
	 "default ports of the sites: `by-name` (20000 to 29999, may clash) or `by-user` (10000 to "
	 "19999)",
	 0, KIND_EITHER, .at = AT(ports_by_user), .words = "by-name by-user",
	 .parts = PART(CLUSTER_SHARES)},
	/* In tenths of a second, as drbdsetup(8) takes it. */
	{"drbd-timeout", "same as `lease`",
	 "time a data node has to acknowledge a replicated write, 500ms to 60s", 0, KIND_TIME,
	 .at = AT(timers.drbd_timeout), .least = 500, .most = 60000, .step = 100,
	 .parts = PART(CLUSTER_TIMES)},
	/* The kernel's own limits: fs/nfsd/nfsctl.c. */
	{"nfs-lease", "`35s`", "time after which a silent NFS client loses its locks, 10s to 1h", 0,
	 KIND_TIME, .at = AT(timers.nfs_lease), .least = 10000, .most = 3600000, .step = 1000,
	 .parts = PART(CLUSTER_TIMES)},
	{"nfs-grace", "`15s`",
	 "time for NFS clients to reclaim their locks after a file server starts, 10s to 1h", 0,
	 KIND_TIME, .at = AT(timers.nfs_grace), .least = 10000, .most = 3600000, .step = 1000,
	 .parts = PART(CLUSTER_TIMES)},
	{0},
};

const struct key own_node_keys[] = {
	{"role", "required",
	 "`data`, `php`, `web`, `witness`, `host` or a role of your own; selects the profile of "
	 "that name",
	 REQUIRED, KIND_NAME, .at = AT_NODE(role)},
	{"address", "required", "IPv4 address of the node, with its prefix length", REQUIRED,
	 KIND_NETWORK, .at = AT_NODE(address)},
	{"key", "required",
	 "public key from `supervisor keygen`; two keys during a key change; `none` locks the node "
	 "out",
	 REQUIRED, .set = set_node_key},
	{"disk", "none",
	 "replicated disk, as `serial:NAME`, `partition:NAME` or `/dev/PATH`; required on data "
	 "nodes, refused on "
	 "others",
	 0, KIND_DISK, .at = AT_NODE(disk)},
	{"cache", "none",
	 "disk for the NFS client cache of a php node, as `serial:NAME`, `partition:NAME` or "
	 "`/dev/PATH`",
	 0, KIND_DISK, .at = AT_NODE(cache)},
	{"tags", "none",
	 "NAME=VALUE labels that `supervisor members` shows, at most 117 bytes in total",
	 .set = set_node_tags},
	{0},
};

const struct key own_address_keys[] = {
	{"role", "required", "role of the nodes that may hold the address", REQUIRED, KIND_NAME,
	 .at = AT_ADDRESS(role)},
	{"address", "required", "IPv4 address that moves between the nodes, with its prefix length",
	 REQUIRED, KIND_NETWORK, .at = AT_ADDRESS(address)},
	{"prefer", "required", "node that holds the address if it can", REQUIRED,
	 .set = set_address_prefer},
	{"address6", "none",
	 "IPv6 address that moves with the IPv4 address, with its prefix length; not for role "
	 "`data`",
	 0, KIND_NETWORK6, .at = AT_ADDRESS(address6)},
	{"failback", "`no`",
	 "time the preferred node must be healthy before the address moves back: three leases to "
	 "1h, or `no`",
	 0, KIND_TIME, .at = AT_ADDRESS(failback_ms), .least = 1000, .most = 3600000, .none = "no"},
	{"hold", "`3s`",
	 "time a failed service of the address has to recover before another node takes over, "
	 "500ms to 10m",
	 0, KIND_TIME, .at = AT_ADDRESS(hold_ms), .least = 500, .most = 600000},
	{0},
};

/* What a new entry has that says nothing. */
static void set_defaults(struct parser *parser)
{
	struct cluster *cluster = parser->cluster;

	if (parser->section == SECTION_NODE) {
		node(parser)->id = (uint16_t)cluster->node_count;
	} else if (parser->section == SECTION_ADDRESS) {
		struct cluster_address *entry = &cluster->address[cluster->address_count - 1];
		entry->id = (uint16_t)cluster->address_count;
		entry->hold_ms = ADDRESS_HOLD_MS;
	} else {
		struct cluster_share *entry = &cluster->share[cluster->share_count - 1];
		entry->id = (uint16_t)cluster->share_count;
		entry->host = parser->site_host;
		share_defaults(cluster, entry);
	}
}

/* Of a key at the top of the file; 0: it is not there. */
static int top_line(const struct parser *parser, const char *key)
{
	return key_line(section_keys(SECTION_TOP), parser->key_line[SECTION_TOP], key);
}

/* `flag`: where struct cluster_node says that a node is one of those. */
static void mark_nodes(struct parser *parser, const struct place *place, const struct words *names,
		       size_t flag)
{
	for (size_t i = 0; i < names->count; i++) {
		const char *name = names->word[i];
		const struct cluster_node *found = cluster_find_node(parser->cluster, name);
		bool *marked = found ? (bool *)((char *)(uintptr_t)found + flag) : NULL;
		if (!found)
			place_expected(place, name, "the name of a node");
		else if (*marked)
			place_wrong(place, "found \"%s\" a second time, expected once", name);
		else
			*marked = true;
	}
}

static void resolve_voters(struct parser *parser)
{
	const struct place place = {parser->report, parser->file, top_line(parser, "voters"),
				    "voters"};

	mark_nodes(parser, &place, &parser->voters, AT_NODE(voter));
	parser->cluster->voter_count = parser->voters.count;
	if (place.line > 0 && parser->voters.count % 2 == 0)
		place_wrong(&place,
			    "found %zu nodes, expected an odd number: an even one survives no more "
			    "losses",
			    parser->voters.count);
}

/* Nobody but the data nodes, unless the file says so: the others are open to the world. */
static void resolve_operators(struct parser *parser)
{
	struct cluster *cluster = parser->cluster;
	const struct place place = {parser->report, parser->file, top_line(parser, "operators"),
				    "operators"};

	for (size_t i = 0; place.line == 0 && i < cluster->node_count; i++)
		cluster->node[i].operates = strcmp(cluster->node[i].role, "data") == 0;
	mark_nodes(parser, &place, &parser->operators, AT_NODE(operates));
}

static void resolve_addresses(struct parser *parser)
{
	struct cluster *cluster = parser->cluster;
	for (size_t i = 0; i < cluster->address_count; i++) {
		struct cluster_address *entry = &cluster->address[i];
		struct place place = {parser->report, parser->file, parser->prefer[i].line,
				      "prefer"};
		if (place.line == 0)
			continue;
		entry->prefer = cluster_find_node(cluster, parser->prefer[i].text);
		if (!entry->prefer)
			place_expected(&place, parser->prefer[i].text, "the name of a node");
		else if (entry->role[0] && entry->prefer->role[0] &&
			 strcmp(entry->prefer->role, entry->role) != 0)
			place_wrong(&place, "found node \"%s\" of role %s, expected one of role %s",
				    entry->prefer->name, entry->prefer->role, entry->role);
	}
}

struct cluster_address *cluster_data_address(struct parser *parser, const struct reference *wanted,
					     const char *key)
{
	const struct place place = {parser->report, parser->file, wanted->line, key};

	if (wanted->line == 0)
		return NULL;
	struct cluster_address *entry =
		(struct cluster_address *)cluster_find_address(parser->cluster, wanted->text);
	if (!entry)
		place_expected(&place, wanted->text, "the name of a service address");
	else if (entry->role[0] && strcmp(entry->role, "data") != 0)
		place_wrong(&place, "found address \"%s\" of role %s, expected one of role data",
			    entry->name, entry->role);
	else
		return entry;
	return NULL;
}

/* Every IPv4 address belongs to one node or service address. */
static void check_addresses(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	size_t count = cluster->node_count + cluster->address_count;
	for (size_t i = 0; i < count; i++) {
		for (size_t j = 0; j <= i; j++) {
			bool i_node = i < cluster->node_count, j_node = j < cluster->node_count;
			size_t i_at = i_node ? i : i - cluster->node_count,
			       j_at = j_node ? j : j - cluster->node_count;
			uint32_t mine = i_node ? cluster->node[i_at].address.address.s_addr
					       : cluster->address[i_at].address.address.s_addr;
			uint32_t other = j_node ? cluster->node[j_at].address.address.s_addr
						: cluster->address[j_at].address.address.s_addr;
			if (i == j || mine == 0 || mine != other)
				continue;
			config_report_add(
				parser->report, parser->file,
				i_node ? parser->entry_line[SECTION_NODE][i_at]
				       : parser->entry_line[SECTION_ADDRESS][i_at],
				"address: found the same as of %s %s, expected addresses to differ",
				j_node ? "node" : "address",
				j_node ? cluster->node[j_at].name : cluster->address[j_at].name);
			break;
		}
	}
}

static void check_addresses6(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;

	for (size_t i = 0; i < cluster->address_count; i++) {
		const struct cluster_address *entry = &cluster->address[i];
		if (entry->address6.length == 0)
			continue;
		if (strcmp(entry->role, "data") == 0)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_ADDRESS][i],
					  "address6: found one of role data, expected none: the "
					  "file service speaks IPv4 only");
		for (size_t j = 0; j < i; j++)
			if (memcmp(&entry->address6.address, &cluster->address[j].address6.address,
				   sizeof(entry->address6.address)) == 0)
				config_report_add(
					parser->report, parser->file,
					parser->entry_line[SECTION_ADDRESS][i],
					"address6: found the same as of address %s, expected "
					"addresses to differ",
					cluster->address[j].name);
	}
}

/* A router that a node cannot reach directly is none. */
static void check_gateway(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const struct place place = {parser->report, parser->file, top_line(parser, "gateway"),
				    "gateway"};

	for (size_t i = 0; place.line > 0 && i < cluster->node_count; i++) {
		const struct cluster_node *entry = &cluster->node[i];
		uint32_t mask = entry->address.length ? ~0U << (32 - entry->address.length) : 0;
		if (((ntohl(entry->address.address.s_addr) ^ ntohl(cluster->gateway.s_addr)) &
		     mask) == 0)
			continue;
		place_wrong(&place, "expected an address in the network of node %s", entry->name);
		return;
	}
}

/* Those of the file itself; that of a machine's watchdog is looked at with its profile. */
static void check_timers(struct parser *parser)
{
	struct cluster *cluster = parser->cluster;
	struct place place = {parser->report, parser->file, top_line(parser, "drbd-timeout"),
			      "drbd-timeout"};
	struct timers timers;
	struct timers_rule rule[TIMERS_RULES_MAX];

	if (cluster->timers.drbd_timeout == 0)
		cluster->timers.drbd_timeout = timers_drbd_timeout(cluster->timers.lease);
	timers_derive(&timers, cluster, 0);
	size_t count = timers_rules(&timers, rule);
	for (size_t i = 0; i < count; i++) {
		if (rule[i].holds)
			continue;
		if (place.line == 0) {
			place.line = top_line(parser, "lease");
			place.key = "lease";
		}
		place_wrong(&place, "%s: %s = %ums, %s = %ums, expected %s", rule[i].why,
			    rule[i].left, rule[i].left_ms, rule[i].right, rule[i].right_ms,
			    rule[i].strict ? "the first below the second"
					   : "the first no more than the second");
	}
	for (size_t i = 0; i < cluster->address_count; i++) {
		const struct cluster_address *entry = &cluster->address[i];
		if (entry->failback_ms && entry->failback_ms < timers.failback_min)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_ADDRESS][i],
					  "failback: found %ums, expected at least three times "
					  "the lease, %ums, or no: it would go to and fro",
					  entry->failback_ms, timers.failback_min);
	}
}

static bool share_a_key(const struct cluster_node *a, const struct cluster_node *b)
{
	for (size_t i = 0; i < a->key_count; i++)
		if (cluster_has_key(b, a->key[i]))
			return true;
	return false;
}

static void check_nodes(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	size_t data = 0;
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *entry = &cluster->node[i];
		bool is_data = strcmp(entry->role, "data") == 0;
		data += is_data;
		if (is_data && !entry->disk)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_NODE][i],
					  "node: found role data without \"disk\", expected one");
		if (!is_data && entry->role[0] && entry->disk)
			config_report_add(
				parser->report, parser->file, parser->entry_line[SECTION_NODE][i],
				"node: found \"disk\" in role %s, expected it in role data only",
				entry->role);
		for (size_t j = 0; j < i; j++) {
			if (!share_a_key(entry, &cluster->node[j]))
				continue;
			config_report_add(
				parser->report, parser->file, parser->entry_line[SECTION_NODE][i],
				"key: found the same as of node %s, expected a key of its own",
				cluster->node[j].name);
			break;
		}
	}
	if (cluster->node_count > 0 && (data < 1 || data > 2))
		config_report_add(parser->report, parser->file, 0,
				  "found %zu nodes of role data, expected 1 or 2", data);
	if (cluster->node_count == 0)
		config_report_add(parser->report, parser->file, 0,
				  "found no nodes, expected [node NAME]");
}

struct cluster *cluster_parse(struct arena *arena, const char *file, const char *text, size_t size,
			      struct config_report *report)
{
	const size_t before = report->seen, findings = report->count;
	struct cluster_file *whole = arena_alloc(arena, sizeof(*whole));
	struct parser *parser = arena_alloc(arena, sizeof(*parser));
	if (!whole || !parser) {
		config_report_add(report, file, 0, "out of memory");
		return NULL;
	}
	struct cluster *cluster = &whole->cluster;
	cluster->share = whole->share;
	cluster->index = &whole->index;
	cluster->certificates = &whole->certificates;
	cluster->ssh = &whole->ssh;
	cluster->settings = &whole->settings;
	feature_set_defaults(KEYS_TOP, cluster->settings);
	cluster->gossip_port = GOSSIP_PORT_DEFAULT;
	cluster->timers = (struct cluster_timers){
		.lease = LEASE_MS, .nfs_lease = NFS_LEASE_MS, .nfs_grace = NFS_GRACE_MS};
	parser->arena = arena;
	parser->report = report;
	parser->file = file;
	parser->cluster = cluster;
	parser->section_line = 1;

	struct lines lines;
	struct line line;
	bool skipping = false;
	if (!lines_init(&lines, arena, report, file, text, size))
		return NULL;
	while (lines_next(&lines, &line)) {
		if (line.kind == LINE_SECTION)
			skipping = !cluster_section_begin(parser, &line);
		if (line.kind == LINE_SECTION && !skipping)
			set_defaults(parser);
		else if (!skipping)
			cluster_key_set(parser, &line);
	}
	cluster_keys_end(parser);

	resolve_voters(parser);
	resolve_operators(parser);
	resolve_addresses(parser);
	shares_resolve(parser);
	check_addresses(parser);
	check_addresses6(parser);
	check_nodes(parser);
	check_gateway(parser);
	check_timers(parser);
	site_files_explain(file, text, size, findings, report);
	return report->seen == before ? cluster : NULL;
}
