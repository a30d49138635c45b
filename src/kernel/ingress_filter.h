/*
 * An interface that lets some packets in no more, while what came before is answered: a program in
 * the kernel looks at each. Needs the capabilities bpf and net_admin.
 */
#ifndef SUPERVISOR_KERNEL_INGRESS_FILTER_H
#define SUPERVISOR_KERNEL_INGRESS_FILTER_H

#include <linux/bpf.h>
#include <stddef.h>

#include "src/config/cluster.h"

#define DOOR_INSNS_MAX 64

/* Nobody connects to the address any more; connections that there are go on. Returns the program's
 * length. */
size_t door_without_new(const struct cluster_address *address,
			struct bpf_insn insn[DOOR_INSNS_MAX]);

/* Of TCP over IPv4, nothing but acknowledgements and the ends of connections comes in. Likewise. */
size_t door_without_requests(struct bpf_insn insn[DOOR_INSNS_MAX]);

/* Until what is returned is closed, at the latest with this process. -1 with errno. */
int door_shut(int interface, const struct bpf_insn *insn, size_t count);

#endif
