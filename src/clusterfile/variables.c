#include "src/clusterfile/variables.h"

#include <arpa/inet.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "services/database/limits.h"
#include "services/lighttpd/rules.h"
#include "services/lighttpd/site.h"
#include "services/database/credentials.h"
#include "services/php-cgi/workers.h"

static bool wrong(const struct expander *e, const struct value *value, const char *why)
{
	return place_wrong(e->place, "%%{%s}: %s", value->name, why);
}

/* Adds an element to a list, or the one value. */
static bool add(const struct expander *e, struct value *value, const char *text)
{
	return words_add(e->arena, &value->words, arena_strndup(e->arena, text, strlen(text))) ||
	       place_wrong(e->place, "out of memory");
}

/* Likewise; NULL: there was no memory to make it. */
static bool add_made(const struct expander *e, struct value *value, const char *text)
{
	return text ? add(e, value, text) : place_wrong(e->place, "out of memory");
}

static bool add_number(const struct expander *e, struct value *value, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%llu", (unsigned long long)number);
	return add(e, value, text);
}

static bool add_address(const struct expander *e, struct value *value,
			const struct ipv4_prefix *address)
{
	char text[INET_ADDRSTRLEN] = "";

	inet_ntop(AF_INET, &address->address, text, sizeof(text));
	return add(e, value, text);
}

/* ---- variables with a function of their own */

static bool read_node(const struct expander *e, struct value *value)
{
	return e->scope->node
		       ? add(e, value, e->scope->node)
		       : wrong(e, value, "this node has no name: no node.conf, no --node=NAME");
}

static bool read_peer(const struct expander *e, struct value *value)
{
	const struct cluster_node *peer = cluster_peer(e->scope->cluster, e->scope->self);

	if (!peer)
		return wrong(e, value, "this node has no peer");
	return strcmp(value->name, "peer") == 0 ? add(e, value, peer->name)
						: add_address(e, value, &peer->address);
}

static bool read_default_share(const struct expander *e, struct value *value)
{
	const struct cluster *cluster = e->scope->cluster;

	return cluster->share_count > 0 ? add(e, value, cluster->share[0].name)
					: wrong(e, value, "the cluster has no share");
}

static bool read_databases(const struct expander *e, struct value *value)
{
	const struct cluster_address *server = cluster_database(e->scope->cluster);

	return !server || add(e, value, server->name);
}

/* Whom certificates are asked for, and who asks. */
static bool read_acme(const struct expander *e, struct value *value)
{
	const struct cluster *cluster = e->scope->cluster;

	return !cluster->acme[0] ||
	       (add(e, value, cluster->acme) &&
		(!cluster->acme_contact || add(e, value, cluster->acme_contact)));
}

static bool read_acme_root(const struct expander *e, struct value *value)
{
	return !e->scope->cluster->acme_root || add(e, value, e->scope->cluster->acme_root);
}

/* One secret of node.conf, for the environment of a service that may not read that file. */
static bool read_secret(const struct expander *e, struct value *value)
{
	const struct node_identity *identity = e->scope->identity;
	const bool mail = strcmp(value->name, "mail.password") == 0;
	const char *secret = !identity ? "" : mail ? identity->mail_password : identity->acme_eab;
	char text[sizeof(*identity)];

	snprintf(text, sizeof(text), "%s=%s", mail ? "MAIL_PASSWORD" : "ACME_EAB", secret);
	return !secret[0] || add(e, value, text);
}

/* The service of that name, for profiles. */
static bool read_mail(const struct expander *e, struct value *value)
{
	return !e->scope->cluster->mail_relay.url || add(e, value, value->name);
}

/* Whether any share has words there, by its offset in cluster_share. */
static bool any_has(const struct expander *e, size_t at)
{
	const struct cluster *cluster = e->scope->cluster;
	size_t i = 0;

	while (i < cluster->share_count &&
	       ((const struct words *)((const char *)&cluster->share[i] + at))->count == 0)
		i++;
	return i < cluster->share_count;
}

