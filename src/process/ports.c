#include "src/process/ports.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/kernel/bpf.h"

#define PER_PORT       5
#define MAP_CALL_INSNS 9
#define INSNS_MAX      (2 * CAGE_PORTS_MAX * PER_PORT + 48)

enum { CONTEXT = BPF_REG_1, PORT = BPF_REG_2, TYPE = BPF_REG_3, ADDRESS = BPF_REG_4 };

struct program {
	struct bpf_insn insn[INSNS_MAX];
	size_t used;
};

static const struct words none;

static void add(struct program *program, struct bpf_insn insn)
{
	program->insn[program->used++] = insn;
}

static void add_return(struct program *program, bool allowed)
{
	add(program, BPF_INSN(BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, allowed));
	add(program, BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0));
}

static size_t count_addresses(const struct words *words)
{
	size_t count = 0;

	for (size_t i = 0; i < words->count; i++)
		count += strchr(words->word[i], '.') != NULL;
	return count;
}

/* Allows the words that are ADDRESS or ADDRESS:PORT. */
static void add_addresses(struct program *program, const struct words *words)
{
	const uint8_t unless = BPF_JMP32 | BPF_JNE | BPF_K;

	for (size_t i = 0; i < words->count; i++) {
		const char *word = words->word[i], *port = strchr(word, ':');
		char text[INET_ADDRSTRLEN] = "";
		struct in_addr address;
		memcpy(text, word, MIN(strcspn(word, ":"), sizeof(text) - 1));
		if (inet_pton(AF_INET, text, &address) != 1)
			continue;
		add(program, BPF_INSN(unless, ADDRESS, 0, port ? 3 : 2, address.s_addr));
		if (port)
			add(program, BPF_INSN(unless, PORT, 0, 2, strtoul(port + 1, NULL, 10)));
		add_return(program, true);
	}
}

/* The end of it for the words that are a port, or FIRST-LAST. */
static void add_ports(struct program *program, const struct words *ports, bool allowed)
{
	for (size_t i = 0; i < ports->count; i++) {
		if (strchr(ports->word[i], '.'))
			continue;
		char *end = NULL;
		const unsigned long first = strtoul(ports->word[i], &end, 10);
		const unsigned long last = *end == '-' ? strtoul(end + 1, NULL, 10) : first;
		add(program, BPF_INSN(BPF_ALU | BPF_MOV | BPF_X, BPF_REG_0, PORT, 0, 0));
		add(program, BPF_INSN(BPF_ALU | BPF_SUB | BPF_K, BPF_REG_0, 0, 0, first));
		add(program, BPF_INSN(BPF_JMP | BPF_JGT | BPF_K, BPF_REG_0, 0, 2, last - first));
		add_return(program, allowed);
	}
}

/* Calls a helper with `map`, and with the socket's cookie as key and as value. It takes
 * MAP_CALL_INSNS instructions. */
static void add_map_call(struct program *program, int map, int helper)
{
	const uint8_t move = BPF_ALU64 | BPF_MOV;

	add(program, BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_get_socket_cookie));
	add(program, BPF_INSN(BPF_STX | BPF_MEM | BPF_DW, BPF_REG_10, BPF_REG_0, -8, 0));
	add(program, BPF_INSN(BPF_LD | BPF_DW | BPF_IMM, BPF_REG_1, BPF_PSEUDO_MAP_FD, 0, map));
	add(program, BPF_INSN(0, 0, 0, 0, 0));
	add(program, BPF_INSN(move | BPF_X, BPF_REG_2, BPF_REG_10, 0, 0));
	add(program, BPF_INSN(BPF_ALU64 | BPF_ADD | BPF_K, BPF_REG_2, 0, 0, -8));
	add(program, BPF_INSN(move | BPF_X, BPF_REG_3, BPF_REG_2, 0, 0));
	add(program, BPF_INSN(move | BPF_K, BPF_REG_4, 0, 0, BPF_ANY));
	add(program, BPF_INSN(BPF_JMP | BPF_CALL, 0, 0, 0, helper));
}

/* `tcp-connections`: the open sockets are the keys of a map that has room for just so many. */
static int make_map(uint32_t most)
{
	return bpf_map_create(BPF_MAP_TYPE_HASH, sizeof(uint64_t), sizeof(uint64_t), most,
			      BPF_F_NO_PREALLOC);
}

