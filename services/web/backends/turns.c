#include "services/web/backends/turns.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include "src/base/descriptor.h"
#include "src/kernel/bpf.h"

#define LIGHTTPD_PORT 81 /* lighttpd.service */

int turns_attach(int cgroup_fd)
{
	const uint8_t load = BPF_LDX | BPF_MEM | BPF_W, move = BPF_ALU64 | BPF_MOV,
		      unless = BPF_JMP32 | BPF_JNE | BPF_K;
	const struct bpf_insn insn[] = {
		BPF_INSN(load, BPF_REG_0, BPF_REG_1, offsetof(struct bpf_sock_addr, user_ip4), 0),
		BPF_INSN(unless, BPF_REG_0, 0, 9, htonl(INADDR_LOOPBACK)),
		BPF_INSN(load, BPF_REG_0, BPF_REG_1, offsetof(struct bpf_sock_addr, user_port), 0),
		BPF_INSN(unless, BPF_REG_0, 0, 7, htons(LIGHTTPD_PORT)),
		BPF_INSN(BPF_ST | BPF_MEM | BPF_W, BPF_REG_10, 0, -4, TURN_BYTES),
		BPF_INSN(move | BPF_K, BPF_REG_2, 0, 0, SOL_SOCKET),
		BPF_INSN(move | BPF_K, BPF_REG_3, 0, 0, SO_RCVBUF),
		BPF_INSN(move | BPF_X, BPF_REG_4, BPF_REG_10, 0, 0),
		BPF_INSN(BPF_ALU64 | BPF_ADD | BPF_K, BPF_REG_4, 0, 0, -4),
		BPF_INSN(move | BPF_K, BPF_REG_5, 0, 0, sizeof(int)),
		BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_setsockopt),
		BPF_INSN(move | BPF_K, BPF_REG_0, 0, 0, 1),
		BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
	};
	const int program = bpf_load(BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_CGROUP_INET4_CONNECT, insn,
				     sizeof(insn) / sizeof(*insn));

	if (program < 0)
		return -1;
	const int link = bpf_attach(program, (uint32_t)cgroup_fd, BPF_CGROUP_INET4_CONNECT, 0);
	return fd_close(program, link < 0 ? -1 : 0);
}
