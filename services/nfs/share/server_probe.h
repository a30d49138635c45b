/*
 * Asks a share's server every now and then, from a child process: that may hang with its server,
 * for as long as this is gone.
 *
 * A server whose disk hangs takes all questions and answers none. When another node has its address
 * then, nothing is sent any more on a connection like that, so that nobody says that it is none;
 * and the child, which hangs with its last question, asks no other. So somebody else has to ask.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_SERVER_PROBE_H
#define SUPERVISOR_SERVICES_SHARE_SERVER_PROBE_H

#include <stdint.h>
#include <sys/types.h>

#define SERVER_PROBE_INTERVAL_MS 2000
#define SERVER_PROBE_RARE_MS	 30000
#define SERVER_PROBES_EARLIER	 7

struct server_probe {
	const char *directory;
	pid_t child; /* -1: there is none */
	/* Likewise; each ends when it is answered. None is killed while the mount is in use: see
	 * stuck.h. */
	pid_t earlier[SERVER_PROBES_EARLIER];
	int answers; /* readable when one has come */
	int requests;
	int interval_ms;
	uint64_t heard_ms; /* when the server last answered; at first, when asking began */
};

/* A failure is printed, and leaves no child. `rarely`: until the first server_probe_ask(). */
void server_probe_start(struct server_probe *probe, const char *directory, bool rarely);
void server_probe_stop(const struct server_probe *probe);

/* The server has shown itself, and is asked at once. True if another child had to do it. */
bool server_probe_ask(struct server_probe *probe);

/* Takes what has come. 1: the server has answered; 0: it was asked in vain; -1: nobody asks. */
int server_probe_hear(struct server_probe *probe);

#endif
