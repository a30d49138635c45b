#include "services/php/limits/meters.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/kernel/bpf.h"
#include "src/kernel/bpf_insn.h"
#include "src/kernel/btf.h"

#define CGROUP_DEPTH_MAX 16
#define UNLOCK_MARGIN	 64 /* processes that pass the check at once can exceed the limit */
#define SECOND_NS	 1000000000
#define OBJECT_BYTES	 16384	   /* of the machine's memory for each entry of `objects` */
#define OBJECTS_MAX	 (1 << 18) /* 20 MiB when it is full */

#if defined(__x86_64__)
#define SECOND_ARGUMENT_AT 104 /* in struct pt_regs */
#else
#define SECOND_ARGUMENT_AT 8
#endif

/* A jump names a label, and resolve_labels() turns that into a distance. */
enum label { COUNT, NEXT_LEVEL, NEXT_LOCK, COMPARE, REFUSE, ALLOW, LABELS };
#define LABEL_CODE		     0xff
#define LABEL(name)		     INSN(LABEL_CODE, 0, 0, name, 0)
#define IF(reg, test, value, label)  INSN(BPF_JMP | (test) | BPF_K, reg, 0, label, value)
#define IF_REG(reg, test, to, label) INSN(BPF_JMP | (test) | BPF_X, reg, to, label, 0)
#define END_LONG_LOOP(label)	     INSN(BPF_JMP | 0xe0, 0, 0, label, 0) /* may_goto, Linux 6.9 */
#define SUBTRACT(reg, other)	     INSN(BPF_ALU64 | BPF_SUB | BPF_X, reg, other, 0, 0)
#define DIVIDE(reg, by)		     INSN(BPF_ALU64 | BPF_DIV | BPF_K, reg, 0, 0, by)
#define RETURN(value)		     SET(0, value), INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0)

/* The frame. The first two are keys of the maps. */
enum { OBJECT = -8, CGROUP = -16, WORD = -24 };
#define MAP_AND_KEY(map, key)                                                               \
	INSN(BPF_LD | BPF_IMM | BPF_DW, 1, BPF_PSEUDO_MAP_FD, 0, map), INSN(0, 0, 0, 0, 0), \
		TO_STACK(2, key)
#define LOOK_UP(map, key) MAP_AND_KEY(map, key), CALL(BPF_FUNC_map_lookup_elem)

/* Adds register 1 to a member of the counts in register 6. Register 1 gets the old value. */
#define FETCH_AND_ADD(at)      INSN(BPF_STX | BPF_ATOMIC | BPF_DW, 6, 1, at, BPF_ADD | BPF_FETCH)
#define ADD_TO(at, value)      SET(1, value), FETCH_AND_ADD(at)
#define AT(type, member, kind) (int16_t)(offsetof(struct type, member) + sizeof(uint64_t) * (kind))
#define USED_AT(kind)	       AT(meter_counts, used, kind)

/* To register 6: the counts of CGROUP. */
#define FIND_COUNTS(meters) LOOK_UP((meters)->counts, CGROUP), IF(0, BPF_JEQ, 0, ALLOW), MOVE(6, 0)
/* To CGROUP: the owner of OBJECT. */
#define FIND_OWNER(meters)                                                                   \
	LOOK_UP((meters)->objects, OBJECT), IF(0, BPF_JEQ, 0, ALLOW), LOAD(BPF_DW, 1, 0, 0), \
		STORE(STACK, CGROUP, 1)

/* To the frame: the pointer at an address in the kernel, which is in register 3. */
#define READ_POINTER(to, at) \
	ADD(3, at), TO_STACK(1, to), SET(2, sizeof(uint64_t)), CALL(BPF_FUNC_probe_read_kernel)

/* Where the members are in this kernel's structs. */
struct layout {
	int16_t file_inode, inode_mode, inode_super, super_magic, socket_sock;
	int16_t inode_locks, locks_ranges, lock_core, core_file;
};

