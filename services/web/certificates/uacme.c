#include "services/web/certificates/uacme.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "services/web/certificates/unprivileged.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"

#define UACME "/usr/bin/uacme"
#define HOOK  ORDER_PLACE "/" ORDER_HOOK_NAME
/* This program, for the hook. By its path uacme's user might not reach it. */
#define PROGRAM_FD   4
#define PROGRAM_LINK "/proc/self/fd/4"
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

bool uacme_prepare(const char *folder, mode_t mode, const char *account_key)
{
	char keys[PAIR_PATH_BYTES], key[PAIR_PATH_BYTES];

	snprintf(keys, sizeof(keys), "%s/private", folder);
	snprintf(key, sizeof(key), "%s/private/key.pem", folder);
	unlink(HOOK);
	if (symlink(PROGRAM_LINK, HOOK) < 0) {
		log_warn("link " HOOK);
		return false;
	}
	return make_folder(folder, mode) && make_folder(keys, 0750) && uacme_give(key, account_key);
}

static int confine(void)
{
	static const struct landlock_rule rules[] = {{UACME_WORK, LANDLOCK_WRITE},
						     {ORDER_PLACE, LANDLOCK_READ}, /* acme-root */
						     {"/proc/self/exe", LANDLOCK_READ}};

	umask(027); /* the service reads the certificate as one of the group */
	return unprivileged_enter(rules, sizeof(rules) / sizeof(rules[0]));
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
	char text[4096];
	const ssize_t n = read(fd, text, sizeof(text));

	if (n > 0)
		response_add(&result->response, text, (size_t)n);
	return n > 0;
}

/* Until its output ends. False: it is given up. */
static bool attend(const struct order *order, int output, int hook, uint64_t end_ms,
		   struct uacme_result *result)
{
	struct pollfd wait[] = {{.fd = output, .events = POLLIN}, {.fd = hook, .events = POLLIN}};
	struct challenge challenge = {.store = order->store};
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
	/* An order of many names takes longer. The authority remembers those that have passed. */
	if (!running || challenge.passed == 0)
		memcpy(result->host, challenge.host, sizeof(result->host));
	result->abandoned = !wanted;
	if (running)
		log_warnx("a request to the authority is given up: %s",
			  wanted ? "it takes too long" : "another node goes on");
	return !running;
}

/* Its output ends a moment before it does. One that goes on without any is not waited for. */
static bool ends_well(pid_t pid, uint64_t end_ms)
{
	int status = -1;

	while (waitpid(pid, &status, WNOHANG) == 0) {
		if (loop_now_ms() >= end_ms)
			unprivileged_kill(pid);
		poll(NULL, 0, 10);
	}
	return status == 0;
}

bool uacme_run(const struct order *order, const char *const argument[], uint64_t longest_ms,
	       struct uacme_result *result)
{
	const uint64_t end_ms = loop_now_ms() + longest_ms;
	int output[2], hook[2];
	pid_t pid = -1;

	*result = (struct uacme_result){0};
	if (pipe2(output, O_CLOEXEC) < 0 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, hook) < 0 ||
	    (pid = start_uacme(order, argument, output[1], hook[1])) < 0)
		fatal("start " UACME);
	close(output[1]);
	close(hook[1]);
	const bool good =
		ends_well(pid, attend(order, output[0], hook[0], end_ms, result) ? end_ms : 0);
	close(output[0]);
	close(hook[0]);
	return good;
}
