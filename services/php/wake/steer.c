#include "services/php/wake/steer.h"

#include <fcntl.h>
#include <stddef.h>
#include <sys/mman.h>

#include "src/kernel/bpf.h"

#define FIELD(name)	    offsetof(struct bpf_sk_lookup, name)
#define LOAD(to, from, at)  BPF_INSN(BPF_LDX | BPF_MEM | BPF_W, to, from, at, 0)
#define COPY(to, from)	    BPF_INSN(BPF_ALU64 | BPF_MOV | BPF_X, to, from, 0, 0)
#define SET(to, value)	    BPF_INSN(BPF_ALU64 | BPF_MOV | BPF_K, to, 0, 0, value)
#define CALL(helper)	    BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_##helper)
#define TO_END		    INT16_MAX /* load_program() puts the distance in */
#define END_IF(test, value) BPF_INSN((test) | BPF_K, BPF_REG_0, 0, TO_END, value)
/* Register 0 has the key, and gets the element. */
#define LOOK_UP(map)                                                                               \
	BPF_INSN(BPF_STX | BPF_MEM | BPF_W, BPF_REG_10, BPF_REG_0, -4, 0),                         \
		BPF_INSN(BPF_LD | BPF_DW | BPF_IMM, BPF_REG_1, BPF_PSEUDO_MAP_FD, 0, map),         \
		BPF_INSN(0, 0, 0, 0, 0), COPY(BPF_REG_2, BPF_REG_10),                              \
		BPF_INSN(BPF_ALU64 | BPF_ADD | BPF_K, BPF_REG_2, 0, 0, -4), CALL(map_lookup_elem), \
		END_IF(BPF_JMP | BPF_JEQ, 0)

static int load_program(struct in_addr address, int ports, int sockets)
{
	enum { CONTEXT = BPF_REG_6, SOCKET = BPF_REG_7 };
	struct bpf_insn insn[] = {
		COPY(CONTEXT, BPF_REG_1),
		LOAD(BPF_REG_0, CONTEXT, FIELD(protocol)),
		END_IF(BPF_JMP32 | BPF_JNE, IPPROTO_TCP),
		LOAD(BPF_REG_0, CONTEXT, FIELD(local_ip4)),
		END_IF(BPF_JMP32 | BPF_JNE, address.s_addr),
		LOAD(BPF_REG_0, CONTEXT, FIELD(remote_ip4)),
		BPF_INSN(BPF_JMP32 | BPF_JNE | BPF_K, BPF_REG_0, 0, 2, htonl(INADDR_LOOPBACK)),
		BPF_INSN(BPF_LDX | BPF_MEM | BPF_H, BPF_REG_0, CONTEXT, FIELD(remote_port), 0),
		END_IF(BPF_JMP32 | BPF_JEQ, htons(STEER_UNSEEN)),
		LOAD(BPF_REG_0, CONTEXT, FIELD(local_port)),
		LOOK_UP(ports),
		BPF_INSN(BPF_ST | BPF_MEM | BPF_W, BPF_REG_0, 0, offsetof(struct steer_port, used),
			 1),
		LOAD(BPF_REG_0, BPF_REG_0, offsetof(struct steer_port, caught)),
		END_IF(BPF_JMP32 | BPF_JEQ, 0),
		SET(BPF_REG_0, 0),
		LOOK_UP(sockets),
		COPY(SOCKET, BPF_REG_0),
		COPY(BPF_REG_1, CONTEXT),
		COPY(BPF_REG_2, SOCKET),
		SET(BPF_REG_3, 0),
		CALL(sk_assign),
		COPY(BPF_REG_1, SOCKET),
		CALL(sk_release),
		SET(BPF_REG_0, SK_PASS),
		BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
	};
	const size_t count = sizeof(insn) / sizeof(*insn);

	for (size_t i = 0; i < count; i++)
		if (insn[i].off == TO_END)
			insn[i].off = (int16_t)(count - 3 - i);
	return bpf_load(BPF_PROG_TYPE_SK_LOOKUP, BPF_SK_LOOKUP, insn, count);
}

static int map_of_socket(uint64_t listener)
{
	const int map =
		bpf_map_create(BPF_MAP_TYPE_SOCKMAP, sizeof(uint32_t), sizeof(uint64_t), 1, 0);
	const uint32_t key = 0;

	return bpf_map_call(BPF_MAP_UPDATE_ELEM, map, &key, &listener, BPF_ANY) < 0 ? -1 : map;
}

struct steer_port *steer_open(struct in_addr address, int listener)
{
	const int ports = bpf_map_create(BPF_MAP_TYPE_ARRAY, sizeof(uint32_t), sizeof(uint64_t),
					 STEER_PORTS, BPF_F_MMAPABLE);
	const int sockets = ports < 0 ? -1 : map_of_socket((uint64_t)listener);
	const int program = sockets < 0 ? -1 : load_program(address, ports, sockets);
	const int network = program < 0 ? -1 : open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);

	if (network < 0 || bpf_attach(program, (uint32_t)network, BPF_SK_LOOKUP, 0) < 0)
		return NULL;
	void *table = mmap(NULL, STEER_PORTS * sizeof(struct steer_port), PROT_READ | PROT_WRITE,
			   MAP_SHARED, ports, 0);
	return table == MAP_FAILED ? NULL : table;
}
