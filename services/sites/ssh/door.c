#include "services/sites/ssh/door.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/sites/ssh/command.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/site/wake.h"
#include "src/worker/handover.h"

/* The lines "=HOST SITE" have the short name of a renamed site. */
static bool site_of(const char *user, char site[NAME_BYTES])
{
	char host[SITE_HOST_MAX + 1];

	FOR_EACH_LINE (line, fopen(DOOR_KEYS, "re"))
		if (sscanf(line.text, "=%64s %31s", host, site) == 2 && strcmp(host, user) == 0)
			return true;
	return site_name(user, site);
}

static int print_keys(const char *user)
{
	char site[NAME_BYTES];

	if (!site_of(user, site))
		return 1;
	const size_t length = strlen(site);
	FILE *keys = fopen(DOOR_KEYS, "re");

	if (!keys) {
		log_warn("open " DOOR_KEYS);
		return 1;
	}
	FOR_EACH_LINE (line, keys)
		if (strncmp(line.text, site, length) == 0 && line.text[length] == ' ')
			fputs(line.text + length + 1, stdout);
	return 0;
}

/* Such a site has a line "+SITE". Its service decides again. */
static bool has_shell(const char *user)
{
	char site[NAME_BYTES], name[NAME_BYTES];

	FOR_EACH_LINE (line, site_of(user, site) ? fopen(DOOR_KEYS, "re") : NULL)
		if (sscanf(line.text, "+%31s", name) == 1 && strcmp(name, site) == 0)
			return true;
	return false;
}

static int print_logs(const char *user)
{
	char site[NAME_BYTES] = "", text[4096];
	const int fd = site_of(user, site) ? socket_connect(DOOR_LOGS) : -1;

	if (fd < 0 || !socket_send_all(fd, site, sizeof(site))) {
		log_warn("the site's logs cannot be reached just now");
		return 1;
	}
	for (ssize_t n = 0; (n = socket_receive(fd, text, sizeof(text))) > 0;)
		fwrite(text, 1, (size_t)n, stdout);
	return fflush(stdout) != 0;
}

static int connect_to(const char *user, const char *command)
{
	const bool is_transfer =
		command_runs(command, COMMAND_SFTP) || command_runs(command, "rsync");
	const bool is_php = command_runs(command, "php") || command_runs(command, "database") ||
			    (!is_transfer && has_shell(user));
	char path[sizeof(DOOR_SOCKETS) + NAME_BYTES], site[NAME_BYTES];

	errno = EINVAL;
	if (!site_of(user, site))
		return -1;
	snprintf(path, sizeof(path), "%s%s", is_php ? HANDOVER_COMMAND_SOCKETS : DOOR_SOCKETS,
		 site);
	return wake_and_connect(site, path);
}

int door(int argc, char **argv)
{
	const char *site = getenv("USER"), *visitor = getenv(DOOR_VISITOR), *right = "";

	log_init(site ? site : DOOR_NAME);
	if (argc == 3 && strcmp(argv[1], "keys") == 0)
		return print_keys(argv[2]);
	if (!site || strchr(site, '/') ||
	    !(argc == 1 ? has_shell(site) : argc == 3 && strcmp(argv[1], "-c") == 0)) {
		log_warnx("there is no shell here: only sftp, rsync, php, database and logs");
		return 1;
	}
	const char *command = argc == 1 ? "" : argv[2];
	if (strcmp(command, SSH_READ_ONLY) == 0) {
		right = command;
		command = getenv("SSH_ORIGINAL_COMMAND");
		command = command ? command : "";
	}
	if (!*right && strcmp(command, "logs") == 0)
		return print_logs(site);
	int fd = connect_to(site, command);
	if (fd < 0) {
		log_warn("the site's files cannot be reached just now");
		return 1;
	}
	return handover_run(fd, visitor ? visitor : "somebody", right, command);
}
