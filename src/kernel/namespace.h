/* Network namespaces that outlive their process, and the MAC addresses of virtual interfaces. */
#ifndef SUPERVISOR_KERNEL_NAMESPACE_H
#define SUPERVISOR_KERNEL_NAMESPACE_H

#include <netinet/in.h>
#include <stdint.h>

#define NAMESPACE_DIRECTORY "/run/netns"

/* Enters the namespace that an earlier process left, or a new one. 0, or -1 after a message. */
int namespace_enter_or_create(const char *path);
/* 02:56 and the four bytes of the address, which therefore keeps its MAC when it moves. */
void namespace_mac(struct in_addr address, uint8_t mac[6]);

#endif
