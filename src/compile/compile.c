/* Joins everything: cluster, profile, the services it names and all that they need, in an order
 * that can be started. */
#include "src/compile/compile.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/compile/load.h"

/* The drafts of the services loaded so far. */
struct assembly {
	struct loader *loader;
	struct service_draft *draft[SERVICES_MAX];
	size_t count;
};

static int find_draft(const struct assembly *assembly, const char *name)
{
	for (size_t i = 0; i < assembly->count; i++) {
		if (strcmp(assembly->draft[i]->def.name, name) == 0)
			return (int)i;
	}
	return -1;
}

static struct service_draft *add_draft(struct assembly *assembly, const struct place *place)
{
	if (assembly->count == SERVICES_MAX) {
		place_wrong(place, "found more than %d services", SERVICES_MAX);
		return NULL;
	}
	struct service_draft *draft = arena_alloc(assembly->loader->scratch, sizeof(*draft));
	if (!draft) {
		place_wrong(place, "out of memory");
		return NULL;
	}
	assembly->draft[assembly->count++] = draft;
	return draft;
}

/* One index more at the end of a list. */
static bool append(struct assembly *assembly, const struct place *place, uint16_t index,
		   uint16_t **list, size_t *count)
{
	uint16_t *grown = arena_grow(assembly->loader->arena, *list, *count, sizeof(*grown));

	if (!grown)
		return place_wrong(place, "out of memory");
	grown[(*count)++] = index;
	*list = grown;
	return true;
}

/* The file says `instances = N`: reads its members NAME:1 to NAME:N and fills in the pool, which is
 * draft `at`. */
static int make_pool(struct assembly *assembly, const struct place *place, struct source_file *file,
		     const char *name, const char *instance, int at, size_t count)
{
	struct loader *loader = assembly->loader;
	struct service_def *pool = &assembly->draft[at]->def;
	snprintf(pool->name, sizeof(pool->name), "%s", name);
	pool->kind = SERVICE_POOL;
	pool->file = file->shown;
	pool->instance = instance ? instance : "";
	pool->pool = -1;
	for (size_t i = 1; i <= count; i++) {
		struct service_draft *member = add_draft(assembly, place);
		const char *number = arena_printf(loader->arena, "%zu", i);
		const char *member_name = arena_printf(loader->scratch, "%s:%zu", name, i);
		if (!member || !number || !member_name ||
		    !append(assembly, place, (uint16_t)(assembly->count - 1), &pool->wants,
			    &pool->wants_count))
			return -1;
		service_read(loader, file, member_name, instance ? instance : number, member);
		member->def.pool = at;
		pool->description = member->def.description;
	}
	return at;
}

static const char *file_name(size_t index, const void *context)
{
	const struct source_files *files = context;
	return index < files->count ? files->file[index].name : NULL;
}

/* Whether a file describes this service; *file NULL and reported otherwise. */
static struct source_file *file_of(struct assembly *assembly, const struct place *place,
				   const char *name)
{
	const struct source_files *files = &assembly->loader->services;
	const char *at = strchr(name, '@');
	size_t length = at ? (size_t)(at - name) + 1 : strlen(name);
	struct source_file *file = source_file_by_name(files, name, length);
	if (file)
		return file;

	char base[SERVICE_NAME_BYTES];
	snprintf(base, sizeof(base), "%.*s", (int)length, name);
	const char *hint = nearest(base, file_name, files);
	place_wrong(place, "found \"%s\", expected a service: there is no %s.service%s%s%s", name,
		    base, hint ? ", did you mean \"" : "", hint ? hint : "", hint ? "\"?" : "");
	return NULL;
}

/* 0: no pool. */
static size_t pool_members(struct loader *loader, struct source_file *file, const char *name)
{
	const size_t members = service_pool_size(loader, file);
	return members > 0 ? service_size_wanted(loader, name, members) : 0;
}

static bool name_all(struct loader *loader, uint16_t **list, size_t *count,
		     struct dependency_names *names)
{
	bool good = true;

	for (size_t i = 0; good && i < *count; i++)
		good = words_add(loader->scratch, &names->words,
				 loader->source->running->service[(*list)[i]].name);
	*list = NULL;
	*count = 0;
	return good;
}

/* Takes a service as it runs, unless it depends on which sites are awake. */
static bool reuse(struct loader *loader, struct source_file *file, const char *name,
		  struct service_draft *draft)
{
	const struct config *running = loader->source->running;
	const int index = running ? config_find(running, name) : -1;
	struct service_def *def = &draft->def;

