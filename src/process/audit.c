#include "src/process/audit.h"

#include <linux/capability.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <seccomp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "src/process/restrict.h"
#include "src/process/seccomp.h"
#include "src/syntax/values.h"

#define FAMILIES    46 /* of socket(2) */
#define SETUID_MODE 04755
#define LINUX32	    8 /* of personality(2) */
#define CAP(name)   (UINT64_C(1) << CAP_##name)
#define FULLY	    10 /* how far a question is open, in tenths */
#define NO_QUESTION 99 /* it does not arise */

struct subject {
	const struct service_def *def;
	struct seccomp_program program;
	struct sock_filter restrictions[RESTRICT_MAX];
	size_t restrict_length;
	bool empty, root_user;
	uint64_t capabilities;
};

struct question {
	const char *key, *text;
	uint16_t weight;
	unsigned (*open)(const struct subject *subject, const struct question *question);
	uint64_t bits;
	const char *names; /* system calls, or paths, with a blank between two */
};

uint32_t audit_run(const struct sock_filter *filter, size_t length, uint32_t number,
		   const uint64_t arguments[6])
{
	struct seccomp_data data = {.nr = (int)number, .arch = seccomp_arch_native()};
	uint32_t a = 0;

	memcpy(data.args, arguments, sizeof(data.args));
	for (size_t i = 0; i < length; i++) {
		uint32_t k = filter[i].k;
		bool yes = false;
		switch (filter[i].code) {
		case BPF_LD | BPF_W | BPF_ABS:
			if (k > sizeof(data) - sizeof(a))
				return SECCOMP_RET_KILL_PROCESS;
			memcpy(&a, (const char *)&data + k, sizeof(a));
			continue;
		case BPF_ALU | BPF_AND | BPF_K:
			a &= k;
			continue;
		case BPF_RET | BPF_K:
			return k;
		case BPF_JMP | BPF_JA:
			i += k;
			continue;
		case BPF_JMP | BPF_JEQ | BPF_K:
			yes = a == k;
			break;
		case BPF_JMP | BPF_JGE | BPF_K:
			yes = a >= k;
			break;
		case BPF_JMP | BPF_JGT | BPF_K:
			yes = a > k;
			break;
		case BPF_JMP | BPF_JSET | BPF_K:
			yes = a & k;
			break;
		default:
			return SECCOMP_RET_KILL_PROCESS;
		}
		i += yes ? filter[i].jt : filter[i].jf;
	}
	return SECCOMP_RET_KILL_PROCESS;
}

/* ---- what the questions are made of ---- */

static bool is_on(const struct subject *subject, enum cage_bit bit)
{
	return subject->def->cage.on >> bit & 1;
}

static bool lets(const struct sock_filter *filter, size_t length, int number,
		 const uint64_t arguments[6])
{
	uint32_t answer =
		length ? audit_run(filter, length, (uint32_t)number, arguments) : SECCOMP_RET_ALLOW;

	return answer == SECCOMP_RET_ALLOW || answer == SECCOMP_RET_LOG;
}

static bool passes(const struct subject *s, const char *call, size_t argument, uint64_t value)
{
	uint64_t arguments[6] = {0};
	int number = seccomp_syscall_resolve_name(call);

	if (number < 0)
		return false; /* not a call of this architecture */
	arguments[argument] = value;
	return lets(s->program.filter, s->program.length, number, arguments) &&
	       lets(s->restrictions, s->restrict_length, number, arguments);
}

/* Any of these words: takes the next one out of the list; false at its end. */
static bool next_word(const char **list, char word[32])
{
	size_t length = strcspn(*list, " ");

	snprintf(word, 32, "%.*s", (int)length, *list);
	*list += length;
	*list += **list == ' ';
	return length > 0;
}

static bool passes_any(const struct subject *subject, const char *calls, size_t argument,
		       uint64_t value)
{
	char word[32];

	while (next_word(&calls, word))
		if (passes(subject, word, argument, value))
			return true;
	return false;
}

/* Either lies below the other. */
static bool overlaps(const char *a, const char *b)
{
	while (*a && *a == *b)
		a++, b++;
	return (!*a && (!*b || *b == '/')) || (!*b && *a == '/') || (a[-1] == '/' && (!*a || !*b));
}

