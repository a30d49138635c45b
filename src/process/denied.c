#include "src/process/denied.h"

#include <errno.h>
#include <linux/audit.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <linux/perf_event.h>
#include <linux/seccomp.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/small_file.h"
#include "src/kernel/bpf.h"
#include "src/kernel/bpf_insn.h"
#include "src/process/seccomp_names.h"
#include "src/config/config.h"

#define RING_BYTES	4096	   /* one page, for some forty events */
#define PAUSE_NS	100000000  /* between two of a cgroup that are told */
#define AHEAD_NS	2000000000 /* refusals: as many pauses as this holds may be skipped */
#define SECCOMP_CODE	1	   /* SYS_SECCOMP of sigaction(2) */
#define FIRST_PIDS	0xeffffffc /* inode of the machine's first pid namespace (linux/proc_ns.h) */
#define X32_BIT		0x40000000u
#define ANSWER_REGISTER ((ANSWER_AT - REGISTERS_AT) / 8)

/* Numbers of functions that headers of older kernels lack. */
enum {
	FUNC_PROBE_READ_KERNEL = 113,
	FUNC_GET_NS_CURRENT_PID_TGID = 120,
	FUNC_RINGBUF_RESERVE = 131,
	FUNC_RINGBUF_SUBMIT = 132,
	FUNC_GET_CURRENT_TASK_BTF = 158,
	FUNC_TASK_PT_REGS = 175,
};

/*
 * Where `registers` begin in struct pt_regs, which of them are the arguments, and where the answer
 * of a call is; there, too, the arguments of a function of the kernel, which a kprobe is shown.
 */
#if defined(__x86_64__)
#define REGISTERS_AT 56
#define ANSWER_AT    80
static const int16_t function_argument_at[3] = {112, 104, 96};
static const uint8_t argument_register[6] = {7, 6, 5, 0, 2, 1};
#define NATIVE AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define REGISTERS_AT 0
#define ANSWER_AT    0
#define FIRST_AT     272 /* orig_x0: the answer takes the first argument's place */
static const int16_t function_argument_at[3] = {0, 8, 16};
static const uint8_t argument_register[6] = {6, 1, 2, 3, 4, 5};
#define NATIVE	     AUDIT_ARCH_AARCH64
#else
#error "registers of system calls not known here"
#endif

/* Value of the map `counts`. */
struct count {
	uint64_t number, told_again_ns;
	uint64_t refused, refusals_ns; /* told are those that lie no more than AHEAD_NS ahead */
	uint64_t seen[8];	       /* a bit for each call whose refusal was told */
};

#define OUT		       0x7fff /* as an offset: to the end */
#define SET32(to, value)       INSN(BPF_ALU | BPF_MOV | BPF_K, to, 0, 0, value)
#define OUT_UNLESS(reg, value) INSN(BPF_JMP32 | BPF_JNE | BPF_K, reg, 0, OUT, value)
#define OUT_IF_NULL(reg)       INSN(BPF_JMP | BPF_JEQ | BPF_K, reg, 0, OUT, 0)
#define OR(to, from)	       INSN(BPF_ALU64 | BPF_OR | BPF_X, to, from, 0, 0)
#define SHIFT(way, to, value)  INSN(BPF_ALU64 | (way) | BPF_K, to, 0, 0, value)
#define SKIP_IF(reg, value, n) INSN(BPF_JMP32 | BPF_JEQ | BPF_K, reg, 0, n, value)
#define SKIP_IF_ZERO(reg, n)   INSN(BPF_JMP | BPF_JEQ | BPF_K, reg, 0, n, 0)
#define MAP(to)                                                       \
	INSN(BPF_LD | BPF_IMM | BPF_DW, to, BPF_PSEUDO_MAP_FD, 0, 0), \
	{                                                             \
		0                                                     \
	}
/* To register 6: what is counted for this cgroup. Out if it is none of ours. */
#define FIND_COUNT                                                             \
	CALL(BPF_FUNC_get_current_cgroup_id), STORE(STACK, CGROUP, 0), MAP(1), \
		TO_STACK(2, CGROUP), CALL(BPF_FUNC_map_lookup_elem), OUT_IF_NULL(0), MOVE(6, 0)
/* To register 0: room for a record. Out if there is none. */
#define RESERVE_EVENT                                                                       \
	MAP(1), SET(2, sizeof(struct denied_event)), SET(3, 0), CALL(FUNC_RINGBUF_RESERVE), \
		OUT_IF_NULL(0)
