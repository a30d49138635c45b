/* supervisor start|stop|restart NAME..., kill NAME [SIGNAL], poweroff, reboot, halt */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/cli/names.h"
#include "src/syntax/values.h"

int cmd_operate(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {
		.verb = strcmp(argv[0], "start") == 0  ? CONTROL_START
			: strcmp(argv[0], "stop") == 0 ? CONTROL_STOP
						       : CONTROL_RESTART,
	};

	if (client_options(argc, argv, 1, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	if (options.force)
		request.flags |= CONTROL_FORCE;
	if (options.no_wait)
		request.flags |= CONTROL_NO_WAIT;
	return names_call(&options, options.arguments, &request);
}

/* "TERM", "SIGTERM" or "15"; 0: none of these. */
static int signal_number(const char *text)
{
	static const struct named known[] = {
		{"HUP", SIGHUP},     {"INT", SIGINT},	{"QUIT", SIGQUIT}, {"ABRT", SIGABRT},
		{"KILL", SIGKILL},   {"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"TERM", SIGTERM},
		{"STOP", SIGSTOP},   {"CONT", SIGCONT}, {"ALRM", SIGALRM}, {"PWR", SIGPWR},
		{"WINCH", SIGWINCH}, {NULL, 0},
	};
	char *rest;
	long number = strtol(text, &rest, 10);

	if (*text && !*rest && number > 0 && number < NSIG)
		return (int)number;
	const struct named *found =
		find_named(known, strncmp(text, "SIG", 3) == 0 ? text + 3 : text);
	return found ? found->value : 0;
}

int cmd_kill(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {.verb = CONTROL_KILL, .number = SIGTERM};

	if (client_options(argc, argv, 1, 2, &options) < 0)
		return EXIT_USAGE;
	if (options.arguments == 2)
		request.number = signal_number(options.argument[1]);
	if (request.number == 0) {
		log_warnx("unknown signal %s; expected a name like TERM or KILL, or a number",
			  options.argument[1]);
		return EXIT_USAGE;
	}
	return names_call(&options, 1, &request);
}

int cmd_shut_down(int argc, char **argv)
{
	struct client_options options;
	struct control_request request = {
		.verb = CONTROL_SHUTDOWN,
		.number = strcmp(argv[0], "poweroff") == 0 ? CONTROL_POWEROFF
			  : strcmp(argv[0], "reboot") == 0 ? CONTROL_REBOOT
							   : CONTROL_HALT,
	};

	if (client_options(argc, argv, 0, 0, &options) < 0)
		return EXIT_USAGE;
	if (options.kexec)
		request.number = CONTROL_KEXEC;
	return client_call(&options, &request, NULL, NULL, NULL, 0);
}
