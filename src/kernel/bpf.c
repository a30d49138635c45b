#include "src/kernel/bpf.h"

#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"

int bpf_call(int command, union bpf_attr *attributes)
{
	return (int)syscall(SYS_bpf, command, attributes, sizeof(*attributes));
}

int bpf_map_create(uint32_t type, size_t key_bytes, size_t value_bytes, uint32_t entries,
		   uint32_t flags)
{
	union bpf_attr attributes;

	memset(&attributes, 0, sizeof(attributes));
	attributes.map_type = type;
	attributes.key_size = (uint32_t)key_bytes;
	attributes.value_size = (uint32_t)value_bytes;
	attributes.max_entries = entries;
	attributes.map_flags = flags;
	return bpf_call(BPF_MAP_CREATE, &attributes);
}

int bpf_map_call(int command, int map, const void *key, void *value, uint64_t flags)
{
	union bpf_attr attributes;

	memset(&attributes, 0, sizeof(attributes));
	attributes.map_fd = (uint32_t)map;
	attributes.key = (uintptr_t)key;
	attributes.value = (uintptr_t)value;
	attributes.flags = flags;
	return map < 0 ? -1 : bpf_call(command, &attributes);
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

static int load_and_attach(union bpf_attr *load, int cgroup_fd, uint32_t flags, int replaced)
{
	union bpf_attr attach;

	int program = bpf_call(BPF_PROG_LOAD, load);
	if (program < 0)
		return -1;
	memset(&attach, 0, sizeof(attach));
	attach.target_fd = (uint32_t)cgroup_fd;
	attach.attach_bpf_fd = (uint32_t)program;
	attach.attach_type = load->expected_attach_type;
	attach.attach_flags = replaced < 0 ? flags : flags | BPF_F_REPLACE;
	attach.replace_bpf_fd = replaced < 0 ? 0 : (uint32_t)replaced;
	return fd_close(program, bpf_call(BPF_PROG_ATTACH, &attach));
}

int bpf_confine(int cgroup_fd, uint32_t type, uint32_t attach_type, const struct bpf_insn *insn,
		size_t count)
{
	union bpf_attr load;

	describe(&load, type, attach_type, insn, count);
	return load_and_attach(&load, cgroup_fd, 0, -1);
}

/* The attached program whose name agrees in the first `length` bytes, or -1. */
static int open_shared(int cgroup_fd, struct bpf_shared which, size_t length)
{
	uint32_t id[64] = {0}; /* the kernel's BPF_CGROUP_MAX_PROGS */
	union bpf_attr list, ask;

	memset(&list, 0, sizeof(list));
	list.query.target_fd = (uint32_t)cgroup_fd;
	list.query.attach_type = which.attach_type;
	list.query.prog_ids = pointer(id);
	list.query.prog_cnt = sizeof(id) / sizeof(id[0]);
	if (bpf_call(BPF_PROG_QUERY, &list) < 0)
		return -1;
	for (uint32_t i = 0; i < list.query.prog_cnt; i++) {
		struct bpf_prog_info info;
		memset(&info, 0, sizeof(info));
		memset(&ask, 0, sizeof(ask));
		ask.prog_id = id[i];
		const int program = bpf_call(BPF_PROG_GET_FD_BY_ID, &ask);
		if (program < 0)
			continue;
		ask.info.bpf_fd = (uint32_t)program;
		ask.info.info_len = sizeof(info);
		ask.info.info = pointer(&info);
		if (bpf_call(BPF_OBJ_GET_INFO_BY_FD, &ask) == 0 &&
		    strncmp(info.name, which.name, length) == 0)
			return program;
		close(program);
	}
	return -1;
}

bool bpf_shared_exists(int cgroup_fd, struct bpf_shared which)
{
	const int program = open_shared(cgroup_fd, which, BPF_OBJ_NAME_LEN);

	fd_close(program, 0);
	return program >= 0;
}

int bpf_shared_attach(int cgroup_fd, struct bpf_shared which, const struct bpf_insn *insn,
		      size_t count)
{
	const int old = open_shared(cgroup_fd, which, strcspn(which.name, ".") + 1);
	union bpf_attr load;

	describe(&load, which.type, which.attach_type, insn, count);
	memcpy(load.prog_name, which.name, strnlen(which.name, BPF_OBJ_NAME_LEN - 1));
	return fd_close(old, load_and_attach(&load, cgroup_fd, BPF_F_ALLOW_MULTI, old));
}

int bpf_replace(int link, int program)
{
	union bpf_attr attributes;

	memset(&attributes, 0, sizeof(attributes));
	attributes.link_update.link_fd = (uint32_t)link;
	attributes.link_update.new_prog_fd = (uint32_t)program;
	return bpf_call(BPF_LINK_UPDATE, &attributes);
}
