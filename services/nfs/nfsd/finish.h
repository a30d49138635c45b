/*
 * The end of a server that is moved in order: what it has been asked is carried out and answered.
 * Otherwise the client would ask the next server again, which does not know what this one has done,
 * and a directory that was just made would exist already.
 *
 * The address is deaf by then (serve@NAME): what comes in no more is asked of the next one. In the
 * network namespace of the server.
 *
 * An answer that was sent has not arrived yet: TCP sends what its other end acknowledges, repeats
 * it after 0.2 s, and sends nothing new until that is acknowledged. So acknowledgements are let in.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_FINISH_H
#define SUPERVISOR_SERVICES_NFSD_FINISH_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

/* Whether a line of /proc/net/tcp is of a connection to `port`, or of connections that wait for it
 * to accept them, of which something has not been read yet. */
bool finish_unread(const char *line, uint16_t port);

/* Whether it is of a connection to `port` of which the other end has not taken all answers, and may
 * yet: it has been told the last ones less than three times. */
bool finish_untaken(const char *line, uint16_t port);

/* Lets acknowledgements in again, and nothing else until this process ends. */
void finish_hear_acknowledgements(void);

/* Until the server's threads have read all that came in, at the latest at end_ms. */
bool finish_reading(uint16_t port, uint64_t end_ms);

/*
 * Asks the server for nothing, over the loopback, and waits for the answer until end_ms. If it has
 * one thread left, and nothing to read, that has answered everything else by then.
 */
bool finish_last(struct in_addr address, uint16_t port, uint64_t end_ms);

/* Until all answers have arrived where they were sent to, at the latest at end_ms. */
bool finish_arriving(uint16_t port, uint64_t end_ms);

#endif
