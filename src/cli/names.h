/* Words of the command line that mean services: NAME; NAME for all its NAME@INSTANCE; a pattern of
 * glob(7). */
#ifndef SUPERVISOR_CLI_NAMES_H
#define SUPERVISOR_CLI_NAMES_H

#include "src/cli/client.h"
#include "src/config/config.h"

struct names {
	size_t count;
	struct {
		char name[SERVICE_NAME_BYTES];
		bool known; /* else it is the word itself, for the supervising process to refuse */
	} service[SERVICES_MAX + CLIENT_ARGUMENTS_MAX];
};

/* Those that the first `words` arguments mean, each once, in their order. EXIT_FINE, or the exit
 * code with a message. */
int names_find(const struct client_options *options, int words, struct names *names);
/* Makes the request for each of them, one after another: the worst exit code. */
int names_call(struct client_options *options, int words, struct control_request *request);

#endif
