#include "src/cli/confirm.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/log.h"

/* -1: there is none. */
static int terminal(void)
{
	const char *remote = getenv(CONFIRM_TERMINAL);

	if (remote)
		return (int)strtol(remote, NULL, 10);
	return isatty(STDIN_FILENO) ? STDIN_FILENO : -1;
}

bool confirm_has_terminal(void)
{
	return terminal() >= 0;
}

void confirm_read(char *line, size_t bytes)
{
	const int fd = terminal();
	size_t used = 0;
	char c = 0;

	while (read(fd, &c, 1) == 1 && c != '\n')
		if (used + 1 < bytes)
			line[used++] = c;
	line[used] = '\0';
}

bool confirm(const char *question, const char *refusal, const char *hint)
{
	char answer[8];

	if (!confirm_has_terminal()) {
		log_warnx("%s: there is no terminal to ask at; %s", refusal, hint);
		return false;
	}
	fflush(stdout);
	fprintf(stderr, "%s [y/N] ", question);
	confirm_read(answer, sizeof(answer));
	if (answer[0] == 'y' || answer[0] == 'Y')
		return true;
	log_warnx("%s", refusal);
	return false;
}