struct code {
	struct bpf_insn insn[96];
	size_t count;
};

static void append(struct code *code, const struct bpf_insn *insn, size_t bytes)
{
	if (bytes > sizeof(code->insn) - code->count * sizeof(*insn))
		fatalx("a BPF program is too long");
	memcpy(code->insn + code->count, insn, bytes);
	code->count += bytes / sizeof(*insn);
}

/*
 * To register 7: the limit of the highest cgroup that has one. To register 6: its counts. The
 * arguments are instructions that get the id of the cgroup at the level in register 7.
 */
#define FIND_LIMIT(meters, kind, ...)                                                     \
	SET(7, 0), LABEL(NEXT_LEVEL), ADD(7, 1), IF(7, BPF_JGT, CGROUP_DEPTH_MAX, ALLOW), \
		__VA_ARGS__, IF(0, BPF_JEQ, 0, ALLOW), STORE(STACK, CGROUP, 0),           \
		LOOK_UP((meters)->limits, CGROUP), IF(0, BPF_JEQ, 0, NEXT_LEVEL),         \
		LOAD(BPF_DW, 7, 0, AT(meter_limits, most, kind)), FIND_COUNTS(meters)

/* Charges OBJECT to the current process's cgroup, or refuses it. */
static void append_charge(struct code *code, const struct meters *meters, enum meter_kind kind)
{
	const struct bpf_insn insn[] = {
		FIND_LIMIT(meters, kind, MOVE(1, 7), CALL(BPF_FUNC_get_current_ancestor_cgroup_id)),
		ADD_TO(USED_AT(kind), 1),
		IF_REG(1, BPF_JGE, 7, REFUSE),
		MAP_AND_KEY(meters->objects, OBJECT),
		TO_STACK(3, CGROUP),
		SET(4, BPF_NOEXIST),
		CALL(BPF_FUNC_map_update_elem),
		IF(0, BPF_JEQ, 0, ALLOW),
		/* Only many sites together can fill `objects`. This one is within its limit. */
		ADD_TO(USED_AT(kind), -1),
		LABEL(ALLOW),
		RETURN(0),

		LABEL(REFUSE),
		ADD_TO(USED_AT(kind), -1),
		ADD_TO(AT(meter_counts, refused, kind), 1),
		RETURN(-EMFILE),
	};
	append(code, insn, sizeof(insn));
}

/* file_open(file) */
static void write_open(struct code *code, const struct meters *meters, const struct layout *at)
{
	const struct bpf_insn insn[] = {
		LOAD(BPF_DW, 1, 1, 0),
		STORE(STACK, OBJECT, 1),
		LOAD(BPF_DW, 1, 1, at->file_inode),
		LOAD(BPF_H, 2, 1, at->inode_mode),
		AND(2, S_IFMT),
		IF(2, BPF_JNE, S_IFREG, ALLOW),
		LOAD(BPF_DW, 1, 1, at->inode_super),
		LOAD(BPF_DW, 1, 1, at->super_magic),
		IF(1, BPF_JNE, NFS_SUPER_MAGIC, ALLOW),
	};
	append(code, insn, sizeof(insn));
	append_charge(code, meters, METER_FILES);
}

/* socket_post_create(socket, family, type, protocol, is_kernel) */
static void write_socket(struct code *code, const struct meters *meters, const struct layout *at)
{
	const struct bpf_insn insn[] = {
		LOAD(BPF_W, 2, 1, 4 * sizeof(uint64_t)), /* is_kernel */
		IF(2, BPF_JNE, 0, ALLOW),
		LOAD(BPF_W, 2, 1, 1 * sizeof(uint64_t)), /* family */
		IF(2, BPF_JEQ, AF_INET, COUNT),
		IF(2, BPF_JNE, AF_INET6, ALLOW),
		LABEL(COUNT),
		LOAD(BPF_DW, 1, 1, 0),
		LOAD(BPF_DW, 1, 1, at->socket_sock),
		STORE(STACK, OBJECT, 1),
	};
	append(code, insn, sizeof(insn));
	append_charge(code, meters, METER_SOCKETS);
}

