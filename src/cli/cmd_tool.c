/* Verbs that are scripts on the operator's machine. The images have none of them. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/cli/commands.h"
#include "src/cli/options.h"
#include "src/cli/verbs.h"

#define PACKAGE "../lib/supervisor/"

/* `place`: where the script may be, relative to this program. Returns only after a message. */
static int run_script(const char *const place[], int argc, char **argv, const char *elsewhere)
{
	char self[PATH_MAX], script[2 * PATH_MAX];
	const ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	char **argument = calloc((size_t)argc + 2, sizeof(*argument));

	if (n <= 0 || !argument) {
		log_warn("find the scripts of %s", argv[0]);
		free(argument);
		return EXIT_NO;
	}
	self[n] = '\0';
	argument[0] = script;
	memcpy(&argument[1], argv, (size_t)argc * sizeof(*argv));
	setenv("SUPERVISOR", self, 1);
	do {
		snprintf(script, sizeof(script), "%.*s/%s", (int)(strrchr(self, '/') - self), self,
			 *place);
		execv(script, argument);
	} while (errno == ENOENT && *++place);
	if (errno == ENOENT)
		log_warnx("%s", elsewhere);
	else
		log_warn("run %s", script);
	free(argument);
	return EXIT_NO;
}

int cmd_tool(int argc, char **argv)
{
	static const char *const place[] = {PACKAGE "image/installed", NULL};
	char elsewhere[256];

	snprintf(elsewhere, sizeof(elsewhere),
		 "%s is not installed here: the Debian package has it, and a checkout (./build.sh "
		 "%s)",
		 argv[0], argv[0]);
	return run_script(place, argc, argv, elsewhere);
}

int cmd_client(int argc, char **argv)
{
	static const char *const place[] = {PACKAGE "client/main.py", "supervisor-client", NULL};
	struct client_options options;

	if (argv[0][0] != '-' && client_options(argc, argv, 0, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	return run_script(place, argc, argv,
			  "the client is not installed here: run this on your own machine, with "
			  "the Debian package and Python 3");
}