/* The registers of the system call. */
#define TO_REGISTERS(to) \
	CALL(FUNC_GET_CURRENT_TASK_BTF), MOVE(1, 0), CALL(FUNC_TASK_PT_REGS), MOVE(to, 0)

/* To the end of the record in register 7. */
#ifdef FIRST_AT
#define FIRST_ARGUMENT                                                               \
	MOVE(3, 9), ADD(3, FIRST_AT), MOVE(1, 7),                                    \
		ADD(1, offsetof(struct denied_event, registers) + 6 * 8), SET(2, 8), \
		CALL(FUNC_PROBE_READ_KERNEL),
#else
#define FIRST_ARGUMENT
#endif

/*
 * Fills the record in register 7, but for `action`, from what lies in the frame and the registers
 * of the call (register 9), and gives it away. The kernel tells numbers of processes in its first
 * pid namespace, of whatever process, or those in the namespace that this one lives in, and 0 then
 * for who lives in another.
 */
#define SUBMIT_EVENT(own)                                                                        \
	LOAD(BPF_DW, 1, STACK, CGROUP), STORE(7, offsetof(struct denied_event, cgroup), 1),      \
		LOAD(BPF_DW, 1, STACK, CALL_AND_ARCH),                                           \
		STORE(7, offsetof(struct denied_event, number), 1),                              \
		CALL(BPF_FUNC_get_current_pid_tgid), STORE(STACK, PID, 0),                       \
		SET32(1, (own)->st_ino == FIRST_PIDS), SKIP_IF(1, 1, 6),                         \
		SET32(1, (int)(major((own)->st_dev) << 20 |                                      \
			       minor((own)->st_dev))), /* a dev_t of the kernel */               \
		SET32(2, (int)(own)->st_ino), MOVE(3, STACK), ADD(3, PID), SET(4, CGROUP - PID), \
		CALL(FUNC_GET_NS_CURRENT_PID_TGID), LOAD(BPF_DW, 1, STACK, PID),                 \
		STORE(7, offsetof(struct denied_event, thread), 1), MOVE(3, 9),                  \
		ADD(3, REGISTERS_AT), MOVE(1, 7),                                                \
		ADD(1, offsetof(struct denied_event, registers)),                                \
		SET(2, sizeof(((struct denied_event *)NULL)->registers)),                        \
		CALL(FUNC_PROBE_READ_KERNEL), FIRST_ARGUMENT MOVE(1, 7), SET(2, 0),              \
		CALL(FUNC_RINGBUF_SUBMIT), SET(0, 0), INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0)

/* The frame of both programs. */
enum {
	INFO = -32,
	CODE = INFO + 8,
	CALL_AND_ARCH = INFO + 24,
	CGROUP = INFO - 8,
	PID = CGROUP - 8,
	ANSWER = PID - 8,
	BIT = ANSWER - 8,
};

/* With jumps to the end, and the maps in the order in which they are used. */
static int load(uint32_t type, struct bpf_insn *insn, size_t count, int map, int next_map)
{
	for (size_t i = 0; i < count; i++) {
		if (insn[i].off == OUT)
			insn[i].off = (int16_t)(count - 2 - i - 1);
		if (insn[i].code == (BPF_LD | BPF_IMM | BPF_DW)) {
			insn[i].imm = map;
			map = next_map;
		}
	}
	/* The functions that look into the kernel are for programs of such a licence only. */
	return bpf_call(BPF_PROG_LOAD, &(union bpf_attr){
					       .prog_type = type,
					       .insns = (uintptr_t)insn,
					       .insn_cnt = (uint32_t)count,
					       .license = (uintptr_t) "Dual BSD/GPL",
				       });
}