static bool names(const struct words *words, const char *path)
{
	for (size_t i = 0; i < words->count; i++)
		if (overlaps(words->word[i], path))
			return true;
	return false;
}

static bool reads(const struct subject *subject, const char *path)
{
	const struct words *allowed = subject->def->cage.paths;

	if (subject->empty || paths_cover(&subject->def->hidden, path))
		return false;
	return !is_on(subject, CAGE_PATHS) || names(&allowed[CAGE_READ], path) ||
	       names(&allowed[CAGE_WRITE], path);
}

static bool writes(const struct subject *subject, const char *path)
{
	const struct cage *cage = &subject->def->cage;

	if (!reads(subject, path) || paths_cover(&cage->read_only, path))
		return false;
	return (!is_on(subject, CAGE_PATHS) || names(&cage->paths[CAGE_WRITE], path)) &&
	       (!is_on(subject, CAGE_READ_ONLY_ROOT) || names(&cage->writable, path));
}

/* ---- the questions: FULLY, or less ---- */

static unsigned if_root(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->root_user ? FULLY : 0;
}

static unsigned if_groups(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->root_user ? NO_QUESTION : s->def->group_count > 0 ? FULLY : 0;
}

/* None of the cage's `bits` is on, and its root is not an empty one, where that tells. */
static unsigned unless_on(const struct subject *s, const struct question *q)
{
	return s->def->cage.on & q->bits ? 0 : FULLY;
}

/* Where Landlock leaves it no file below /dev, it has no device. */
static unsigned if_devices(const struct subject *s, const struct question *q)
{
	if (is_on(s, CAGE_DEVICES) && s->def->cage.devices.count == 0)
		return 0;
	return reads(s, "/dev") ? unless_on(s, q) : 0;
}

/* DeviceAllow: one with a list is half as bad as one without. */
static unsigned if_any_device(const struct subject *s, const struct question *q)
{
	if (!if_devices(s, q))
		return 0;
	return is_on(s, CAGE_DEVICES) ? 5 : FULLY;
}

static unsigned if_has(const struct subject *s, const struct question *q)
{
	return s->capabilities & q->bits ? FULLY : 0;
}

static unsigned if_calls(const struct subject *s, const struct question *q)
{
	return passes_any(s, q->names, 0, 0) ? FULLY : 0;
}

static unsigned if_has_and_calls(const struct subject *s, const struct question *q)
{
	return if_has(s, q) ? if_calls(s, q) : 0;
}

/* What it mounts in a mount namespace of its own (surroundings.c), nobody else sees. */
static unsigned if_mounts(const struct subject *s, const struct question *q)
{
	if (s->def->private_tmp || s->def->hidden.count > 0 || s->def->cage.read_only.count > 0 ||
	    !unless_on(s, q))
		return 0;
	return s->capabilities & CAP(SYS_ADMIN) ? if_calls(s, q) : 0;
}

/* As systemd has it: an allowlist that holds any of the set is nine tenths as bad as none. */
static unsigned if_in_filter(const struct subject *s, const struct question *q)
{
	return !s->program.length ? FULLY : if_calls(s, q) ? 9 : 0;
}

static unsigned if_writes(const struct subject *s, const struct question *q)
{
	return writes(s, q->names) ? FULLY : 0;
}

static unsigned if_homes(const struct subject *s, const struct question *q)
{
	(void)q;
	if (!reads(s, "/root") && !reads(s, "/home"))
		return 0;
	return writes(s, "/root") || writes(s, "/home") ? FULLY : 5;
}

static unsigned if_system(const struct subject *s, const struct question *q)
{
	(void)q;
	return writes(s, "/usr") ? FULLY : writes(s, "/etc") ? 5 : writes(s, "/var") ? 3 : 0;
}

static unsigned if_network(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->def->private_network ? 0 : FULLY;
}

static unsigned if_tmp(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->def->private_tmp || !reads(s, "/tmp") ? 0 : FULLY;
}

static unsigned if_no_root(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->def->root ? 0 : FULLY;
}

static unsigned if_personality(const struct subject *s, const struct question *q)
{
	(void)q;
	return passes(s, "personality", 0, LINUX32) ? FULLY : 0;
}

static unsigned if_write_execute(const struct subject *s, const struct question *q)
{
	(void)q;
	return passes(s, "mmap", 2, PROT_WRITE | PROT_EXEC) || passes(s, "mprotect", 2, PROT_EXEC)
		       ? FULLY
		       : 0;
}

