/*
 * Lets the server start again when a table's file keeps InnoDB from applying its redo log.
 *
 * The only way past such a file is innodb_force_recovery, which skips any damage, and then discards
 * the log. So a temporary server is forced only when it would skip nothing else:
 *
 * 1. It starts without force. Each table's file that it calls damaged is set aside (damaged.h).
 * 2. That is repeated until its only complaint is that these files are missing.
 * 3. It starts with force, and shuts down cleanly. At any new complaint it is killed, before it can
 *    discard the log, and step 1 follows.
 *
 * Damage to a file of all sites ends the attempt. Each step can be repeated after a power cut.
 */
#ifndef SUPERVISOR_SERVICES_DATABASE_RECOVERY_H
#define SUPERVISOR_SERVICES_DATABASE_RECOVERY_H

struct recovery {
	const char *directory;
	const char *settings;  /* the text of the server's configuration file */
	char *const *argument; /* of the server, up to NULL; the second names that file */
};

/* Has the next recovery_run() do its work, on either node. */
void recovery_request(const char *directory);
void recovery_withdraw(const char *directory);
/* With the lock, before each start. -1 with a message printed: the server cannot start. */
int recovery_run(const struct recovery *recovery);

#endif