static int load_kills(int counts_fd, int ring_fd, const struct stat *own)
{
	struct bpf_insn insn[] = {
		/* The signal; what is known about it, as siginfo_t. */
		LOAD(BPF_DW, 6, 1, 0),
		OUT_UNLESS(6, SIGSYS),
		LOAD(BPF_DW, 3, 1, 8),
		TO_STACK(1, INFO),
		SET(2, -INFO),
		CALL(FUNC_PROBE_READ_KERNEL),
		LOAD(BPF_W, 1, STACK, CODE),
		OUT_UNLESS(1, SECCOMP_CODE),
		/* Ours? Then it counts. */
		FIND_COUNT,
		SET(1, 1),
		INSN(BPF_STX | BPF_ATOMIC | BPF_DW, 6, 1, offsetof(struct count, number), BPF_ADD),
		/* Told lately? */
		CALL(BPF_FUNC_ktime_get_ns),
		LOAD(BPF_DW, 1, 6, offsetof(struct count, told_again_ns)),
		INSN(BPF_JMP | BPF_JLT | BPF_X, 0, 1, OUT, 0),
		ADD(0, PAUSE_NS),
		STORE(6, offsetof(struct count, told_again_ns), 0),
		RESERVE_EVENT,
		MOVE(7, 0),
		SET32(1, (int)SECCOMP_RET_KILL_PROCESS),
		STORE(7, offsetof(struct denied_event, action), 1),
		TO_REGISTERS(9),
		SUBMIT_EVENT(own),
	};
	return load(BPF_PROG_TYPE_RAW_TRACEPOINT, insn, sizeof(insn) / sizeof(insn[0]), counts_fd,
		    ring_fd);
}

/*
 * audit_seccomp(call, signal, action). Registers: 6 the cgroup's count, 7 the action, then the
 * record, 8 the word of `seen` for this call, 9 the call's registers.
 */
static int load_refusals(int counts_fd, int ring_fd, const struct stat *own)
{
	const int16_t seen = offsetof(struct count, seen);
	struct bpf_insn insn[] = {
		/* A kill is the other program's. */
		LOAD(BPF_DW, 2, 1, function_argument_at[1]),
		OUT_UNLESS(2, 0),
		LOAD(BPF_DW, 7, 1, function_argument_at[2]),
		SKIP_IF(7, SECCOMP_RET_ERRNO, 1),
		OUT_UNLESS(7, SECCOMP_RET_LOG),
		LOAD(BPF_DW, 8, 1, function_argument_at[0]),
		SHIFT(BPF_LSH, 8, 32),
		SHIFT(BPF_RSH, 8, 32),
		STORE(STACK, CALL_AND_ARCH, 8),
		SET32(1, (int)NATIVE), /* all others are killed for it */
		INSN(BPF_STX | BPF_MEM | BPF_W, STACK, 1, CALL_AND_ARCH + 4, 0),
		/* Ours? */
		FIND_COUNT,
		TO_REGISTERS(9),
		/* Which bit is this call's? */
		MOVE(1, 8),
		AND(1, 63),
		SET(2, 1),
		INSN(BPF_ALU64 | BPF_LSH | BPF_X, 2, 1, 0, 0),
		STORE(STACK, BIT, 2),
		SHIFT(BPF_RSH, 8, 6),
		AND(8, 7),
		SHIFT(BPF_LSH, 8, 3),
		INSN(BPF_ALU64 | BPF_ADD | BPF_X, 8, 6, 0, 0),
		/* What is allowed, and meant to be told: no count, always worth it. */
		SKIP_IF(7, SECCOMP_RET_LOG, 20),
		TO_STACK(1, ANSWER),
		SET(2, 8),
		MOVE(3, 9),
		ADD(3, ANSWER_AT),
		CALL(FUNC_PROBE_READ_KERNEL),
		LOAD(BPF_DW, 1, STACK, ANSWER),
		INSN(BPF_JMP32 | BPF_JEQ | BPF_K, 1, 0, OUT, -ENOSYS),
		SET(1, 1),
		INSN(BPF_STX | BPF_ATOMIC | BPF_DW, 6, 1, offsetof(struct count, number), BPF_ADD),
		SET(2, 1),
		INSN(BPF_STX | BPF_ATOMIC | BPF_DW, 6, 2, offsetof(struct count, refused),
		     BPF_ADD | BPF_FETCH),
		/* Twice as many as when it was told last, or the first of this call? */
		MOVE(1, 2),
		ADD(1, 1),
		INSN(BPF_ALU64 | BPF_AND | BPF_X, 1, 2, 0, 0),
		SKIP_IF_ZERO(1, 4),
		LOAD(BPF_DW, 1, 8, seen),
		LOAD(BPF_DW, 2, STACK, BIT),
		INSN(BPF_ALU64 | BPF_AND | BPF_X, 1, 2, 0, 0),
		INSN(BPF_JMP | BPF_JNE | BPF_K, 1, 0, OUT, 0),
		/* Told too often lately? */
		CALL(BPF_FUNC_ktime_get_ns),
		LOAD(BPF_DW, 1, 6, offsetof(struct count, refusals_ns)),
		MOVE(2, 0),
		ADD(2, AHEAD_NS),
		INSN(BPF_JMP | BPF_JGT | BPF_X, 1, 2, OUT, 0),
		INSN(BPF_JMP | BPF_JGE | BPF_X, 1, 0, 1, 0),
		MOVE(1, 0),
		ADD(1, PAUSE_NS),
		STORE(6, offsetof(struct count, refusals_ns), 1),
		RESERVE_EVENT,
		LOAD(BPF_DW, 1, 8, seen),
		LOAD(BPF_DW, 2, STACK, BIT),
		OR(1, 2),
		STORE(8, seen, 1),
		STORE(0, offsetof(struct denied_event, action), 7),
		MOVE(7, 0),
		SUBMIT_EVENT(own),
	};
	return load(BPF_PROG_TYPE_KPROBE, insn, sizeof(insn) / sizeof(insn[0]), counts_fd, ring_fd);
}

