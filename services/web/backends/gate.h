/*
 * Which PHP nodes a web node asks, and the program by which the kernel sees to that. Pure.
 *
 * lighttpd has a fixed list of backends, that is never written anew, nor is lighttpd ever
 * restarted: a program in the kernel (bpf(2), BPF_CGROUP_INET4_CONNECT) leads connect(2) to a node
 * that should not be asked to one that should. It is not refused: lighttpd asks nobody to whom a
 * connection has failed for up to three seconds, and would have nobody left when the only other
 * node has just come back. Connections that are there go on: what runs on a node that leaves is
 * finished.
 */
#ifndef SUPERVISOR_SERVICES_BACKENDS_GATE_H
#define SUPERVISOR_SERVICES_BACKENDS_GATE_H

#include <linux/bpf.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BACKENDS_MAX 128 /* = CLUSTER_NODES_MAX */
#define GATE_PORTS_MAX \
	65 /* that are told apart; of more, the first one and a range of the others */
#define GATE_INSNS_MAX	 (3 * BACKENDS_MAX + GATE_PORTS_MAX + 24)
#define GATE_SYN_RETRIES 1 /* connect(2) fails after 3 s */

enum backend_state {
	BACKEND_UNKNOWN, /* not told of yet, or never seen */
	BACKEND_ALIVE,
	BACKEND_SUSPECT, /* silent for a while */
	BACKEND_GONE,	 /* dead, or left */
};

struct backend {
	struct in_addr address;
	enum backend_state state;
	bool ready;
	bool shut; /* backends_choose: not to be asked */
};

/*
 * Sets `shut`. Open are those that are alive and ready; when there are none, all that are not gone;
 * when there are none of these either, all: the list is never empty. Returns how many are open.
 */
size_t backends_choose(struct backend *backend, size_t count);

/*
 * The program for those that are shut: connect(2) to one of them at one of the ports goes
 * to the same port of one that is open, chosen by the port, but not for root, who asks for himself.
 * It also gives these connections GATE_SYN_RETRIES, whichever node they go to.
 * Returns its length in instructions; 0: no program is needed.
 */
size_t gate_program(const struct backend *backend, size_t count, const uint16_t *port, size_t ports,
		    struct bpf_insn insn[GATE_INSNS_MAX]);

#endif
