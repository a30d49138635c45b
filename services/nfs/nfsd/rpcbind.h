/*
 * The kernel's nfsd asks rpcbind to write down each server that it starts or stops, also one of
 * NFSv4 alone, of which nobody asks rpcbind anything. Where there is none, each of its questions is
 * a connection that is refused, and now and then the kernel waits for three seconds before the next
 * one (XS_TCP_INIT_REEST_TO, net/sunrpc/xprtsock.c), while nobody is served. So somebody listens at
 * that port in the namespace of the server, and says yes. RFC 5531, 1833.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_RPCBIND_H
#define SUPERVISOR_SERVICES_NFSD_RPCBIND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RPCBIND_REPLY_BYTES 32

/* A process of its own, which never waits for a disk, in the present network namespace; it ends
 * with this one. Says what went wrong; the kernel then does without. */
void rpcbind_start(void);

/* Pure: the answer to one question, the mark of its record before each. False: it is none. */
bool rpcbind_reply(const uint8_t *question, size_t bytes, uint8_t reply[RPCBIND_REPLY_BYTES]);

#endif