/* The port at which customers send files and fetch them; none if nobody may. */
static bool read_ssh(const struct expander *e, struct value *value)
{
	return !any_has(e, offsetof(struct cluster_share, ssh_keys)) ||
	       add_number(e, value, e->scope->cluster->ssh_port);
}

/* The service of that name, if there is anything for it to do. */
static bool read_password_service(const struct expander *e, struct value *value)
{
	return !any_has(e, offsetof(struct cluster_share, passwords)) || add(e, value, value->name);
}

/* Names or ports of all shares, or names of some; `sites` has the first of them last. */
static bool read_shares(const struct expander *e, struct value *value)
{
	const struct cluster *cluster = e->scope->cluster;
	const char *name = value->name;
	const size_t count = cluster->share_count, first = strcmp(name, "sites") == 0;
	bool good = true;

	for (size_t i = 0; good && i < count; i++) {
		const struct cluster_share *share = &cluster->share[(i + first) % count];
		if ((strcmp(name, "shares.database") == 0 && !share->database) ||
		    (strcmp(name, "shares.cron") == 0 && share->cron.count == 0) ||
		    (strcmp(name, "shares.warm-up") == 0 && share->warm_up.count == 0) ||
		    (strcmp(name, "shares.ssh") == 0 && share->ssh_keys.count == 0))
			continue;
		good = strcmp(name, "ports") == 0 ? add_number(e, value, share->port)
						  : add(e, value, share->name);
	}
	return good;
}

static bool read_address(const struct expander *e, struct value *value)
{
	const struct cluster_address *address =
		cluster_find_address(e->scope->cluster, value->name + strlen("address."));

	return address ? add_address(e, value, &address->address)
		       : wrong(e, value, "no such service address in cluster.conf");
}

static bool has_role(const struct expander *e, const struct value *value, const char *role)
{
	return cluster_has_role(e->scope->cluster, role) ||
	       place_wrong(e->place, "%%{%s}: found role \"%s\", expected the role of a node",
			   value->name, role);
}

/* Names or addresses of the nodes of a role. */
static bool read_nodes(const struct expander *e, struct value *value)
{
	const struct cluster *cluster = e->scope->cluster;
	const char *role = strchr(value->name, '.') + 1;
	bool good = has_role(e, value, role);

	for (size_t i = 0; good && i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		if (strcmp(node->role, role) == 0)
			good = *value->name == 'n' ? add(e, value, node->name)
						   : add_address(e, value, &node->address);
	}
	return good;
}

/* Names, IPv4 or IPv6 addresses of the service addresses of a role. */
static bool read_leases(const struct expander *e, struct value *value)
{
	const struct cluster *cluster = e->scope->cluster;
	const char *role = strchr(value->name, '.') + 1, kind = value->name[strlen("leases")];
	/* Addresses that nobody has yet are asked for in templates of every role. */
	bool good = kind == '4' || has_role(e, value, role);

	for (size_t i = 0; good && i < cluster->address_count; i++) {
		const struct cluster_address *address = &cluster->address[i];
		char text[INET6_ADDRSTRLEN] = "";
		if (strcmp(address->role, role) != 0 || address->database)
			continue;
		if (kind == '.')
			good = add(e, value, address->name);
		else if (kind == '4')
			good = add_address(e, value, &address->address);
		else if (address->address6.length > 0)
			good = add(e, value,
				   inet_ntop(AF_INET6, &address->address6.address, text,
					     sizeof(text)));
	}
	return good;
}

static bool read_share_address(const struct expander *e, struct value *value)
{
	return add_address(
		e, value,
		&cluster_share_address(e->scope->cluster, value->share, e->scope->self)->address);
}