static unsigned if_privileges(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->def->no_new_privileges || s->program.length ? 0 : FULLY;
}

static unsigned by_umask(const struct subject *s, const struct question *q)
{
	mode_t mask = s->def->umask;

	(void)q;
	return !(mask & 02) ? FULLY : !(mask & 04) ? 5 : !(mask & 020) ? 2 : !(mask & 040) ? 1 : 0;
}

static unsigned if_keys(const struct subject *s, const struct question *q)
{
	return is_on(s, CAGE_KEYRING) ? 0 : if_calls(s, q);
}

static unsigned if_processes(const struct subject *s, const struct question *q)
{
	const char *how = s->def->cage.protect_proc;

	if (!reads(s, "/proc/1"))
		return 0;
	return !how ? unless_on(s, q) : strcmp(how, "noaccess") == 0 ? 3 : 0;
}

static unsigned if_proc(const struct subject *s, const struct question *q)
{
	return reads(s, "/proc") ? unless_on(s, q) : 0;
}

static unsigned if_ipc(const struct subject *s, const struct question *q)
{
	return s->root_user ? NO_QUESTION : unless_on(s, q) ? if_calls(s, q) : 0;
}

static unsigned if_setuid_files(const struct subject *s, const struct question *q)
{
	const struct words *may = &s->def->cage.paths[CAGE_WRITE];

	if (s->empty || is_on(s, CAGE_SUID) || (is_on(s, CAGE_PATHS) && may->count == 0))
		return 0;
	return passes_any(s, q->names, 1, SETUID_MODE) || passes(s, "open", 2, SETUID_MODE) ||
			       passes(s, "openat", 3, SETUID_MODE)
		       ? FULLY
		       : 0;
}

static unsigned if_namespace(const struct subject *s, const struct question *q)
{
	return passes(s, "clone3", 0, 0) || passes_any(s, "clone unshare", 0, q->bits) ||
			       passes(s, "setns", 1, q->bits)
		       ? FULLY
		       : 0;
}

static unsigned if_family(const struct subject *s, const struct question *q)
{
	for (unsigned family = 0; family < FAMILIES; family++)
		if ((q->bits >> family & 1) && passes(s, "socket", 0, family))
			return FULLY;
	return 0;
}

/* Some of them being denied is half of it. */
static unsigned if_connects(const struct subject *s, const struct question *q)
{
	const struct words *ports = &s->def->cage.connect_ports;
	const bool lists_all = ports->count > 0 && strcmp(ports->word[0], "1-65535") == 0;

	if (s->def->private_network || (is_on(s, CAGE_TCP_CONNECT) && !lists_all) ||
	    !if_family(s, q))
		return 0;
	return is_on(s, CAGE_DENY_PORTS) ? 5 : FULLY;
}

static unsigned if_serves(const struct subject *s, const struct question *q)
{
	if (s->def->private_network || is_on(s, CAGE_TCP_BIND) || !passes(s, "bind", 0, 0))
		return 0;
	return if_family(s, q);
}

static unsigned if_architectures(const struct subject *s, const struct question *q)
{
	(void)q;
	return s->program.length || s->restrict_length ? 0 : FULLY;
}

#define ON(bit)	     (UINT64_C(1) << (bit))
#define FAMILY(name) (UINT64_C(1) << AF_##name)
#define NAMED	     (FAMILY(UNIX) | FAMILY(INET) | FAMILY(INET6) | FAMILY(NETLINK) | FAMILY(PACKET))
#define CAPABILITY   "capabilities"
#define CALLS	     "seccomp"
#define NAMESPACE    "namespaces"
#define FAMILIES_KEY "address-families"
#define CLOCK_CALLS  "adjtimex clock_adjtime clock_settime settimeofday"
#define MODULE_CALLS "delete_module finit_module init_module"
#define REBOOT_CALLS "kexec_file_load kexec_load reboot"
#define SWAP_CALLS   "swapoff swapon"
#define RAW_IO_CALLS "ioperm iopl"
#define MOUNTED \
	(ON(CAGE_DEV) | ON(CAGE_READ_ONLY_ROOT) | ON(CAGE_PROTECT_PROC) | ON(CAGE_PROC_SUBSET))

