/*
 * An sshd without privileges hands a session to a service that has them, over a Unix socket.
 *
 * The login shell sends one byte with each of its descriptors 0, 1 and 2. Then it sends the three
 * strings of struct handover, each with its NUL. The service responds with one byte: the exit code.
 */
#ifndef SUPERVISOR_WORKER_HANDOVER_H
#define SUPERVISOR_WORKER_HANDOVER_H

#define HANDOVER_COMMAND_BYTES 65536 /* with the NUL */
/* With the site's name: the socket of command@, which runs `php …` and `database …`. */
#define HANDOVER_COMMAND_SOCKETS "/run/command-"

struct handover {
	int standard[3];  /* close-on-exec */
	char address[64]; /* of the client */
	char forced[64];  /* the `command` option of the client's key, or empty */
	char command[HANDOVER_COMMAND_BYTES]; /* what the client has requested */
};

/* The login shell's part. Returns the exit code; 1 with a message if the service sent none. */
int handover_run(int fd, const char *address, const char *forced, const char *command);
/* The service's part. False: the message is malformed or incomplete. */
bool handover_receive(int fd, struct handover *session);

#endif
