/* The command line's end of the control socket, and what its verbs have in common. */
#ifndef SUPERVISOR_CLI_CLIENT_H
#define SUPERVISOR_CLI_CLIENT_H

#include "src/cli/options.h"
#include "src/cli/verbs.h"
#include "src/control/protocol.h"

/* Put the name of a service, or of a node, into the request; -1 with a message when none can be
 * called so. */
int client_name(struct control_request *request, const char *name);
int client_node(struct control_request *request, const char *name);

/*
 * Sends the request and calls each() for every record but the END. Returns the exit code; prints
 * the END's line on stderr if it is not 0. `each` may be NULL. `said` (may be NULL) gets the END's
 * line.
 */
int client_call(const struct client_options *options, struct control_request *request,
		void (*each)(void *owner, const struct control_record *record), void *owner,
		char *said, size_t said_bytes);

/*
 * Likewise, but each() gets an END at last. With --json what it writes are the elements of an
 * array, `first` being that of json.h; no array is printed when nobody answers.
 */
int client_list(const struct client_options *options, struct control_request *request,
		void (*each)(void *owner, const struct control_record *record), void *owner,
		bool *first, char *said, size_t said_bytes);

/*
 * For whoever has other things to wait for as well: what happens to the members, as CONTROL_EVENT
 * records (CONTROL_WATCH), over a connection that the caller polls and closes. -1 with a message.
 */
int client_watch(const char *run_dir);
/* Likewise for a request that is answered with a descriptor (learn_receive); -1 with a message. */
int client_learn(const struct client_options *options, struct control_request *request);
/* One whole record, waited for: 0. -1 with errno; errno 0: the supervisor hung up. */
int client_receive(int fd, struct control_record *record);

/* A worker asks for one lease. False, and all zero: no response within that time. */
bool client_lease(const char *name, uint32_t within_ms, struct control_lease *lease);

/* All records of a short answer, as far as they come within that time. False: not all came.
 * Process 1 does not answer while it loads a configuration. */
bool client_ask(const char *run_dir, struct control_request *request, uint32_t within_ms,
		void (*each)(void *owner, const struct control_record *record), void *owner);

/* A request that takes its time: its LINE records are printed on stderr as they come, the END's
 * line on stdout. Obeys --force and --no-wait. */
int client_follow(const struct client_options *options, struct control_request *request);

/* "3.2s", "5m10s", "2h3m", "4d1h" into text (at least 16 bytes); returns text. */
const char *client_duration(uint64_t ms, char *text, size_t bytes);
/* Colour around a word, only on a terminal and without NO_COLOR: red for trouble, green for fine,
 * yellow for between. */
const char *client_colour(const char *state);
const char *client_colour_end(void);

#endif