/* Weights, and what a set of calls holds: systemd 252, src/analyze/analyze-security.c,
 * src/shared/seccomp-util.c. */
static const struct question questions[] = {
	{"user", "is root", 2000, if_root, 0, NULL},
	{"groups", "has supplementary groups", 200, if_groups, 0, NULL},
	{"private-dev", "reaches devices", 1000, if_devices, ON(CAGE_DEV), NULL},
	{CALLS, "changes the machine's mounts", 1000, if_mounts, MOUNTED,
	 "mount move_mount umount2 pivot_root"},
	{"devices", "opens any device", 1000, if_any_device, ON(CAGE_DEV), NULL},
	{"private-network", "uses the machine's network", 2500, if_network, 0, NULL},
	{"private-tmp", "shares /tmp", 1000, if_tmp, 0, NULL},
	{"private-users", "sees the machine's users", 1000, unless_on, ON(CAGE_USERS), NULL},
	{"read-only-root", "writes to control groups", 1000, if_writes, 0, "/sys/fs/cgroup"},
	{CALLS, "loads kernel modules", 1000, if_has_and_calls, CAP(SYS_MODULE), MODULE_CALLS},
	{"read-only-root", "writes kernel settings", 1000, if_writes, 0, "/proc/sys"},
	{CALLS, "reads the kernel's log", 1000, if_calls, 0, "syslog"},
	{CALLS, "sets the clock", 1000, if_has_and_calls, CAP(SYS_TIME), CLOCK_CALLS},
	{"hidden", "reads homes", 1000, if_homes, 0, NULL},
	{"private-uts", "renames the host", 50, if_has_and_calls, CAP(SYS_ADMIN),
	 "sethostname setdomainname"},
	{"read-only-root", "writes system files", 1000, if_system, 0, NULL},
	{"root", "has the machine's root directory", 200, if_no_root, 0, NULL},
	{"lock-personality", "changes its personality", 100, if_personality, 0, NULL},
	{"deny-write-execute", "makes code at run time", 100, if_write_execute, 0, NULL},
	{"no-new-privileges", "gains privileges by exec", 1000, if_privileges, 0, NULL},
	{CAPABILITY, "sys_admin", 1500, if_has, CAP(SYS_ADMIN), NULL},
	{CAPABILITY, "setuid, setgid, setpcap", 1500, if_has,
	 CAP(SETUID) | CAP(SETGID) | CAP(SETPCAP), NULL},
	{CAPABILITY, "sys_ptrace", 1500, if_has, CAP(SYS_PTRACE), NULL},
	{CAPABILITY, "sys_time", 1000, if_has, CAP(SYS_TIME), NULL},
	{CAPABILITY, "net_admin", 1000, if_has, CAP(NET_ADMIN), NULL},
	{CAPABILITY, "sys_rawio", 1000, if_has, CAP(SYS_RAWIO), NULL},
	{CAPABILITY, "sys_module", 1000, if_has, CAP(SYS_MODULE), NULL},
	{CAPABILITY, "audit_…", 500, if_has,
	 CAP(AUDIT_CONTROL) | CAP(AUDIT_READ) | CAP(AUDIT_WRITE), NULL},
	{CAPABILITY, "syslog", 500, if_has, CAP(SYSLOG), NULL},
	{CAPABILITY, "sys_nice, sys_resource", 500, if_has, CAP(SYS_NICE) | CAP(SYS_RESOURCE),
	 NULL},
	{CAPABILITY, "mknod", 500, if_has, CAP(MKNOD), NULL},
	{CAPABILITY, "chown, fsetid, setfcap", 1000, if_has,
	 CAP(CHOWN) | CAP(FSETID) | CAP(SETFCAP), NULL},
	{CAPABILITY, "dac_…, fowner, ipc_owner", 1000, if_has,
	 CAP(DAC_OVERRIDE) | CAP(DAC_READ_SEARCH) | CAP(FOWNER) | CAP(IPC_OWNER), NULL},
	{CAPABILITY, "kill", 500, if_has, CAP(KILL), NULL},
	{CAPABILITY, "net_bind_service, net_broadcast, net_raw", 500, if_has,
	 CAP(NET_BIND_SERVICE) | CAP(NET_BROADCAST) | CAP(NET_RAW), NULL},
	{CAPABILITY, "sys_boot", 100, if_has, CAP(SYS_BOOT), NULL},
	{CAPABILITY, "mac_…", 100, if_has, CAP(MAC_ADMIN) | CAP(MAC_OVERRIDE), NULL},
	{CAPABILITY, "linux_immutable", 75, if_has, CAP(LINUX_IMMUTABLE), NULL},
	{CAPABILITY, "ipc_lock", 50, if_has, CAP(IPC_LOCK), NULL},
	{CAPABILITY, "sys_chroot", 50, if_has, CAP(SYS_CHROOT), NULL},
	{CAPABILITY, "block_suspend", 25, if_has, CAP(BLOCK_SUSPEND), NULL},
	{CAPABILITY, "wake_alarm", 25, if_has, CAP(WAKE_ALARM), NULL},
	{CAPABILITY, "lease", 25, if_has, CAP(LEASE), NULL},
	{CAPABILITY, "sys_tty_config", 25, if_has, CAP(SYS_TTY_CONFIG), NULL},
	{CAPABILITY, "sys_pacct", 25, if_has, CAP(SYS_PACCT), NULL},
	{CAPABILITY, "bpf", 25, if_has, UINT64_C(1) << 39 /* CAP_BPF */, NULL},
	{CAPABILITY, "keeps any through exec", 500, if_has, UINT64_MAX, NULL},
	{"umask", "makes files that others may use", 100, by_umask, 0, NULL},
	{"private-keyring", "shares keys", 1000, if_keys, 0, "add_key keyctl request_key"},
	{"protect-proc", "sees all processes", 1000, if_processes, ON(CAGE_PID), NULL},
	{"proc-subset", "sees the rest of /proc", 10, if_proc, ON(CAGE_PROC_SUBSET), NULL},
	{CALLS, "has children that speak for it", 1000, if_calls, 0, "clone clone3 fork vfork"},
	{"private-ipc", "leaves System V objects behind", 100, if_ipc, ON(CAGE_IPC),
	 "msgget semget shmget"},
	{CALLS, "runs in real time", 500, if_calls, 0, "sched_setattr sched_setscheduler"},
	{"restrict-suid-sgid", "makes set-user-id files", 1000, if_setuid_files, 0,
	 "chmod fchmod mkdir mknod creat"},
	{NAMESPACE, "user", 1500, if_namespace, CLONE_NEWUSER, NULL},
	{NAMESPACE, "mount", 500, if_namespace, CLONE_NEWNS, NULL},
	{NAMESPACE, "ipc", 500, if_namespace, CLONE_NEWIPC, NULL},
	{NAMESPACE, "pid", 500, if_namespace, CLONE_NEWPID, NULL},
	{NAMESPACE, "cgroup", 500, if_namespace, CLONE_NEWCGROUP, NULL},
	{NAMESPACE, "net", 500, if_namespace, CLONE_NEWNET, NULL},
	{NAMESPACE, "uts", 100, if_namespace, CLONE_NEWUTS, NULL},
	{FAMILIES_KEY, "AF_INET, AF_INET6", 1500, if_family, FAMILY(INET) | FAMILY(INET6), NULL},
	/* In the place of IPAddressDeny, with its weight. */
	{"tcp-connect", "connects to any port", 700, if_connects, FAMILY(INET) | FAMILY(INET6),
	 NULL},
	{"tcp-bind", "serves at any port", 300, if_serves, FAMILY(INET) | FAMILY(INET6), NULL},
	{FAMILIES_KEY, "AF_UNIX", 25, if_family, FAMILY(UNIX), NULL},
	{FAMILIES_KEY, "AF_NETLINK", 200, if_family, FAMILY(NETLINK), NULL},
	{FAMILIES_KEY, "AF_PACKET", 1000, if_family, FAMILY(PACKET), NULL},
	{FAMILIES_KEY, "others", 1250, if_family, ~(uint64_t)NAMED, NULL},
	{CALLS, "calls as another architecture", 1000, if_architectures, 0, NULL},
	{CALLS, "swap", 1000, if_in_filter, 0, SWAP_CALLS},
	{CALLS, "obsolete", 250, if_in_filter, 0, "sysfs ustat uselib vserver create_module"},
	{CALLS, "clock", 1000, if_in_filter, 0, CLOCK_CALLS},
	{CALLS, "cpu-emulation", 250, if_in_filter, 0, "modify_ldt"},
	{CALLS, "debug", 1000, if_in_filter, 0,
	 "lookup_dcookie perf_event_open pidfd_getfd ptrace"},
	{CALLS, "mount", 1000, if_in_filter, 0,
	 "chroot fsconfig fsmount fsopen fspick mount mount_setattr move_mount open_tree "
	 "pivot_root "
	 "umount2"},
	{CALLS, "module", 1000, if_in_filter, 0, MODULE_CALLS},
	{CALLS, "raw-io", 1000, if_in_filter, 0, RAW_IO_CALLS},
	{CALLS, "reboot", 1000, if_in_filter, 0, REBOOT_CALLS},
	{CALLS, "privileged", 700, if_in_filter, 0,
	 "chown fchown fchownat lchown " CLOCK_CALLS " " MODULE_CALLS " " RAW_IO_CALLS
	 " " REBOOT_CALLS " " SWAP_CALLS " acct bpf capset chroot fanotify_init open_by_handle_at "
	 "pivot_root quotactl setdomainname setfsuid setgroups sethostname setresuid setreuid "
	 "setuid "
	 "vhangup"},
	{CALLS, "resources", 700, if_in_filter, 0,
	 "ioprio_set mbind migrate_pages move_pages sched_setaffinity sched_setattr "
	 "sched_setparam sched_setscheduler set_mempolicy setpriority setrlimit"},
};

