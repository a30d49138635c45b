/*
 * A feature is one folder of services/ that exports one table. supervisor.c lists the tables, and
 * nothing else in src/ names a feature. src/README.md shows how to add one.
 */
#ifndef SUPERVISOR_FEATURE_FEATURE_H
#define SUPERVISOR_FEATURE_FEATURE_H

#include <stddef.h>

struct cluster;
struct cluster_node;
struct config_report;
struct key;	 /* src/syntax/keys.h */
struct parser;	 /* src/clusterfile/sections.h */
struct variable; /* src/clusterfile/variables.h */
struct verb;	 /* src/cli/verbs.h */

/* Where a feature can have keys. */
enum key_scope {
	KEYS_TOP,    /* the top of cluster.conf */
	KEYS_SITE,   /* [site NAME] */
	KEYS_NODE,   /* node.conf: secrets */
	KEYS_MEMBER, /* [node NAME]. It has no struct, so each row needs `set` */
	KEY_SCOPES
};

/* The values of all features' keys in one scope: their structs, one after another. */
struct key_values {
	alignas(max_align_t) unsigned char bytes[2048];
};

/* The same for KEYS_SITE. Many processes hold thousands of these. */
struct site_values {
	alignas(max_align_t) unsigned char bytes[768];
};

struct feature_keys {
	const struct key *table; /* `at` of a row counts from the start of the feature's struct */
	size_t bytes;		 /* of that struct */
	const void *defaults;	 /* such a struct; NULL: all zero */
};

struct worker {
	const char *name;
	int (*run)(int argc, char **argv);
};

/* Every member is optional. Every table ends with a row of zeros. */
struct feature {
	struct feature_keys keys[KEY_SCOPES];
	/* At the end of cluster.conf: derives values, and reports what conflicts. */
	void (*resolve)(struct parser *parser);
	/* Reports what node.conf in `directory` lacks on this node. False when reported. */
	bool (*check_node)(const struct cluster *cluster, const struct cluster_node *self,
			   const struct key_values *secrets, const char *directory,
			   struct config_report *report);
	/* For `supervisor check`: reports what works, but perhaps not as intended. */
	void (*warn)(const struct cluster *cluster, struct config_report *warnings);
	/* For `status`: what the cluster lacks for production, or NULL. */
	const char *(*lacks)(const struct cluster *cluster);
	/* For `apply`, on each node: what this machine is too small for, or NULL. */
	const char *(*warn_of_machine)(const struct cluster *cluster,
				       const struct cluster_node *self);
	/* For `apply`: why nobody could undo the change, or NULL. `old` may be NULL. */
	const char *(*refuse_change)(const struct cluster *old, const struct cluster *new,
				     bool force);
	/* For `apply`, before it asks for confirmation: logs what the operator should know. */
	void (*warn_of_change)(const struct cluster *old, const struct cluster *new);
	const struct variable *variables;
	const struct verb *verbs;
	const struct worker *workers; /* `start = @NAME` in a service file */
	const struct worker *hooks;   /* other programs run these by a link of that name */
};

extern const struct feature *const features[]; /* supervisor.c; ends with NULL */

/* Where the feature's struct is in a struct key_values. Exits if the structs do not fit. */
size_t feature_offset(const struct feature *feature, enum key_scope scope);
/* The feature's struct. As with strchr(3), it is as writable as `settings` is. */
void *feature_settings(const struct feature *feature, enum key_scope scope, const void *settings);
void feature_set_defaults(enum key_scope scope, void *settings);

/* NULL: no feature has one of that name. */
const struct worker *feature_worker(const char *name);
const struct worker *feature_hook(const char *name);
bool worker_known(const char *name);

#endif
