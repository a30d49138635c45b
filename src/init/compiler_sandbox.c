#include "src/init/compiler_sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <seccomp.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/compile/load.h"
#include "src/kernel/kernel_file.h"
#include "src/process/landlock.h"
#include "src/process/seccomp.h"

static void close_descriptors(void)
{
	close(STDIN_FILENO);
	if (syscall(SYS_close_range, (unsigned)STDERR_FILENO, ~0u, 0) == 0)
		return;
	for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd >= STDERR_FILENO; fd--)
		close((int)fd);
}

static bool lower_limit(int resource, rlim_t most)
{
	struct rlimit limit;

	if (getrlimit(resource, &limit) < 0)
		return false;
	limit.rlim_cur = limit.rlim_max = limit.rlim_cur < most ? limit.rlim_cur : most;
	return setrlimit(resource, &limit) == 0;
}

static bool set_limits(void)
{
	/* When the machine runs out of memory, a refused reload is a cheap loss. PHP (500) goes first: it takes a reload to stop a site. */
	kernel_file_write("/proc/self/oom_score_adj", "400");
/* The sanitizer reserves terabytes of address space. */
#ifndef __SANITIZE_ADDRESS__
	if (!lower_limit(RLIMIT_AS, COMPILER_MEMORY_BYTES))
		return false;
#endif
	return lower_limit(RLIMIT_CPU, COMPILER_SECONDS) && lower_limit(RLIMIT_CORE, 0);
}

/* ---- Landlock */

static void allow(struct landlock_rule *rule, size_t *count, const char *path)
{
	struct stat status;

	if (path && stat(path, &status) == 0 &&
	    (S_ISREG(status.st_mode) || S_ISDIR(status.st_mode)))
		rule[(*count)++] = (struct landlock_rule){path, LANDLOCK_READ};
}

/* A rule on a directory does not cover the targets of its links, so each entry gets its own. */
static bool restrict_files(const struct config_source *source)
{
	static const char *const patterns[] = {
		".",	    "cluster.conf", "node.conf",  "profiles",
		"services", "profiles/*",   "services/*", "services/*/*",
	};
	const char *accounts = source->accounts ? source->accounts : ACCOUNTS_DEFAULT;
	const bool inside = chdir(source->directory) == 0;
	struct arena arena = {0};
	glob_t found = {0};
	size_t count = 0;

	for (size_t i = 0; inside && i < sizeof(patterns) / sizeof(patterns[0]); i++)
		if (glob(patterns[i], GLOB_NOSORT | (i ? GLOB_APPEND : 0), NULL, &found) ==
		    GLOB_NOSPACE)
			return false;
	struct landlock_rule *rule = arena_alloc(&arena, (found.gl_pathc + 3) * sizeof(*rule));
	if (!rule)
		return false;
	for (size_t i = 0; i < found.gl_pathc; i++)
		allow(rule, &count, found.gl_pathv[i]);
	allow(rule, &count, inside ? source->cluster_file : NULL);
	allow(rule, &count, arena_printf(&arena, "%s/passwd", accounts));
	allow(rule, &count, arena_printf(&arena, "%s/group", accounts));
	/* EPERM comes from the seccomp filter of a container. */
	return landlock_restrict(rule, count) == 0 || errno == ENOSYS || errno == EOPNOTSUPP ||
	       errno == EPERM;
}

/* ---- capabilities */

/* Containers often have CAP_DAC_OVERRIDE only. The filter takes its power to write. */
static bool drop_capabilities(void)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct had[_LINUX_CAPABILITY_U32S_3];
	struct __user_cap_data_struct kept[_LINUX_CAPABILITY_U32S_3] = {{0}};

	if (syscall(SYS_capget, &header, had) < 0)
		return false;
	const uint32_t reading = had[0].effective & CAP_TO_MASK(CAP_DAC_READ_SEARCH);
	kept[0].effective = reading ? reading : had[0].effective & CAP_TO_MASK(CAP_DAC_OVERRIDE);
	kept[0].permitted = kept[0].effective;
	return syscall(SYS_capset, &header, kept) == 0;
}

/* ---- system calls */

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "LOAD takes an argument's lower half");

#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, member))
#define RETURN(what) BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_##what)
#define IF(test, k, length) BPF_JUMP(BPF_JMP | (test) | BPF_K, k, 0, length)
#define ALLOW(call)	    IF(BPF_JEQ, SYS_##call, 1), RETURN(ALLOW)
#define ALLOW_WITHOUT(call, argument, bits)                                      \
	IF(BPF_JEQ, SYS_##call, 4), LOAD(args[argument]), IF(BPF_JSET, bits, 1), \
		RETURN(KILL_PROCESS), RETURN(ALLOW)
#define WRITING (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC)

/* Not by seccomp_compile(): its words cannot test flags, and it takes milliseconds. */
static bool filter_calls(void)
{
	const struct sock_filter filter[] = {
		LOAD(arch),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, seccomp_arch_native(), 1, 0),
		RETURN(KILL_PROCESS),
		LOAD(nr),
#ifdef SYS_open
		ALLOW_WITHOUT(open, 1, WRITING),
		ALLOW(stat),
		ALLOW(lstat),
#endif
		ALLOW_WITHOUT(openat, 2, WRITING),
		ALLOW(read),
		ALLOW(getdents64),
		ALLOW(fstat),
		ALLOW(newfstatat),
		ALLOW(close),
		ALLOW_WITHOUT(fcntl, 1, ~(unsigned)F_SETFD), /* musl, after O_CLOEXEC */
		ALLOW(write),				     /* only the result is open for that */
		ALLOW(exit_group),
		ALLOW(brk),
		ALLOW_WITHOUT(mmap, 2, PROT_EXEC),
		ALLOW_WITHOUT(mprotect, 2, PROT_EXEC),
		ALLOW(mremap),
		ALLOW(munmap),
		ALLOW(madvise),
		/* Some defaults follow from the machine's memory and processors. */
		ALLOW(sysinfo),
		ALLOW(sched_getaffinity),
#ifdef __SANITIZE_ADDRESS__
		ALLOW(sigaltstack),
		ALLOW(clock_gettime),
#endif
		RETURN(KILL_PROCESS),
	};

	return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
	       seccomp_put_on(filter, sizeof(filter) / sizeof(filter[0]), false) == 0;
}

const char *compiler_sandbox_enter(const struct config_source *source)
{
	/* Without process 1's crash handler, its status tells the signal. */
	for (int number = 1; number <= SIGSYS; number++)
		signal(number, SIG_DFL);
	prctl(PR_SET_NAME, "compiler", 0, 0, 0);
	close_descriptors();
	if (!set_limits())
		return "limits";
	/* Before the capabilities go: then a service with uid 0 could trace it and forge services. */
	if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) < 0)
		return "forbid tracing";
	if (!restrict_files(source))
		return "Landlock";
	if (!drop_capabilities())
		return "capabilities";
	return filter_calls() ? NULL : "seccomp";
}
