/*
 * A cluster as process 1 knows it: nodes, service addresses and timers. src/clusterfile reads it
 * from cluster.conf.
 */
#ifndef SUPERVISOR_CONFIG_CLUSTER_H
#define SUPERVISOR_CONFIG_CLUSTER_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "src/base/arena.h"
#include "src/config/service.h"
#include "src/syntax/report.h"

#define CLUSTER_NODES_MAX     128
#define CLUSTER_VOTERS_MAX    15 /* = LEASE_VOTERS_MAX */
#define CLUSTER_ADDRESSES_MAX 16
#define TAGS_BYTES	      118 /* a node's tags with a NUL; = GOSSIP_TAGS_OWN_MAX + 1 */
#define KEYS_MAX	      2	  /* of a node: while its key is changed, the old and the new one */
#define GOSSIP_PORT_DEFAULT   7946

struct cluster_node {
	char name[NAME_BYTES];
	char role[NAME_BYTES]; /* also the name of its default profile */
	struct ipv4_prefix address;
	struct in_addr endpoint;	  /* outside the tunnel, where gossip runs; 0: no tunnel */
	uint8_t key[KEYS_MAX][KEY_BYTES]; /* public */
	char tags[TAGS_BYTES];		  /* K=V words, single blanks between; "" none */
	size_t key_count;		  /* 0: `key = none`: no node takes its packets */
	const char
		*disk; /* role data: backing disk of DRBD, "/dev/…" or "serial:NAME"; NULL: none */
	const char *cache; /* role php: disk of the client cache, the same forms; NULL: none */
	bool voter;
	bool operates; /* `operators`: other nodes obey commands given on it */
	uint16_t id;   /* 1.. in the order of the file: DLM node id, DRBD preference */
};

/* A service address: moves between the nodes of `role`, held by who has its lease. */
struct cluster_address {
	char name[NAME_BYTES];
	char role[NAME_BYTES];
	struct ipv4_prefix address;
	struct ipv6_prefix address6; /* moves along */
	const struct cluster_node *prefer;
	uint32_t failback_ms; /* goes back to `prefer` once that could for so long; 0: never */
	uint32_t hold_ms; /* the holder keeps it while what serves it is not ready for so long */
	bool database;	  /* the database server's, not a file server's: `database` at the top */
	bool has_sites;	  /* any node may mount a site through it */
	uint16_t id;	  /* 1.. in the order of the file */
};

/* Milliseconds; the same on all nodes, since one file serves all. */
struct cluster_timers {
	uint32_t lease;	       /* timers.h derives most other times from it */
	uint32_t drbd_timeout; /* a peer that is silent for so long is lost; a multiple of 100 */
	uint32_t nfs_lease; /* a client that is silent for so long loses its locks; whole seconds */
	uint32_t nfs_grace; /* after a server's start, clients may claim back for so long; whole
			       seconds */
};

struct cluster {
	char name[NAME_BYTES];
	uint16_t gossip_port;
	struct in_addr gateway; /* default route of all nodes; 0: none */
	struct cluster_timers timers;
	bool strict_reads; /* a survivor waits until its peer cannot even read any more */
	bool ports_by_user;
	uint32_t idle_stop_ms; /* of sites that do not set it */
	size_t node_count, address_count, voter_count;
	struct cluster_node node[CLUSTER_NODES_MAX];
	struct cluster_address address[CLUSTER_ADDRESSES_MAX];
	/* What each part of the file says, whatever it looks like. */
	uint64_t part[CLUSTER_PARTS][DIGEST_BYTES / sizeof(uint64_t)];
	uint8_t resting_ports[(UINT16_MAX + 1) / 8]; /* a bit for each site that can rest */

	/* Only in a process that has parsed the file, so never in process 1: src/site/site.h. */
	struct cluster_share *share, *certificates, *ssh;
	size_t share_count;
	struct site_index *index; /* may be NULL */
	struct key_values *settings;
};

/* Whether it is one of the node's. */
bool cluster_has_key(const struct cluster_node *node, const uint8_t key[KEY_BYTES]);
bool cluster_has_role(const struct cluster *cluster, const char *role);
/* A machine that runs VMs. It runs no code of sites, and stays outside the tunnel. */
bool cluster_is_host(const struct cluster_node *node);
/* NULL: no such name. */
const struct cluster_node *cluster_find_node(const struct cluster *cluster, const char *name);
const struct cluster_address *cluster_find_address(const struct cluster *cluster, const char *name);
/* The service address of the database server; NULL: there is none. */
const struct cluster_address *cluster_database(const struct cluster *cluster);
/* The other node of the same role, for pairs (data); NULL if there is none or more than one. */
const struct cluster_node *cluster_peer(const struct cluster *cluster,
					const struct cluster_node *self);

#endif