static int heavier(const void *a, const void *b)
{
	const struct audit_finding *one = a, *other = b;

	return one->points < other->points ? 1 : one->points > other->points ? -1 : 0;
}

static const char *band_of(unsigned exposure)
{
	static const struct {
		unsigned least;
		const char *name;
	} bands[] = {{100, "dangerous"}, {90, "unsafe"}, {75, "exposed"}, {50, "medium"},
		     {10, "ok"},	 {1, "safe"},	 {0, "perfect"}};
	size_t i = 0;

	while (exposure < bands[i].least)
		i++;
	return bands[i].name;
}

/* Those of the question that get through. */
static void list_calls(const struct subject *subject, const struct question *question,
		       struct audit_finding *finding)
{
	const char *calls = strcmp(question->key, CALLS) == 0 ? question->names : NULL;
	char word[32];
	size_t used = 0;

	while (calls && next_word(&calls, word)) {
		if (!passes(subject, word, 0, 0))
			continue;
		if (used + strlen(word) + sizeof(" …") >= sizeof(finding->calls)) {
			snprintf(finding->calls + used, sizeof(finding->calls) - used, " …");
			return;
		}
		used += (size_t)snprintf(finding->calls + used, sizeof(finding->calls) - used,
					 "%s%s", used ? " " : "", word);
	}
}

