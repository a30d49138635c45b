/* What a client of SSH wants to be run, and what is run of that. Pure. */
#ifndef SUPERVISOR_SERVICES_SSH_COMMAND_H
#define SUPERVISOR_SERVICES_SSH_COMMAND_H

#include <stddef.h>
#include <sys/types.h>

#include "src/syntax/command_line.h"

#define COMMAND_SFTP "sftp" /* as sshd calls that subsystem (services/sites/ssh/sshd.conf.in) */
#define COMMAND_OWN  16	    /* arguments that are ours, and the NULL */

struct rsync_site {
	const char *directory; /* absolute */
	gid_t group;	       /* of that directory */
	bool read_only;	       /* the client may only fetch files */
};

struct rsync_command {
	const char *argument[COMMAND_WORDS + COMMAND_OWN]; /* ends with NULL; points into `text` */
	char text[64 * 1024];
	size_t count, used;
	bool too_long;
};

/*
 * Builds the rsync command that serves a client who has sent `word`. A received file gets its name
 * when it is complete, and a new connection resumes a file that was cut off. `--delete` keeps what
 * the nodes store in the site's directory (served.h). Returns NULL, or the reason for a refusal.
 */
const char *command_rsync(char *const word[], const struct rsync_site *site,
			  struct rsync_command *command);

#endif
