/* Whether there is anybody at a TCP port, without a word to whoever it is. */
#ifndef SUPERVISOR_KERNEL_KNOCK_H
#define SUPERVISOR_KERNEL_KNOCK_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

/* 0: somebody listens at the port (host byte order). -1 with errno: ETIMEDOUT if nothing was heard
 * within that time. */
int knock(struct in_addr address, uint16_t port, int timeout_ms);

/* Whether the machine is dead, or out of reach: its kernel would take a connection to any port, or
 * refuse it. False also if it cannot be asked. */
bool knock_is_in_vain(struct in_addr address, uint16_t port, int timeout_ms);

#endif