/* It removes a socket from the map when it is closed. */
static void write_release(struct program *program, int map)
{
	program->used = 0;
	add_map_call(program, map, BPF_FUNC_map_delete_elem);
	add_return(program, true);
}

/* For a service without a slice. Returns the map, or -1 with errno. */
static int count_connections(struct program *program, uint32_t most, int cgroup_fd)
{
	const int map = make_map(most);

	if (map < 0)
		return -1;
	write_release(program, map);
	if (bpf_confine(cgroup_fd, BPF_PROG_TYPE_CGROUP_SOCK, BPF_CGROUP_INET_SOCK_RELEASE,
			program->insn, program->used) == 0)
		return map;
	close(map);
	return -1;
}

/* The end of a program that allows the rest: a socket for that port needs room in the map. */
static void add_count(struct program *program, uint32_t port, int map)
{
	add(program, BPF_INSN(BPF_JMP | BPF_JNE | BPF_K, PORT, 0, MAP_CALL_INSNS + 3, port));
	add_map_call(program, map, BPF_FUNC_map_update_elem);
	add(program, BPF_INSN(BPF_JMP | BPF_JEQ | BPF_K, BPF_REG_0, 0, 2, 0));
	add_return(program, false);
}

/* ADDRESS and PORT stay what the service has named, so the rules judge that. */
static void add_redirect(struct program *program, const struct cage *cage)
{
	const uint8_t load = BPF_LDX | BPF_MEM | BPF_W, store = BPF_STX | BPF_MEM | BPF_W,
		      set = BPF_ALU | BPF_MOV | BPF_K, unless = BPF_JMP32 | BPF_JNE | BPF_K;
	const int address = offsetof(struct bpf_sock_addr, user_ip4),
		  port = offsetof(struct bpf_sock_addr, user_port);

	add(program, BPF_INSN(unless, TYPE, 0, 8, SOCK_STREAM));
	add(program, BPF_INSN(load, BPF_REG_0, CONTEXT, address, 0));
	add(program, BPF_INSN(unless, BPF_REG_0, 0, 6, cage->from_address));
	add(program, BPF_INSN(load, BPF_REG_0, CONTEXT, port, 0));
	add(program, BPF_INSN(unless, BPF_REG_0, 0, 4, cage->from_port));
	add(program, BPF_INSN(set, BPF_REG_0, 0, 0, cage->to_address));
	add(program, BPF_INSN(store, CONTEXT, BPF_REG_0, address, 0));
	add(program, BPF_INSN(set, BPF_REG_0, 0, 0, cage->to_port));
	add(program, BPF_INSN(store, CONTEXT, BPF_REG_0, port, 0));
}

/* Refuses a TCP socket all else. A list that has addresses leaves other sockets only these. */
static void add_only(struct program *program, const struct words *only, bool is_ipv4)
{
	const size_t addresses = count_addresses(only);

	if (is_ipv4)
		add_addresses(program, only);
	if (addresses > 0) {
		add(program, BPF_INSN(BPF_JMP | BPF_JEQ | BPF_K, TYPE, 0, 2, SOCK_STREAM));
		add_return(program, false);
	}
	add(program, BPF_INSN(BPF_JMP | BPF_JNE | BPF_K, TYPE, 0,
			      (int)(only->count - addresses) * PER_PORT + 2, SOCK_STREAM));
	add_ports(program, only, true);
	add_return(program, false);
}

/* Any socket is refused the ports of `deny`. `only` and `redirect` may be NULL. */
static void write_program(struct program *program, const struct words *deny,
			  const struct words *only, const struct cage *redirect, bool is_ipv4)
{
	const uint8_t load = BPF_LDX | BPF_MEM | BPF_W;

	program->used = 0;
	add(program, BPF_INSN(load, PORT, CONTEXT, offsetof(struct bpf_sock_addr, user_port), 0));
	add(program, BPF_INSN(BPF_ALU | BPF_END | BPF_TO_BE, PORT, 0, 0, 16));
	add(program, BPF_INSN(load, TYPE, CONTEXT, offsetof(struct bpf_sock_addr, type), 0));
	if (is_ipv4)
		add(program,
		    BPF_INSN(load, ADDRESS, CONTEXT, offsetof(struct bpf_sock_addr, user_ip4), 0));
	if (redirect)
		add_redirect(program, redirect);
	add_ports(program, deny, false);
	if (only)
		add_only(program, only, is_ipv4);
}

