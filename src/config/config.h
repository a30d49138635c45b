/*
 * One loaded configuration: the profile, its services with all they need, and the cluster. Loaded
 * whole, checked whole, freed whole; a rejected one leaves nothing behind.
 */
#ifndef SUPERVISOR_CONFIG_CONFIG_H
#define SUPERVISOR_CONFIG_CONFIG_H

#include "src/base/arena.h"
#include "src/config/cluster.h"
#include "src/config/service.h"
#include "src/syntax/report.h"

#define SERVICES_MAX	 4608
#define POOL_MEMBERS_MAX 64
#define CLUSTER_COPY	 "cluster"	       /* src/init/cluster_copy.h */
#define AWAKE_LIST	 CLUSTER_COPY "/awake" /* below the run directory: a site on each line */
#define AWAKE_MAX	 500

struct sysctl_def {
	const char *name, *value; /* "fs.leases-enable", "0" */
};

/* The hardware watchdog of a machine (src/machine/watchdog.h). */
struct watchdog_def {
	const char *device;  /* NULL: none is wanted */
	uint32_t timeout_ms; /* whole seconds */
};

struct config {
	struct arena arena;
	const char *profile;
	/* Loaded by PID 1 itself before the cluster file can be read: disks, network. */
	struct words boot_modules;
	struct watchdog_def watchdog; /* likewise opened early */
	uint32_t shutdown_timeout_ms; /* all services together; 0: not said */
	bool lock_down;		      /* once all is up, src/machine/lockdown.h */
	uint64_t capabilities;	      /* with lock_down: those that any service file names */
	const char *ends_with;	      /* when this service ends, the supervisor does; NULL: none */
	struct sysctl_def *sysctl;
	size_t sysctl_count;
	const char *node;	  /* this node's name, NULL: unknown */
	struct cluster *cluster;  /* NULL: a lone node, no cluster.conf */
	const char *cluster_text; /* … of which it was made */
	size_t cluster_size;
	const struct cluster_node *self; /* NULL without a cluster */
	bool has_identity;		 /* node.conf was read, and is this node's */
	uint8_t secret_key[KEY_BYTES];	 /* from there */
	/* Ordered: what a service requires, wants or comes after stands before it. */
	struct service_def *service;
	size_t service_count;
	uint8_t sources[DIGEST_BYTES];	      /* of the texts it was made from, without templates */
	uint8_t cluster_digest[DIGEST_BYTES]; /* of what cluster.conf says; 0: there is none */
	uint8_t cluster_part[CLUSTER_PARTS][DIGEST_BYTES]; /* … and of its parts */
	struct config *older;				   /* for a list that the caller keeps */
};

void config_free(struct config *config); /* NULL is fine */
/* One without any service, in place of one that was refused. NULL: out of memory. */
struct config *config_empty(const char *profile);
/* -1: no such service. */
int config_find(const struct config *config, const char *name);

#endif
