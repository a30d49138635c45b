/*
 * How well a data node reaches its clients through the tunnel. Service `tunnel` publishes that after
 * each round of probes, and service `fence` reads it (src/cluster/fence.h, rule 18).
 *
 * Times are those of loop_now_ms().
 */
#ifndef SUPERVISOR_SERVICES_NETWORK_REACH_H
#define SUPERVISOR_SERVICES_NETWORK_REACH_H

#include <stdint.h>

/* `round_ms`: when the probes were sent. A failure is logged. */
void reach_publish(uint32_t unreached, uint64_t round_ms);
/*
 * For fence_facts.unreached; 0 without a tunnel. Probes from before `since_ms`, or of a service that
 * has stopped probing, prove nothing: the result is then FENCE_UNREACHED_MOST.
 */
uint32_t reach_read(uint64_t since_ms, uint64_t now_ms);

#endif