/* file_free_security(file) and sk_free_security(sock). Any process or interrupt may get there. */
static void write_free(struct code *code, const struct meters *meters, enum meter_kind kind)
{
	const struct bpf_insn insn[] = {
		LOAD(BPF_DW, 1, 1, 0),
		STORE(STACK, OBJECT, 1),
		FIND_OWNER(meters),
		MAP_AND_KEY(meters->objects, OBJECT),
		CALL(BPF_FUNC_map_delete_elem),
		FIND_COUNTS(meters),
		ADD_TO(USED_AT(kind), -1),
		LABEL(ALLOW),
		RETURN(0),
	};
	append(code, insn, sizeof(insn));
}

/*
 * The tracepoint posix_lock_inode(inode, request) follows each change of an inode's byte ranges,
 * under their spinlock. A change can split or merge them, so all are counted again.
 */
static void write_count_locks(struct code *code, const struct meters *meters,
			      const struct layout *at)
{
	const struct bpf_insn insn[] = {
		LOAD(BPF_DW, 8, 1, 0),
		LOAD(BPF_DW, 3, 1, sizeof(uint64_t)),
		READ_POINTER(OBJECT, at->lock_core + at->core_file),
		FIND_OWNER(meters),
		FIND_COUNTS(meters),

		/* To register 9: the inode's entry. To register 7: its number until now. */
		STORE(STACK, OBJECT, 8),
		SET(7, 0),
		STORE(STACK, WORD, 7),
		MAP_AND_KEY(meters->objects, OBJECT),
		TO_STACK(3, WORD),
		SET(4, BPF_NOEXIST),
		CALL(BPF_FUNC_map_update_elem),
		LOOK_UP(meters->objects, OBJECT),
		IF(0, BPF_JEQ, 0, ALLOW),
		MOVE(9, 0),
		INSN(BPF_STX | BPF_ATOMIC | BPF_DW, 9, 7, 0, BPF_XCHG),

		/* To register 8: the head of the circular list. */
		MOVE(3, 8),
		READ_POINTER(WORD, at->inode_locks),
		LOAD(BPF_DW, 8, STACK, WORD),
		ADD(8, at->locks_ranges),
		MOVE(3, 8),
		LABEL(NEXT_LOCK),
		END_LONG_LOOP(COUNT),
		READ_POINTER(WORD, 0),
		LOAD(BPF_DW, 3, STACK, WORD),
		IF_REG(3, BPF_JEQ, 8, COUNT),
		SET(1, 1),
		INSN(BPF_STX | BPF_ATOMIC | BPF_DW, 9, 1, 0, BPF_ADD),
		IF(3, BPF_JNE, 0, NEXT_LOCK),

		LABEL(COUNT),
		LOAD(BPF_DW, 8, 9, 0),
		MOVE(1, 8),
		SUBTRACT(1, 7),
		FETCH_AND_ADD(USED_AT(METER_LOCKS)),
		IF(8, BPF_JNE, 0, ALLOW),
		MAP_AND_KEY(meters->objects, OBJECT),
		CALL(BPF_FUNC_map_delete_elem),
		LABEL(ALLOW),
		RETURN(0),
	};
	append(code, insn, sizeof(insn));
}

