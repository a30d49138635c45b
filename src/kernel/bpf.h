/* Programs in the kernel by bpf(2). What has one needs the capabilities bpf and net_admin. */
#ifndef SUPERVISOR_KERNEL_BPF_H
#define SUPERVISOR_KERNEL_BPF_H

#include <linux/bpf.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BPF_INSN(operation, to, from, offset, immediate) \
	((struct bpf_insn){.code = (operation),          \
			   .dst_reg = (to)&15,           \
			   .src_reg = (from)&15,         \
			   .off = (int16_t)(offset),     \
			   .imm = (int32_t)(immediate)})

/* bpf(2). Attributes that are not given must be 0. */
int bpf_call(int command, union bpf_attr *attributes);
/* A descriptor, or -1 with errno. */
int bpf_map_create(uint32_t type, size_t key_bytes, size_t value_bytes, uint32_t entries,
		   uint32_t flags);
/* BPF_MAP_…_ELEM, or BPF_MAP_GET_NEXT_KEY: then `key` may be NULL, and `value` gets the next one.
 * -1 for a negative `map`, without a system call. */
int bpf_map_call(int command, int map, const void *key, void *value, uint64_t flags);
/* Of a type (BPF_PROG_TYPE_…), to be attached so (BPF_CGROUP_…, BPF_XDP). A descriptor, -1 with
 * errno; what the kernel's verifier finds wrong is said. */
int bpf_load(uint32_t type, uint32_t attach_type, const struct bpf_insn *insn, size_t count);
/* To a cgroup's descriptor or an interface's index. The program works until what is returned is
 * closed; -1 with errno. */
int bpf_attach(int program, uint32_t target, uint32_t attach_type, uint32_t flags);
/* To a cgroup, in place of the one that was attached to it by this before; those of the cgroups
 * above go on to count. It stays for as long as the cgroup. Says nothing, allocates nothing:
 * async-signal-safe. 0, or -1 with errno. */
int bpf_confine(int cgroup_fd, uint32_t type, uint32_t attach_type, const struct bpf_insn *insn,
		size_t count);

/*
 * Programs that hold for all cgroups below one, after those of bpf_confine(). They stay as long as
 * the cgroup. A name has fewer than BPF_OBJ_NAME_LEN letters, digits and dots.
 */
struct bpf_shared {
	uint32_t type, attach_type;
	const char *name;
};
bool bpf_shared_exists(int cgroup_fd, struct bpf_shared which);
/* It replaces the program whose name is the same up to the dot. 0, or -1 with errno. */
int bpf_shared_attach(int cgroup_fd, struct bpf_shared which, const struct bpf_insn *insn,
		      size_t count);

/* Puts another program in the place of that of a link, in one step. */
int bpf_replace(int link, int program);

#endif
