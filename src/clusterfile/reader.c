#include "src/clusterfile/reader.h"

#include <errno.h>
#include <string.h>
#include <stdlib.h>

#include "src/base/x25519.h"
#include "src/clusterfile/parse.h"
#include "src/clusterfile/variables.h"
#include "src/clusterfile/warnings.h"
#include "src/syntax/file.h"
#include "src/base/buffer.h"
#include "src/clusterfile/site_files.h"

static bool add_site_files(struct loader *loader, struct file_text *file)
{
	struct buffer all = {0};
	time_t changed = 0;

	fwrite(file->text, 1, file->size, buffer_begin(&all));
	const bool good = site_files_print(all.stream, loader->directory, &changed, loader->report);
	buffer_end(&all);
	file->text = arena_strndup(loader->scratch, all.text, all.size);
	file->size = all.size;
	free(all.text);
	return file->text ? good : source_unreadable(loader, "sites", ENOMEM);
}

static void mark_awake(struct cluster *cluster, const char *list)
{
	char name[NAME_BYTES];

	for (size_t i = 0; !list && i < cluster->share_count; i++)
		if (site_can_rest(&cluster->share[i]))
			list = cluster->share[i].name;
	for (int length = 0; list && sscanf(list, "%31s%n", name, &length) == 1; list += length) {
		const struct cluster_share *site = cluster_find_share(cluster, name);
		if (site)
			cluster->share[site - cluster->share].awake = true;
	}
}

static bool load_cluster(struct config *config, struct loader *loader)
{
	struct file_text file;
	const char *name = loader->source->cluster_file;
	const char *path = arena_printf(&config->arena, "%s/%s", loader->directory,
					name ? name : "cluster.conf");
	const struct config *running = loader->source->running;
	int error = !path ? ENOMEM : running ? 0 : file_read(loader->scratch, path, &file);
	if (running)
		file = (struct file_text){.text = running->cluster_text,
					  .size = running->cluster_size};
	if (!name && (error == ENOENT || error == ENOTDIR))
		return true;
	if (error)
		return source_unreadable(loader, path ? path : "cluster.conf", error);
	if (loader->source->with_site_files && !add_site_files(loader, &file))
		return false;
	source_note(loader, path, file.text, file.size);
	config->cluster = cluster_parse(&config->arena, path, file.text, file.size, loader->report);
	if (!config->cluster)
		return false;
	mark_awake(config->cluster, loader->source->awake);
	memcpy(config->cluster_part, config->cluster->part, sizeof(config->cluster_part));
	crypto_generichash(config->cluster_digest, DIGEST_BYTES,
			   (const uint8_t *)config->cluster_part, sizeof(config->cluster_part),
			   NULL, 0);
	config->cluster_text = arena_strndup(&config->arena, file.text, file.size);
	config->cluster_size = file.size;
	return config->cluster_text;
}

/* The node's name and key. A program that may not read the key goes without, if it was told the
 * name. */
static bool load_identity(struct config *config, struct loader *loader,
			  struct node_identity *identity)
{
	const struct config_source *source = loader->source;
	struct file_text file;
	const char *path = arena_printf(&config->arena, "%s/node.conf", loader->directory);
	int error = path ? file_read(loader->scratch, path, &file) : ENOMEM;
	if (error == ENOENT || error == ENOTDIR || (error == EACCES && source->node))
		return true;
	if (error)
		return source_unreadable(loader, path ? path : "node.conf", error);
	bool good = node_identity_parse(identity, path, file.text, file.size, loader->report);
	source_note(loader, path, file.text, file.size);
	sodium_memzero((char *)file.text, file.size);
	if (good && (file.mode & 077)) {
		config_report_add(loader->report, path, 0,
				  "found mode %04o, expected 0600: it holds the node's secret key",
				  (unsigned)(file.mode & 07777));
		good = false;
	}
	config->has_identity = good;
	return good;
}

static bool take_secrets(struct config *config, struct loader *loader,
			 const struct node_identity *identity)
{
	struct key_values *secrets = arena_alloc(loader->scratch, sizeof(*secrets));

	if (!secrets)
		return source_unreadable(loader, "node.conf", ENOMEM);
	*secrets = identity->secrets;
	loader->node.secrets = secrets;
	memcpy(config->secret_key, identity->secret_key, KEY_BYTES);
	for (const struct feature *const *feature = features; *feature; feature++)
		if ((*feature)->check_node &&
		    !(*feature)->check_node(config->cluster, config->self, secrets,
					    loader->directory, loader->report))
			return false;
	return true;
}

/* Who this node is, and whether its key is the one that the others know. */
static bool find_self(struct config *config, struct loader *loader, struct node_identity *identity)
{
	const struct config_source *source = loader->source;
	const char *name = source->node		  ? source->node
			   : config->has_identity ? identity->name
						  : NULL;
	uint8_t key[KEY_BYTES];
	if (!name)
		return true;
	config->node = arena_strndup(&config->arena, name, strlen(name));
	loader->node.name = config->node;
	if (!config->cluster)
		return loader->node.name;

	config->self = cluster_find_node(config->cluster, name);
	loader->node.self = config->self;
	if (!config->self) {
		config_report_add(loader->report, loader->directory, 0,
				  "cluster.conf has no [node %s], which this node is by %s", name,
				  source->node ? "--node" : "node.conf");
		return false;
	}
	/* --node names another one than node.conf: then the key there is not this node's. */
	if (config->has_identity && strcmp(identity->name, name) != 0)
		config->has_identity = false;
	if (config->has_identity && (x25519_public(key, identity->secret_key) != 0 ||
				     !cluster_has_key(config->self, key))) {
		config_report_add(loader->report, loader->directory, 0,
				  "node.conf's secret-key does not belong to the key of [node %s] "
				  "in cluster.conf",
				  name);
		return false;
	}
	return !config->has_identity || take_secrets(config, loader, identity);
}

static bool load(struct config *config, struct loader *loader)
{
	struct node_identity identity = {0};
	bool good = true;

	if (!loader->source->skip_cluster_files) {
		good = load_cluster(config, loader);
		good &= load_identity(config, loader, &identity);
	}
	loader->node.cluster = config->cluster;
	good = good && find_self(config, loader, &identity);
	sodium_memzero(&identity, sizeof(identity));
	return good;
}

static bool is_site(const struct cluster *cluster, const char *name)
{
	return cluster_find_share(cluster, name);
}

const struct cluster_reader cluster_reader = {
	.load = load,
	.variable = variable_read,
	.is_site = is_site,
	.check = check_cluster,
};
