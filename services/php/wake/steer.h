/*
 * Leads new TCP connections for chosen ports to one listening socket (BPF_PROG_TYPE_SK_LOOKUP). A
 * resting site therefore needs no socket. It lasts as long as this process.
 */
#ifndef SUPERVISOR_SERVICES_WAKE_STEER_H
#define SUPERVISOR_SERVICES_WAKE_STEER_H

#include <netinet/in.h>
#include <stdint.h>

/* Connections from this port of 127.0.0.1 are neither caught nor noted. socket_reserved() begins above it. */
#define STEER_UNSEEN 511
#define STEER_PORTS  32768

/* Shared with the kernel. */
struct steer_port {
	volatile uint32_t caught; /* its connections go to the listening socket */
	volatile uint32_t used;	  /* the kernel sets it for each connection */
};

/* The table of all ports of that address. NULL with errno. */
struct steer_port *steer_open(struct in_addr address, int listener);

#endif