static bool read_workers(const struct expander *e, struct value *value)
{
	struct sysinfo machine = {0};
	const long processors = sysconf(_SC_NPROCESSORS_ONLN);

	if (value->share->workers)
		return add_number(e, value, value->share->workers);
	if (e->scope->suited)
		*e->scope->suited = true;
	sysinfo(&machine);
	return add_number(e, value,
			  workers_for((uint64_t)machine.totalram * machine.mem_unit,
				      processors > 0 ? (unsigned)processors : 1,
				      e->scope->cluster->share_count));
}

static bool read_total_memory(const struct expander *e, struct value *value)
{
	struct sysinfo machine = {0};

	if (value->share->total_memory_bytes)
		return add_number(e, value, value->share->total_memory_bytes);
	sysinfo(&machine);
	return add_number(e, value,
			  workers_total_memory((uint64_t)machine.totalram * machine.mem_unit,
					       value->share->memory_bytes,
					       e->scope->cluster->share_count));
}

/* On a php node, a site with a quota is mounted with another option: services/share/share.c. */
static bool read_write_wait(const struct expander *e, struct value *value)
{
	const struct cluster_node *self = e->scope->self;

	return !self || strcmp(self->role, "php") != 0 || value->share->quota_bytes == 0 ||
	       add(e, value, "SHARE_WRITE=wait");
}

/* One more than the server allows the site, so that a page gets the server's own error. */
static bool read_database_sockets(const struct expander *e, struct value *value)
{
	return add_number(e, value,
			  limits_of(e->scope->cluster, value->share, 0, 0).connections + 1);
}

static bool read_cpu(const struct expander *e, struct value *value)
{
	const uint32_t percent = value->share->cpu_percent;

	return percent ? add_number(e, value, percent) : add(e, value, "none");
}

/* The largest request: a file, and the form around it. */
static bool read_post(const struct expander *e, struct value *value)
{
	const uint64_t bytes = value->share->upload_bytes + SHARE_FORM_BYTES;

	return add_number(e, value, strcmp(value->name, "share.post") == 0 ? bytes : bytes / 1024);
}

static bool read_seccomp(const struct expander *e, struct value *value)
{
	return add(e, value, value->share->programs.count > 0 ? "@php-exec" : "@php");
}

/* The names by which visitors ask for the share's site; a wildcard is none. */
static bool read_names(const struct expander *e, struct value *value)
{
	const struct words *names = &value->share->names;
	bool good = add(e, value, value->share->host) &&
		    add_made(e, value, arena_printf(e->arena, "www.%s", value->share->host));

	for (size_t i = 0; good && i < names->count; i++)
		good = names->word[i][0] == '*' || add(e, value, names->word[i]);
	return good;
}

static bool read_hosts(const struct expander *e, struct value *value)
{
	return add_made(e, value, site_hosts(e->arena, e->scope->cluster, value->share));
}

/* Those of paths, or of host names. */
static bool read_redirects(const struct expander *e, struct value *value)
{
	const bool paths = strcmp(value->name, "share.redirects") == 0;
	const struct words *redirects = &value->share->redirects;
	bool good = true;

	for (size_t i = 0; good && i < redirects->count; i += 2)
		if ((redirects->word[i][0] == '/') == paths)
			good = add_made(e, value, site_redirect(e->arena, value->share, i));
	return good;
}

static bool read_headers(const struct expander *e, struct value *value)
{
	bool good = true;

	for (size_t i = 0; good && i < value->share->headers.count; i++)
		good = add_made(e, value, site_header(e->arena, value->share, i));
	return good;
}

/* What is asked for with a password; or what is answered by https alone, which is that at least. */
static bool read_passwords(const struct expander *e, struct value *value)
{
	const struct cluster_share *share = value->share;
	const bool by_https = strcmp(value->name, "share.by-https") == 0;
	bool good = true;

	if (by_https && share->https_only)
		return add(e, value, SITE_BY_HTTPS);
	for (size_t i = 0; good && i < share->passwords.count; i += 2)
		good = add_made(e, value,
				by_https ? site_guarded(e->arena, share, i)
					 : site_password(e->arena, share, i));
	return good;
}

