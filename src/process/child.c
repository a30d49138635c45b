#include "src/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include "src/kernel/kernel_file.h"
#include "src/process/devices.h"
#include "src/process/environment.h"
#include "src/process/listen.h"
#include "src/process/ports.h"
#include "src/process/template.h"
#include "src/process/text.h"
#include "src/syntax/lines.h"

#define ARGUMENTS_MAX	  (LINE_WORDS_MAX + 2) /* a worker gets two of ours first */
#define NUMBER_BYTES	  16
#define EXIT_NOT_EXECUTED 127

#define SIGNALS		   (_NSIG - 1)
#define IOPRIO_WHO_PROCESS 1 /* linux/ioprio.h */

#ifndef CLOSE_RANGE_CLOEXEC
#define CLOSE_RANGE_CLOEXEC (1U << 2)
#endif

/* Static, not on the stack and not malloc'ed: this process has them for itself. */
static char *argument[ARGUMENTS_MAX + 1];

static _Noreturn void fail(const struct child *child, enum spawn_stage stage, uint32_t index)
{
	struct spawn_error error = {.stage = stage, .error = errno, .index = index};
	ssize_t n = write(child->error_fd, &error, sizeof(error));
	_exit(n == (ssize_t)sizeof(error) ? EXIT_NOT_EXECUTED : EXIT_NOT_EXECUTED - 1);
}

static void join_cgroup(const struct child *child)
{
	if (child->join_cgroup &&
	    kernel_file_write_at(child->context->cgroup_fd, "cgroup.procs", "0") < 0)
		fail(child, STAGE_CGROUP, 0);
}

/*
 * Dispositions before the mask: a signal must not meet a handler or an ignore of ours. By the raw
 * call, for all 64 of them: the C libraries keep two or three for themselves, which whoever started
 * us may have left ignored. All zero is SIG_DFL in every architecture's layout.
 */
static void reset_signals(const struct child *child)
{
	static const unsigned long default_action[8];
	for (int signal_number = 1; signal_number <= SIGNALS; signal_number++)
		syscall(SYS_rt_sigaction, signal_number, default_action, NULL, SIGNALS / 8);
	sigset_t none;
	sigemptyset(&none);
	if (sigprocmask(SIG_SETMASK, &none, NULL) < 0)
		fail(child, STAGE_SIGNALS, 0);
}

/* From `first` to before `end`; 0: all. Where the kernel has no close_range(2) (5.9), one by one.
 */
static void close_between(int first, int end)
{
	if (end && first >= end)
		return;
	if (syscall(SYS_close_range, (unsigned)first, (unsigned)end - 1, 0) == 0)
		return;
	struct rlimit limit;
	if (!end)
		end = getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max < (rlim_t)1 << 20
			      ? (int)limit.rlim_max
			      : 65536;
	for (int fd = first; fd < end; fd++)
		close(fd);
}

/* Out of the way of the numbers that the program is going to see. */
static int move_up(const struct child *child, int fd, int base)
{
	int moved = fcntl(fd, F_DUPFD_CLOEXEC, base);
	if (moved < 0)
		fail(child, STAGE_DESCRIPTORS, 0);
	return moved;
}

static void put(const struct child *child, int from, int to)
{
	if (dup2(from, to) < 0) /* the copy is not close-on-exec */
		fail(child, STAGE_DESCRIPTORS, 0);
}

/* Lays out 0, 1, 2, 3… as spawn.h promises. Returns our own executable's new number;
 * child->error_fd moves as well. */
