/*
 * The state of the parser of cluster.conf, for the functions that read a key's value. parse.c and
 * site_keys.c have the general keys, the features have the others.
 */
#ifndef SUPERVISOR_CLUSTERFILE_SECTIONS_H
#define SUPERVISOR_CLUSTERFILE_SECTIONS_H

#include "src/clusterfile/key_tables.h"
#include "src/site/site.h"

/* A cluster with everything that its pointers lead to. */
struct cluster_file {
	struct cluster cluster; /* first: `at` of a key counts from here */
	struct key_values settings;
	struct site_index index;
	struct cluster_share certificates, ssh, share[CLUSTER_SHARES_MAX];
};

extern const struct key own_top_keys[], own_node_keys[], own_address_keys[], own_site_keys[];

/* A value that names something which may come later in the file: looked up at its end. */
struct reference {
	int line; /* 0: not given */
	const char *text;
};

struct parser {
	struct arena *arena;
	struct config_report *report;
	const char *file;
	struct cluster *cluster;

	enum section_kind section;
	int section_line;      /* 0: in no section, or in one that was refused */
	const char *site_host; /* the main host name of the latest [share NAME] */
	struct words voters, operators;
	int entry_line[SECTIONS][CLUSTER_SHARES_MAX]; /* where each node, address, share begins */
	int key_line[SECTIONS][TABLE_KEYS_MAX]; /* of the keys of the latest section of each kind */
	struct reference prefer[CLUSTER_ADDRESSES_MAX], share_address[CLUSTER_SHARES_MAX];
};

#define PART(part) (uint8_t)(1u << (part))

/* The site of the present section. */
static inline struct cluster_share *parser_site(const struct parser *parser)
{
	return &parser->cluster->share[parser->cluster->share_count - 1];
}

/* Takes a line of the present section. What is wrong is reported. */
void cluster_key_set(struct parser *parser, const struct line *line);
/* Adds a word to those of this and earlier lines of the same key. */
bool cluster_add_word(struct parser *parser, const struct place *place, struct words *words,
		      const char *text);
/* The present section ends: are its required keys there? */
void cluster_keys_end(struct parser *parser);
/* The service address that the key names, which must be one of role data; NULL: none, or reported.
 */
struct cluster_address *cluster_data_address(struct parser *parser, const struct reference *wanted,
					     const char *key);
/* Begins the section of a new node, address or share; false: it is refused, and its keys are to be
 * skipped. */
bool cluster_section_begin(struct parser *parser, const struct line *line);

#endif