static bool read_password_files(const struct expander *e, struct value *value)
{
	bool good = true;

	for (size_t i = 0; good && i < value->share->passwords.count; i += 2)
		good = add_made(e, value, site_numbered_password(e->arena, value->share, i));
	return good;
}

/* For templates without share.rules. They take each word for a path, and would guard no name. */
static bool read_guards(const struct expander *e, struct value *value)
{
	const bool closed = strcmp(value->name, "share.closed") == 0;

	value->words = closed ? value->share->closed : value->share->no_php;
	for (size_t i = 0; i < value->words.count; i++)
		if (value->words.word[i][0] != '/' || strchr(value->words.word[i], '*'))
			return place_wrong(e->place,
					   "%%{%s}: found the pattern \"%s\" of %s, expected plain "
					   "paths; patterns need %%{share.rules}",
					   value->name, value->words.word[i], value->share->name);
	return true;
}

static bool read_rules(const struct expander *e, struct value *value)
{
	return add_made(e, value, site_rules(e->arena, value->share));
}

/* In seconds, if there is any. */
static bool read_seconds(const struct expander *e, struct value *value)
{
	const struct cluster_share *share = value->share;
	const uint32_t seconds = strcmp(value->name, "share.hsts") == 0 ? share->hsts_days * 86400
									: share->cache_ms / 1000;

	return seconds == 0 || add_number(e, value, seconds);
}

/* For the environment of its pages; nothing when it has no database. */
static bool read_database(const struct expander *e, struct value *value)
{
	const struct cluster_address *server = cluster_database(e->scope->cluster);
	char variable[DATABASE_VARIABLES][DATABASE_VARIABLE_BYTES];
	bool good = true;

	if (!value->share->database || !server)
		return true;
	database_variables(server, value->share, e->scope->identity, variable);
	for (size_t i = 0; good && i < DATABASE_VARIABLES; i++)
		good = add(e, value, variable[i]);
	return good;
}

/* The service that tells its pages the name of their database; nothing when it has none. */
static bool read_database_service(const struct expander *e, struct value *value)
{
	char service[sizeof("database-name@") + NAME_BYTES];

	snprintf(service, sizeof(service), "database-name@%s", value->share->name);
	return !value->share->database || add(e, value, service);
}

/* For the environment of its pages: where mail() leaves messages, and whom they come from. */
static bool read_mail_from(const struct expander *e, struct value *value)
{
	char text[512];

	if (!e->scope->cluster->mail_relay.url || value->share->mail_limit == 0)
		return true;
	snprintf(text, sizeof(text), "MAIL_FROM=%s", value->share->mail_from);
	return add(e, value, text);
}

/* ---- the table, as docs/VARIABLES.md has it in words */

enum owner { ANYBODY, CLUSTER, SELF, SHARE };

enum form {
	VALUE,	 /* what the row's function makes */
	NAME,	 /* char[] */
	TEXT,	 /* const char *; where it is NULL, `text` says what is missing */
	PORT,	 /* uint16_t */
	NUMBER,	 /* uint32_t */
	BYTES,	 /* uint64_t */
	ADDRESS, /* struct ipv4_prefix */
	/* Lists. One of them has an element or none, so that a line of a template is there or not.
	 */
	LIST,  /* what the row's function makes */
	WORDS, /* struct words */
	MAYBE, /* bool: `text`, or nothing */
};

