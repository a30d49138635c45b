#include "services/sites/ssh/feature.h"

#include "services/node/network/feature.h"
#include "services/sites/ssh/door.h"
#include "services/sites/ssh/ssh_key.h"
#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"

static bool set_backup_key(struct parser *parser, const struct place *place, const char *value)
{
	const char *key;

	return value_ssh_key(parser->arena, place, value, &key) &&
	       cluster_add_word(parser, place, &ssh_settings(parser->cluster)->backup_keys, key);
}

static bool set_ssh_key(struct parser *parser, const struct place *place, const char *value)
{
	const char *key;

	return value_ssh_key(parser->arena, place, value, &key) &&
	       cluster_add_word(parser, place, &ssh_site(parser_site(parser))->keys, key);
}

static const struct key top_keys[] = {
	{"backup-key", "none",
	 "public SSH key that may read the files of all sites, but not change them", REPEATS,
	 .set = set_backup_key, .parts = PART(CLUSTER_SETTINGS) | PART(CLUSTER_SHARES)},
	{0},
};

static const struct key site_keys[] = {
	{"ssh-key", "none",
	 "public SSH key that may upload and download the site's files by SFTP and rsync", REPEATS,
	 .set = set_ssh_key},
	{0},
};

static bool has_keys(const struct cluster_share *site)
{
	return ssh_site(site)->keys.count > 0;
}

/* sshd runs the `command` of a key, whatever the client asks for: door.h. */
static void add_backup_keys(struct parser *parser, const struct cluster_share *site)
{
	const struct words *keys = &ssh_settings(parser->cluster)->backup_keys;
	const struct place place = {parser->report, parser->file, 0, "backup-key"};
	bool good = true;

	for (size_t i = 0; good && i < keys->count; i++) {
		const char *line = arena_printf(parser->arena, "command=\"" SSH_READ_ONLY "\" %s",
						keys->word[i]);
		good = line ? cluster_add_word(parser, &place, &ssh_site(site)->keys, line)
			    : place_wrong(&place, "out of memory");
	}
}

static void resolve(struct parser *parser)
{
	const struct cluster *cluster = parser->cluster;
	const uint16_t port = network_settings(cluster)->ssh_port;

	for (size_t i = 0; i < cluster->share_count; i++)
		add_backup_keys(parser, &cluster->share[i]);
	if (!cluster_any_site(cluster, has_keys))
		return;
	/* On php nodes sshd listens on that port too, beside the sites' workers. */
	for (size_t i = 0; i < cluster->share_count; i++)
		if (cluster->share[i].port == port)
			config_report_add(parser->report, parser->file,
					  parser->entry_line[SECTION_SHARE][i],
					  "port: found %u, given or made from the name, which is "
					  "the ssh-port as well, expected ports to differ",
					  port);
}

/* Empty if no site has a key. */
static bool read_port(struct expansion *e)
{
	return !cluster_any_site(e->cluster, has_keys) ||
	       variable_add_number(e, network_settings(e->cluster)->ssh_port);
}

static bool read_sites(struct expansion *e)
{
	return variable_add_sites(e, has_keys);
}

static bool may_log_in(const struct cluster_share *site)
{
	return has_keys(site) && !site->suspended;
}

static bool read_logins(struct expansion *e)
{
	return variable_add_all_sites(e, may_log_in);
}

static const struct variable variables[] = {
	{"sites.ssh", OF_CLUSTER, FORM_LIST, .read = read_logins},
	{"ssh", OF_CLUSTER, FORM_LIST, .read = read_port},
	{"shares.ssh", OF_CLUSTER, FORM_LIST, .read = read_sites},
	{"share.ssh-keys", OF_SITE, FORM_WORDS, .at = offsetof(struct ssh_site, keys)},
	{0},
};

static const struct worker workers[] = {
	{"ssh", ssh_worker},
	{"ssh-forward", ssh_forward_worker},
	{"site-logs", site_logs_worker},
	{"transfer", transfer_worker},
	{0},
};

static const struct worker hooks[] = {
	{DOOR_NAME, door},
	{"-" DOOR_NAME, door}, /* as a login shell */
	{0},
};

const struct feature ssh_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct ssh_settings)},
	.keys[KEYS_SITE] = {site_keys, sizeof(struct ssh_site)},
	.resolve = resolve,
	.variables = variables,
	.workers = workers,
	.hooks = hooks,
};
