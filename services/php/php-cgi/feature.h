/* A site's PHP on the php nodes: workers, limits, scheduled tasks, warm-up and the access log. */
#ifndef SUPERVISOR_SERVICES_PHP_CGI_FEATURE_H
#define SUPERVISOR_SERVICES_PHP_CGI_FEATURE_H

#include "services/php/php-cgi/version.h"
#include "src/clusterfile/variables.h"
#include "src/site/site.h"
#include "src/syntax/keys.h"

extern const struct feature php_cgi_feature;

struct php_cluster {
	const struct php_version *version; /* NULL: not given */
};

struct php_site {
	const struct php_version *version; /* NULL: not given; see php_version_of() */
	struct words programs;		   /* paths that its pages may execute */
	struct words extensions;	   /* the optional ones that it loads */
	uint32_t workers;		   /* on each node; 0: as suits the machine */
	uint64_t memory_bytes;		   /* of one request */
	uint64_t total_memory_bytes; /* of all its processes on a node; 0: as suits the machine */
	uint32_t cpu_percent;	     /* of one processor on each node; 0: no limit */
	uint32_t processes;	     /* of its pages on a node, and as many of its tasks */
	uint32_t open_files;	     /* on each node; 0: as suits the machine */
	uint32_t sockets;	     /* on each node */
	uint64_t upload_bytes;	     /* of the largest file that a client may send */
	struct words ini;	     /* NAME=VALUE, as in php.ini */
	int *ini_line;		     /* of each, in cluster.conf */
	struct words warm_up;	     /* pages that a node requests before it is ready */
	struct words cron;	     /* scheduled tasks, each a line of crontab.h */
	int *cron_line;		     /* of each, in cluster.conf */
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

const struct php_version *php_version_of(const struct cluster *cluster,
					 const struct cluster_share *site);
/* How many sites use it. */
size_t php_version_sites(const struct cluster *cluster, const struct php_version *version);
bool php_set_site_version(struct parser *parser, const struct place *place, const char *value);

extern const struct key php_top_keys[], php_keys[];
extern const struct variable php_variables[];
void php_resolve(struct parser *parser);
void php_warn(const struct cluster *cluster, struct config_report *warnings);

int access_log_worker(int argc, char **argv);
int access_logs_worker(int argc, char **argv);
int access_log_store_worker(int argc, char **argv);
int warm_up_worker(int argc, char **argv);
int cron_worker(int argc, char **argv);
int command_worker(int argc, char **argv);
int cmd_run(int argc, char **argv);
int old_logs_worker(int argc, char **argv);
int site_limits_worker(int argc, char **argv);
int php_versions_worker(int argc, char **argv);
int cmd_fcgi(int argc, char **argv);

#endif