static const struct variable {
	const char *name; /* "nodes.": that and anything behind it */
	enum owner owner;
	enum form form;
	size_t at; /* in the owner's struct */
	const char *text;
	bool (*read)(const struct expander *e, struct value *value);
} variables[] = {
	{"node", ANYBODY, VALUE, .read = read_node},
#define AT(member) offsetof(struct cluster_node, member)
	{"role", SELF, NAME, .at = AT(role)},
	{"address", SELF, ADDRESS, .at = AT(address)},
	{"disk", SELF, TEXT, .at = AT(disk), .text = "this node has no disk"},
	{"cache", SELF, TEXT, .at = AT(cache), .text = "this node has no cache"},
	{"peer", SELF, VALUE, .read = read_peer},
	{"peer.address", SELF, VALUE, .read = read_peer},
#undef AT
#define AT(member) offsetof(struct cluster, member)
	{"cluster", CLUSTER, NAME, .at = AT(name)},
	{"gossip-port", CLUSTER, PORT, .at = AT(gossip_port)},
	{"balance", CLUSTER, TEXT, .at = AT(balance)},
	{"nameservers", CLUSTER, WORDS, .at = AT(nameservers)},
	{"timeservers", CLUSTER, WORDS, .at = AT(timeservers)},
	{"trusted-proxies", CLUSTER, WORDS, .at = AT(proxies)},
	{"acme", CLUSTER, LIST, .read = read_acme},
	{"acme-root", CLUSTER, LIST, .read = read_acme_root},
	{"acme.eab", CLUSTER, LIST, .read = read_secret},
	{"mail", CLUSTER, LIST, .read = read_mail},
	{"mail.password", CLUSTER, LIST, .read = read_secret},
	{"ssh", CLUSTER, LIST, .read = read_ssh},
	{"passwords", CLUSTER, LIST, .read = read_password_service},
	{"databases", CLUSTER, LIST, .read = read_databases},
	{"default-share", CLUSTER, VALUE, .read = read_default_share},
	{"shares", CLUSTER, LIST, .read = read_shares},
	{"ports", CLUSTER, LIST, .read = read_shares},
	{"sites", CLUSTER, LIST, .read = read_shares},
	{"shares.database", CLUSTER, LIST, .read = read_shares},
	{"shares.cron", CLUSTER, LIST, .read = read_shares},
	{"shares.warm-up", CLUSTER, LIST, .read = read_shares},
	{"shares.ssh", CLUSTER, LIST, .read = read_shares},
	{"address.", CLUSTER, VALUE, .read = read_address},
	{"nodes.", CLUSTER, LIST, .read = read_nodes},
	{"addresses.", CLUSTER, LIST, .read = read_nodes},
	{"leases.", CLUSTER, LIST, .read = read_leases},
	{"leases4.", CLUSTER, LIST, .read = read_leases},
	{"leases6.", CLUSTER, LIST, .read = read_leases},
#undef AT
#define AT(member) offsetof(struct cluster_share, member)
	{"share.address", SHARE, VALUE, .read = read_share_address},
	{"share.user", SHARE, NUMBER, .at = AT(user)},
	{"share.port", SHARE, PORT, .at = AT(port)},
	{"share.programs", SHARE, WORDS, .at = AT(programs)},
	{"share.seccomp", SHARE, VALUE, .read = read_seccomp},
	{"share.workers", SHARE, VALUE, .read = read_workers},
	{"share.memory", SHARE, BYTES, .at = AT(memory_bytes)},
	{"share.total-memory", SHARE, VALUE, .read = read_total_memory},
	{"share.write-wait", SHARE, LIST, .read = read_write_wait},
	{"share.database-sockets", SHARE, VALUE, .read = read_database_sockets},
	{"share.cpu", SHARE, VALUE, .read = read_cpu},
	{"share.processes", SHARE, NUMBER, .at = AT(processes)},
	{"share.upload", SHARE, BYTES, .at = AT(upload_bytes)},
	{"share.post", SHARE, VALUE, .read = read_post},
	{"share.post-kib", SHARE, VALUE, .read = read_post},
	{"share.php", SHARE, WORDS, .at = AT(php)},
	{"share.no-php", SHARE, LIST, .read = read_guards},
	{"share.closed", SHARE, LIST, .read = read_guards},
	{"share.cron", SHARE, WORDS, .at = AT(cron)},
	{"share.warm-up", SHARE, WORDS, .at = AT(warm_up)},
	{"share.ssh-keys", SHARE, WORDS, .at = AT(ssh_keys)},
	{"share.host", SHARE, TEXT, .at = AT(host)},
	{"share.root", SHARE, TEXT, .at = AT(root)},
	{"share.balance", SHARE, TEXT, .at = AT(balance)},
	{"share.names", SHARE, LIST, .read = read_names},
	{"share.hosts", SHARE, VALUE, .read = read_hosts},
	{"share.redirects", SHARE, LIST, .read = read_redirects},
	{"share.moved-hosts", SHARE, LIST, .read = read_redirects},
	{"share.headers", SHARE, LIST, .read = read_headers},
	{"share.passwords", SHARE, LIST, .read = read_passwords},
	{"share.password-files", SHARE, LIST, .read = read_password_files},
	{"share.rules", SHARE, VALUE, .read = read_rules},
	{"share.by-https", SHARE, LIST, .read = read_passwords},
	{"share.rewrite", SHARE, MAYBE, .at = AT(front_controller), .text = "front-controller"},
	{"share.https", SHARE, MAYBE, .at = AT(https_only), .text = "redirect"},
	{"share.cache", SHARE, LIST, .read = read_seconds},
	{"share.hsts", SHARE, LIST, .read = read_seconds},
	{"share.database", SHARE, LIST, .read = read_database},
	{"share.database-service", SHARE, LIST, .read = read_database_service},
	{"share.mail", SHARE, LIST, .read = read_mail_from},
#undef AT
};

