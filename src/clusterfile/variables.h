/*
 * What each %{variable} stands for: the general ones in variables.c, the others in the features'
 * tables. src/syntax/expand.c puts the values into words and templates.
 */
#ifndef SUPERVISOR_CLUSTERFILE_VARIABLES_H
#define SUPERVISOR_CLUSTERFILE_VARIABLES_H

#include "src/site/site.h"
#include "src/syntax/expand.h"

/* One use of a variable. */
struct expansion {
	struct arena *arena;
	const struct place *place;
	const char *name;
	const char *instance; /* %i; may be NULL */
	const char *node;     /* this node's name; NULL: unknown */
	const struct cluster *cluster;
	const struct cluster_node *self;
	const struct cluster_share *site; /* OF_SITE: the instance */
	const struct key_values *secrets; /* of node.conf; NULL where files are only checked */
	bool *suited;			  /* as in struct expand_scope */
	size_t scaled;			  /* likewise */
	struct words *words;		  /* the result */
};

enum variable_owner { OF_ANYBODY, OF_CLUSTER, OF_NODE, OF_SITE };

enum variable_form {
	FORM_VALUE,   /* what `read` adds */
	FORM_NAME,    /* char[] */
	FORM_TEXT,    /* const char *; if it is NULL, `text` says what is missing */
	FORM_PORT,    /* uint16_t */
	FORM_NUMBER,  /* uint32_t */
	FORM_BYTES,   /* uint64_t */
	FORM_ADDRESS, /* struct ipv4_prefix */
	/* Lists. One with at most one element makes a word or a template's line optional. */
	FORM_LIST,  /* what `read` adds */
	FORM_WORDS, /* struct words */
	FORM_MAYBE, /* bool: `text`, or nothing */
};

struct variable {
	const char *name; /* "nodes.": that and anything behind it */
	enum variable_owner owner;
	enum variable_form form;
	size_t at; /* in the feature's struct for that owner; in variables.c, in the owner itself */
	const char *text;
	bool (*read)(struct expansion *e);
};

/* These add the value, or an element of the list. False when reported. */
bool variable_add(struct expansion *e, const char *text); /* NULL: out of memory */
#define variable_printf(e, ...) variable_add((e), arena_printf((e)->arena, __VA_ARGS__))
bool variable_add_number(struct expansion *e, uint64_t number);
/* NAME=VALUE for an environment; nothing if the value is empty. */
bool variable_add_assignment(struct expansion *e, const char *name, const char *value);
/* The names of all sites that match. */
bool variable_add_all_sites(struct expansion *e, bool (*matches)(const struct cluster_share *site));
/* Only those for which this node runs services now. */
bool variable_add_sites(struct expansion *e, bool (*matches)(const struct cluster_share *site));

/* For struct expand_scope, with a struct node_context (src/compile/load.h). */
bool variable_read(const struct expander *expander, struct value *value);

#endif
