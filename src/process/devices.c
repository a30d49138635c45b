#include "src/process/devices.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "src/kernel/bpf.h"

#define PER_DEVICE 7
#define INSNS_MAX  (8 + (CAGE_DEVICES_MAX + 1) * PER_DEVICE + 2)

enum {
	CONTEXT = BPF_REG_1,
	ACCESS = BPF_REG_2,
	MAJOR = BPF_REG_3,
	MINOR = BPF_REG_4,
	PART = BPF_REG_5
};

static size_t allow(struct bpf_insn *insn, const struct stat *st)
{
	const uint8_t unequal = BPF_JMP | BPF_JNE | BPF_K, move = BPF_ALU64 | BPF_MOV;
	const int type = S_ISBLK(st->st_mode) ? BPF_DEVCG_DEV_BLOCK : BPF_DEVCG_DEV_CHAR;
	const struct bpf_insn device[PER_DEVICE] = {
		BPF_INSN(unequal, MAJOR, 0, 6, major(st->st_rdev)),
		BPF_INSN(unequal, MINOR, 0, 5, minor(st->st_rdev)),
		BPF_INSN(move | BPF_X, PART, ACCESS, 0, 0),
		BPF_INSN(BPF_ALU64 | BPF_AND | BPF_K, PART, 0, 0, 0xffff),
		BPF_INSN(unequal, PART, 0, 2, type),
		BPF_INSN(move | BPF_K, BPF_REG_0, 0, 0, 1),
		BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
	};
	memcpy(insn, device, sizeof(device));
	return PER_DEVICE;
}

static size_t write_program(const struct words *words, struct bpf_insn insn[INSNS_MAX])
{
	const uint8_t load = BPF_LDX | BPF_MEM | BPF_W;
	/* The standard input of who has no other. */
	const struct stat null = {.st_mode = S_IFCHR, .st_rdev = makedev(1, 3)};
	size_t used = 0;
	struct stat st;

	insn[used++] = BPF_INSN(load, ACCESS, CONTEXT, 0, 0);
	insn[used++] = BPF_INSN(load, MAJOR, CONTEXT, 4, 0);
	insn[used++] = BPF_INSN(load, MINOR, CONTEXT, 8, 0);
	/* What is asked for stands in the upper half of the first word. To make a node is another
	 * right (CAP_MKNOD), which private-dev needs after this. */
	insn[used++] = BPF_INSN(BPF_ALU64 | BPF_MOV | BPF_X, PART, ACCESS, 0, 0);
	insn[used++] = BPF_INSN(BPF_ALU64 | BPF_AND | BPF_K, PART, 0, 0,
				(BPF_DEVCG_ACC_READ | BPF_DEVCG_ACC_WRITE) << 16);
	insn[used++] = BPF_INSN(BPF_JMP | BPF_JNE | BPF_K, PART, 0, 2, 0);
	insn[used++] = BPF_INSN(BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, 1);
	insn[used++] = BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
	used += allow(insn + used, &null);
	for (size_t i = 0; i < words->count; i++) {
		if (stat(words->word[i], &st) == 0 && (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode)))
			used += allow(insn + used, &st);
	}
	insn[used++] = BPF_INSN(BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, 0);
	insn[used++] = BPF_INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
	return used;
}

int devices_attach(const struct words *words, int cgroup_fd)
{
	struct bpf_insn insn[INSNS_MAX];

	if (cgroup_fd < 0) {
		errno = EOPNOTSUPP;
		return -1;
	}
	return bpf_confine(cgroup_fd, BPF_PROG_TYPE_CGROUP_DEVICE, BPF_CGROUP_DEVICE, insn,
			   write_program(words, insn));
}
