/*
 * The network namespace of a service address: /run/netns/NAME holds one with loopback and one
 * macvlan interface, NETNS_LINK, which carries the address. serve@NAME sets the link up; until then
 * nobody on the network sees it.
 */
#ifndef SUPERVISOR_SERVICES_NFSD_NETNS_H
#define SUPERVISOR_SERVICES_NFSD_NETNS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "src/kernel/netlink.h"

#define NETNS_LINK "svc0"

/* The calling process enters the namespace NAME. 0, or -1 with a message printed. */
int netns_enter(const char *name);
/* The link of the namespace that the caller is in, and a socket to change it by, which the caller
 * closes. 0, or -1 with a message printed. */
int netns_find(struct netlink *netlink, struct netlink_link *link);
/* Sets it up or down. Likewise. */
int netns_show(bool up);
bool netns_is_shown(void);

#endif