	if (index < 0 || !source_file_load(loader, file) ||
	    memmem(file->text, file->size, "%{shares", 8))
		return false;
	*def = running->service[index];
	return def->kind != SERVICE_POOL && def->conflicts_count == 0 &&
	       name_all(loader, &def->requires, &def->requires_count, &draft->requires) &&
	       name_all(loader, &def->wants, &def->wants_count, &draft->wants) &&
	       name_all(loader, &def->after, &def->after_count, &draft->after);
}

/* The index of the service of that name, read now if it was not yet; -1 when it cannot be:
 * reported. */
static int need_service(struct assembly *assembly, const struct place *place, const char *name)
{
	struct loader *loader = assembly->loader;
	int index = find_draft(assembly, name);
	if (index >= 0)
		return index;
	struct source_file *file = file_of(assembly, place, name);
	if (!file)
		return -1;

	const char *at = strchr(name, '@');
	const char *instance = NULL;
	if (at) {
		instance = arena_strndup(loader->arena, at + 1, strlen(at + 1));
		if (!instance) {
			place_wrong(place, "out of memory");
			return -1;
		}
	}
	struct service_draft *draft = add_draft(assembly, place);
	if (!draft)
		return -1;
	index = (int)assembly->count - 1;
	/* "NAME:64" of a pool must fit as well. */
	if (strlen(name) + sizeof(":64") > SERVICE_NAME_BYTES) {
		snprintf(draft->def.name, sizeof(draft->def.name), "%s", name);
		draft->def.file = file->shown;
		draft->def.pool = -1;
		place_expected(place, name, "a name of at most %zu bytes",
			       SERVICE_NAME_BYTES - sizeof(":64"));
		service_fail(loader, draft);
		return index;
	}
	if (reuse(loader, file, name, draft))
		return index;
	*draft = (struct service_draft){0};
	size_t members = pool_members(loader, file, name);
	if (members > 0)
		return make_pool(assembly, place, file, name, instance, index, members);
	service_read(loader, file, name, instance, draft);
	return index;
}

static bool contains(const uint16_t *list, size_t count, uint16_t index)
{
	for (size_t i = 0; i < count; i++) {
		if (list[i] == index)
			return true;
	}
	return false;
}

/* What the profile names. One that no file describes is left out by a machine that boots, and has
 * its place all the same, to say so. */
static bool need_named(struct assembly *assembly, const struct place *place, const char *name)
{
	struct loader *loader = assembly->loader;
	if (need_service(assembly, place, name) >= 0)
		return true;
	struct service_draft *draft = loader->source->leave_out ? add_draft(assembly, place) : NULL;
	if (!draft)
		return false;
	service_fail(loader, draft);
	snprintf(draft->def.name, sizeof(draft->def.name), "%s", name);
	draft->def.file = place->file;
	draft->def.pool = -1;
	return true;
}

/* Names to indices. `load`: read what is not there yet; otherwise what is not loaded is left out.
 */
static void resolve(struct assembly *assembly, struct service_draft *draft,
		    const struct dependency_names *names, const char *key, bool load,
		    uint16_t **list, size_t *list_count)
{
	const struct place place = {assembly->loader->report, draft->def.file, names->line, key};
	for (size_t i = 0; i < names->words.count; i++) {
		const char *name = names->words.word[i];
		int index =
			load ? need_service(assembly, &place, name) : find_draft(assembly, name);
		if (index < 0 && (load || !file_of(assembly, &place, name)))
			service_fail(assembly->loader, draft);
		else if (index >= 0 && !contains(*list, *list_count, (uint16_t)index) &&
			 !append(assembly, &place, (uint16_t)index, list, list_count))
			service_fail(assembly->loader, draft);
	}
}

/* Who is excluded excludes. A pool stands for its members. */
static bool conflict_both_ways(struct assembly *assembly, uint16_t index)
{
	struct service_def *def = &assembly->draft[index]->def;
	const struct place place = {assembly->loader->report, def->file,
				    assembly->draft[index]->conflicts.line, "conflicts"};
	/* The list grows while it is walked. */
	for (size_t i = 0; i < def->conflicts_count; i++) {
		struct service_def *other = &assembly->draft[def->conflicts[i]]->def;
		if (def->conflicts[i] == index) {
			place_wrong(&place, "found the service itself");
			service_fail(assembly->loader, assembly->draft[index]);
			return true;
		}
		for (size_t k = 0; other->kind == SERVICE_POOL && k < other->wants_count; k++) {
			if (!contains(def->conflicts, def->conflicts_count, other->wants[k]) &&
			    !append(assembly, &place, other->wants[k], &def->conflicts,
				    &def->conflicts_count))
				return false;
		}
		if (!contains(other->conflicts, other->conflicts_count, index) &&
		    !append(assembly, &place, index, &other->conflicts, &other->conflicts_count))
			return false;
	}
	return true;
}

