/*
 * A share's server has come up, perhaps on another node: noticed by its announcement (gratuitous
 * ARP, serve@ on the data node), and what then shortens the wait for it.
 *
 * The kernel's client notices by itself, but late. A connection whose last request was never
 * acknowledged sends it again at ever longer intervals, and meets the new server seconds after it
 * is there. It is destroyed here (sock_diag(7), SOCK_DESTROY), so that the client connects anew at
 * once. All others need only be used: their next packet meets a server that knows no such
 * connection, and is answered by a reset.
 *
 * To destroy only what has been sending in vain makes a false or repeated announcement harmless.
 */
#ifndef SUPERVISOR_SERVICES_SHARE_MOVED_H
#define SUPERVISOR_SERVICES_SHARE_MOVED_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

/* A socket that hears ARP on the interface that holds `own`; -1 with a message printed. */
int moved_listen(struct in_addr own);
/* Takes what has come; whether `server` was announced. */
bool moved_announced(int fd, struct in_addr server);
/* Destroys the connections to `server` that have sent in vain. How many; failures are printed. */
unsigned moved_cut(struct in_addr server, uint16_t port);
/*
 * For a connection that waits for a response and sends nothing. Hands this kernel a segment in the
 * server's name that is out of sequence. The kernel sends the server an ACK (RFC 9293, 3.10.7.4). A
 * server that knows the connection ignores it, and any other resets it. Failures are printed.
 */
void moved_tickle(struct in_addr server, uint16_t port);

#endif