/*
 * Whether the kernel keeps no audit, and will not: then it has no socket for it either. To ask for
 * one would have it look for a module, which takes longer than a service's start.
 */
bool denied_sees_refusals(void)
{
	FILE *sockets = fopen("/proc/net/netlink", "re");
	int protocol;

	FOR_EACH_LINE (line, sockets)
		if (sscanf(line.text, "%*s %d", &protocol) == 1 && protocol == NETLINK_AUDIT)
			return false;
	return sockets != NULL;
}

/* perf_event_open(2), "dynamic PMU": the number of kprobes' type is in a file. */
static int open_kprobe(const char *function)
{
	char number[16];
	if (small_file_read(AT_FDCWD, "/sys/bus/event_source/devices/kprobe/type", number,
			    sizeof(number)) <= 0)
		return -1;
	struct perf_event_attr attributes = {
		.type = (uint32_t)strtoul(number, NULL, 10),
		.size = sizeof(attributes),
		.config1 = (uintptr_t)function,
	};
	return (int)syscall(SYS_perf_event_open, &attributes, -1, 0, -1, PERF_FLAG_FD_CLOEXEC);
}

/* The probe's descriptor; -1: errno says why not. */
static int attach_refusals(const struct denied *denied, const struct stat *own)
{
	if (!denied_sees_refusals()) {
		errno = EBUSY;
		return -1;
	}
	int program = load_refusals(denied->counts_fd, denied->ring_fd, own);
	if (program < 0)
		return -1;
	int probe = open_kprobe("audit_seccomp");
	if (probe >= 0 && (ioctl(probe, PERF_EVENT_IOC_SET_BPF, program) < 0 ||
			   ioctl(probe, PERF_EVENT_IOC_ENABLE, 0) < 0))
		fd_drop(&probe);
	return fd_close(program, probe); /* the probe holds it */
}

/* BPF descriptors are close-on-exec by themselves. */
static int attach(struct denied *denied)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE);
	size_t ring = RING_BYTES < page ? page : RING_BYTES;

	denied->counts_fd = bpf_map_create(BPF_MAP_TYPE_HASH, sizeof(uint64_t),
					   sizeof(struct count), SERVICES_MAX, 0);
	denied->ring_fd = bpf_map_create(BPF_MAP_TYPE_RINGBUF, 0, 0, (uint32_t)ring, 0);
	if (denied->counts_fd < 0 || denied->ring_fd < 0)
		return -1;
	void *consumer = mmap(NULL, page, PROT_READ | PROT_WRITE, MAP_SHARED, denied->ring_fd, 0);
	void *producer =
		mmap(NULL, page + 2 * ring, PROT_READ, MAP_SHARED, denied->ring_fd, (off_t)page);
	if (consumer == MAP_FAILED || producer == MAP_FAILED)
		return -1;
	denied->consumed = consumer;
	denied->produced = producer;
	struct stat own = {0};
	stat("/proc/self/ns/pid", &own); /* without it, processes have no number */
	int program = load_kills(denied->counts_fd, denied->ring_fd, &own);
	if (program < 0)
		return -1;
	denied->link_fd = bpf_call(BPF_RAW_TRACEPOINT_OPEN,
				   &(union bpf_attr){
					   .raw_tracepoint.name = (uintptr_t) "signal_generate",
					   .raw_tracepoint.prog_fd = (uint32_t)program,
				   });
	int error = errno;
	close(program); /* the link holds it */
	errno = error;
	if (denied->link_fd < 0)
		return -1;
	denied->refusals_fd = attach_refusals(denied, &own);
	return 0;
}