/* `first = yes`: everybody else is ordered after it, but for what it needs itself. */
static bool put_first(struct assembly *assembly, uint16_t first)
{
	const struct service_def *head = &assembly->draft[first]->def;
	const struct place place = {assembly->loader->report, head->file, 0, "first"};
	for (size_t i = 0; i < assembly->count; i++) {
		struct service_def *def = &assembly->draft[i]->def;
		if (i == first || contains(head->requires, head->requires_count, (uint16_t)i) ||
		    contains(head->wants, head->wants_count, (uint16_t)i) ||
		    contains(head->after, head->after_count, (uint16_t)i) ||
		    contains(def->after, def->after_count, first))
			continue;
		if (!append(assembly, &place, first, &def->after, &def->after_count))
			return false;
	}
	return true;
}

static bool mark(bool *marked, const uint16_t *list, size_t count)
{
	bool new = false;
	for (size_t i = 0; i < count; i++) {
		new |= !marked[list[i]];
		marked[list[i]] = true;
	}
	return new;
}

/* What neither the profile's services nor anything that they need names is not started unasked. */
static void mark_on_request(struct assembly *assembly, size_t asked)
{
	bool needed[SERVICES_MAX] = {false}, grew = true;
	for (size_t i = 0; i < asked; i++)
		needed[i] = true;
	while (grew) {
		grew = false;
		for (size_t i = 0; i < assembly->count; i++) {
			const struct service_def *def = &assembly->draft[i]->def;
			if (!needed[i])
				continue;
			grew |= mark(needed, def->requires, def->requires_count);
			grew |= mark(needed, def->wants, def->wants_count);
		}
	}
	for (size_t i = 0; i < assembly->count; i++)
		assembly->draft[i]->def.on_request = !needed[i];
}

/* A service with a problem, where that is not everybody's: nothing of it is left that could run.
 * What it names stays, for what a group with a mistake in it stands for is to run all the same. */
static void leave_out(struct service_draft *draft)
{
	const struct service_def *def = &draft->def;
	struct service_def rest = {
		.instance = def->instance ? def->instance : "",
		.file = def->file,
		.description = def->description ? def->description : "",
		.kind = def->kind == SERVICE_POOL ? SERVICE_POOL : SERVICE_GROUP,
		.refused = draft->problem,
		.requires = def->requires,
		.requires_count = def->requires_count,
		.wants = def->wants,
		.wants_count = def->wants_count,
		.pool = def->pool,
		.directory = "/",
	};
	memcpy(rest.name, def->name, sizeof(rest.name));
	draft->def = rest;
}

/* False: the whole is to be refused. If nothing at all is right, that is no service's matter. */
static bool take_problems(struct assembly *assembly)
{
	size_t problems = 0, sound = 0;
	for (size_t i = 0; i < assembly->count; i++) {
		const struct service_draft *draft = assembly->draft[i];
		problems += draft->problem != NULL;
		sound += !draft->problem && draft->def.kind != SERVICE_POOL;
	}
	const struct loader *loader = assembly->loader;
	if (loader->source->leave_out ? sound == 0 && loader->report->count > 0 : problems > 0)
		return false;
	for (size_t i = 0; i < assembly->count; i++)
		if (assembly->draft[i]->problem)
			leave_out(assembly->draft[i]);
	return true;
}

