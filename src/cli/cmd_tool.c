/*
 * supervisor demo|image …: scripts that bake images and boot them. A package has them beside the
 * program, in ../lib/supervisor; the images themselves have none.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/cli/commands.h"
#include "src/cli/verbs.h"

#define SCRIPT "../lib/supervisor/image/installed"

int cmd_tool(int argc, char **argv)
{
	char self[PATH_MAX], script[PATH_MAX + sizeof(SCRIPT)];
	const ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	char **argument = calloc((size_t)argc + 2, sizeof(*argument));

	if (n <= 0 || !argument) {
		log_warn("find the scripts of %s", argv[0]);
		free(argument);
		return EXIT_NO;
	}
	self[n] = '\0';
	snprintf(script, sizeof(script), "%.*s/" SCRIPT, (int)(strrchr(self, '/') - self), self);
	argument[0] = script;
	memcpy(&argument[1], argv, (size_t)argc * sizeof(*argv));
	setenv("SUPERVISOR", self, 1);
	execv(script, argument);
	const int error = errno;
	free(argument);
	if (error == ENOENT)
		log_warnx("%s is not installed here: the Debian package has it, and a checkout "
			  "(./build.sh %s)",
			  argv[0], argv[0]);
	else
		log_warnx("run %s: %s", script, strerror(error));
	return EXIT_NO;
}
