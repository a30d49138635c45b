/* supervisor learn NAME [SECONDS] [--force]: which system calls a service makes. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/embedded.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/process/learn.h"
#include "src/process/privilege.h"

/* What the kernel writes may be longer than what these headers know. */
union notice {
	struct seccomp_notif here;
	char room[256];
};
union answer {
	struct seccomp_notif_resp here;
	char room[256];
};

struct lesson {
	const struct client_options *options;
	const char *name;
	int listener, signals;
	bool stopping;
	struct learned learned;
};

static void take_call(struct lesson *lesson)
{
	union notice notice;
	union answer answer;

	memset(&notice, 0, sizeof(notice));
	memset(&answer, 0, sizeof(answer));
	if (syscall(SYS_ioctl, lesson->listener, SECCOMP_IOCTL_NOTIF_RECV, &notice) < 0)
		return; /* it was killed meanwhile */
	learned_add(&lesson->learned, &notice.here.data, (pid_t)notice.here.pid);
	answer.here.id = notice.here.id;
	answer.here.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
	syscall(SYS_ioctl, lesson->listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
}

/* It runs under its own filter again, once it has ended; for that its calls are still answered. */
static void end_lesson(struct lesson *lesson)
{
	struct control_request request = {
		.verb = CONTROL_RESTART,
		.flags = CONTROL_NO_WAIT | (lesson->options->force ? CONTROL_FORCE : 0),
	};

	lesson->stopping = true;
	snprintf(request.name, sizeof(request.name), "%s", lesson->name);
	client_call(lesson->options, &request, NULL, NULL, NULL, 0);
}

static void follow(struct lesson *lesson, uint64_t until_ms)
{
	struct pollfd wait[2] = {{.fd = lesson->listener, .events = POLLIN},
				 {.fd = lesson->signals, .events = POLLIN}};

	for (;;) {
		uint64_t now = loop_now_ms();
		int left = lesson->stopping || !until_ms ? -1
			   : until_ms > now		 ? (int)(until_ms - now)
							 : 0;
		int n = poll(wait, 2, left);
		if (n < 0 && errno != EINTR)
			return;
		if (n > 0 && wait[0].revents & POLLIN)
			take_call(lesson);
		else if (n > 0 && wait[0].revents)
			return; /* nobody is left under this filter */
		if (n == 0 && !lesson->stopping)
			end_lesson(lesson);
		if (n > 0 && wait[1].revents) {
			struct signalfd_siginfo info;
			if (lesson->stopping || read(lesson->signals, &info, sizeof(info)) < 0)
				return; /* asked twice */
			end_lesson(lesson);
		}
	}
}

static void print(struct lesson *lesson)
{
	static char exact[LEARNED_TEXT_MAX], grouped[LEARNED_TEXT_MAX];
	char capabilities[512];
	const char *groups = NULL;
	bool first = true;

	for (size_t i = 0; i < embedded_file_count; i++)
		if (strcmp(embedded_files[i].name, "services/seccomp/groups.in") == 0)
			groups = embedded_files[i].text;
	learned_text(&lesson->learned, NULL, exact, sizeof(exact));
	size_t more = learned_text(&lesson->learned, groups, grouped, sizeof(grouped));
	privilege_names(lesson->learned.capabilities, capabilities, sizeof(capabilities));
	if (lesson->options->json) {
		json_open(&first, NULL, '{');
		json_string(&first, "service", lesson->name);
		json_string(&first, "seccomp", exact);
		json_string(&first, "seccomp_groups", grouped);
		json_string(&first, "capabilities", capabilities);
		json_number(&first, "more_in_groups", (int64_t)more);
		json_bool(&first, "foreign", lesson->learned.foreign);
		json_close(&first, '}');
		return;
	}
	printf("# what %s did, %zu kinds of system calls:\nseccomp = %s\n", lesson->name,
	       lesson->learned.count, exact);
	printf("# with groups, which hold %zu more:\n# seccomp = %s\n", more, grouped);
	if (capabilities[0])
		printf("# what some of these calls need; who is refused may have stopped there: "
		       "learn "
		       "again with it\ncapabilities = %s\n%s",
		       capabilities,
		       lesson->learned.capabilities >> CAP_SETUID & 1
			       ? "# it changes its user itself, and they are to go "
				 "then\nsecurebits = none\n"
			       : "");
	if (lesson->learned.foreign)
		puts("# there were calls that no word can name, of another architecture");
}

static int teach(struct lesson *lesson, uint64_t seconds)
{
	struct control_request request = {
		.verb = CONTROL_LEARN,
		.flags = lesson->options->force ? CONTROL_FORCE : 0,
	};
	sigset_t ends;

	if (client_name(&request, lesson->name) < 0)
		return EXIT_NO;
	int channel = client_learn(lesson->options, &request);
	if (channel < 0)
		return EXIT_NO;
	lesson->listener = learn_receive(channel);
	close(channel);
	if (lesson->listener < 0) {
		log_warnx("%s was not started with a filter that tells; `supervisor why %s`",
			  lesson->name, lesson->name);
		return EXIT_NO;
	}
	sigemptyset(&ends);
	sigaddset(&ends, SIGINT);
	sigaddset(&ends, SIGTERM);
	sigprocmask(SIG_BLOCK, &ends, NULL);
	lesson->signals = signalfd(-1, &ends, SFD_CLOEXEC);
	follow(lesson, seconds ? loop_now_ms() + seconds * 1000 : 0);
	close(lesson->listener);
	print(lesson);
	return EXIT_FINE;
}

int cmd_learn(int argc, char **argv)
{
	static struct lesson lesson;
	static struct client_options options;
	char *rest = NULL;
	unsigned long seconds = 0;

	if (client_options(argc, argv, 1, 2, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments == 2)
		seconds = strtoul(options.argument[1], &rest, 10);
	if (rest && (*rest || rest == options.argument[1] || seconds == 0 || seconds > 1000000)) {
		log_warnx("learn: %s is no number of seconds", options.argument[1]);
		return EXIT_USAGE;
	}
	lesson.options = &options;
	lesson.name = options.argument[0];
	return teach(&lesson, seconds);
}