/* Everything that the profile names, and what that needs, to the end. */
static bool assemble(struct assembly *assembly, const struct profile *profile)
{
	struct loader *loader = assembly->loader;
	const struct place place = {loader->report, profile->file, profile->services_line,
				    "services"};
	bool good = true;
	for (size_t i = 0; i < profile->services.count; i++)
		good &= need_named(assembly, &place, profile->services.word[i]);
	size_t asked = assembly->count; /* a pool's members included */
	for (size_t i = 0; i < profile->on_request.count; i++)
		good &= need_named(assembly, &place, profile->on_request.word[i]);
	/* The list grows while it is walked. */
	for (size_t i = 0; i < assembly->count; i++) {
		struct service_draft *draft = assembly->draft[i];
		struct service_def *def = &draft->def;
		resolve(assembly, draft, &draft->requires, "requires", true, &def->requires,
			&def->requires_count);
		resolve(assembly, draft, &draft->wants, "wants", true, &def->wants,
			&def->wants_count);
	}
	for (size_t i = 0; i < assembly->count; i++) {
		struct service_draft *draft = assembly->draft[i];
		struct service_def *def = &draft->def;
		resolve(assembly, draft, &draft->after, "after", false, &def->after,
			&def->after_count);
		resolve(assembly, draft, &draft->conflicts, "conflicts", false, &def->conflicts,
			&def->conflicts_count);
	}
	for (size_t i = 0; good && i < assembly->count; i++)
		good = conflict_both_ways(assembly, (uint16_t)i);
	good = take_problems(assembly) && good;
	if (good)
		mark_on_request(assembly, asked);
	for (size_t i = 0; good && i < assembly->count; i++)
		good = !assembly->draft[i]->def.first || put_first(assembly, (uint16_t)i);
	return good;
}

static void renumber(uint16_t *list, size_t count, const uint16_t *place_of)
{
	for (size_t i = 0; i < count; i++)
		list[i] = place_of[list[i]];
}

/* The service and all that it requires, through pools too; what is required stands before it. */
static void mark_required(const struct config *config, size_t index, bool *marked)
{
	marked[index] = true;
	for (size_t i = index + 1; i-- > 0;) {
		const struct service_def *def = &config->service[i];
		for (size_t k = 0; marked[i] && k < def->requires_count; k++)
			marked[def->requires[k]] = true;
		for (size_t k = 0; marked[i] && def->kind == SERVICE_POOL && k < def->wants_count;
		     k++)
			marked[def->wants[k]] = true;
	}
}

/* Nothing can run that requires, however far down, what excludes it. */
static bool conflicts_possible(struct assembly *assembly, const struct config *config,
			       const uint16_t *order)
{
	bool good = true;
	for (size_t i = 0; i < config->service_count; i++) {
		struct service_def *def = &config->service[i];
		if (def->conflicts_count == 0)
			continue;
		bool marked[SERVICES_MAX] = {false};
		mark_required(config, i, marked);
		for (size_t k = 0; k < def->conflicts_count; k++) {
			if (!marked[def->conflicts[k]] || def->conflicts[k] == i)
				continue; /* of itself that was said */
			config_report_add(assembly->loader->report, def->file,
					  assembly->draft[order[i]]->conflicts.line,
					  "conflicts: found %s, which %s requires, directly or not",
					  config->service[def->conflicts[k]].name, def->name);
			service_fail(assembly->loader, assembly->draft[order[i]]);
			def->refused = assembly->draft[order[i]]->problem;
			good = assembly->loader->source->leave_out;
		}
	}
	return good;
}

/* The drafts, in order, as the configuration's services. */
static bool finish(struct config *config, struct assembly *assembly)
{
	struct loader *loader = assembly->loader;
	uint16_t order[SERVICES_MAX], place_of[SERVICES_MAX];
	if (!order_drafts(loader, assembly->draft, assembly->count, order))
		return false;
	config->service =
		arena_alloc(&config->arena, (assembly->count + 1) * sizeof(*config->service));
	if (!config->service) {
		config_report_add(loader->report, "services", 0, "out of memory");
		return false;
	}
	config->service_count = assembly->count;
	for (size_t i = 0; i < assembly->count; i++)
		place_of[order[i]] = (uint16_t)i;
	for (size_t i = 0; i < assembly->count; i++) {
		struct service_def *def = &config->service[i];
		*def = assembly->draft[order[i]]->def;
		def->of_site = config->cluster && def->instance &&
			       loader->source->reader->is_site(config->cluster, def->instance);
		renumber(def->requires, def->requires_count, place_of);
		renumber(def->wants, def->wants_count, place_of);
		renumber(def->after, def->after_count, place_of);
		renumber(def->conflicts, def->conflicts_count, place_of);
		if (def->pool >= 0)
			def->pool = place_of[def->pool];
	}
	return conflicts_possible(assembly, config, order);
}

