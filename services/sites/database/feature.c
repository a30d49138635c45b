#include "services/sites/database/feature.h"

#include <sodium.h>
#include <string.h>

#include "services/sites/database/accounts/credentials.h"
#include "services/sites/database/accounts/extra_keys.h"
#include "services/sites/database/limits/limits.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

struct database_settings {
	struct reference server; /* its service address */
};

static struct reference *server_of(const struct parser *parser)
{
	struct database_settings *settings =
		feature_settings(&database_feature, KEYS_TOP, parser->cluster->settings);

	return &settings->server;
}

static bool set_database(struct parser *parser, const struct place *place, const char *value)
{
	*server_of(parser) = (struct reference){place->line, value};
	return true;
}

static const struct key top_keys[] = {
	{"database", "none",
	 "name of the service address of the database server; its role must be `data`",
	 .set = set_database, .parts = PART(CLUSTER_ADDRESSES)},
	{0},
};

#define AT(member) offsetof(struct database_site, member)
static const struct key site_keys[] = {
	{"database", "`no`", "`yes` gives the site a MariaDB database", 0, KIND_BOOL,
	 .at = AT(enabled)},
	{"databases", "none", "names of extra databases, at `localhost`; implies `database`",
	 REPEATS | COMMAS, .set = extra_set_databases},
	{"database-user", "none", "user of the extra databases: `NAME HASH [DATABASE...]`", REPEATS,
	 .set = extra_set_user},
	{"database-names", "`global`",
	 "`private`: other sites may have extra databases of the same names", 0, KIND_EITHER,
	 .at = AT(private_names), .words = "global private"},
	{"database-charset", "`utf8mb4`",
	 "`latin1`: the character set of connections to `localhost` that choose none", 0,
	 KIND_EITHER, .at = AT(latin1), .words = "utf8mb4 latin1"},
	{"database-size", "`quota`, or `1G`", "size limit of the site's database, 1M or more", 0,
	 KIND_SIZE, .at = AT(limits.size_bytes), .least = 1ll << 20, .most = 1ll << 50},
	{"database-connections", "`100` or more",
	 "limit of the site's database connections and running events, 1 to 400", 0, KIND_NUMBER,
	 .at = AT(limits.connections), .least = 1, .most = 400},
	{"database-cpus", "`1`",
	 "number of the site's queries that run at full priority at the same time, 1 to 64", 0,
	 KIND_NUMBER, .at = AT(limits.cpus), .least = 1, .most = 64},
	{"database-memory", "automatic",
	 "limit of the database server's memory for all connections of the site, 16M or more", 0,
	 KIND_SIZE, .at = AT(limits.memory_bytes), .least = 16ll << 20, .most = 1ll << 40},
	{"database-time", "`10m`", "time limit of one SQL statement or transaction, 1s to 24h", 0,
	 KIND_TIME, .at = AT(limits.time_ms), .least = 1000, .most = 86400000, .step = 1000},
	{0},
};
#undef AT

#define AT(member) offsetof(struct database_secrets, member)
static const struct key node_keys[] = {
	{"database-key", "none",
	 "key from which the database passwords are derived; the same on all data and php nodes", 0,
	 KIND_KEY, .at = AT(key)},
	{0},
};
#undef AT

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	struct cluster_address *server =
		cluster_data_address(parser, server_of(parser), "database");

	if (server)
		server->database = true;
	extra_resolve(parser);
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		if (server && site->address == server)
			config_report_add(parser->report, parser->file,
					  parser->share_address[i].line,
					  "address: found address \"%s\", which is the databases', "
					  "expected another one",
					  server->name);
		if (database_site(site)->enabled && server_of(parser)->line == 0)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "database: found yes, but no \"database = ADDRESS\" at "
					  "the top of the file, which says where the server is");
	}
}

/* Data nodes set the passwords of the databases, and php nodes pass them to the pages. */
static bool check_node(const struct cluster *cluster, const struct cluster_node *self,
		       const struct key_values *secrets, const char *directory,
		       struct config_report *report)
{
	if (!cluster_database(cluster) ||
	    (strcmp(self->role, "data") != 0 && strcmp(self->role, "php") != 0) ||
	    !sodium_is_zero(database_secrets(secrets)->key, KEY_BYTES))
		return true;
	config_report_add(report, directory, 0,
			  "node.conf: found no key \"database-key\", expected one, the same on all "
			  "data and php nodes: cluster.conf names a \"database\"");
	return false;
}