/* file_lock(file, type). Unlocking the middle of a range makes two. close(2) does not get here. */
static void write_lock(struct code *code, const struct meters *meters)
{
	const struct bpf_insn insn[] = {
		LOAD(BPF_W, 8, 1, sizeof(uint64_t)),
		LOAD(BPF_DW, 1, 1, 0),
		STORE(STACK, OBJECT, 1),
		FIND_OWNER(meters),
		FIND_COUNTS(meters),
		LOOK_UP(meters->limits, CGROUP),
		IF(0, BPF_JEQ, 0, ALLOW),
		LOAD(BPF_DW, 7, 0, AT(meter_limits, most, METER_LOCKS)),
		IF(8, BPF_JNE, F_UNLCK, COMPARE),
		ADD(7, UNLOCK_MARGIN),
		LABEL(COMPARE),
		LOAD(BPF_DW, 1, 6, USED_AT(METER_LOCKS)),
		IF_REG(1, BPF_JSGE, 7, REFUSE),
		LABEL(ALLOW),
		RETURN(0),

		LABEL(REFUSE),
		ADD_TO(AT(meter_counts, refused, METER_LOCKS), 1),
		RETURN(-ENOLCK),
	};
	append(code, insn, sizeof(insn));
}

/*
 * nfs41_lock_expired(state, lock) is called for each lock that is held when it is too late to
 * reclaim it. The kernel's message "lost N locks" names no file, and counts waiting processes too.
 */
static void write_lost_lock(struct code *code, const struct meters *meters, const struct layout *at)
{
	const struct bpf_insn insn[] = {
		LOAD(BPF_DW, 3, 1, SECOND_ARGUMENT_AT),
		READ_POINTER(OBJECT, at->lock_core + at->core_file),
		FIND_OWNER(meters),
		FIND_COUNTS(meters),
		ADD_TO(AT(meter_counts, lost_locks, 0), 1),
		LABEL(ALLOW),
		RETURN(0),
	};
	append(code, insn, sizeof(insn));
}

/* For each packet that a socket sends. It returns whether the packet may leave. */
static void write_send(struct code *code, const struct meters *meters)
{
	const struct bpf_insn insn[] = {
		MOVE(8, 1),
		LOAD(BPF_DW, 1, 8, offsetof(struct __sk_buff, sk)),
		IF(1, BPF_JEQ, 0, ALLOW),
		CALL(BPF_FUNC_sk_fullsock),
		IF(0, BPF_JEQ, 0, ALLOW),
		LOAD(BPF_W, 1, 0, offsetof(struct bpf_sock, type)),
		IF(1, BPF_JNE, SOCK_DGRAM, ALLOW),
		FIND_LIMIT(meters, METER_UDP, MOVE(1, 8), MOVE(2, 7),
			   CALL(BPF_FUNC_skb_ancestor_cgroup_id)),

		CALL(BPF_FUNC_ktime_get_ns),
		DIVIDE(0, SECOND_NS),
		LOAD(BPF_DW, 1, 6, offsetof(struct meter_counts, second)),
		IF_REG(1, BPF_JGE, 0, COUNT),
		STORE(6, offsetof(struct meter_counts, second), 0),
		SET(1, 0),
		STORE(6, USED_AT(METER_UDP), 1),
		LABEL(COUNT),
		LOAD(BPF_W, 1, 8, offsetof(struct __sk_buff, len)),
		DIVIDE(1, 1024),
		ADD(1, 1),
		FETCH_AND_ADD(USED_AT(METER_UDP)),
		IF_REG(1, BPF_JGE, 7, REFUSE),
		LABEL(ALLOW),
		RETURN(1),

		LABEL(REFUSE),
		ADD_TO(AT(meter_counts, refused, METER_UDP), 1),
		RETURN(0),
	};
	append(code, insn, sizeof(insn));
}

static void resolve_labels(struct code *code)
{
	int label_at[LABELS] = {0}, count = 0;

	for (size_t i = 0; i < code->count; i++)
		if (code->insn[i].code == LABEL_CODE)
			label_at[code->insn[i].off] = count;
		else
			code->insn[count++] = code->insn[i];
	code->count = (size_t)count;
	for (int i = 0; i < count; i++) {
		struct bpf_insn *insn = &code->insn[i];
		if (BPF_CLASS(insn->code) == BPF_JMP && BPF_OP(insn->code) != BPF_CALL &&
		    BPF_OP(insn->code) != BPF_EXIT)
			insn->off = (int16_t)(label_at[insn->off] - i - 1);
	}
}

