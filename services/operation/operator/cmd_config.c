/* supervisor config [FILE]: prints a cluster file. With --json, also what a client needs of it. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "services/node/network/feature.h"
#include "services/operation/operator/feature.h"
#include "services/operation/settings/copy.h"
#include "services/operation/site/feature.h"
#include "services/operation/site/site_edit.h"
#include "services/php/versions/version.h"
#include "services/web/lighttpd/site.h"
#include "src/base/log.h"
#include "src/clusterfile/current.h"
#include "services/node/vm/feature.h"
#include "src/base/buffer.h"
#include "src/base/json.h"
#include "src/cli/client.h"

static void print_host_warnings(const struct cluster *cluster, bool *first)
{
	static struct config_report warnings;

	vm_feature.warn(cluster, &warnings);
	json_open(first, "host_warnings", '[');
	for (size_t i = 0; i < warnings.count && i < CONFIG_FINDINGS_MAX; i++)
		json_string(first, NULL, warnings.finding[i]);
	json_close(first, ']');
}

static void print_new_site(const struct site_settings *settings, bool *first)
{
	json_open(first, "new_site", '[');
	for (size_t i = 0; i < settings->new_site.count; i++)
		json_string(first, NULL, settings->new_site.word[i]);
	json_close(first, ']');
	json_string(first, "new_site_error", settings->mistake ? settings->mistake : "");
}

/* For `site import`. */
static void print_sites(const struct cluster *cluster, bool *first)
{
	const struct cluster_address *server = site_edit_address(cluster);
	static struct arena arena;

	json_string(first, "file_server", server ? server->name : "");
	json_open(first, "php_versions", '[');
	for (size_t i = 0; php_version_at(i); i++)
		json_string(first, NULL, php_version_at(i)->number);
	json_close(first, ']');
	json_open(first, "sites", '[');
	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *site = &cluster->share[i];
		struct words names = {0};
		if (!site_names(&arena, site, &names))
			fatal("list the names of %s", site->name);
		json_open(first, NULL, '{');
		json_string(first, "site", site->name);
		json_string(first, "host", site->host);
		json_number(first, "user", site->user);
		json_number(first, "port", site->port);
		json_open(first, "names", '[');
		for (size_t k = 0; k < names.count; k++)
			json_string(first, NULL, names.word[k]);
		json_close(first, ']');
		json_close(first, '}');
	}
	json_close(first, ']');
}

/* `own_file`: the caller has named the file, so it may see the secrets in `new-site`. */
static void print_json(const struct cluster *cluster, const char *text, bool own_file)
{
	const struct operator_settings *settings = operator_settings(cluster);
	bool first = true;

	json_open(&first, NULL, '{');
	json_string(&first, "cluster", cluster->name);
	json_number(&first, "operator_port", settings->keys ? settings->port : 0);
	json_number(&first, "health_port", network_settings(cluster)->health_port);
	json_open(&first, "nodes", '[');
	for (size_t i = 0; i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		json_open(&first, NULL, '{');
		json_string(&first, "name", node->name);
		json_string(&first, "role", node->role);
		json_string(&first, "address", inet_ntoa(node->address.address));
		if (node->endpoint.s_addr)
			json_string(&first, "endpoint", inet_ntoa(node->endpoint));
		if (vm_host(cluster, node))
			json_string(&first, "host", vm_host(cluster, node));
		json_bool(&first, "votes", node->voter);
		json_bool(&first, "operates", node->operates);
		json_close(&first, '}');
	}
	json_close(&first, ']');
	print_host_warnings(cluster, &first);
	if (own_file) {
		print_new_site(site_settings(cluster), &first);
		print_sites(cluster, &first);
	}
	json_string(&first, "text", text);
	json_close(&first, '}');
}

static const char *copy_for_caller(const struct cluster *cluster, const char *text)
{
	static struct buffer copy;
	const struct span file = {text, strlen(text)};

	if (operator_is_admin(cluster))
		copy_print(buffer_begin(&copy), file);
	else
		copy_print_redacted(buffer_begin(&copy), file, operator_key_is_secret);
	buffer_end(&copy);
	return copy.text;
}

int cmd_config(int argc, char **argv)
{
	static struct arena arena;
	struct client_options options;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	const char *path =
		options.arguments ? options.argument[0] : current_path(&arena, options.run_dir);
	const char *text = current_read(&arena, path);
	const struct cluster *cluster = current_parse(&arena, path, text);
	if (!cluster)
		return EXIT_NO;
	if (options.arguments == 0)
		text = copy_for_caller(cluster, text);
	if (options.json)
		print_json(cluster, text, options.arguments > 0);
	else
		fputs(text, stdout);
	return EXIT_FINE;
}
