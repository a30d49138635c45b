/* Inside src/compile: from the files to drafts (one service each, its dependencies still names).
 * compile.c joins them. */
#ifndef SUPERVISOR_COMPILE_LOAD_H
#define SUPERVISOR_COMPILE_LOAD_H

#include <sodium.h>

#include "src/compile/compile.h"
#include "src/syntax/expand.h"
#include "src/syntax/keys.h"
#include "src/syntax/values.h"

#define DIRECTORY_DEFAULT "/etc/supervisor"
#define ACCOUNTS_DEFAULT  "/etc"
#define SERVICE_FILES_MAX 1024

/* A service or profile file: of the directory, or built in. */
struct source_file {
	const char *name;   /* "share@", "lighttpd": without its suffix */
	const char *shown;  /* in messages: path, or "(built-in)/services/…" */
	const char *folder; /* "services/share": where its template files lie, below the directory
			       or built in */
	const char *text;   /* NULL: not read yet, its path is `shown` */
	size_t size;
	bool built_in;
	const char *problem; /* NULL, or why it cannot be used */
};

/* All service files, those of the directory in place of built-in ones of the same name. */
struct source_files {
	struct source_file *file;
	size_t count;
};

struct key_values;

/* The node for which services are compiled. Each member may be NULL. */
struct node_context {
	const char *name;
	const struct cluster *cluster;
	const struct cluster_node *self;
	const struct key_values *secrets; /* of node.conf, for the reader's variables */
};

struct loader {
	struct arena *arena;   /* what the configuration keeps */
	struct arena *scratch; /* what only loading needs */
	struct config_report *report;
	const struct config_source *source;
	const char *directory; /* the source's, or the default */
	struct node_context node;
	struct expand_scope scope; /* instance: set for each service */
	struct accounts accounts;
	struct source_files services;
	crypto_generichash_state *texts; /* every text read goes in; NULL: nobody asks */
};

/* The compiler knows neither the cluster file nor its variables. src/clusterfile does. */
struct cluster_reader {
	/* Reads cluster.conf and node.conf, if they exist, into `config` and loader->node. False when reported. */
	bool (*load)(struct config *config, struct loader *loader);
	bool (*variable)(const struct expander *e, struct value *value);
	bool (*is_site)(const struct cluster *cluster, const char *name);
	/* For `supervisor check`: what the parser accepts, but fails or surprises on a machine. */
	void (*check)(const struct cluster *cluster, const char *directory,
		      struct config_report *report, struct config_report *warnings);
};

/* From now on the loader's words and templates may have variables. */
static inline void loader_use_variables(struct loader *loader)
{
	loader->scope.read = loader->source->reader->variable;
	loader->scope.context = &loader->node;
}

struct dependency_names {
	struct words words;
	int line;
};

struct service_draft {
	struct service_def def;
	struct dependency_names requires, wants, after, conflicts;
	int64_t instances;   /* 0: none given */
	const char *problem; /* the latest that was reported; NULL: none */
};

/* Lists the *.service files (or *.profile, by suffix and folder) of the directory and built in.
 * False when reported. */
bool source_files_find(struct loader *loader, const char *folder, const char *suffix,
		       struct source_files *files);
/* The profile of that name, of the directory or built in; false: there is none. */
bool source_find_profile(struct loader *loader, const char *name, struct source_file *file);
/* Reads it unless it was. False when reported. */
bool source_file_load(struct loader *loader, struct source_file *file);
struct source_file *source_file_by_name(const struct source_files *files, const char *name,
					size_t length);
/* Reports why (errno); always false. */
bool source_unreadable(struct loader *loader, const char *path, int error);
/* A text that the configuration is made from, for struct config's `sources`. */
void source_note(struct loader *loader, const char *shown, const char *text, size_t size);
/* A template file of a service. NULL when reported. */
const char *source_template(struct loader *loader, const struct place *place,
			    const struct source_file *service, const char *name,
			    const struct expand_scope *scope, size_t *size);

/*
 * Reads one service. `name` is its full name, `instance` what follows "@", or the number of a
 * pool's member, or NULL. Everything is reported; draft->problem tells.
 */
void service_read(struct loader *loader, struct source_file *file, const char *name,
		  const char *instance, struct service_draft *draft);
/* What was reported last is this service's problem. */
void service_fail(struct loader *loader, struct service_draft *draft);
/* How many members the file's `instances` makes; 0: it makes no pool (`prefork`), or says nothing
 * sensible, which service_read reports. */
size_t service_pool_size(struct loader *loader, struct source_file *file);
/* The size that an operator gave this pool (struct config_source), or what its file says. */
size_t service_size_wanted(const struct loader *loader, const char *name, size_t said);
/* "NAME" or "NAME@INSTANCE", below SERVICE_NAME_BYTES. */
bool service_name_good(const char *name);

/* Of all service files, used or not. Bit N is capability N. */
uint64_t capabilities_named(const struct loader *loader);

extern const struct key profile_keys[], service_keys[];

struct profile {
	const char *role; /* NULL: any */
	struct words boot_modules, services, on_request;
	struct sysctl_def *sysctl;
	size_t sysctl_count;
	struct watchdog_def watchdog;
	uint32_t shutdown_timeout_ms;
	bool lock_down;
	const char *ends_with; /* NULL: nobody */
	const char *file;
	int services_line;
};

/* boot_only: without sysctl and services, which may hold variables. False when reported. */
bool profile_read(struct loader *loader, struct source_file *file, bool boot_only,
		  struct profile *profile);

/* Brings the drafts into an order where each comes after what it needs; order[i] = draft. False
 * when cycles were reported. */
bool order_drafts(struct loader *loader, struct service_draft *const *draft, size_t count,
		  uint16_t *order);

#endif