static int arrange_descriptors(struct child *child)
{
	const struct spawn_context *context = child->context;
	int count = (int)context->listen_count;
	int first = context->channel_fd >= 0 ? 4 : 3;
	bool gate = context->gate_fd > 0;
	int after =
		first + count + gate; /* the numbers from here on mean nothing, but for ready_fd */
	bool ready = context->ready_fd > 0;
	int base = ready ? child->service->ready_fd + 1 : after;
	int listening[LISTEN_SOCKETS_MAX];
	if (context->listen_count > LISTEN_SOCKETS_MAX ||
	    (ready && child->service->ready_fd < after)) {
		errno = E2BIG;
		fail(child, STAGE_DESCRIPTORS, 0);
	}

	child->error_fd = move_up(child, child->error_fd, base);
	int self = context->self_fd >= 0 ? move_up(child, context->self_fd, base) : -1;
	int learn = context->learn_fd > 0 ? move_up(child, context->learn_fd, base) : -1;
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	if (null < 0)
		fail(child, STAGE_DESCRIPTORS, 0);
	null = move_up(child, null, base);
	int out = context->stdout_fd >= 0 ? move_up(child, context->stdout_fd, base) : null;
	int channel = context->channel_fd >= 0 ? move_up(child, context->channel_fd, base) : -1;
	int begins = gate ? move_up(child, context->gate_fd, base) : -1;
	int said = ready ? move_up(child, context->ready_fd, base) : -1;
	for (int i = 0; i < count; i++)
		listening[i] = move_up(child, context->listen_fds[i], base);

	put(child, count > 0 ? listening[0] : null, STDIN_FILENO);
	put(child, out, STDOUT_FILENO);
	put(child, out, STDERR_FILENO);
	if (channel >= 0)
		put(child, channel, 3);
	for (int i = 0; i < count; i++)
		put(child, listening[i], first + i);
	if (gate)
		put(child, begins, after - 1);
	if (ready) {
		put(child, said, base - 1);
		close_between(after, base - 1);
	}
	/* What only we need until exec follows at once, and the rest is closed here and now: the
	 * numbers below a small `limit-nofile` must be free for what the next steps open. */
	int kept[] = {child->error_fd, self, learn}, after_kept = base;
	for (size_t i = 0; i < 3; i++)
		kept[i] = kept[i] >= 0 ? move_up(child, kept[i], base + 3) : -1;
	for (size_t i = 0; i < 3; i++) {
		if (kept[i] < 0)
			continue;
		if (dup3(kept[i], after_kept, O_CLOEXEC) < 0)
			fail(child, STAGE_DESCRIPTORS, 0);
		kept[i] = after_kept++;
	}
	child->error_fd = kept[0];
	child->learn_fd = kept[2];
	close_between(after_kept, 0);
	return kept[1];
}

/* Whoever has changed its user may open its output anew, by /dev/stdout and /dev/stderr: a pipe is
 * its maker's, and reached by nobody who does not have it already. */
static void share_output(const struct child *child)
{
	struct stat st;
	if (child->service->has_user && fstat(STDOUT_FILENO, &st) == 0 && S_ISFIFO(st.st_mode))
		fchmod(STDOUT_FILENO, (st.st_mode & 07777) | 0222);
}

static char **make_environment(const struct child *child)
{
	struct environment_failure failure;
	char **environment = environment_make(child->service, child->context,
					      child->command->builtin, environ, &failure);
	if (!environment)
		fail(child, failure.stage, failure.index);
	return environment;
}

#define NO_REPLACE 1 /* RENAME_NOREPLACE of renameat2(2) */

/* Whether it is there and the user's: 1, 0 (or only empty, perhaps), -1 with errno. */
static int has_runtime_directory(int parent, const char *name, uid_t uid)
{
	struct stat st;
	/* Never by a link that somebody made of the name. */
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? 0 : -1;
	int result = fstat(fd, &st) < 0 ? -1 : st.st_uid == uid;
	close(fd);
	return result;
}

/* One that a service of the same user has made meanwhile stays: its sandbox knows that very one. */
static int put_in_place(int parent, const char *beside, const char *name, uid_t uid)
{
	if (syscall(SYS_renameat2, parent, beside, parent, name, NO_REPLACE) == 0)
		return 0;
	return has_runtime_directory(parent, name, uid) == 1
		       ? -1
		       : renameat(parent, beside, parent, name);
}

/* Another user's is not given away. Made beside its place and renamed, which replaces an empty one
 * and no other. */