static void assess(const struct subject *subject, struct audit *audit)
{
	uint64_t sum = 0, open = 0;

	for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
		const struct question *q = &questions[i];
		unsigned tenths = q->open(subject, q);
		if (tenths == NO_QUESTION)
			continue;
		sum += q->weight;
		open += (uint64_t)q->weight * tenths / FULLY;
		if (tenths == 0)
			continue;
		struct audit_finding *finding = &audit->open[audit->count++];
		*finding = (struct audit_finding){q->key, q->text, q->weight * tenths / FULLY, ""};
		list_calls(subject, q, finding);
	}
	audit->exposure = (unsigned)((open * 100 + sum - 1) / sum);
	audit->band = band_of(audit->exposure);
	for (size_t i = 0; i < audit->count; i++)
		audit->open[i].points = (unsigned)(audit->open[i].points * 1000 / sum);
	qsort(audit->open, audit->count, sizeof(audit->open[0]), heavier);
}

int audit_service(const struct service_def *service, struct audit *audit, char *error,
		  size_t error_bytes)
{
	struct subject subject = {
		.def = service,
		.empty = service->root && strcmp(service->root, "empty") == 0,
		.root_user = !service->has_user || service->uid == 0,
		.capabilities = service->all_capabilities ? UINT64_MAX : service->capabilities,
	};

	*audit = (struct audit){0};
	if (seccomp_compile(&service->seccomp, &subject.program, error, error_bytes) < 0)
		return -1;
	subject.restrict_length = restrict_program(&service->cage, subject.restrictions);
	assess(&subject, audit);
	seccomp_program_free(&subject.program);
	return 0;
}