static const struct variable *find_variable(const char *name)
{
	for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
		const size_t length = strlen(variables[i].name);
		if (variables[i].name[length - 1] == '.'
			    ? strncmp(name, variables[i].name, length) == 0 && name[length]
			    : strcmp(name, variables[i].name) == 0)
			return &variables[i];
	}
	return NULL;
}

static bool read_field(const struct expander *e, const struct variable *variable, const void *field,
		       struct value *value)
{
	const char *const *text = field;

	switch (variable->form) {
	case NAME:
		return add(e, value, field);
	case TEXT:
		return *text ? add(e, value, *text) : wrong(e, value, variable->text);
	case PORT:
		return add_number(e, value, *(const uint16_t *)field);
	case NUMBER:
		return add_number(e, value, *(const uint32_t *)field);
	case BYTES:
		return add_number(e, value, *(const uint64_t *)field);
	case ADDRESS:
		return add_address(e, value, field);
	case WORDS:
		value->words = *(const struct words *)field;
		return true;
	case MAYBE:
		return !*(const bool *)field || add(e, value, variable->text);
	default:
		return variable->read(e, value);
	}
}

bool expand_table_read(const struct expander *e, struct value *value)
{
	const struct variable *variable = find_variable(value->name);
	const struct expand_scope *scope = e->scope;
	const void *owner = scope->cluster;

	if (!variable)
		return wrong(e, value, "no such variable");
	if (variable->owner != ANYBODY && !scope->cluster)
		return wrong(e, value, "needs cluster.conf, and there is none");
	if (variable->owner == SHARE && !scope->instance)
		return wrong(e, value, "expected in a template whose instance is a share");
	if (variable->owner == SHARE) {
		owner = value->share = cluster_find_share(scope->cluster, scope->instance);
		if (!owner)
			return place_wrong(e->place,
					   "%%{%s}: found \"%s\", expected the name of a share",
					   value->name, scope->instance);
	}
	if (variable->owner == SELF)
		owner = scope->self;
	value->list = variable->form >= LIST;
	return read_field(e, variable, (const char *)owner + variable->at, value);
}
