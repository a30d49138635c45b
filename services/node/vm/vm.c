/*
 * A virtual machine as a service: worker `@vm NAME`.
 *
 * CONFIG/vm/NAME says how it is started: the program on the first line, then an argument a line.
 * The first blank of a line parts an option from its value, which goes on to the end of the line;
 * nothing is quoted. Lines that begin with # and empty ones do not count.
 *
 * A monitor of our own is added to QEMU's arguments (QMP, docs/interop/qmp-spec.txt of QEMU): over
 * it the power button is pressed when the service is stopped. A machine that does not listen,
 * because it hangs, is killed by the stop-timeout; one that does not listen yet hears it again.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/node/vm/feature.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/worker/worker.h"

#define FILE_BYTES_MAX (64 * 1024)
#define WORDS_MAX      512
#define PRESS_EVERY_MS 5000

static char text[FILE_BYTES_MAX + 1];
static char *word[WORDS_MAX + 5]; /* the monitor's four and NULL */
static size_t words;

static int read_command(const char *name)
{
	const char *config = getenv("SUPERVISOR_CONFIG");
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/vm/%s", config ? config : "/etc/supervisor", name);
	const ssize_t used = small_file_read(AT_FDCWD, path, text, sizeof(text));
	if (used < 0) {
		log_warn("read %s", path);
		return -1;
	}
	for (char *next, *line = text; *line; line = next) {
		size_t length = strcspn(line, "\n");
		next = line + length + (line[length] != '\0');
		line[length] = '\0';
		line += strspn(line, " \t");
		if (*line == '\0' || *line == '#')
			continue;
		char *value = line + strcspn(line, " \t");
		char *rest = value + strspn(value, " \t");
		*value = '\0';
		if (words + 2 > WORDS_MAX)
			break;
		word[words++] = line;
		if (*rest)
			word[words++] = rest;
	}
	if (used < FILE_BYTES_MAX && words > 0 && words + 2 <= WORDS_MAX && word[0][0] == '/')
		return 0;
	log_warnx("%s: expected the absolute path of a program, then an argument a line, "
		  "at most %d words",
		  path, WORDS_MAX - 2);
	return -1;
}

static pid_t start(int monitor)
{
	static char chardev[64];

	snprintf(chardev, sizeof(chardev), "socket,id=supervisor,fd=%d", monitor);
	word[words++] = "-chardev";
	word[words++] = chardev;
	word[words++] = "-mon";
	word[words++] = "chardev=supervisor,mode=control";
	/* It goes when we do, also where there are no cgroups that would see to it. */
	return subprocess_start(
		&(struct subprocess){.argv = word, .flags = SUBPROCESS_TIED | SUBPROCESS_UNBLOCK});
}

/* Blocks nothing: what the monitor does not take now, it is told later. */
static void tell(int monitor, const char *command)
{
	char line[64];
	int n = snprintf(line, sizeof(line), "{\"execute\": \"%s\"}\n", command);

	if (send(monitor, line, (size_t)n, MSG_NOSIGNAL | MSG_DONTWAIT) != n)
		log_warn("tell QEMU: %s", command);
}

/* Its answers are not needed: the first one shows that it runs, the end shows what it did. */
static bool drain(int monitor)
{
	char bytes[1024];

	return recv(monitor, bytes, sizeof(bytes), MSG_DONTWAIT) > 0;
}

static int result(int status)
{
	if (WIFSIGNALED(status))
		log_warnx("%s was ended by signal %d", word[0], WTERMSIG(status));
	return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

static int watch(pid_t pid, int monitor, int signals)
{
	struct pollfd polls[] = {{.fd = signals, .events = POLLIN},
				 {.fd = monitor, .events = POLLIN}};
	struct signalfd_siginfo info;
	bool ready = false, stopping = false;
	int status;

	for (;;) {
		if (waitpid(pid, &status, WNOHANG) == pid)
			return result(status);
		if (poll(polls, 2, stopping ? PRESS_EVERY_MS : -1) == 0)
			tell(monitor, "system_powerdown");
		if (polls[1].revents && !drain(monitor))
			polls[1].fd = -1; /* its exit follows */
		else if (polls[1].revents && !ready) {
			ready = true;
			worker_ready();
		}
		while (read(signals, &info, sizeof(info)) == sizeof(info)) {
			if (info.ssi_signo == SIGCHLD || stopping)
				continue;
			stopping = true;
			log_info("pressing the power button");
			tell(monitor, "system_powerdown");
		}
	}
}

int vm_worker(int argc, char **argv)
{
	int ends[2];
	sigset_t set;

	if (argc != 2)
		return worker_usage("expected NAME of a virtual machine");
	if (read_command(argv[1]) < 0)
		return 1;
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGCHLD);
	sigprocmask(SIG_BLOCK, &set, NULL);
	int signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	if (signals < 0 || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) < 0 ||
	    fcntl(ends[0], F_SETFD, FD_CLOEXEC) < 0)
		fatal("%s: signals and a monitor", argv[1]);
	pid_t pid = start(ends[1]);
	if (pid < 0)
		fatal("fork");
	close(ends[1]);
	tell(ends[0], "qmp_capabilities");
	return watch(pid, ends[0], signals);
}
