#include "services/web/certificates/uacme.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/process/landlock.h"

#define UACME "/usr/bin/uacme"
#define HOOK  ORDER_PLACE "/" ORDER_HOOK_NAME
/* This program, for the hook. By its path uacme's user might not reach it. */
#define PROGRAM_FD   4
#define PROGRAM_LINK "/proc/self/fd/4"
#define LONGEST_MS   (5 * 60 * 1000ULL)
#define ASK_MS	     1000 /* between two questions whether it may go on */

static bool make_folder(const char *path, mode_t mode)
{
	if ((mkdir(path, 0700) == 0 || errno == EEXIST) && chmod(path, mode) == 0)
		return true;
	log_warn("make %s", path);
	return false;
}

bool uacme_give(const char *path, const char *text)
{
	const size_t length = strlen(text);

	unlink(path);
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	const bool good =
		fd >= 0 && write(fd, text, length) == (ssize_t)length && fchmod(fd, 0640) == 0;
	if (!good)
		log_warn("write %s", path);
	if (fd >= 0)
		close(fd);
	return good;
}

bool uacme_prepare(const char *account_key)
{
	unlink(HOOK);
	if (symlink(PROGRAM_LINK, HOOK) < 0) {
		log_warn("link " HOOK);
		return false;
	}
	return make_folder(UACME_WORK, 01770) && make_folder(UACME_WORK "/private", 0750) &&
	       uacme_give(UACME_WORK "/private/key.pem", account_key);
}

static int become_user(void)
{
	return getgid() == 0 ? 0 : setuid(getgid());
}

static int confine(void)
{
	static const struct landlock_rule rules[] = {{UACME_WORK, LANDLOCK_WRITE},
						     {ORDER_PLACE, LANDLOCK_READ}, /* acme-root */
						     {"/proc/self/exe", LANDLOCK_READ}};

	if (landlock_restrict_to_system(rules, sizeof(rules) / sizeof(rules[0])) < 0 ||
	    become_user() < 0)
		return -1;
	umask(027); /* the service reads the certificate as one of the group */
	return prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
}

static int prepare_uacme(const void *hook)
{
	/* They may have each other's numbers. */
	const int program = fcntl(open("/proc/self/exe", O_RDONLY | O_CLOEXEC), F_DUPFD_CLOEXEC,
				  PROGRAM_FD + 1);
	const int socket = fcntl(*(const int *)hook, F_DUPFD_CLOEXEC, PROGRAM_FD + 1);

	return dup2(socket, CHALLENGE_SOCKET) < 0 || dup2(program, PROGRAM_FD) < 0 ? -1 : confine();
}

static pid_t start_uacme(const struct order *order, const char *const argument[], int output,
			 int hook)
{
	const char *all[8 + UACME_ARGUMENTS_MAX + 1] = {UACME, "-y",	     "-a", order->authority,
							"-c",  (UACME_WORK), "-h", (HOOK)};

	for (size_t i = 0; i < UACME_ARGUMENTS_MAX && argument[i]; i++)
		all[8 + i] = argument[i];
	return subprocess_start(&(struct subprocess){.argv = (char *const *)(uintptr_t)all,
						     .output = output,
						     .errors = output,
						     .prepare = prepare_uacme,
						     .context = &hook});
}

/* False: at its end. */
static bool take_output(int fd, struct uacme_result *result)
{
	const size_t used = strlen(result->output);
	char text[4096];
	const ssize_t n = read(fd, text, sizeof(text));

	if (n > 0)
		snprintf(result->output + used, sizeof(result->output) - used, "%.*s", (int)n,
			 text);
	return n > 0;
}

/* Until its output ends. False: it is given up. */
static bool attend(const struct order *order, int output, int hook, struct uacme_result *result)
{
	struct pollfd wait[] = {{.fd = output, .events = POLLIN}, {.fd = hook, .events = POLLIN}};
	struct challenge challenge = {.store = order->store};
	const uint64_t end_ms = loop_now_ms() + LONGEST_MS;
	uint64_t ask_ms = loop_now_ms() + ASK_MS;
	bool running = true, wanted = true;

	while (running && wanted && loop_now_ms() < end_ms) {
		poll(wait, 2, ASK_MS);
		if (wait[1].revents && !challenge_serve(&challenge, hook))
			wait[1].fd = -1;
		running = !wait[0].revents || take_output(output, result);
		if (loop_now_ms() >= ask_ms) {
			wanted = order->may_go_on(order->owner);
			ask_ms = loop_now_ms() + ASK_MS;
		}
	}
	challenge_withdraw(&challenge);
	memcpy(result->host, challenge.host, sizeof(result->host));
	fputs(result->output, stderr);
	if (running)
		log_warnx("an order is given up: %s",
			  wanted ? "no end of it in five minutes" : "another node goes on");
	return !running;
}

static int become_user_and_kill(const void *pid)
{
	return become_user() < 0 || kill(*(const pid_t *)pid, SIGKILL) < 0;
}

/* The service has no capability to signal another user's process. */
static void kill_as_user(pid_t pid)
{
	if (subprocess_wait(subprocess_call(become_user_and_kill, &pid)) < 0)
		fatal("end " UACME);
}

/* Its output ends a moment before it does. One that goes on without any is not waited for. */
static bool ends_well(pid_t pid, bool ending)
{
	const uint64_t end_ms = loop_now_ms() + (ending ? LONGEST_MS : 0);
	int status = -1;

	while (waitpid(pid, &status, WNOHANG) == 0) {
		if (loop_now_ms() >= end_ms)
			kill_as_user(pid);
		poll(NULL, 0, 10);
	}
	return status == 0;
}

bool uacme_run(const struct order *order, const char *const argument[], struct uacme_result *result)
{
	int output[2], hook[2];
	pid_t pid = -1;

	result->output[0] = '\0';
	if (pipe2(output, O_CLOEXEC) < 0 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, hook) < 0 ||
	    (pid = start_uacme(order, argument, output[1], hook[1])) < 0)
		fatal("start " UACME);
	close(output[1]);
	close(hook[1]);
	const bool good = ends_well(pid, attend(order, output[0], hook[0], result));
	close(output[0]);
	close(hook[0]);
	return good;
}
