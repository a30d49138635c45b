#include "src/init/compiler.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/loop.h"
#include "src/config/compiled.h"
#include "src/init/compiler_sandbox.h"
#include "src/init/filters.h"
#include "src/machine/watchdog.h"

#define IDLE_SECONDS	 10
#define RESULT_BYTES_MAX (COMPILER_MEMORY_BYTES / 2) /* the child holds it twice */

#define not_compiled(report, format, ...) \
	config_report_add(report, "cluster.conf", 0, "not compiled: " format, ##__VA_ARGS__)

/* ---- the child */

[[noreturn]] static void run_child(const struct config_source *given, struct config_report *report,
				   int result_fd)
{
	struct config_source source = *given;
	struct config *config = NULL;

	if (dup2(result_fd, STDOUT_FILENO) < 0)
		_exit(errno);
	/* Filters that are made here would be lost. */
	if (source.filter_good)
		source.filter_good = filter_known;
	const char *failed = compiler_sandbox_enter(&source);
	if (failed)
		not_compiled(report, "the compiler's sandbox: %s: %s", failed, strerror(errno));
	else
		config = config_load(&source, report);

	const uint64_t size = compiled_encode(config, report, NULL);
	uint8_t *bytes = malloc(size);
	if (!bytes)
		_exit(ENOMEM);
	compiled_encode(config, report, bytes);
	const int error = fd_write_all(STDOUT_FILENO, &size, sizeof(size)) &&
					  fd_write_all(STDOUT_FILENO, bytes, size)
				  ? 0
				  : errno;
	sodium_memzero(bytes, size);
	if (config)
		arena_wipe(&config->arena);
	config_free(config);
	_exit(error);
}

/* ---- waiting for it */

struct compiler {
	pid_t pid;
	int fd;
	const struct config_source *source;
	enum compile_occasion occasion;
	struct config_report *report;
	uint64_t next_second_ms;
	unsigned seconds, idle_seconds;
	struct timespec used; /* processor time at the last look */
	bool given_up;	      /* and reported */
};

/* The watchdog is fed three times a timeout, so two thirds of it are left. */
static unsigned seconds_allowed(enum compile_occasion occasion)
{
	const unsigned half = occasion == COMPILE_AT_RELOAD ? watchdog_timeout_ms() / 2000 : 0;

	if (half == 0 || half > COMPILER_SECONDS)
		return COMPILER_SECONDS;
	return half > IDLE_SECONDS ? half : IDLE_SECONDS;
}

static bool has_worked(struct compiler *compiler)
{
	const struct timespec before = compiler->used;
	clockid_t clock;

	if (clock_getcpuclockid(compiler->pid, &clock) != 0 ||
	    clock_gettime(clock, &compiler->used) < 0)
		return true;
	return compiler->used.tv_sec != before.tv_sec || compiler->used.tv_nsec != before.tv_nsec;
}

static void count_second(struct compiler *compiler)
{
	if (compiler->occasion == COMPILE_AT_BOOT)
		watchdog_feed();
	compiler->next_second_ms = loop_now_ms() + 1000;
	compiler->idle_seconds = has_worked(compiler) ? 0 : compiler->idle_seconds + 1;
	if (compiler->idle_seconds == IDLE_SECONDS)
		not_compiled(compiler->report, "the compiler did nothing for %d s and was killed",
			     IDLE_SECONDS);
	else if (++compiler->seconds == seconds_allowed(compiler->occasion))
		not_compiled(compiler->report, "the compiler took more than %u s and was killed",
			     compiler->seconds);
	else
		return;
	compiler->given_up = true;
}

/* Returns how many bytes came: fewer at the pipe's end, or after giving up. */
static size_t receive(struct compiler *compiler, void *bytes, size_t size)
{
	struct pollfd pipe = {.fd = compiler->fd, .events = POLLIN};
	size_t done = 0;

	while (done < size && !compiler->given_up) {
		if (poll(&pipe, 1, 1000) > 0) {
			const ssize_t n = read(pipe.fd, (char *)bytes + done, size - done);
			if (n <= 0)
				break;
			done += (size_t)n;
		}
		if (loop_now_ms() >= compiler->next_second_ms)
			count_second(compiler);
	}
	return done;
}

static void report_end(struct config_report *report, int status)
{
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
		not_compiled(report, "the compiler made a system call that its sandbox forbids");
	else if (WIFSIGNALED(status))
		not_compiled(report, "the compiler was killed by signal %d (%s)", WTERMSIG(status),
			     strsignal(WTERMSIG(status)));
	else if (WEXITSTATUS(status) != 0)
		not_compiled(report, "the compiler failed: %s", strerror(WEXITSTATUS(status)));
	else
		not_compiled(report, "the compiler's result is invalid: too short");
}

/* Returns its status. The kill does not change that of a child which has begun to exit. */
static int end_child(const struct compiler *compiler)
{
	int status = 0;

	kill(compiler->pid, SIGKILL);
	while (!compiler->given_up && waitpid(compiler->pid, &status, 0) < 0 && errno == EINTR)
		;
	return status;
}

static const char *decode(const struct compiler *compiler, const uint8_t *bytes, size_t size,
			  struct config **config)
{
	const char *problem = compiled_decode(bytes, size, config, compiler->report);

	if (!*config || !(*config)->profile == !compiler->source->profile)
		return problem;
	config_free(*config);
	*config = NULL;
	return "profile";
}

static struct config *take_result(struct compiler *compiler)
{
	struct config *config = NULL;
	const char *problem = NULL;
	uint8_t *bytes = NULL;
	uint64_t size = 0;
	size_t got = 0;

	if (receive(compiler, &size, sizeof(size)) == sizeof(size)) {
		bytes = size <= RESULT_BYTES_MAX ? malloc(size + 1) : NULL;
		if (!bytes)
			problem = size <= RESULT_BYTES_MAX ? CODEC_NO_MEMORY : "too long";
		else
			got = receive(compiler, bytes, size + 1); /* up to the pipe's end */
	}
	const int status = end_child(compiler);
	if (got > size)
		problem = "bytes after the end";
	if (!problem && !compiler->given_up) {
		if (bytes && got == size && status == 0)
			problem = decode(compiler, bytes, size, &config);
		else
			report_end(compiler->report, status);
	}
	if (problem)
		not_compiled(compiler->report, "the compiler's result is invalid: %s", problem);
	if (bytes)
		sodium_memzero(bytes, got);
	free(bytes);
	return config;
}

static struct config *load_in_child(const struct config_source *source,
				    enum compile_occasion occasion, struct config_report *report)
{
	struct compiler compiler = {.source = source,
				    .occasion = occasion,
				    .report = report,
				    .next_second_ms = loop_now_ms() + 1000};
	struct config *config = NULL;
	int end[2];

	if (pipe2(end, O_CLOEXEC) < 0) {
		not_compiled(report, "make a pipe for the compiler: %s", strerror(errno));
		return NULL;
	}
	compiler.fd = end[0];
	compiler.pid = fork();
	if (compiler.pid == 0)
		run_child(source, report, end[1]);
	if (compiler.pid < 0)
		not_compiled(report, "start the compiler: %s", strerror(errno));
	close(end[1]);
	if (compiler.pid > 0)
		config = take_result(&compiler);
	close(end[0]);
	return config;
}

/* ---- what process 1 does itself */

/* The child has checked the filters' words. Whether they make a program shows only here. */
static bool make_filters(const struct config_source *source, const struct config *config,
			 struct config_report *report)
{
	bool good = true;

	for (size_t i = 0; source->filter_good && i < config->service_count; i++) {
		const struct service_def *def = &config->service[i];
		char error[200];
		if (def->seccomp.count == 0 ||
		    source->filter_good(&def->seccomp, error, sizeof(error)))
			continue;
		config_report_add(report, def->file, 0, "seccomp: %s", error);
		good = false;
	}
	return good;
}

/* Also if that is unknown: the compiler then reports why it cannot read the file. */
static bool exists(const char *directory, const char *name)
{
	char path[PATH_MAX];
	struct stat status;

	return snprintf(path, sizeof(path), "%s/%s", directory, name) >= (int)sizeof(path) ||
	       stat(path, &status) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

struct config *compiler_load(const struct config_source *source, enum compile_occasion occasion,
			     struct config_report *report)
{
	if (!source->cluster_file && !exists(source->directory, "cluster.conf") &&
	    !exists(source->directory, "node.conf")) {
		struct config_source lone = *source;
		lone.skip_cluster_files = true; /* even if one appears in this moment */
		return config_load(&lone, report);
	}
	struct config *config = load_in_child(source, occasion, report);
	/* At boot, filters are made when their services start. */
	if (config && occasion == COMPILE_AT_RELOAD && !make_filters(source, config, report) &&
	    !source->leave_out) {
		config_free(config);
		return NULL;
	}
	return config;
}
