#include "src/compile/check.h"

#include <stdio.h>
#include <string.h>

#include "src/compile/load.h"
#include "src/compile/overrides.h"
#include "src/config/known_programs.h"

struct check {
	const struct config_source *source;
	struct config_report *report, *warnings;
	struct check_summary *summary;
	struct arena arena;
	struct loader loader;
	const struct config *base; /* cluster and node files alone */
	bool used[SERVICE_FILES_MAX];
};

static void mark_used(struct check *check, const struct config *config)
{
	const struct source_files *files = &check->loader.services;
	for (size_t i = 0; i < config->service_count; i++) {
		for (size_t j = 0; j < files->count; j++) {
			if (strcmp(files->file[j].shown, config->service[i].file) == 0)
				check->used[j] = true;
		}
	}
}

static void doubt_service(struct check *check, const struct service_def *def)
{
	char text[CONFIG_FINDING_BYTES];

	if (known_program_lacks(def, text, sizeof(text)))
		config_report_add(check->warnings, def->file, 0, "%s", text);
}

/* Loads the profile as `node` would; *counted: this profile's services are in the summary. */
static void check_node(struct check *check, const char *profile, const char *node, bool *counted)
{
	struct config_source source = *check->source;
	source.profile = profile;
	source.node = node;
	struct config *config = config_load(&source, check->report);
	if (!config)
		return;
	mark_used(check, config);
	for (size_t i = 0; i < config->service_count; i++)
		doubt_service(check, &config->service[i]);
	if (config->service_count == 0)
		config_report_add(check->report, arena_printf(&check->arena, "profile %s", profile),
				  0, "services: found none, expected what the machine is to run");
	if (!*counted) {
		check->summary->profiles++;
		check->summary->services += config->service_count;
	}
	*counted = true;
	config_free(config);
}

static void check_profile(struct check *check, struct source_file *file)
{
	const struct cluster *cluster = check->base->cluster;
	const struct config_source *source = check->source;
	struct profile profile;
	bool counted = false, any = false;

	if (!profile_read(&check->loader, file, true, &profile))
		return;
	if (!cluster && profile.role && !source->profile) {
		check->summary->skipped++;
		return;
	}
	if (!cluster || source->node) {
		const struct cluster_node *self = check->base->self;
		/* A node need not fit every profile, only the one that was asked for. */
		if (!source->profile && self && profile.role &&
		    strcmp(self->role, profile.role) != 0)
			return;
		check_node(check, file->name, source->node, &counted);
		return;
	}
	for (size_t i = 0; i < cluster->node_count; i++) {
		if (profile.role && strcmp(cluster->node[i].role, profile.role) != 0)
			continue;
		check_node(check, file->name, cluster->node[i].name, &counted);
		any = true;
	}
	if (!any && source->profile)
		config_report_add(check->report, profile.file, 0,
				  "role: found %s, but no node of cluster.conf has it",
				  profile.role);
}

/* A service file of the directory that no profile uses: checked as far as it can be alone. */
static void check_unused(struct check *check)
{
	struct source_files *files = &check->loader.services;
	for (size_t i = 0; i < files->count; i++) {
		struct source_file *file = &files->file[i];
		bool template = strchr(file->name, '@') != NULL;
		if (check->used[i] || strncmp(file->shown, "(built-in)", 10) == 0 || template)
			continue;
		const struct place place = {check->report, file->shown, 0, "file"};
		if (!service_name_good(file->name)) {
			place_expected(&place, file->name, "the name of a service before .service");
			continue;
		}
		struct service_draft *draft = arena_alloc(&check->arena, sizeof(*draft));
		if (!draft)
			return;
		bool pool = service_pool_size(&check->loader, file) > 0;
		service_read(&check->loader, file, file->name, pool ? "1" : NULL, draft);
	}
}

static const char *profile_name(size_t index, const void *context)
{
	const struct source_files *profiles = context;
	return index < profiles->count ? profiles->file[index].name : NULL;
}

/* A node is started with the profile of its role's name, or with another one that has its role. */
static void check_roles(struct check *check, struct source_files *profiles)
{
	const struct cluster *cluster = check->base->cluster;
	for (size_t i = 0; cluster && i < cluster->node_count; i++) {
		const struct cluster_node *node = &cluster->node[i];
		bool found = source_file_by_name(profiles, node->role, strlen(node->role));
		for (size_t j = 0; !found && j < i; j++)
			found = strcmp(cluster->node[j].role, node->role) == 0; /* told already */
		for (size_t j = 0; !found && j < profiles->count; j++) {
			struct profile profile;
			found = profile_read(&check->loader, &profiles->file[j], true, &profile) &&
				profile.role && strcmp(profile.role, node->role) == 0;
		}
		const char *near = found ? NULL : nearest(node->role, profile_name, profiles);
		if (!found)
			config_report_add(check->report,
					  arena_printf(&check->arena, "%s/cluster.conf",
						       check->loader.directory),
					  0,
					  "role: found \"%s\" of node %s, expected the name of a "
					  "profile%s%s%s",
					  node->role, node->name, near ? ", did you mean \"" : "",
					  near ? near : "", near ? "\"?" : "");
	}
}

static void check_all(struct check *check)
{
	struct loader *loader = &check->loader;
	const struct config_source *source = check->source;
	const struct cluster *cluster = check->base->cluster;
	struct source_files profiles;

	if (cluster) {
		check->summary->nodes = cluster->node_count;
		check->summary->shares = cluster->share_count;
		source->reader->check(cluster, loader->directory, check->report, check->warnings);
		loader->node.cluster = cluster;
		loader->node.self = check->base->self ? check->base->self : &cluster->node[0];
		loader->node.name = loader->node.self->name;
	}
	overrides_check(check->report, loader->directory);
	if (!source_files_find(loader, "services", ".service", &loader->services) ||
	    !source_files_find(loader, "profiles", ".profile", &profiles))
		return;
	accounts_read(&loader->accounts, &check->arena,
		      source->accounts ? source->accounts : ACCOUNTS_DEFAULT);

	/* First: a service that misses the role's nodes is only the consequence. */
	if (!source->profile)
		check_roles(check, &profiles);
	bool found = false;
	for (size_t i = 0; i < profiles.count; i++) {
		if (source->profile && strcmp(source->profile, profiles.file[i].name) != 0)
			continue;
		check_profile(check, &profiles.file[i]);
		found = true;
	}
	if (!found && source->profile)
		config_report_add(
			check->report, loader->directory, 0,
			"found no profile \"%s\", neither as profiles/%s.profile nor built in",
			source->profile, source->profile);
	if (source->profile)
		return;
	check_unused(check);
	check_places(loader->directory, source->directory != NULL, check->report);
}

void config_check(const struct config_source *source, struct config_report *report,
		  struct config_report *warnings, struct check_summary *summary)
{
	struct check check = {
		.source = source, .report = report, .warnings = warnings, .summary = summary};
	struct config_source base_source = *source;
	*summary = (struct check_summary){0};
	base_source.profile = NULL;

	struct config *base = config_load(&base_source, report);
	if (base) {
		check.base = base;
		check.loader = (struct loader){.arena = &check.arena,
					       .scratch = &check.arena,
					       .report = report,
					       .source = source,
					       .directory = source->directory ? source->directory
									      : DIRECTORY_DEFAULT};
		loader_use_variables(&check.loader);
		check_all(&check);
	}
	arena_free(&check.arena);
	config_free(base);
}
