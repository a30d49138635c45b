/*
 * Runs tests/helpers/hostile.c as a service of a test's own making and gives back what it said.
 * Needs root; the helper is compiled here, static and without sanitizers, since it must run in an
 * empty root and under tight filters. Everything below a directory that goes at the end.
 */
#ifndef TESTS_UNIT_HOSTILE_RUN_H
#define TESTS_UNIT_HOSTILE_RUN_H

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "src/process/spawn.h"

#define OUTPUT_BYTES 8192
#define UID	     4242

static char directory[] = "/tmp/test_process.XXXXXX";
static char run_dir[64], hostile[64], secret[64];

struct run {
	char output[OUTPUT_BYTES];
	int status;
	char error[256]; /* "" if it was executed */
};

/* Where run() starts it; -1: nowhere. */
static int cgroup_of_run = -1;
/* If not NULL, run() starts it as a worker of this program, with that configuration. */
static const char *config_of_run;

static struct service_def confined_service(void)
{
	return (struct service_def){.name = "probe",
				    .instance = "",
				    .umask = 022,
				    .no_new_privileges = true,
				    .securebits = 0x2f, /* as src/compile/service.c has it */
				    .has_user = true,
				    .uid = UID,
				    .gid = UID,
				    .pool = -1};
}

static void run(const struct service_def *service, const char *actions, struct run *result)
{
	*result = (struct run){.status = -1};
	char words_text[512];
	char *word[32] = {hostile};
	struct command command = {.argv = {word, 1}};
	snprintf(words_text, sizeof(words_text), "%s", actions);
	for (char *p = strtok(words_text, " "); p; p = strtok(NULL, " "))
		word[command.argv.count++] = p;

	struct seccomp_program seccomp;
	if (seccomp_compile(&service->seccomp, &seccomp, result->error, sizeof(result->error)) < 0)
		fail_msg("%s", result->error);
	int out[2];
	assert_int_equal(pipe2(out, O_CLOEXEC), 0);
	struct spawn_context context = {.cgroup_fd = cgroup_of_run,
					.stdout_fd = out[1],
					.channel_fd = -1,
					.run_dir = run_dir,
					.runtime_dir = directory,
					.seccomp = &seccomp,
					.self_fd = open(hostile, O_PATH | O_CLOEXEC)};
	/* As our workers: by descriptor. */
	command.builtin = service->root != NULL || config_of_run;
	context.config_dir = config_of_run;
	struct spawned spawned;
	assert_int_equal(spawn(service, &command, &context, &spawned), 0);
	close(out[1]);
	close(context.self_fd);
	seccomp_program_free(&seccomp);

	size_t used = 0;
	ssize_t n;
	while ((n = read(out[0], result->output + used, OUTPUT_BYTES - 1 - used)) > 0)
		used += (size_t)n;
	close(out[0]);
	assert_int_equal(waitpid(spawned.pid, &result->status, 0), spawned.pid);
	struct spawn_error error;
	if (spawn_error_read(spawned.error_fd, &error) == 1)
		spawn_error_text(service, &command, &error, result->error, sizeof(result->error));
	close(spawned.error_fd);
	close(spawned.pidfd);
}

#define EXPECT(service, actions, expected)                     \
	do {                                                   \
		struct run result_;                            \
		run(service, actions, &result_);               \
		assert_string_equal(result_.error, "");        \
		assert_string_equal(result_.output, expected); \
		assert_int_equal(result_.status, 0);           \
	} while (0)

/*
 * That the process is killed for what it tries. It tries it without any cage first: a machine may
 * answer with a death of its own (kernels without i386's calls: SIGSEGV), which then is what
 * must happen in the cage, too.
 */
static void expect_killed(const struct service_def *service, const char *action)
{
	struct service_def uncaged = confined_service();
	struct run result;
	run(&uncaged, action, &result);
	int expected = WIFSIGNALED(result.status) ? WTERMSIG(result.status) : SIGSYS;
	run(service, action, &result);
	if (!WIFSIGNALED(result.status) || WTERMSIG(result.status) != expected || *result.error)
		fail_msg("%s: status %x, output \"%s\", error \"%s\"; expected signal %d", action,
			 (unsigned)result.status, result.output, result.error, expected);
}

static int make_file(const char *path, mode_t mode)
{
	int fd = open(path, O_WRONLY | O_CREAT, mode);
	int result = fd < 0 || write(fd, "secret\n", 7) != 7 ? -1 : 0;
	close(fd);
	return result;
}

static int setup(void **state)
{
	(void)state;
	char path[96], command[256];
	/* A node whose mounts are shared, as PID 1 makes them: then what a service mounts could
	 * come back. Ours alone. */
	if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
	    mount(NULL, "/", NULL, MS_REC | MS_SHARED, NULL) < 0)
		return -1;
	umask(022);
	if (!mkdtemp(directory) || chmod(directory, 0755) < 0)
		return -1;
	snprintf(run_dir, sizeof(run_dir), "%s/supervisor", directory);
	snprintf(hostile, sizeof(hostile), "%s/hostile", directory);
	snprintf(secret, sizeof(secret), "%s/etc/node.conf", directory);
	snprintf(path, sizeof(path), "%s/etc", directory);
	if (mkdir(run_dir, 0755) < 0 || mkdir(path, 0755) < 0 || make_file(secret, 0600) < 0)
		return -1;
	snprintf(path, sizeof(path), "%s/var", directory);
	if (mkdir(path, 0777) < 0 || chmod(path, 0777) < 0)
		return -1;
	snprintf(path, sizeof(path), "%s/var/key", directory);
	if (make_file(path, 0644) < 0)
		return -1;
	snprintf(command, sizeof(command), "gcc -O1 -static -o %s tests/helpers/hostile.c",
		 hostile);
	return system(command);
}

static int teardown(void **state)
{
	(void)state;
	char command[128];
	snprintf(command, sizeof(command), "rm -rf %s", directory);
	return system(command);
}

#endif
