/*
 * Which MariaDB runs on the files, and their upgrade to a newer one, which cannot be undone.
 *
 * An image has its newest server at SERVER, and older ones in /usr/lib/mariadb/VERSION. The file
 * `version` in the server's directory selects one. Each step of an upgrade is on disk before the
 * next begins, and is repeated after a power cut:
 *
 * 1. `database upgrade` creates upgrade/from-VERSION, and has the server restarted.
 * 2. With the lock, the old server replays its logs and shuts down cleanly. Then `version` gets
 *    the new number, marked as unfinished. No old server opens the files after that.
 * 3. While the new server serves, database-tend@ upgrades the tables and removes the mark.
 *
 * `directory` is the server's directory. Functions that return -1 have printed a message.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_UPGRADE_H
#define SUPERVISOR_SERVICES_DATABASE_UPGRADE_H

#include <stdint.h>
#include <sys/types.h>

#define SERVER	      "/usr/sbin/mariadbd"
#define UPGRADE_DUMPS "/.before-upgrade-" /* and the time: a folder beside the server's */

struct server_version {
	char number[16]; /* MAJOR.MINOR; "": unreadable */
	/* Size of the program that last had the files: it need not be asked for its number, which
	 * would delay a takeover. 0: the upgrade is unfinished. */
	int64_t program;
};

struct server_program {
	char path[64];
	char messages[64]; /* an option for its own error messages; "": none is needed */
};

enum upgrade_state { UPGRADE_NONE, UPGRADE_AVAILABLE, UPGRADE_REQUESTED, UPGRADE_UNFINISHED };

struct server_version upgrade_files_version(const char *directory);
int upgrade_image_version(struct server_version *version);
enum upgrade_state upgrade_state(const char *directory);

/* The server to load. Without the lock this is a guess, which upgrade_prepare() checks. */
struct server_program upgrade_choose(const char *directory);
/* Reads a program into the page cache, so that a takeover does not wait until it is unpacked. */
void upgrade_warm_up(const char *program);

/* At a node's boot, as root: records its image's version. -1: it has no server for the files. */
int upgrade_join(const char *directory, gid_t server_group);
/* Whether `node` has recorded `version` during its boot `boot_id`. */
bool upgrade_node_has(const char *directory, const char *node, uint64_t boot_id,
		      const struct server_version *version);

/* Step 1, and its reversal before step 2. `first_sql` runs on the new server before it serves. */
int upgrade_request(const char *directory, const char *first_sql);
void upgrade_withdraw(const char *directory);
/* With the lock, before each start: creates missing files, or does step 2. `option`: the server's
 * arguments from the first to NULL. -1: the program `loaded` must not open the files. */
int upgrade_prepare(const char *loaded, const char *directory, const char *settings,
		    char *const option[]);
/* Step 3, as the server's root. */
int upgrade_finish(const char *directory, const char *socket);
/* Whether the last upgrade_finish() has failed, on any node, and no other has begun. */
bool upgrade_has_failed(const char *directory);

#endif
