#include "services/web/backends/gate.h"

#include <netinet/tcp.h>
#include <stddef.h>
#include <string.h>
#include <sys/param.h>

#include "src/kernel/bpf.h"

static size_t open_all(struct backend *backend, size_t count,
		       bool (*is_good)(const struct backend *))
{
	size_t open = 0;

	for (size_t i = 0; i < count; i++) {
		backend[i].shut = !is_good(&backend[i]);
		open += !backend[i].shut;
	}
	return open;
}

static bool serves(const struct backend *backend)
{
	return backend->state == BACKEND_ALIVE && backend->ready;
}

static bool may_serve(const struct backend *backend)
{
	return backend->state != BACKEND_GONE;
}

static bool any(const struct backend *backend)
{
	return backend;
}

size_t backends_choose(struct backend *backend, size_t count)
{
	size_t open = open_all(backend, count, serves);

	if (open == 0)
		open = open_all(backend, count, may_serve);
	if (open == 0)
		open = open_all(backend, count, any);
	return open;
}

enum { CONTEXT = BPF_REG_8, ADDRESS = BPF_REG_6, PORT = BPF_REG_7, TURN = BPF_REG_2 };

/* Returns how many instructions it took. For these ports they skip the next one. */
static size_t match_ports(const uint16_t *port, size_t ports, struct bpf_insn *insn)
{
	unsigned first = UINT16_MAX, last = 0;

	if (ports <= GATE_PORTS_MAX) {
		for (size_t i = 0; i < ports; i++)
			insn[i] = BPF_INSN(BPF_JMP32 | BPF_JEQ | BPF_K, PORT, 0, ports - i,
					   htons(port[i]));
		return ports;
	}
	for (size_t i = 1; i < ports; i++) {
		first = MIN(first, port[i]);
		last = MAX(last, port[i]);
	}
	insn[0] = BPF_INSN(BPF_ALU | BPF_END | BPF_TO_BE, PORT, 0, 0, 16);
	insn[1] = BPF_INSN(BPF_JMP32 | BPF_JEQ | BPF_K, PORT, 0, 3, port[0]);
	insn[2] = BPF_INSN(BPF_ALU | BPF_SUB | BPF_K, PORT, 0, 0, first);
	insn[3] = BPF_INSN(BPF_JMP32 | BPF_JLE | BPF_K, PORT, 0, 1, last - first);
	return 4;
}

/* The port is added to a shut node's turn, so its sites are spread over all open nodes. */
static size_t redirect(const struct backend *backend, size_t count, size_t open,
		       struct bpf_insn *insn)
{
	const uint8_t set = BPF_ALU64 | BPF_MOV | BPF_K, unless = BPF_JMP32 | BPF_JNE | BPF_K;
	size_t used = 0;

	insn[used++] = BPF_INSN(set, TURN, 0, 0, 0);
	for (size_t i = 0, turn = 0; i < count; i++)
		if (backend[i].shut) {
			insn[used++] = BPF_INSN(unless, ADDRESS, 0, 1, backend[i].address.s_addr);
			insn[used++] = BPF_INSN(set, TURN, 0, 0, ++turn);
		}
	insn[used++] = BPF_INSN(BPF_JMP32 | BPF_JEQ | BPF_K, TURN, 0, 4 + 3 * open, 0);
	insn[used++] = BPF_INSN(BPF_LDX | BPF_MEM | BPF_W, PORT, CONTEXT,
				offsetof(struct bpf_sock_addr, user_port), 0);
	insn[used++] = BPF_INSN(BPF_ALU | BPF_END | BPF_TO_BE, PORT, 0, 0, 16);
	insn[used++] = BPF_INSN(BPF_ALU | BPF_ADD | BPF_X, TURN, PORT, 0, 0);
	insn[used++] = BPF_INSN(BPF_ALU | BPF_MOD | BPF_K, TURN, 0, 0, open);
	for (size_t i = 0, left = open; i < count; i++)
		if (!backend[i].shut) {
			insn[used++] = BPF_INSN(unless, TURN, 0, 2, --left);
			insn[used++] = BPF_INSN(set, ADDRESS, 0, 0, backend[i].address.s_addr);
			insn[used++] = BPF_INSN(BPF_JMP | BPF_JA, 0, 0, 3 * left, 0);
		}
	insn[used++] = BPF_INSN(BPF_STX | BPF_MEM | BPF_W, CONTEXT, ADDRESS,
				offsetof(struct bpf_sock_addr, user_ip4), 0);
	return used;
}

size_t gate_program(const struct backend *backend, size_t count, const uint16_t *port, size_t ports,
		    struct bpf_insn insn[GATE_INSNS_MAX])
{
	const uint8_t load = BPF_LDX | BPF_MEM | BPF_W, move = BPF_ALU64 | BPF_MOV;
	const size_t address = offsetof(struct bpf_sock_addr, user_ip4);
	const struct bpf_insn limit_syns[] = {
		BPF_INSN(BPF_ST | BPF_MEM | BPF_W, BPF_REG_10, 0, -4, GATE_SYN_RETRIES),
		BPF_INSN(move | BPF_X, BPF_REG_1, CONTEXT, 0, 0),
		BPF_INSN(move | BPF_K, BPF_REG_2, 0, 0, IPPROTO_TCP),
		BPF_INSN(move | BPF_K, BPF_REG_3, 0, 0, TCP_SYNCNT),
		BPF_INSN(move | BPF_X, BPF_REG_4, BPF_REG_10, 0, 0),
		BPF_INSN(BPF_ALU64 | BPF_ADD | BPF_K, BPF_REG_4, 0, 0, -4),
		BPF_INSN(move | BPF_K, BPF_REG_5, 0, 0, sizeof(int)),
		BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_setsockopt),
	};
	const size_t limit = sizeof(limit_syns) / sizeof(limit_syns[0]);
	size_t used = 0, shut = 0;

	for (size_t i = 0; i < count; i++)
		shut += backend[i].shut;
	if (ports == 0 || shut == count || count > BACKENDS_MAX)
		return 0;
	insn[used++] = BPF_INSN(move | BPF_X, CONTEXT, BPF_REG_1, 0, 0);
	insn[used++] = BPF_INSN(load, ADDRESS, CONTEXT, address, 0);
	insn[used++] = BPF_INSN(load, PORT, CONTEXT, offsetof(struct bpf_sock_addr, user_port), 0);
	insn[used++] = BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_get_current_uid_gid);
	/* Root, or another port: to "1, exit" behind all. */
	const size_t matching = match_ports(port, ports, &insn[used + 1]);
	const size_t rest =
		limit + redirect(backend, count, count - shut, &insn[used + matching + 2 + limit]);
	insn[used] = BPF_INSN(BPF_JMP32 | BPF_JEQ | BPF_K, BPF_REG_0, 0, matching + 1 + rest, 0);
	used += 1 + matching;
	insn[used++] = BPF_INSN(BPF_JMP | BPF_JA, 0, 0, rest, 0);
	memcpy(&insn[used], limit_syns, sizeof(limit_syns));
	used += rest;
	insn[used++] = BPF_INSN(move | BPF_K, BPF_REG_0, 0, 0, 1);
	insn[used++] = BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
	return used;
}