static bool find_profile(struct loader *loader, const struct config_source *source, bool boot_only,
			 struct profile *profile)
{
	struct source_file file;
	if (!source_find_profile(loader, source->profile, &file)) {
		config_report_add(
			loader->report, loader->directory, 0,
			"found no profile \"%s\", neither as profiles/%s.profile nor built in",
			source->profile, source->profile);
		return false;
	}
	return profile_read(loader, &file, boot_only, profile);
}

static bool load_services(struct config *config, struct loader *loader,
			  const struct config_source *source)
{
	struct profile profile;
	config->profile = arena_strndup(&config->arena, source->profile, strlen(source->profile));
	if (config->cluster && !config->self) {
		config_report_add(loader->report, loader->directory, 0,
				  "there is a cluster.conf, but this node has no name: no "
				  "node.conf, no --node=NAME");
		return false;
	}
	if (!find_profile(loader, source, false, &profile))
		return false;
	config->boot_modules = profile.boot_modules;
	config->watchdog = profile.watchdog;
	if (config->cluster && config->cluster->strict_reads && config->self &&
	    strcmp(config->self->role, "data") == 0 && !profile.watchdog.device) {
		config_report_add(loader->report, profile.file, 0,
				  "strict-reads = yes of cluster.conf: found no watchdog, expected "
				  "one: a data node that hangs must reset itself");
		return false;
	}
	config->shutdown_timeout_ms = profile.shutdown_timeout_ms;
	config->lock_down = profile.lock_down;
	config->ends_with = profile.ends_with;
	config->sysctl = profile.sysctl;
	config->sysctl_count = profile.sysctl_count;
	if (profile.role && config->self && strcmp(profile.role, config->self->role) != 0) {
		config_report_add(loader->report, profile.file, 0,
				  "role: found %s, but [node %s] of cluster.conf has role %s",
				  profile.role, config->self->name, config->self->role);
		return false;
	}
	if (!source_files_find(loader, "services", ".service", &loader->services))
		return false;
	accounts_read(&loader->accounts, loader->scratch,
		      source->accounts ? source->accounts : ACCOUNTS_DEFAULT);

	struct assembly *assembly = arena_alloc(loader->scratch, sizeof(*assembly));
	if (!assembly) {
		config_report_add(loader->report, loader->directory, 0, "out of memory");
		return false;
	}
	assembly->loader = loader;
	/* Cycles are looked for even when something else is wrong, so that one run shows
	 * everything. */
	bool good = assemble(assembly, &profile);
	good = finish(config, assembly) && good;
	if (config->lock_down)
		config->capabilities = capabilities_named(loader);
	if (good && config->ends_with && config_find(config, config->ends_with) < 0) {
		config_report_add(loader->report, profile.file, 0,
				  "ends-with: found %s, which is none of its services",
				  config->ends_with);
		return source->leave_out;
	}
	return good;
}

static struct config *load(const struct config_source *source, struct config_report *report,
			   bool boot_only)
{
	size_t before = report->seen;
	struct arena scratch = {0};
	struct config *config = calloc(1, sizeof(*config));
	if (!config) {
		config_report_add(report, "configuration", 0, "out of memory");
		return NULL;
	}
	struct loader loader = {.arena = &config->arena,
				.scratch = &scratch,
				.report = report,
				.source = source,
				.directory =
					source->directory ? source->directory : DIRECTORY_DEFAULT};
	crypto_generichash_state texts;
	bool good;
	crypto_generichash_init(&texts, NULL, 0, DIGEST_BYTES);
	loader.texts = &texts;
	if (boot_only) {
		struct profile profile;
		good = find_profile(&loader, source, true, &profile);
		config->profile =
			arena_strndup(&config->arena, source->profile, strlen(source->profile));
		if (good) {
			config->boot_modules = profile.boot_modules;
			config->watchdog = profile.watchdog;
		}
	} else {
		loader_use_variables(&loader);
		good = source->reader->load(config, &loader);
		if (good && source->profile)
			good = load_services(config, &loader, source);
	}
	crypto_generichash_final(&texts, config->sources, DIGEST_BYTES);
	if (loader.node.secrets)
		arena_wipe(&scratch);
	arena_free(&scratch);
	if (!good || (report->seen != before && !source->leave_out)) {
		config_free(config);
		return NULL;
	}
	return config;
}

struct config *config_load(const struct config_source *source, struct config_report *report)
{
	return load(source, report, false);
}

struct config *config_load_boot(const struct config_source *source, struct config_report *report)
{
	return load(source, report, true);
}
