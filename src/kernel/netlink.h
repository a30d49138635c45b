/*
 * Interfaces and addresses by rtnetlink(7): the few requests that a node needs, each waited for
 * until the kernel acknowledged it. For workers and the start of the machine; nothing here blocks
 * on the network.
 *
 * All functions return 0, or -1 with errno as the kernel answered (EBADMSG: an answer that is none,
 * ETIMEDOUT: no answer). They say nothing: the caller knows what it was for.
 */
#ifndef SUPERVISOR_KERNEL_NETLINK_H
#define SUPERVISOR_KERNEL_NETLINK_H

#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>

#include "src/config/cluster.h"

#define MAC_BYTES		     6
#define NETLINK_INTERFACE_NAME_BYTES 16 /* IFNAMSIZ, with the NUL */

struct netlink_link {
	int index;
	uint32_t flags; /* IFF_UP, IFF_RUNNING, … */
	char name[NETLINK_INTERFACE_NAME_BYTES];
	uint8_t mac[MAC_BYTES];
	bool has_mac;
};

struct netlink_address {
	int index; /* of the interface that holds it */
	struct in_addr address;
	uint8_t length; /* prefix length */
};

struct netlink {
	int fd;
	uint32_t sequence;
};

/*
 * A socket in the network namespace that the caller is in; it stays bound to that one.
 * `groups`: of which it also gets the kernel's notices, such as RTMGRP_LINK for
 * netlink_wait_carrier (use such a one for nothing else); 0: none.
 */
int netlink_open(struct netlink *netlink, uint32_t groups);
/* Keeps errno, and so suits [[gnu::cleanup]]. */
void netlink_close(struct netlink *netlink);

/*
 * A request with the family's own header (struct ifinfomsg, …), valid until the end of the calling
 * block. Add attributes with libmnl. It checks no bounds, so only those of a fixed size, and names.
 */
#define netlink_request(type, flags, header) \
	netlink_begin((uint32_t[128]){}, type, flags, header, sizeof(*(header)))
struct nlmsghdr *netlink_begin(void *room, uint16_t type, uint16_t flags, const void *header,
			       size_t header_bytes);
/* IFLA_IFNAME. The kernel refuses a name that is too long. */
void netlink_put_name(struct nlmsghdr *request, const char *name);

/* libmnl's own loop does not pass -Wconversion. */
#define netlink_for_each_attribute(it, message, header_bytes)                                  \
	for (struct nlattr *it = mnl_nlmsg_get_payload_offset(message, header_bytes);          \
	     mnl_attr_ok(it, (int)((char *)mnl_nlmsg_get_payload_tail(message) - (char *)it)); \
	     it = mnl_attr_next(it))

typedef void netlink_visit_fn(const struct nlmsghdr *message, void *context);
/* Sends the request and reads until the kernel has acknowledged it, or sent the end of a dump;
 * every other message of the answer is shown to `visit`. */
[[nodiscard]] int netlink_exchange(struct netlink *netlink, struct nlmsghdr *request,
				   netlink_visit_fn *visit, void *context);
/* The same for a request that is only acknowledged. */
[[nodiscard]] int netlink_send(struct netlink *netlink, struct nlmsghdr *request);

/* RTM_NEWLINK / RTM_NEWADDR or RTM_DELADDR (IPv4). False: malformed, or not of that kind. */
[[nodiscard]] bool netlink_read_link(const struct nlmsghdr *message, struct netlink_link *link);
[[nodiscard]] bool netlink_read_address(const struct nlmsghdr *message,
					struct netlink_address *address);

/* ENODEV: no interface of that name. */
int netlink_link_find(struct netlink *netlink, const char *name, struct netlink_link *link);
int netlink_link_get(struct netlink *netlink, int index, struct netlink_link *link);
int netlink_link_set_up(struct netlink *netlink, int index, bool up);
int netlink_link_delete(struct netlink *netlink, int index);
/* A macvlan in bridge mode on `parent`, made in the namespace `netns_fd`, with that MAC, down. */
int netlink_macvlan_create(struct netlink *netlink, const char *name, int parent,
			   const uint8_t mac[MAC_BYTES], int netns_fd);
/* A macvlan that hears nothing more, but sends as ever; or, `hears`, in bridge mode again. */
int netlink_macvlan_hear(struct netlink *netlink, int index, bool hears);

/* EEXIST / EADDRNOTAVAIL: it was there already / was not there. */
int netlink_address_add(struct netlink *netlink, int index, struct in_addr address, uint8_t length);
int netlink_address_delete(struct netlink *netlink, int index, struct in_addr address,
			   uint8_t length);
/* IPv6; without asking who has it (IFA_F_NODAD), and so that the kernel prefers any other one as
 * the source of this node's own connections. Errors as above. */
int netlink_address6_add(struct netlink *netlink, int index, const struct ipv6_prefix *address);
int netlink_address6_delete(struct netlink *netlink, int index, const struct ipv6_prefix *address);
/* Which interface holds this address, with which prefix length. EADDRNOTAVAIL: none. */
int netlink_address_find(struct netlink *netlink, struct in_addr address,
			 struct netlink_address *found);
/* Default route; EEXIST when there is one. */
int netlink_route_add_default(struct netlink *netlink, struct in_addr gateway);

/* Waits for the kernel to say that the link has carrier. ETIMEDOUT after timeout_ms. */
int netlink_wait_carrier(struct netlink *netlink, int index, int timeout_ms);

#endif