/* Where a program goes: to the hook of that name. */
struct target {
	const char *name;
	uint32_t type, attach_type;
	int btf_id, cgroup;
};

static int link_program(int program, const struct target *target)
{
	union bpf_attr link;

	memset(&link, 0, sizeof(link));
	if (target->type == BPF_PROG_TYPE_RAW_TRACEPOINT) {
		link.raw_tracepoint.name = (uintptr_t)target->name;
		link.raw_tracepoint.prog_fd = (uint32_t)program;
		return bpf_call(BPF_RAW_TRACEPOINT_OPEN, &link);
	}
	link.link_create.prog_fd = (uint32_t)program;
	link.link_create.attach_type = target->attach_type;
	link.link_create.target_fd = (uint32_t)target->cgroup;
	if (target->type == BPF_PROG_TYPE_KPROBE) {
		link.link_create.kprobe_multi.syms = (uintptr_t)&target->name;
		link.link_create.kprobe_multi.cnt = 1;
	}
	return bpf_call(BPF_LINK_CREATE, &link);
}

/* Empties `code` for the next program. The link stays open for good. */
static bool attach(struct code *code, struct target target)
{
	union bpf_attr load;

	resolve_labels(code);
	memset(&load, 0, sizeof(load));
	load.prog_type = target.type;
	load.expected_attach_type = target.attach_type;
	load.attach_btf_id = (uint32_t)target.btf_id;
	load.insns = (uintptr_t)code->insn;
	load.insn_cnt = (uint32_t)code->count;
	load.license = (uintptr_t)"Dual BSD/GPL"; /* these hooks take no other programs */
	code->count = 0;
	const int program = bpf_call(BPF_PROG_LOAD, &load);
	const bool attached = program >= 0 && link_program(program, &target) >= 0;
	if (!attached)
		log_warn("attach a BPF program to %s", target.name);
	if (program >= 0)
		close(program);
	return attached;
}

static struct target security_hook(const struct btf *btf, const char *name)
{
	return (struct target){name, BPF_PROG_TYPE_LSM, BPF_LSM_MAC, btf_function(btf, name), 0};
}

/* What counts down comes before what counts up. A failure leaves the limits before it in force. */
static bool attach_all(const struct meters *meters, const struct btf *btf, const struct layout *at,
		       int tree)
{
	struct code code = {0};

	write_free(&code, meters, METER_FILES);
	if (!attach(&code, security_hook(btf, "bpf_lsm_file_free_security")))
		return false;
	write_open(&code, meters, at);
	if (!attach(&code, security_hook(btf, "bpf_lsm_file_open")))
		return false;
	write_free(&code, meters, METER_SOCKETS);
	if (!attach(&code, security_hook(btf, "bpf_lsm_sk_free_security")))
		return false;
	write_socket(&code, meters, at);
	if (!attach(&code, security_hook(btf, "bpf_lsm_socket_post_create")))
		return false;
	write_send(&code, meters);
	if (!attach(&code, (struct target){"the cgroup of all services", BPF_PROG_TYPE_CGROUP_SKB,
					   BPF_CGROUP_INET_EGRESS, .cgroup = tree}))
		return false;
	write_count_locks(&code, meters, at);
	if (!attach(&code,
		    (struct target){"posix_lock_inode", .type = BPF_PROG_TYPE_RAW_TRACEPOINT}))
		return false;
	write_lock(&code, meters);
	if (!attach(&code, security_hook(btf, "bpf_lsm_file_lock")))
		return false;
	write_lost_lock(&code, meters, at);
	return attach(&code, (struct target){"nfs41_lock_expired", BPF_PROG_TYPE_KPROBE,
					     .attach_type = BPF_TRACE_KPROBE_MULTI});
}

static bool find_member(const struct btf *btf, const char *structure, const char *member,
			int16_t *at)
{
	*at = (int16_t)btf_offset(btf, structure, member);
	if (*at < 0)
		log_warn("find %s of struct %s in " BTF_KERNEL, member, structure);
	return *at >= 0;
}

