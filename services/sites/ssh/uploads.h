/*
 * Files that come by SFTP get their names when they are whole.
 *
 * sftp-server opens a file under its own name and writes to it for as long as the line takes. This
 * stands between it and its client and has it write to a file in PARTIAL instead, which takes the
 * real one's place when the client closes it. Who loses the connection, or whose machine dies,
 * comes again and goes on (`reput`).
 *
 * Both a download and `reput` begin by asking for the file's size. So a complete file always shows
 * its own size, and only a name without one shows the size of the fragment.
 */
#ifndef SUPERVISOR_SERVICES_SSH_UPLOADS_H
#define SUPERVISOR_SERVICES_SSH_UPLOADS_H

#include <limits.h>
#include <sys/types.h>

#include "services/sites/ssh/sftp.h"

#define PARTIAL	    ".partial" /* in the share; old-sessions removes what nobody comes back for */
#define WRITES_MAX  4096
#define UPLOADS_MAX 64 /* that one client has open; OpenSSH's server has room for 100 */

struct upload {
	char handle[SFTP_HANDLE_BYTES];
	size_t handle_length; /* 0: it has none yet */
	char partial[PATH_MAX], target[PATH_MAX];
	ino_t inode;	     /* of `partial` when it was opened */
	bool broken;	     /* something of it could not be written */
	const char *refusal; /* why it is not opened; NULL: it is */
};

struct uploads {
	const char *directory; /* of the share: the present one */
	struct upload *upload[UPLOADS_MAX];
	/* The one that the server is opening or closing, and its question. Until that is answered,
	 * the client's next message waits: it may be about the same file. */
	struct upload *asked;
	uint32_t id;
	/* The writes that were not answered yet, by their numbers' last digits: clients have some
	 * dozens under way. */
	struct {
		uint32_t id;
		struct upload *upload;
	} write[WRITES_MAX];
};

/* A message of the client on its way to the server, maybe changed: its length. */
size_t uploads_ask(struct uploads *uploads, uint8_t bytes[SFTP_MESSAGE_BYTES], size_t length);
/* Likewise, of the server on its way to the client. */
size_t uploads_answer(struct uploads *uploads, uint8_t bytes[SFTP_MESSAGE_BYTES], size_t length);

#endif
