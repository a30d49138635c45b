/*
 * An address that goes in order leaves nobody without an answer: connections to it are lost with
 * it, and a visitor who only waits would never hear of that.
 *
 * So what was asked is answered first. In the first moment in which nobody has waited for long, or
 * when that has not come for five seconds, nobody new is let in: a packet that asks for a
 * connection is dropped by a program in the kernel (XDP), and sent again by the visitor's TCP, a
 * second later, to whoever has the address then. (Not earlier: one long answer would keep all
 * others out.) Those who came just before are answered too; if a second is not enough for it,
 * others are let in again meanwhile, and all begins anew. The last round also waits for slow pages.
 * Who is still there in the end, or has waited for five seconds, is told, by a reset.
 *
 * The visitors of a database are pages, which ask again and again: those that are there are waited
 * for until they have ended, with new ones let in, then those that came meanwhile, without.
 *
 * An address that is lost instead leaves nobody connected either: see finish_lost().
 */
#ifndef SUPERVISOR_SERVICES_ADDRESS_FINISH_H
#define SUPERVISOR_SERVICES_ADDRESS_FINISH_H

#include <stdbool.h>

#include "src/config/cluster.h"

/*
 * Returns when the address should be taken away: at once, and without having done anything, unless
 * the lease is held and will be for a while; at the latest after 11 s, a database's after 33 s.
 * `interface`: its index; `files_port`: whose visitors are not waited for, since they send and
 * fetch files for hours, and go on from there. Says what went wrong. Whether nobody is connected
 * any more.
 */
bool finish_visits(const struct cluster_address *address, uint16_t files_port, int interface);

/*
 * For one whose keeper has died while the lease is held: maybe it comes back to this very node, and
 * no other one tells those who were connected. So they are told before it is taken away, and nobody
 * new is let in until this process ends. Does nothing when somebody else may hold the lease soon.
 */
void finish_abandoned(const struct cluster_address *address, int interface);

/* For one that was taken away before its visitors were answered: they cannot hear of it, and who
 * serves them waits for them no longer. Says what went wrong. */
void finish_lost(const struct cluster_address *address);

#endif
