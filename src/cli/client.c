#include "src/cli/client.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/run_directory.h"
#include "src/cli/answer.h"

/* The supervising process answers at once; what takes its time are services. */
#define ANSWER_SECONDS 30
/* How often to come back after it has made room for others. */
#define TRIES 100

static int put_name(char *to, size_t bytes, const char *kind, const char *name)
{
	if ((size_t)snprintf(to, bytes, "%s", name) < bytes)
		return 0;
	log_warnx("no %s called \"%s\"", kind, name);
	return -1;
}

int client_name(struct control_request *request, const char *name)
{
	return put_name(request->name, sizeof(request->name), "service", name);
}

int client_node(struct control_request *request, const char *name)
{
	return put_name(request->node, sizeof(request->node), "node", name);
}

static int connect_to(const char *run_dir)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

	if (fd < 0) {
		log_warn("socket");
		return -1;
	}
	int n = snprintf(address.sun_path, sizeof(address.sun_path), "%s/control", run_dir);
	if (n < 0 || (size_t)n >= sizeof(address.sun_path)) {
		log_warnx("%s: too long for a socket's directory", run_dir);
		close(fd);
		return -1;
	}
	/* connect(2) waits while too many others do; this ends it, and a send(2). */
	struct timeval limit = {.tv_sec = ANSWER_SECONDS};
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
		if (errno == ENOENT || errno == ECONNREFUSED)
			log_warnx("no supervisor runs here: %s: %s", address.sun_path,
				  strerror(errno));
		else
			log_warn("connect to %s", address.sun_path);
		close(fd);
		return -1;
	}
	return fd;
}

/* The answer may take any time. */
static bool waits(const struct control_request *request)
{
	return request->verb == CONTROL_WATCH || request->verb == CONTROL_LEARN ||
	       ((request->verb == CONTROL_START || request->verb == CONTROL_STOP ||
		 request->verb == CONTROL_RESTART || request->verb == CONTROL_RELOAD ||
		 request->verb == CONTROL_SCALE || request->verb == CONTROL_MOVE ||
		 request->verb == CONTROL_DRAIN || request->verb == CONTROL_UNDRAIN ||
		 request->verb == CONTROL_CONFIRM || request->verb == CONTROL_DISCARD) &&
		!(request->flags & CONTROL_NO_WAIT));
}

static int ask(int fd, struct control_request *request)
{
	struct timeval limit = {.tv_sec = ANSWER_SECONDS};

	request->magic = CONTROL_MAGIC;
	if (!waits(request))
		setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	if (send(fd, request, sizeof(*request), MSG_NOSIGNAL) == (ssize_t)sizeof(*request))
		return 0;
	return -1;
}

/* Of too many clients at once it drops those that have not said yet what they want. Of their
 * request nothing was read: it can be made again, whatever it is. */
static bool has_made_room(int error)
{
	return error == EPIPE || error == ECONNRESET;
}

int client_receive(int fd, struct control_record *record)
{
	ssize_t n;

	do
		n = recv(fd, record, CONTROL_RECORD_BYTES + ALARM_BYTES - 1, 0);
	while (n < 0 && errno == EINTR);
	if (n >= (ssize_t)CONTROL_RECORD_BYTES && record->magic == CONTROL_MAGIC) {
		record->alarm[(size_t)n - CONTROL_RECORD_BYTES] = '\0';
		return 0;
	}
	if (n >= 0)
		errno = 0;
	return -1;
}

static void say_why(int error, bool asked)
{
	errno = error;
	if (!asked)
		log_warn("ask the supervisor");
	else if (error == EAGAIN)
		log_warnx("the supervisor does not answer");
	else
		log_warnx("the supervisor hung up before its answer was complete");
}

/* Asks, and gets the first record of the answer. Returns the connection, -1 with a message. */
static int open_call(const struct client_options *options, struct control_request *request,
		     struct control_record *record)
{
	for (int tries = 1;; tries++) {
		int fd = connect_to(options->run_dir);
		if (fd < 0)
			return -1;
		bool asked = ask(fd, request) == 0;
		if (asked && client_receive(fd, record) == 0)
			return fd;
		int error = errno;
		close(fd);
		if (has_made_room(error) && tries < TRIES)
			continue;
		say_why(error, asked);
		return -1;
	}
}

static int begin(const char *run_dir, struct control_request *request)
{
	int fd = connect_to(run_dir);

	if (fd >= 0 && ask(fd, request) < 0) {
		log_warn("ask the supervisor");
		close(fd);
		fd = -1;
	}
	return fd;
}

bool client_ask(const char *run_dir, struct control_request *request, uint32_t within_ms,
		void (*each)(void *owner, const struct control_record *record), void *owner)
{
	const uint64_t end_ms = loop_now_ms() + within_ms;
	struct control_record record = {.type = CONTROL_LINE_RECORD};
	int fd = begin(run_dir, request);

	while (fd >= 0 && record.type != CONTROL_END) {
		struct pollfd answer = {.fd = fd, .events = POLLIN};
		const uint64_t now_ms = loop_now_ms();
		const int ready = now_ms < end_ms ? poll(&answer, 1, (int)(end_ms - now_ms)) : 0;
		if (ready < 0 && errno == EINTR)
			continue;
		if (ready <= 0 || client_receive(fd, &record) < 0)
			break;
		each(owner, &record);
	}
	if (fd >= 0)
		close(fd);
	return record.type == CONTROL_END;
}