/* The programs' name has the port and the limit. While it stays, so does the map. */
static int count_in_slice(const struct cage *cage, int slice)
{
	static struct program program;
	char name[BPF_OBJ_NAME_LEN];
	const struct bpf_shared hook[] = {
		{BPF_PROG_TYPE_CGROUP_SOCK, BPF_CGROUP_INET_SOCK_RELEASE, name},
		{BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_CGROUP_INET4_CONNECT, name},
		{BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_CGROUP_INET6_CONNECT, name},
	};
	const size_t hooks = sizeof(hook) / sizeof(hook[0]);
	size_t found = 0;

	snprintf(name, sizeof(name), "%x.%x", (uint16_t)cage->counted_port, cage->connections_max);
	while (found < hooks && bpf_shared_exists(slice, hook[found]))
		found++;
	if (found == hooks)
		return 0;
	const int map = make_map(cage->connections_max);
	if (map < 0)
		return errno;
	write_release(&program, map);
	int result = bpf_shared_attach(slice, hook[0], program.insn, program.used);
	write_program(&program, &none, NULL, NULL, false);
	add_count(&program, cage->counted_port, map);
	add_return(&program, true);
	for (size_t i = 1; result == 0 && i < hooks; i++)
		result = bpf_shared_attach(slice, hook[i], program.insn, program.used);
	const int error = result < 0 ? errno : 0;
	close(map);
	return error;
}

int ports_prepare_slice(const struct service_def *service, int cgroup_fd)
{
	if (!service->slice.name || !(service->cage.on >> CAGE_TCP_CONNECTIONS & 1))
		return 0;
	const int slice = openat(cgroup_fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (slice < 0)
		return errno;
	const int error = count_in_slice(&service->cage, slice);
	close(slice);
	return error;
}

int ports_attach(const struct service_def *service, int cgroup_fd)
{
	static struct program program;
	const struct cage *cage = &service->cage;
	const bool deny = cage->on >> CAGE_DENY_PORTS & 1, bind = cage->on >> CAGE_TCP_BIND & 1,
		   connect = cage->on >> CAGE_TCP_CONNECT & 1,
		   counts = cage->on >> CAGE_TCP_CONNECTIONS & 1 && !service->slice.name,
		   redirects = cage->on >> CAGE_TCP_REDIRECT & 1;
	const struct words *denied = deny ? &cage->denied_ports : &none,
			   *only = connect ? &cage->connect_ports : NULL;
	const struct {
		uint32_t type;
		bool wanted;
		const struct words *deny, *only;
	} rule[] = {
		{BPF_CGROUP_INET4_BIND, bind, &none, &cage->bind_ports},
		{BPF_CGROUP_INET6_BIND, bind, &none, &cage->bind_ports},
		{BPF_CGROUP_INET4_CONNECT, connect || deny || counts || redirects, denied, only},
		{BPF_CGROUP_INET6_CONNECT, connect || deny || counts, denied, only},
		/* Datagrams need no connect(2). */
		{BPF_CGROUP_UDP4_SENDMSG, connect || deny, denied, only},
		{BPF_CGROUP_UDP6_SENDMSG, connect || deny, denied, only},
	};

	if (cgroup_fd < 0) {
		errno = EOPNOTSUPP;
		return -1;
	}
	/* Without the count, the other rules are still wanted. */
	const int map = counts ? count_connections(&program, cage->connections_max, cgroup_fd) : -1;
	int error = counts && map < 0 ? errno : 0;
	for (size_t i = 0; i < sizeof(rule) / sizeof(rule[0]); i++) {
		if (!rule[i].wanted)
			continue;
		write_program(&program, rule[i].deny, rule[i].only,
			      redirects && rule[i].type == BPF_CGROUP_INET4_CONNECT ? cage : NULL,
			      rule[i].type == BPF_CGROUP_INET4_CONNECT ||
				      rule[i].type == BPF_CGROUP_UDP4_SENDMSG);
		if (map >= 0 && (rule[i].type == BPF_CGROUP_INET4_CONNECT ||
				 rule[i].type == BPF_CGROUP_INET6_CONNECT))
			add_count(&program, cage->counted_port, map);
		add_return(&program, true);
		if (bpf_confine(cgroup_fd, BPF_PROG_TYPE_CGROUP_SOCK_ADDR, rule[i].type,
				program.insn, program.used) < 0)
			error = errno;
	}
	if (map >= 0)
		close(map);
	errno = error;
	return error ? -1 : 0;
}
