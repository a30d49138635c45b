#include "src/base/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"

#define EXIT_NOT_RUN 127

pid_t subprocess_fork(unsigned flags)
{
	const pid_t parent = getpid(), pid = fork();
	sigset_t none;

	if (pid != 0)
		return pid;
	if (flags & SUBPROCESS_TIED) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent) /* it ended before the prctl */
			_exit(EXIT_NOT_RUN);
	}
	if (flags & SUBPROCESS_UNBLOCK) {
		sigemptyset(&none);
		sigprocmask(SIG_SETMASK, &none, NULL);
	}
	return 0;
}

pid_t subprocess_call(int (*function)(const void *context), const void *context)
{
	const pid_t pid = subprocess_fork(0);

	if (pid == 0)
		_exit(function(context));
	return pid;
}

static bool redirect(int fd, int standard)
{
	return fd == 0 || dup2(fd, standard) == standard;
}

pid_t subprocess_start(const struct subprocess *program)
{
	const char *path = program->path ? program->path : program->argv[0];
	const pid_t pid = subprocess_fork(program->flags);

	if (pid != 0)
		return pid;
	if (redirect(program->input, STDIN_FILENO) && redirect(program->output, STDOUT_FILENO) &&
	    redirect(program->errors, STDERR_FILENO) &&
	    (!program->prepare || program->prepare(program->context) == 0))
		execve(path, program->argv, program->environment ? program->environment : environ);
	log_warn("exec %s", path);
	_exit(EXIT_NOT_RUN);
}

int subprocess_open(const struct subprocess *program, pid_t *pid)
{
	struct subprocess piped = *program;
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -1;
	piped.output = ends[1];
	const pid_t child = subprocess_start(&piped);
	close(ends[1]);
	if (child < 0) {
		close(ends[0]);
		return -1;
	}
	*pid = child;
	return ends[0];
}

int subprocess_wait(pid_t pid)
{
	int status;

	if (pid <= 0)
		return -1;
	while (waitpid(pid, &status, 0) < 0)
		if (errno != EINTR)
			return -1;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int subprocess_run(char *const argv[])
{
	return subprocess_wait(subprocess_start(&(struct subprocess){.argv = argv}));
}

int subprocess_capture(const struct subprocess *program, char *text, size_t bytes)
{
	pid_t pid = -1;
	const int fd = subprocess_open(program, &pid);

	text[0] = '\0';
	if (fd < 0)
		return -1;
	const ssize_t length = small_file_fill(fd, text, bytes - 1);
	text[length < 0 ? 0 : length] = '\0';
	close(fd);
	return subprocess_wait(pid);
}

static int be_quiet(const void *path)
{
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (access(path, X_OK) == 0) /* a missing program is still reported */
		dup2(null, STDERR_FILENO);
	return dup2(null, STDIN_FILENO);
}

int subprocess_capture_quietly(char *const argv[], char *text, size_t bytes)
{
	const struct subprocess program = {.argv = argv, .prepare = be_quiet, .context = argv[0]};

	return subprocess_capture(&program, text, bytes);
}

int subprocess_input(const void *data, size_t bytes)
{
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) < 0)
		return -1;
	const bool whole = fcntl(ends[1], F_SETPIPE_SZ, (int)bytes) >= 0 &&
			   write(ends[1], data, bytes) == (ssize_t)bytes;
	close(ends[1]);
	if (!whole)
		close(ends[0]);
	return whole ? ends[0] : -1;
}

bool subprocess_feed(char *const argv[], const char *text)
{
	const int input = subprocess_input(text, strlen(text));
	int code = -1;

	if (input >= 0)
		code = subprocess_wait(subprocess_start(&(struct subprocess){
			.argv = argv, .input = input, .flags = SUBPROCESS_UNBLOCK}));
	if (code < 0)
		log_warn("run %s", argv[0]);
	else if (code > 0)
		log_warnx("%s has failed with exit code %d", argv[0], code);
	if (input >= 0)
		close(input);
	return code == 0;
}