static bool find_layout(const struct btf *btf, struct layout *at)
{
	return find_member(btf, "file", "f_inode", &at->file_inode) &&
	       find_member(btf, "inode", "i_mode", &at->inode_mode) &&
	       find_member(btf, "inode", "i_sb", &at->inode_super) &&
	       find_member(btf, "super_block", "s_magic", &at->super_magic) &&
	       find_member(btf, "socket", "sk", &at->socket_sock) &&
	       find_member(btf, "inode", "i_flctx", &at->inode_locks) &&
	       find_member(btf, "file_lock_context", "flc_posix", &at->locks_ranges) &&
	       find_member(btf, "file_lock", "c", &at->lock_core) &&
	       find_member(btf, "file_lock_core", "flc_file", &at->core_file);
}

static bool make_map(int *map, size_t value_bytes, uint32_t entries)
{
	*map = bpf_map_create(BPF_MAP_TYPE_HASH, sizeof(uint64_t), value_bytes, entries,
			      BPF_F_NO_PREALLOC);
	if (*map < 0)
		log_warn("create a BPF map of %u entries", entries);
	return *map >= 0;
}

static uint32_t objects_max(void)
{
	struct sysinfo machine = {0};

	sysinfo(&machine);
	const uint64_t fit = (uint64_t)machine.totalram * machine.mem_unit / OBJECT_BYTES;
	return fit < OBJECTS_MAX ? (uint32_t)fit : OBJECTS_MAX;
}

int meters_load(struct meters *meters, int tree, uint32_t cgroups_max)
{
	struct layout at;
	struct btf btf;

	if (!make_map(&meters->limits, sizeof(struct meter_limits), cgroups_max) ||
	    !make_map(&meters->objects, sizeof(uint64_t), objects_max()) ||
	    !make_map(&meters->counts, sizeof(struct meter_counts), cgroups_max))
		return -1;
	if (btf_read(&btf, BTF_KERNEL) < 0) {
		log_warn("read " BTF_KERNEL);
		return -1;
	}
	const bool attached = find_layout(&btf, &at) && attach_all(meters, &btf, &at, tree);
	btf_free(&btf);
	return attached ? 0 : -1;
}

void meters_limit(const struct meters *meters, uint64_t cgroup, struct meter_limits limits)
{
	struct meter_counts none = {0};

	if (meters->counts < 0)
		return;
	if ((bpf_map_call(BPF_MAP_UPDATE_ELEM, meters->counts, &cgroup, &none, BPF_NOEXIST) < 0 &&
	     errno != EEXIST) ||
	    bpf_map_call(BPF_MAP_UPDATE_ELEM, meters->limits, &cgroup, &limits, BPF_ANY) < 0)
		log_warn("limit the open files of cgroup %llu", (unsigned long long)cgroup);
}

struct meter_counts meters_read(const struct meters *meters, uint64_t cgroup)
{
	struct meter_counts counts = {0};

	bpf_map_call(BPF_MAP_LOOKUP_ELEM, meters->counts, &cgroup, &counts, 0);
	return counts;
}

void meters_keep(const struct meters *meters, const uint64_t *cgroups, size_t count)
{
	uint64_t next = 0;

	for (int end = bpf_map_call(BPF_MAP_GET_NEXT_KEY, meters->counts, NULL, &next, 0); !end;) {
		const uint64_t cgroup = next;
		size_t i = 0;
		end = bpf_map_call(BPF_MAP_GET_NEXT_KEY, meters->counts, &cgroup, &next, 0);
		while (i < count && cgroups[i] != cgroup)
			i++;
		if (i < count)
			continue;
		bpf_map_call(BPF_MAP_DELETE_ELEM, meters->limits, &cgroup, NULL, 0);
		bpf_map_call(BPF_MAP_DELETE_ELEM, meters->counts, &cgroup, NULL, 0);
	}
}
