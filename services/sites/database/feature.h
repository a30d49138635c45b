/* A MariaDB database for each site, on the replicated filesystem. */
#ifndef SUPERVISOR_SERVICES_DATABASE_FEATURE_H
#define SUPERVISOR_SERVICES_DATABASE_FEATURE_H

#include "src/site/site.h"

extern const struct feature database_feature;

/* What one site may use of the database server. 0: not given (limits.h). */
struct database_limits {
	uint64_t size_bytes, memory_bytes;
	uint32_t connections, cpus, time_ms;
};

/* A line `database-user`. */
struct extra_user {
	const char *name, *hash;
	struct words databases; /* none: all extra ones */
	int line;
	const struct extra_user *next;
};

struct database_site {
	bool enabled, private_names, latin1;
	struct words extra; /* extra.h */
	const struct extra_user *users;
	struct database_limits limits;
};

static inline struct database_site *database_site(const struct cluster_share *site)
{
	return feature_settings(&database_feature, KEYS_SITE, &site->settings);
}

struct database_secrets {
	uint8_t key[KEY_BYTES]; /* all 0: none */
};

static inline struct database_secrets *database_secrets(const struct key_values *secrets)
{
	return feature_settings(&database_feature, KEYS_NODE, secrets);
}

int database_worker(int argc, char **argv);
int cmd_database(int argc, char **argv);
int site_database_worker(int argc, char **argv);

#endif
