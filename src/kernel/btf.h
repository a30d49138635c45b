/* The running kernel's description of its own types and functions (Documentation/bpf/btf.rst). */
#ifndef SUPERVISOR_KERNEL_BTF_H
#define SUPERVISOR_KERNEL_BTF_H

#include <stddef.h>
#include <stdint.h>

#define BTF_KERNEL "/sys/kernel/btf/vmlinux"

struct btf {
	char *file;
	const char *types, *names;
	size_t types_bytes, names_bytes;
};

/* Takes about 5 MiB until btf_free(). 0, or -1 with errno. */
int btf_read(struct btf *btf, const char *path);
void btf_free(struct btf *btf);
/* The id by which a BPF program attaches to the function. -1 with ENOENT. */
int btf_function(const struct btf *btf, const char *name);
/* In bytes. The member must be directly in the struct. -1 with ENOENT. */
int btf_offset(const struct btf *btf, const char *structure, const char *member);

#endif
