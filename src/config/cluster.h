/*
 * The cluster file (cluster.conf, the same on all nodes) and the node file (node.conf: who am I, my
 * secret key).
 *
 * Grammar: lines `key = value`, sections `[node NAME]`, `[address NAME]`, `[share NAME]`; '#'
 * starts a comment at the start of a line or after a blank. Names: [a-z0-9][a-z0-9.-]{0,30}.
 * Unknown or doubled keys, sections and names are refused.
 */
#ifndef SUPERVISOR_CONFIG_CLUSTER_H
#define SUPERVISOR_CONFIG_CLUSTER_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "src/base/arena.h"
#include "src/syntax/report.h"
#include "src/config/service.h"

#define NAME_BYTES	      32 /* a name with its NUL */
#define CLUSTER_NODES_MAX     128
#define CLUSTER_VOTERS_MAX    15 /* = LEASE_VOTERS_MAX */
#define CLUSTER_ADDRESSES_MAX 16
#define CLUSTER_SHARES_MAX    64
#define KEY_BYTES	      32  /* X25519 public and secret keys (libsodium crypto_box) */
#define TAGS_BYTES	      118 /* a node's tags with a NUL; = GOSSIP_TAGS_OWN_MAX + 1 */
#define KEYS_MAX	      2	  /* of a node: while its key is changed, the old and the new one */
#define NAMESERVERS_MAX	      3	  /* more the C library does not ask */
#define GOSSIP_PORT_DEFAULT   7946
#define MAIL_PASSWORD_BYTES   256
#define ACME_EAB_BYTES	      512
#define SHARE_USER_DEFAULT    800
#define SHARE_FORM_BYTES      (1024 * 1024)   /* of a form, besides the file that it sends */
#define CERTIFICATES	      ".certificates" /* no share can be called so */
#define SSH_KEYS	      ".ssh"	      /* … nor so */
#define SSH_PORT_DEFAULT      22
#define SSH_READ_ONLY	      "read-only" /* what a key may do that only fetches */
#define PASSWORD_FILE_MAX     200
#define FOR_NOW		      "302:" /* errors.lua takes it off the new place, and answers so */

struct ipv4_prefix {
	struct in_addr address;
	uint8_t length; /* prefix length, 0..32 */
};