static int make_runtime_directory(int parent, const char *name, const struct service_def *service)
{
	const uid_t uid = service->has_user ? service->uid : geteuid();
	char beside[PATH_MAX];
	struct text path = {.start = beside, .size = sizeof(beside)};
	int there = has_runtime_directory(parent, name, uid);
	if (there != 0)
		return there < 0 ? -1 : 0;
	text_add(&path, name);
	text_add(&path, ".new.");
	text_add(&path, service->name); /* with private-pid all have the same number */
	text_add(&path, ".");
	text_add_number(&path, (unsigned long)getpid());
	if (path.full || mkdirat(parent, beside, 0755) < 0 || fchmodat(parent, beside, 0755, 0) < 0)
		return -1;
	if ((!service->has_user ||
	     fchownat(parent, beside, service->uid, service->gid, AT_SYMLINK_NOFOLLOW) == 0) &&
	    put_in_place(parent, beside, name, uid) == 0)
		return 0;
	int error = errno == ENOTEMPTY ? EEXIST : errno;
	unlinkat(parent, beside, AT_REMOVEDIR);
	/* Another one of its pool may have been faster. */
	if (has_runtime_directory(parent, name, uid) == 1)
		return 0;
	errno = error;
	return -1;
}

static void make_runtime_directories(const struct child *child)
{
	const struct service_def *service = child->service;
	const struct words *names = &service->runtime_directories;
	if (names->count == 0)
		return;
	int parent = open(child->context->runtime_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (parent < 0)
		fail(child, STAGE_RUNTIME_DIRECTORY, 0);
	for (size_t i = 0; i < names->count; i++) {
		if (make_runtime_directory(parent, names->word[i], service) < 0)
			fail(child, STAGE_RUNTIME_DIRECTORY, (uint32_t)i);
	}
	close(parent);
}

static void write_templates(const struct child *child)
{
	for (size_t i = 0; i < child->service->template_count; i++) {
		if (template_write(&child->service->template[i], child -> service -> name) < 0)
			fail(child, STAGE_TEMPLATE, (uint32_t)i);
	}
}

/* As much as can be had without a right to more. */
static int approach(const struct limit_def *limit)
{
	struct rlimit value;
	if (getrlimit(limit->resource, &value) < 0)
		return -1;
	if (limit->value.rlim_max < value.rlim_max)
		value.rlim_max = limit->value.rlim_max;
	value.rlim_cur =
		limit->value.rlim_cur < value.rlim_max ? limit->value.rlim_cur : value.rlim_max;
	return setrlimit(limit->resource, &value);
}

static bool is_optional(const struct child *child, enum optional_bit bit)
{
	return child->service->optional >> bit & 1;
}

static void set_limits(const struct child *child)
{
	/* Ours is high, and programs that select(2) or close every number there is are not made for
	 * that. */
	const struct rlimit *nofile = child->context->limit_nofile;
	if (nofile)
		setrlimit(RLIMIT_NOFILE, nofile);
	for (size_t i = 0; i < child->service->limit_count; i++) {
		const struct limit_def *limit = &child->service->limit[i];
		if (setrlimit(limit->resource, &limit->value) < 0 &&
		    (!limit->optional || approach(limit) < 0))
			fail(child, STAGE_LIMIT, (uint32_t)i);
	}
}

/*
 * All of these are inherited, and PID 1's own may be anything (its score is the lowest): they are
 * set also where the file says nothing, and then cannot fail in a way that matters. musl's own
 * sched_setscheduler(3) is a stub.
 */
static void set_priority(const struct child *child)
{
	const struct process_share *share = &child->service->share;
	const struct sched_param parameter = {.sched_priority = share->scheduling_priority};
	int nice = child->service->nice;
	umask(child->service->umask);
	if (setpriority(PRIO_PROCESS, 0, nice) < 0 && nice != 0 &&
	    !is_optional(child, OPTIONAL_NICE))
		fail(child, STAGE_NICE, 0);
	if (syscall(SYS_sched_setscheduler, 0, share->scheduling, &parameter) < 0 &&
	    share->scheduling != SCHED_OTHER && !share->scheduling_optional)
		fail(child, STAGE_SCHEDULING, 0);
	if (CPU_COUNT(&share->cpu_affinity) > 0 &&
	    sched_setaffinity(0, sizeof(share->cpu_affinity), &share->cpu_affinity) < 0)
		fail(child, STAGE_CPU_AFFINITY, 0);
	if (share->io_priority != 0 &&
	    syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, share->io_priority) < 0 &&
	    !is_optional(child, OPTIONAL_IO_CLASS))
		fail(child, STAGE_IO_CLASS, 0);
}