int denied_open(struct denied *denied)
{
	*denied = (struct denied){.ring_fd = -1, .counts_fd = -1, .link_fd = -1, .refusals_fd = -1};
	if (attach(denied) == 0)
		return 0;
	fd_drop(&denied->ring_fd);
	fd_drop(&denied->counts_fd);
	return -1;
}

static int on_count(const struct denied *denied, int command, uint64_t cgroup, struct count *count)
{
	return denied->ring_fd < 0 ? -1
				   : bpf_map_call(command, denied->counts_fd, &cgroup, count, 0);
}

void denied_watch(const struct denied *denied, uint64_t cgroup)
{
	struct count count = {0};

	on_count(denied, BPF_MAP_UPDATE_ELEM, cgroup, &count);
}

uint64_t denied_count(const struct denied *denied, uint64_t cgroup)
{
	struct count count = {0};

	return on_count(denied, BPF_MAP_LOOKUP_ELEM, cgroup, &count) == 0 ? count.number : 0;
}

uint64_t denied_forget(const struct denied *denied, uint64_t cgroup)
{
	uint64_t number = denied_count(denied, cgroup);

	on_count(denied, BPF_MAP_DELETE_ELEM, cgroup, NULL);
	return number;
}

/* Kernel's Documentation/bpf/ringbuf.rst: a page with the consumer's position, one with the
 * producer's, the data twice over; each record has a header of eight bytes. */
bool denied_next(struct denied *denied, struct denied_event *event)
{
	if (denied->ring_fd < 0)
		return false;
	size_t page = (size_t)sysconf(_SC_PAGESIZE);
	size_t ring = RING_BYTES < page ? page : RING_BYTES;
	uint64_t at = *denied->consumed;
	if (at >= __atomic_load_n(denied->produced, __ATOMIC_ACQUIRE))
		return false;
	const char *record = (const char *)(uintptr_t)denied->produced + page + at % ring;
	uint32_t header = __atomic_load_n((const uint32_t *)(const void *)record, __ATOMIC_ACQUIRE);
	if (header & (uint32_t)BPF_RINGBUF_BUSY_BIT)
		return false;
	memcpy(event, record + BPF_RINGBUF_HDR_SZ, sizeof(*event));
	at += BPF_RINGBUF_HDR_SZ + ((header & ~(uint32_t)BPF_RINGBUF_DISCARD_BIT) + 7) / 8 * 8;
	__atomic_store_n(denied->consumed, at, __ATOMIC_RELEASE);
	return true;
}

const char *denied_text(const struct denied_event *event, char *text, size_t bytes)
{
	uint64_t argument[6];
	char kind[40] = "", answer[40] = "";
	int error =
		event->action == SECCOMP_RET_ERRNO ? -(int)event->registers[ANSWER_REGISTER] : 0;
	const char *error_name = seccomp_errno_name(error);

	if (event->architecture != NATIVE || event->number & X32_BIT) {
		snprintf(text, bytes, "call %u of architecture %s%#x", event->number & ~X32_BIT,
			 event->architecture == NATIVE ? "x32, " : "", event->architecture);
		return text;
	}
	for (size_t i = 0; i < 6; i++)
		argument[i] = event->registers[argument_register[i]];
	char *name = seccomp_syscall_resolve_num_arch(SCMP_ARCH_NATIVE, (int)event->number);
	int selector = name ? seccomp_selector(name) : -1;
	if (selector >= 0) {
		uint32_t value = (uint32_t)argument[selector];
		const char *constant = seccomp_constant_name(name, value);
		if (constant)
			snprintf(kind, sizeof(kind), ".%s", constant);
		else
			snprintf(kind, sizeof(kind), ".%#x", value);
	}
	if (error)
		snprintf(answer, sizeof(answer), ":%s", error_name ? error_name : strerror(error));
	snprintf(text, bytes, "%s%s%s(%#llx, %#llx, %#llx, %#llx, %#llx, %#llx)",
		 name ? name : "an unknown call", kind, answer, (unsigned long long)argument[0],
		 (unsigned long long)argument[1], (unsigned long long)argument[2],
		 (unsigned long long)argument[3], (unsigned long long)argument[4],
		 (unsigned long long)argument[5]);
	free(name);
	return text;
}
