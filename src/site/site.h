/*
 * A site: a directory of the replicated filesystem, with a user and a port. Everything else about
 * it belongs to a feature, which keeps it in `settings` (src/feature/feature.h).
 */
#ifndef SUPERVISOR_SITE_SITE_H
#define SUPERVISOR_SITE_SITE_H

#include "src/config/cluster.h"
#include "src/feature/feature.h"

#define CLUSTER_SHARES_MAX 2000
#define SITES_STANDING_MAX 64 /* without `idle-stop` */
#define SITE_HOST_MAX	   64 /* of a section's name: ub-common-name, RFC 5280 */
#define SITE_USER_MIN	   1000
#define SITE_USER_MAX	   59999
#define SHARE_USER_DEFAULT 800
#define SHARE_MODE	   0750 /* of the directory: its user, and the web server's group */

/*
 * Two directories beside the sites are exported like one, each to a single role and through the
 * first site's address: cluster->certificates to web nodes, cluster->ssh to php nodes. No site can
 * have these names.
 */
#define CERTIFICATES ".certificates"
#define SSH_KEYS     ".ssh"
/* A web node has a site that can rest at /srv/.at-ADDRESS/SITE. */
#define SITES_AT ".at-"

enum site_suspension { SITE_SERVED, SITE_SUSPENDED, SITE_RESTORING, SITE_EMPTY };

struct cluster_share {
	char name[NAME_BYTES];	  /* of its directory, services and login */
	char section[NAME_BYTES]; /* site_name() of its header; the same without `short-name` */
	enum site_suspension suspended;
	const char *host;		       /* its main host name; mostly the same */
	const struct cluster_address *address; /* of role data */
	bool nearest;	       /* each node has its own file server: cluster_share_address() */
	uint32_t user;	       /* uid and gid that own its files and run its pages */
	uint16_t port;	       /* TCP port of its PHP workers on each php node */
	const char *only;      /* the one role that may mount it; NULL: every client role */
	uint32_t idle_stop_ms; /* unused for so long, it rests; 0: never */
	bool behind_nginx;     /* true of all sites or of none; set by services/web/nginx */
	bool awake;	 /* in the compiler: its services run on this node, although it can rest */
	uint64_t digest; /* of its settings */
	uint16_t id;
	struct site_values settings;
};

/* A hash table of both names of all sites. An entry is twice the site's id, plus 1 for `section`. */
struct site_index {
	uint16_t entry[8192];
};

/*
 * The name that [site TEXT] has in directories, services and logins: the text itself if is_name(),
 * else its host name. One that is too long is cut, and ends with a hash of the whole. False: no
 * site can have that name.
 */
bool site_name(const char *text, char name[NAME_BYTES]);
/*
 * The default port. It depends on the name alone, so other sites may come and go. Two names may get
 * the same port, which cluster_parse() refuses.
 */
uint16_t cluster_share_port(const char *name);
/* The default with `ports = by-user`. */
uint16_t site_port_of_user(uint32_t user);
/* Enters `name` or `section` of the site into the index, or returns the site that has that name. */
const struct cluster_share *site_index_add(const struct cluster *cluster,
					   const struct cluster_share *site, const char *name);
bool site_can_rest(const struct cluster_share *site);
/* Only such a site may send signals: kill(2) would reach the other sites of its user. */
bool site_has_own_user(const struct cluster *cluster, const struct cluster_share *site);
/*
 * Sets inode[i] for the sites that have an entry NAME + `ending` in the directory, and 0 for the
 * others. It reads no inode, each of which costs a lock of the cluster. -1 with errno.
 */
int sites_listed(const struct cluster *cluster, int at, const char *path, const char *ending,
		 ino_t inode[CLUSTER_SHARES_MAX]);
/* NULL: no such site. */
const struct cluster_share *cluster_find_share(const struct cluster *cluster, const char *name);
bool cluster_any_site(const struct cluster *cluster,
		      bool (*matches)(const struct cluster_share *site));
/*
 * The service address through which that node mounts the site. With `nearest`, the nodes of a role
 * take turns in the order of the file: the first gets the site's own address, the next gets the
 * next address of role data.
 */
const struct cluster_address *cluster_share_address(const struct cluster *cluster,
						    const struct cluster_share *share,
						    const struct cluster_node *node);
/* Whether any node may mount the site through that address. */
bool cluster_share_is_at(const struct cluster_share *share, const struct cluster_address *address);

#endif