static void set_oom_score(const struct child *child)
{
	int score = child->service->oom_score_adj;
	char digits[NUMBER_BYTES];
	struct text number = {.start = digits, .size = sizeof(digits)};
	if (score < 0)
		text_add(&number, "-");
	text_add_number(&number, (unsigned long)labs(score));
	int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
	bool written = fd >= 0 && write(fd, digits, number.used) == (ssize_t)number.used;
	if (!written && score != 0 && !is_optional(child, OPTIONAL_OOM_SCORE))
		fail(child, STAGE_OOM_SCORE, 0);
	if (fd >= 0)
		close(fd);
}

static void make_arguments(const struct child *child)
{
	const struct command *command = child->command;
	size_t count = 0;
	if (command->builtin) {
		static char program[] = "supervisor", verb[] = "worker";
		argument[count++] = program;
		argument[count++] = verb;
	}
	if (command->argv.count == 0 || command->argv.count > ARGUMENTS_MAX - count) {
		errno = command->argv.count == 0 ? EINVAL : E2BIG;
		fail(child, STAGE_EXEC, 0);
	}
	memcpy(argument + count, command->argv.word, command->argv.count * sizeof(char *));
	argument[count + command->argv.count] = NULL;
}

/*
 * The ticket rides in an argument that the kernel does not look at (seccomp.h). Without a filter
 * execve does the same and is known to every kernel, tracer and container.
 */
static void execute(const struct child *child, char **environment, int self, bool filtered,
		    uint64_t ticket)
{
	const char *program = child->command->argv.word[0];
	if (child->command->builtin) {
		syscall(SYS_execveat, self, "", argument, environment, AT_EMPTY_PATH, ticket);
	} else if (program[0] != '/') {
		errno = EINVAL; /* what runs must not depend on a search */
	} else if (filtered) {
		syscall(SYS_execveat, AT_FDCWD, program, argument, environment, 0, ticket);
	} else {
		execve(program, argument, environment);
	}
}

/* What is forbidden to all that will ever be in it. */
static void confine_cgroup(const struct child *child)
{
	const struct cage *cage = &child->service->cage;
	int fd = child->context->cgroup_fd;

	if (cage->on >> CAGE_DEVICES & 1 && devices_attach(&cage->devices, fd) < 0 &&
	    !(cage->optional >> CAGE_DEVICES & 1))
		fail(child, STAGE_DEVICES, 0);
	if (cage->on & PORTS_BITS && ports_attach(child->service, fd) < 0 &&
	    cage->on & PORTS_BITS & ~cage->optional)
		fail(child, STAGE_PORTS, 0);
	errno = child->slice_error;
	if (errno && !(cage->optional >> CAGE_TCP_CONNECTIONS & 1))
		fail(child, STAGE_PORTS, 0);
}

_Noreturn void child_run(const struct child *given)
{
	struct child child = *given;
	const struct service_def *service = child.service;

	if (child.pid_error && !(service->cage.optional >> CAGE_PID & 1)) {
		errno = child.pid_error;
		fail(&child, STAGE_PRIVATE_PID, 0);
	}
	join_cgroup(&child); /* first of all: nothing that follows may happen outside it */
	confine_cgroup(&child);
	if (setsid() < 0)
		fail(&child, STAGE_SESSION, 0);
	reset_signals(&child);
	int self = arrange_descriptors(&child);
	share_output(&child);
	char **environment = make_environment(&child);
	make_arguments(&child);
	make_runtime_directories(&child);
	write_templates(&child);
	set_limits(&child);
	set_priority(&child);
	set_oom_score(&child);

	struct sandbox_failure failure = {STAGE_NONE, 0};
	uint64_t ticket = 0;
	const struct seccomp_program *seccomp = child.context->seccomp;
	const struct sandbox sandbox = {
		.service = service,
		.plan = child.plan,
		.seccomp = seccomp,
		.refusals_told = child.context->refusals_told,
		.learn_fd = child.learn_fd,
		.run_dir = child.context->run_dir,
		.runtime_dir = child.context->runtime_dir,
		.program = child.command->argv.word[0],
		.program_fd = child.command->builtin ? self : -1,
		.config_dir = child.command->builtin ? child.context->config_dir : NULL};
	if (sandbox_apply(&sandbox, &ticket, &failure) < 0)
		fail(&child, failure.stage, failure.index);

	execute(&child, environment, self, seccomp && seccomp->length > 0, ticket);
	fail(&child, STAGE_EXEC, 0);
}
