#include "src/process/admission.h"

#include <errno.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/kernel/bpf.h"

/* A filter sees the packet from the transport header on. */
#define SOURCE_ADDRESS (SKF_NET_OFF + 12)
#define SOURCE_PORT    0
#define ANY_PORT       65536
#define ENTRIES_MAX    (LISTEN_FROM_MAX + 1)

/* The map's value: source ports below it are admitted. Addresses are in host order. */
static uint32_t port_limit(const struct service_def *owner, uint32_t address)
{
	for (size_t i = 0; i < owner->listen_from_count; i++)
		if (ntohl(owner->listen_from[i].s_addr) == address)
			return ANY_PORT;
	return owner->listen_from_root && address == INADDR_LOOPBACK ? IPPORT_RESERVED : 0;
}

static bool store(int map, const struct service_def *owner, uint32_t address)
{
	uint32_t limit = port_limit(owner, address);

	return (limit ? bpf_map_call(BPF_MAP_UPDATE_ELEM, map, &address, &limit, 0)
		      : bpf_map_call(BPF_MAP_DELETE_ELEM, map, &address, NULL, 0)) == 0;
}

int admission_update(int map, const struct service_def *owner)
{
	uint32_t old[ENTRIES_MAX] = {0};
	size_t count = 0;
	bool good = true;

	while (count < ENTRIES_MAX &&
	       bpf_map_call(BPF_MAP_GET_NEXT_KEY, map, count ? &old[count - 1] : NULL, &old[count],
			    0) == 0)
		count++;
	if (count < ENTRIES_MAX && errno != ENOENT)
		return -1;
	for (size_t i = 0; i < count; i++)
		good &= store(map, owner, old[i]);
	for (size_t i = 0; i < owner->listen_from_count; i++)
		good &= store(map, owner, ntohl(owner->listen_from[i].s_addr));
	return good && (!owner->listen_from_root || store(map, owner, INADDR_LOOPBACK)) ? 0 : -1;
}

/* Its memory is allocated now, so that an update needs none. */
static int create_map(void)
{
	return bpf_map_create(BPF_MAP_TYPE_HASH, sizeof(uint32_t), sizeof(uint32_t), ENTRIES_MAX,
			      0);
}

static int load_filter(int map)
{
	const uint8_t move = BPF_ALU64 | BPF_MOV;
	const struct bpf_insn insn[] = {
		BPF_INSN(move | BPF_X, BPF_REG_6, BPF_REG_1, 0, 0), /* BPF_ABS reads from it */
		BPF_INSN(BPF_LD | BPF_W | BPF_ABS, 0, 0, 0, SOURCE_ADDRESS),
		BPF_INSN(BPF_STX | BPF_MEM | BPF_W, BPF_REG_10, BPF_REG_0, -4, 0),
		BPF_INSN(BPF_LD | BPF_DW | BPF_IMM, BPF_REG_1, BPF_PSEUDO_MAP_FD, 0, map),
		BPF_INSN(0, 0, 0, 0, 0),
		BPF_INSN(move | BPF_X, BPF_REG_2, BPF_REG_10, 0, 0),
		BPF_INSN(BPF_ALU64 | BPF_ADD | BPF_K, BPF_REG_2, 0, 0, -4),
		BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_map_lookup_elem),
		BPF_INSN(BPF_JMP | BPF_JEQ | BPF_K, BPF_REG_0, 0, 5, 0),
		BPF_INSN(BPF_LDX | BPF_MEM | BPF_W, BPF_REG_7, BPF_REG_0, 0, 0),
		BPF_INSN(BPF_LD | BPF_H | BPF_ABS, 0, 0, 0, SOURCE_PORT),
		BPF_INSN(BPF_JMP | BPF_JGE | BPF_X, BPF_REG_0, BPF_REG_7, 2, 0),
		BPF_INSN(move | BPF_K, BPF_REG_0, 0, 0, INT32_MAX), /* pass */
		BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
		BPF_INSN(move | BPF_K, BPF_REG_0, 0, 0, 0), /* drop */
		BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
	};

	return bpf_load(BPF_PROG_TYPE_SOCKET_FILTER, 0, insn, sizeof(insn) / sizeof(insn[0]));
}

/* Tried once, so that all sockets have the same kind of filter. */
static bool has_maps(void)
{
	static bool tried, works;

	if (tried)
		return works;
	tried = true;
	const int map = create_map();
	if (map < 0)
		return false;
	const int filter = load_filter(map);
	works = filter >= 0;
	if (works)
		close(filter);
	close(map);
	return works;
}

static int attach_with_map(int fd, const struct service_def *owner, int *map)
{
	*map = create_map();
	const int filter = *map < 0 || admission_update(*map, owner) < 0 ? -1 : load_filter(*map);
	if (filter < 0)
		return -1;
	return fd_close(filter, setsockopt(fd, SOL_SOCKET, SO_ATTACH_BPF, &filter, sizeof(filter)));
}

static int attach_fixed(int fd, const struct service_def *owner)
{
	struct sock_filter code[LISTEN_FROM_MAX + 6];
	const struct sock_filter root[] = {
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, INADDR_LOOPBACK, 0, 2),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, SOURCE_PORT),
		BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, IPPORT_RESERVED, 0, 1),
	};
	const size_t more = owner->listen_from_root ? sizeof(root) / sizeof(root[0]) : 0;
	const size_t count = owner->listen_from_count;
	size_t used = 0;

	code[used++] =
		(struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (unsigned)SOURCE_ADDRESS);
	for (size_t i = 0; i < count; i++)
		code[used++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K,
							    ntohl(owner->listen_from[i].s_addr),
							    (uint8_t)(count - i + more), 0);
	for (size_t i = 0; i < more; i++)
		code[used++] = root[i];
	code[used++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
	code[used++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, UINT32_MAX);
	const struct sock_fprog program = {.len = (unsigned short)used, .filter = code};
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));
}

int admission_attach(int socket_fd, const struct service_def *owner, int *map)
{
	const int on = 1;

	*map = -1;
	if (owner->listen_from_count == 0)
		return 0;
	const int result = has_maps() ? attach_with_map(socket_fd, owner, map)
				      : attach_fixed(socket_fd, owner);
	return result < 0 ? -1 : setsockopt(socket_fd, SOL_SOCKET, SO_LOCK_FILTER, &on, sizeof(on));
}

bool admission_is_same(const struct service_def *a, const struct service_def *b)
{
	return a->listen_from_count == b->listen_from_count &&
	       a->listen_from_root == b->listen_from_root &&
	       (a->listen_from_count == 0 ||
		memcmp(a->listen_from, b->listen_from,
		       a->listen_from_count * sizeof(*a->listen_from)) == 0);
}

bool admission_can_follow(const struct service_def *before, const struct service_def *now)
{
	return admission_is_same(before, now) ||
	       (before->listen_from_count > 0 && now->listen_from_count > 0 && has_maps());
}
