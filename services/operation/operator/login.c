/* operator-login -c FINGERPRINT: the login shell. Each key's forced command is its fingerprint. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/operation/operator/feature.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/worker/handover.h"

#define SOCKET "/run/operator.sock"

int operator_login(int argc, char **argv)
{
	const char *command = getenv("SSH_ORIGINAL_COMMAND"), *client = getenv("SSH_CONNECTION");
	char address[INET6_ADDRSTRLEN];

	if (argc != 3 || strcmp(argv[1], "-c") != 0 || !command || !client) {
		log_warnx("there is no shell here: name a verb, such as `status` or `help`");
		return 1;
	}
	const int fd = socket_connect(SOCKET);
	if (fd < 0) {
		log_warn("connect to the service `operator`");
		return 1;
	}
	snprintf(address, sizeof(address), "%.*s", (int)strcspn(client, " "), client);
	return handover_run(fd, address, argv[2], command);
}