static bool has_database(const struct cluster_share *site)
{
	return database_site(site)->enabled;
}

static bool read_server(struct expansion *e)
{
	const struct cluster_address *server = cluster_database(e->cluster);

	return !server || variable_add(e, server->name);
}

static bool read_sites(struct expansion *e)
{
	return variable_add_sites(e, has_database);
}

/* One more than the server allows the site, so that a page gets the server's own error. */
static bool read_sockets(struct expansion *e)
{
	return variable_add_number(e, limits_sockets(e->cluster, e->site));
}

static bool read_environment(struct expansion *e)
{
	const struct cluster_address *server = cluster_database(e->cluster);
	char variable[DATABASE_VARIABLES][DATABASE_VARIABLE_BYTES];
	bool good = true;

	if (!has_database(e->site) || !server)
		return true;
	database_variables(server, e->site, e->secrets ? database_secrets(e->secrets)->key : NULL,
			   variable);
	for (size_t i = 0; good && i < DATABASE_VARIABLES; i++)
		good = variable_add(e, variable[i]);
	return good;
}

/* The services that the site's pages need for their databases. */
static bool read_name_service(struct expansion *e)
{
	if (database_site(e->site)->extra.count > 0 &&
	    !variable_printf(e, "database-relay@%s", e->site->name))
		return false;
	return !has_database(e->site) || variable_printf(e, "database-name@%s", e->site->name);
}

static const struct variable variables[] = {
	{"databases", OF_CLUSTER, FORM_LIST, .read = read_server},
	{"shares.database", OF_CLUSTER, FORM_LIST, .read = read_sites},
	{"share.database", OF_SITE, FORM_LIST, .read = read_environment},
	{"share.database-service", OF_SITE, FORM_LIST, .read = read_name_service},
	{"share.localhost", OF_SITE, FORM_LIST, .read = extra_read_localhost},
	{"share.database-relay", OF_SITE, FORM_LIST, .read = extra_read_relay},
	{"share.database-relay-words", OF_SITE, FORM_LIST, .read = extra_read_relay_words},
	{"share.database-sockets", OF_SITE, FORM_VALUE, .read = read_sockets},
	{0},
};

static const struct verb verbs[] = {
	{"database", cmd_database, "", "list the sites' databases", .role = VERB_READ,
	 .node = "data", .service = "database-tend"},
	{"database", cmd_database, "access SITE", "show a database's address and password",
	 .role = VERB_ADMIN, .node = "data", .service = "database-place"},
	{"database", cmd_database, "checksum SITE[/NAME]", "print a checksum of each column",
	 .role = VERB_ADMIN, .node = "data", .service = "database-tend", .spread = VERB_ONCE},
	{"database", cmd_database, "dump SITE[/NAME] [--replace]",
	 "write a dump to standard output", .role = VERB_ADMIN, .node = "data",
	 .service = "database-tend", .spread = VERB_ONCE},
	{"database", cmd_database, "load SITE[/NAME] [FILE] [--force]",
	 "load a dump into a database", .role = VERB_ADMIN, .node = "data",
	 .service = "database-tend", .spread = VERB_ONCE},
	{"database", cmd_database, "load SITE[/NAME] --back [--as-of=TIME] [--force]",
	 "undo a load", .role = VERB_ADMIN, .node = "data", .service = "database-tend",
	 .spread = VERB_ONCE},
	{"database", cmd_database, "unlock SITE", "let in a site that has crashed the server",
	 .role = VERB_ADMIN, .node = "data", .service = "database-tend", .spread = VERB_ONCE},
	{"database", cmd_database, "upgrade [--yes]", "upgrade to the image's newest MariaDB",
	 .role = VERB_ADMIN, .node = "data", .service = "database-tend"},
	{0},
};

static const struct worker workers[] = {
	{"database", database_worker},
	{"site-database", site_database_worker},
	{0},
};

const struct feature database_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct database_settings)},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct database_site)},
	.keys[KEYS_NODE] = {node_keys, sizeof(struct database_secrets)},
	.resolve = resolve,
	.check_node = check_node,
	.variables = variables,
	.verbs = verbs,
	.workers = workers,
};