struct cluster_node {
	char name[NAME_BYTES];
	char role[NAME_BYTES]; /* also the name of its default profile */
	struct ipv4_prefix address;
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

struct ipv6_prefix {
	struct in6_addr address;
	uint8_t length; /* 1..128; 0: there is none */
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
	uint16_t id;	  /* 1.. in the order of the file */
};

/* What one site may take of the database server. 0: not given (services/database/limits.h). */
struct database_limits {
	uint64_t size_bytes, memory_bytes;
	uint32_t connections, cpus, time_ms;
};

/* A directory of the replicated filesystem, reached through exactly one service address of role
 * data; or, `nearest`, by each node through one of its own: cluster_share_address(). */
struct cluster_share {
	char name[NAME_BYTES]; /* of its directory, services and login: site_name() */
	const char *host;      /* its main host name; mostly the same */
	const struct cluster_address *address;
	bool nearest;
	const char *seed;      /* NULL, or the directory that a new share starts as a copy of */
	uint32_t user;	       /* uid and gid that own its files and run its pages */
	uint16_t port;	       /* TCP: where each PHP node makes its pages */
	struct words programs; /* paths that its pages may execute */
	uint32_t workers;      /* of PHP on each node; 0: not given, as many as suit the machine */
	uint64_t memory_bytes; /* that a page may take */
	uint64_t
		total_memory_bytes; /* of all its processes on a php node; 0: as suits the machine */
	uint32_t cpu_percent;	    /* of one processor on each php node; 0: no limit */
	uint32_t processes;	    /* of its pages on a php node, and as many of its tasks */
	uint64_t upload_bytes;	    /* of the largest file that a visitor may send */
	uint64_t quota_bytes;	    /* that its user may fill; 0: no limit */
	struct words php;	    /* NAME=VALUE, as php.ini has them */
	struct words names;  /* host names besides its own; "*.NAME" is any one label before NAME */
	const char *balance; /* how web servers choose a PHP node for it, in lighttpd's words */
	const char *root;    /* the directory of it that visitors see, "/public"; "": all */
	struct words closed; /* paths of the site that no visitor gets */
	struct words no_php; /* paths of the site below which nothing is run */
	struct words redirects; /* pairs: an old path or host name, the new one (after FOR_NOW) */
	struct words passwords; /* pairs: a path, longer ones later; a file of the share */
	struct words headers;  /* "NAME: VALUE" that its answers have, "NAME:" that they have not */
	uint32_t mail_limit;   /* messages in an hour; 0: it sends none */
	const char *mail_from; /* whom they come from for mail servers */
	struct words warm_up;  /* pages that a php node makes before it is ready */
	struct words cron;     /* scheduled tasks, each a line of services/php-cgi/crontab.h */
	struct words ssh_keys; /* who may send files and fetch them: "TYPE BASE64" */
	uint32_t cache_ms;     /* browsers keep files for so long without asking; 0: not said */
	bool front_controller; /* what is no file goes to /index.php */
	struct words front_controllers; /* the folders that have one; none: served.lua looks */
	uint32_t requests;		/* that a web node has under way for it */
	bool https_only;		/* who comes by http is sent to https */
	uint32_t hsts_days; /* browsers are to insist on that for so long; 0: not said */
	bool database;	    /* its pages have one: services/database/credentials.h */
	struct database_limits database_limits;
	const char *only; /* the one role that may mount it; NULL: all but data */
	uint16_t id;
};

/* Milliseconds; the same on all nodes, since one file serves all. */
struct cluster_timers {
	uint32_t lease;	       /* timers.h derives most other times from it */
	uint32_t drbd_timeout; /* a peer that is silent for so long is lost; a multiple of 100 */
	uint32_t nfs_lease; /* a client that is silent for so long loses its locks; whole seconds */
	uint32_t nfs_grace; /* after a server's start, clients may claim back for so long; whole
			       seconds */
};

struct mail_relay {
	const char *url;  /* "smtp://HOST:PORT", "smtps://…"; NULL: sites send no mail */
	const char *user; /* NULL: it wants no login */
};

struct cluster {
	char name[NAME_BYTES];
	uint16_t gossip_port;
	uint16_t ssh_port;	  /* of the web addresses, for customers' files */
	struct words backup_keys; /* who may fetch the files of all sites, and change none */
	struct in_addr gateway;	  /* default route of all nodes; 0: none */
	struct words nameservers; /* IPv4 addresses */
	struct words timeservers; /* host names or IPv4 addresses */
	struct mail_relay mail_relay;
	struct words proxies;	  /* addresses, maybe with a prefix length */
	const char *acme;	  /* the ACME server's directory, https://…; "": none */
	const char *acme_contact; /* e-mail address for its notices; NULL: none */
	const char *acme_root;	  /* the CA of its own certificate, in base64; NULL: a public one */
	struct cluster_timers timers;
	bool strict_reads;   /* a survivor waits until its peer cannot even read any more */
	const char *balance; /* of shares that say nothing else */
	size_t node_count, address_count, share_count, voter_count;
	struct cluster_node node[CLUSTER_NODES_MAX];
	struct cluster_address address[CLUSTER_ADDRESSES_MAX];
	struct cluster_share share[CLUSTER_SHARES_MAX];
	/* What is no site's and lies beside the shares, for the nodes of one role only, reached as
	 * the first share is; without shares they have no address. The sites' certificates and
	 * keys, for web nodes; the key by which customers know the SSH server, for php nodes. */
	struct cluster_share certificates, ssh;
	/* What each part of the file says, whatever it looks like. */
	uint64_t part[CLUSTER_PARTS][DIGEST_BYTES / sizeof(uint64_t)];
};

struct node_identity {
	char name[NAME_BYTES];
	uint8_t secret_key[KEY_BYTES];
	uint8_t database_key[KEY_BYTES];	 /* all 0: none */
	char mail_password[MAIL_PASSWORD_BYTES]; /* "": none */
	char acme_eab[ACME_EAB_BYTES];		 /* external account binding, KEYID:KEY; "": none */
};

/*
 * Parse text (not NUL-terminated, `size` bytes) of a file called `file` in messages. Strings are
 * copied into the arena. Return NULL / false when anything was reported.
 */
struct cluster *cluster_parse(struct arena *arena, const char *file, const char *text, size_t size,
			      struct config_report *report);
bool node_identity_parse(struct node_identity *identity, const char *file, const char *text,
			 size_t size, struct config_report *report);

/*
 * The port of a share that names none: made from its own name alone, so that all nodes agree on it
 * and other shares may come and go. Two names may have the same one, which cluster_parse refuses.
 */
uint16_t cluster_share_port(const char *name);

/* Whether it is one of the node's. */
bool cluster_has_key(const struct cluster_node *node, const uint8_t key[KEY_BYTES]);
bool cluster_has_role(const struct cluster *cluster, const char *role);
/* NULL: no such name. */
const struct cluster_node *cluster_find_node(const struct cluster *cluster, const char *name);
const struct cluster_address *cluster_find_address(const struct cluster *cluster, const char *name);
const struct cluster_share *cluster_find_share(const struct cluster *cluster, const char *name);
/*
 * The service address through which that node reaches the share. Of a `nearest` one, the nodes of a
 * role take turns, in the order of the file: the first goes to the share's own address, the next to
 * the next one of role data.
 */
const struct cluster_address *cluster_share_address(const struct cluster *cluster,
						    const struct cluster_share *share,
						    const struct cluster_node *node);
/* Whether any node may reach the share through that address. */
bool cluster_share_is_at(const struct cluster_share *share, const struct cluster_address *address);
/* The service address of the database server; NULL: there is none. */
const struct cluster_address *cluster_database(const struct cluster *cluster);
/* The other node of the same role, for pairs (data); NULL if there is none or more than one. */
const struct cluster_node *cluster_peer(const struct cluster *cluster,
					const struct cluster_node *self);

#endif