int client_watch(const char *run_dir)
{
	struct control_request request = {.verb = CONTROL_WATCH};

	return begin(run_dir, &request);
}

int client_learn(const struct client_options *options, struct control_request *request)
{
	struct control_record record;
	int fd = connect_to(options->run_dir);

	if (fd < 0)
		return -1;
	if (ask(fd, request) < 0)
		say_why(errno, false);
	else if (recv(fd, &record, sizeof(record), MSG_PEEK) != (ssize_t)CONTROL_RECORD_BYTES)
		return fd;
	else
		log_warnx("%s", record.end.text);
	close(fd);
	return -1;
}

/* As client_call(); `answered`: whether there was a whole answer. */
static int call(const struct client_options *options, struct control_request *request,
		void (*each)(void *owner, const struct control_record *record), void *owner,
		char *said, size_t said_bytes, bool *answered)
{
	struct control_record record;
	int fd = open_call(options, request, &record), rc = 0;

	if (fd < 0)
		return EXIT_NO;
	while (record.type != CONTROL_END && rc == 0) {
		if (each)
			each(owner, &record);
		rc = client_receive(fd, &record);
	}
	if (rc < 0)
		say_why(errno, true);
	close(fd);
	*answered = rc == 0;
	if (rc < 0)
		return EXIT_NO;
	record.end.text[sizeof(record.end.text) - 1] = '\0';
	if (record.end.code && record.end.text[0])
		log_warnx("%s%s%s", options->about ? options->about : "",
			  options->about ? ": " : "", record.end.text);
	if (said)
		snprintf(said, said_bytes, "%s", record.end.text);
	return record.end.code;
}

int client_call(const struct client_options *options, struct control_request *request,
		void (*each)(void *owner, const struct control_record *record), void *owner,
		char *said, size_t said_bytes)
{
	bool answered;

	return call(options, request, each, owner, said, said_bytes, &answered);
}

struct list {
	void (*each)(void *owner, const struct control_record *record);
	void *owner;
	bool *first, open;
};

static void open_list(struct list *list)
{
	if (!list->open)
		json_open(list->first, NULL, '[');
	list->open = true;
}

static void each_of_list(void *owner, const struct control_record *record)
{
	struct list *list = owner;

	open_list(list);
	list->each(list->owner, record);
}

int client_list(const struct client_options *options, struct control_request *request,
		void (*each)(void *owner, const struct control_record *record), void *owner,
		bool *first, char *said, size_t said_bytes)
{
	struct list list = {.each = each, .owner = owner, .first = first, .open = !options->json};
	const struct control_record end = {.type = CONTROL_END};
	bool answered = false;

	int code = call(options, request, each_of_list, &list, said, said_bytes, &answered);
	if (answered)
		open_list(&list); /* there was nothing to tell */
	each(owner, &end);
	if (options->json && list.open)
		json_close(first, ']');
	return code;
}

static void print_line(void *owner, const struct control_record *record)
{
	(void)owner;
	if (record->type == CONTROL_LINE_RECORD)
		fprintf(stderr, "%s\n", record->line.text);
}

int client_follow(const struct client_options *options, struct control_request *request)
{
	char said[CONTROL_TEXT_BYTES] = "";

	if (options->force)
		request->flags |= CONTROL_FORCE;
	if (options->no_wait)
		request->flags |= CONTROL_NO_WAIT;
	int code = client_call(options, request, print_line, NULL, said, sizeof(said));
	if (code == EXIT_FINE && said[0])
		answer_line(said);
	return code;
}

const char *client_duration(uint64_t ms, char *text, size_t bytes)
{
	unsigned long long s = ms / 1000;

	if (s < 60)
		snprintf(text, bytes, "%llu.%llus", s, (unsigned long long)(ms % 1000 / 100));
	else if (s < 3600)
		snprintf(text, bytes, "%llum%llus", s / 60, s % 60);
	else if (s < 86400)
		snprintf(text, bytes, "%lluh%llum", s / 3600, s % 3600 / 60);
	else
		snprintf(text, bytes, "%llud%lluh", s / 86400, s % 86400 / 3600);
	return text;
}

static bool colours(void)
{
	const char *no = getenv("NO_COLOR");

	return isatty(STDOUT_FILENO) && !(no && *no);
}

const char *client_colour(const char *state)
{
	static const char *const good[] = {"ready", "alive", "held", "paired"},
				 *const bad[] = {"failed",  "backoff", "dead",
						 "revoked", "twins",   "clones"};

	if (!colours())
		return "";
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		if (strcmp(state, good[i]) == 0)
			return "\033[32m";
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		if (strcmp(state, bad[i]) == 0)
			return "\033[31m";
	return "\033[33m";
}

const char *client_colour_end(void)
{
	return colours() ? "\033[0m" : "";
}

struct wanted_lease {
	const char *name;
	struct control_lease *found;
};

static void keep_lease(void *owner, const struct control_record *record)
{
	const struct wanted_lease *wanted = owner;

	if (record->type == CONTROL_LEASE_RECORD && strcmp(record->lease.name, wanted->name) == 0)
		*wanted->found = record->lease;
}

bool client_lease(const char *name, uint32_t within_ms, struct control_lease *lease)
{
	*lease = (struct control_lease){0};
	client_ask(run_directory(), &(struct control_request){.verb = CONTROL_LEASE}, within_ms,
		   keep_lease, &(struct wanted_lease){name, lease});
	return lease->name[0] != '\0';
}
