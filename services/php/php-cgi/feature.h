/* The PHP workers that make a site's pages, their settings, and their warm-up. */
#ifndef SUPERVISOR_SERVICES_PHP_CGI_FEATURE_H
#define SUPERVISOR_SERVICES_PHP_CGI_FEATURE_H

#include "src/clusterfile/variables.h"
#include "src/site/site.h"
#include "src/syntax/keys.h"

extern const struct feature php_cgi_feature;

struct php_site {
	struct words programs; /* paths that its pages may execute */
	uint32_t workers;      /* on each node; 0: as suits the machine */
	uint64_t memory_bytes; /* of one request */
	uint64_t upload_bytes; /* of the largest file that a client may send */
	struct words ini;      /* NAME=VALUE, as in php.ini */
	int *ini_line;	       /* of each, in cluster.conf */
	struct words warm_up;  /* pages that a node requests before it is ready */
};

static inline struct php_site *php_site(const struct cluster_share *site)
{
	return feature_settings(&php_cgi_feature, KEYS_SITE, &site->settings);
}

/* The largest request body: a file, and 1 MiB for the form around it. */
static inline uint64_t php_post_bytes(const struct cluster_share *site)
{
	return php_site(site)->upload_bytes + (1 << 20);
}

uint64_t php_machine_memory(void); /* in bytes */
/* The key `workers`, or its default on this machine. */
uint32_t php_workers(const struct cluster *cluster, const struct cluster_share *site);

extern const struct key php_keys[];
extern const struct variable php_variables[];
void php_resolve(struct parser *parser);

int warm_up_worker(int argc, char **argv);
int cmd_fcgi(int argc, char **argv);

#endif
