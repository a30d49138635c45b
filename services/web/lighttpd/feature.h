/* The web server: host names, redirects, headers, guards and passwords of the sites. */
#ifndef SUPERVISOR_SERVICES_LIGHTTPD_FEATURE_H
#define SUPERVISOR_SERVICES_LIGHTTPD_FEATURE_H

#include "src/clusterfile/variables.h"
#include "src/site/site.h"
#include "src/syntax/keys.h"

extern const struct feature lighttpd_feature;

#define PASSWORD_FILE_MAX   200
#define LOGIN_LIMIT_DEFAULT "30/300000"
#define FOR_NOW "302:" /* before the target of a temporary redirect; errors.lua removes it */

struct web_settings {
	const char *balance; /* of sites that do not set it */
	bool front;	     /* nginx is in front of lighttpd */
	enum { UNKNOWN_BY_ADDRESS, UNKNOWN_FIRST_SITE, UNKNOWN_REFUSE } unknown_hosts;
	bool htaccess_deny;	     /* unused; stored cluster files have the key */
	struct words proxies;	     /* addresses, maybe with a prefix length */
	uint32_t client_requests;    /* concurrent ones on a web node; 0: no limit */
	uint32_t client_connections; /* the same */
	const char *login_limit;     /* over all sites; as in struct web_site */
};

static inline struct web_settings *web_settings(const struct cluster *cluster)
{
	return feature_settings(&lighttpd_feature, KEYS_TOP, cluster->settings);
}

struct web_site {
	struct words names;		/* more host names; "*.NAME" is any one label before NAME */
	const char *balance;		/* how a php node is chosen, in lighttpd's words */
	const char *root;		/* the document root, "/public"; "": the site's directory */
	struct words host_roots;	/* "HOST/PATH": other document roots */
	struct words closed;		/* paths and patterns that are never served */
	struct words no_php;		/* those below which nothing is run */
	struct words redirects;		/* pairs: an old path or host name, the new one */
	struct words passwords;		/* pairs: a path, longer ones later; a file of the site */
	struct words headers;		/* "NAME: VALUE" is set, "NAME:" is removed */
	uint32_t cache_ms;		/* how long browsers may cache files; 0: not given */
	bool front_controller;		/* requests for missing paths go to an index.php */
	struct words front_controllers; /* the folders that have one; none: served.lua looks */
	uint32_t requests;		/* concurrent ones on a web node */
	struct words rate_limits;	/* "REQUESTS/MILLISECONDS PATTERN" */
	const char *login_limit;	/* "REQUESTS/MILLISECONDS"; NULL: none */
	bool dashboard;			/* set by services/operation/dashboard */
	bool cached;			/* set by services/web/page-cache */
	bool www_taken;			/* a site names www.HOST itself */
	bool https_only;
	uint32_t hsts_days; /* 0: not given */
};

static inline struct web_site *web_site(const struct cluster_share *site)
{
	return feature_settings(&lighttpd_feature, KEYS_SITE, &site->settings);
}

/* Below /srv on a web node: the mount that has the site, and the site's directory. */
struct site_place {
	char mount[sizeof(SITES_AT) + NAME_BYTES], path[sizeof(SITES_AT) + NAME_BYTES + NAME_BYTES];
};

struct site_place web_site_place(const struct cluster_share *site);

/* Adds the addresses from which the sites' own requests come, each once. False: out of memory. */
bool web_php_sources(struct arena *arena, const struct cluster *cluster, struct words *sources);

extern const struct key web_top_keys[], web_site_keys[];
extern const struct variable web_variables[];

int one_address_worker(int argc, char **argv);
int passwords_worker(int argc, char **argv);
int spool_worker(int argc, char **argv);
int web_limits_worker(int argc, char **argv);

#endif
