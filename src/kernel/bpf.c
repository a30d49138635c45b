#include "src/kernel/bpf.h"

#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/log.h"

int bpf_call(int command, union bpf_attr *attributes)
{
	return (int)syscall(SYS_bpf, command, attributes, sizeof(*attributes));
}

static uint64_t pointer(const void *to)
{
	return (uint64_t)(uintptr_t)to;
}

static void describe(union bpf_attr *load, uint32_t type, uint32_t attach_type,
		     const struct bpf_insn *insn, size_t count)
{
	memset(load, 0, sizeof(*load));
	load->prog_type = type;
	load->expected_attach_type = attach_type;
	load->insns = pointer(insn);
	load->insn_cnt = (uint32_t)count;
	load->license = pointer("ISC");
}

int bpf_load(uint32_t type, uint32_t attach_type, const struct bpf_insn *insn, size_t count)
{
	static char said[4096];
	union bpf_attr attributes;

	describe(&attributes, type, attach_type, insn, count);
	int fd = bpf_call(BPF_PROG_LOAD, &attributes);
	if (fd >= 0 || errno == EPERM)
		return fd;
	int error = errno;
	attributes.log_buf = pointer(said);
	attributes.log_size = sizeof(said);
	attributes.log_level = 1;
	bpf_call(BPF_PROG_LOAD, &attributes);
	if (said[0])
		log_warnx("the kernel refuses a program: %.300s", said);
	errno = error;
	return -1;
}

int bpf_attach(int program, uint32_t target, uint32_t attach_type, uint32_t flags)
{
	union bpf_attr attributes;

	memset(&attributes, 0, sizeof(attributes));
	attributes.link_create.prog_fd = (uint32_t)program;
	attributes.link_create.target_fd = target;
	attributes.link_create.attach_type = attach_type;
	attributes.link_create.flags = flags;
	return bpf_call(BPF_LINK_CREATE, &attributes);
}

int bpf_confine(int cgroup_fd, uint32_t type, uint32_t attach_type, const struct bpf_insn *insn,
		size_t count)
{
	union bpf_attr load, attach;

	describe(&load, type, attach_type, insn, count);
	int program = bpf_call(BPF_PROG_LOAD, &load);
	if (program < 0)
		return -1;
	memset(&attach, 0, sizeof(attach));
	attach.target_fd = (uint32_t)cgroup_fd;
	attach.attach_bpf_fd = (uint32_t)program;
	attach.attach_type = attach_type;
	int result = bpf_call(BPF_PROG_ATTACH, &attach);
	int error = errno;
	close(program);
	errno = error;
	return result;
}

int bpf_replace(int link, int program)
{
	union bpf_attr attributes;

	memset(&attributes, 0, sizeof(attributes));
	attributes.link_update.link_fd = (uint32_t)link;
	attributes.link_update.new_prog_fd = (uint32_t)program;
	return bpf_call(BPF_LINK_UPDATE, &attributes);
}
