/*
 * Worker `@operator PORT`: runs the commands that login.c passes on. A command is quoted as for a
 * shell,
 * but nothing in it is expanded:
 *
 *   [--input=BYTES [--terminal]] VERB ARGUMENT…
 *
 * With --input, the verb starts only when that much has arrived, and reads no more: a lost
 * connection cannot apply half a file. With --terminal, the rest of the stream is what the operator
 * types. Clients of the neighbouring releases depend on this format.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/operation/operator/feature.h"
#include "services/operation/operator/record.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/cli/confirm.h"
#include "src/cli/verbs.h"
#include "src/process/clients.h"
#include "src/syntax/command_line.h"
#include "src/syntax/values.h"
#include "src/worker/clients.h"
#include "src/worker/handover.h"
#include "src/worker/worker.h"

#define INPUT	      "--input="
#define INPUT_MAX     (1 << 20) /* fs.pipe-max-size */
#define LOGGED_BYTES  400
#define COMMANDS_MAX  16   /* at once, and as many more for each higher role */
#define LOOK_MS	      5000 /* between two checks that a running command's key is still valid */
#define LAST_REPLY_MS 5000
#define PAUSE_MS      50

struct request {
	struct handover session;
	char *word[COMMAND_WORDS + 2];
	char **verb;	     /* in `word`, with room for the program's name before it */
	int64_t input_bytes; /* -1: all of the stream */
	bool terminal;
	enum operator_role needed;
};

static int refuse(const struct request *request, int code, const char *why)
{
	log_warnx("[%d] refused: %s", getpid(), why);
	dprintf(request->session.standard[2], "supervisor: %s\n", why);
	return code;
}

static bool parse(struct request *request)
{
	char **word = request->word + 1;

	request->input_bytes = -1;
	if (command_split(request->session.command, word) == 0)
		return false;
	if (strncmp(*word, INPUT, strlen(INPUT)) == 0) {
		if (!number_in(*word++ + strlen(INPUT), 0, INPUT_MAX, &request->input_bytes))
			return false;
		request->terminal = *word && strcmp(*word, "--terminal") == 0;
		word += request->terminal;
	}
	request->verb = word;
	return *word;
}

/* Each line stays one line, and a long command takes several: padding hides nothing. */
static void log_command(const struct request *request, const struct operator_key *key)
{
	const struct handover *session = &request->session;
	static struct buffer shown;

	if (request->verb)
		record_print(buffer_begin(&shown), request->verb);
	else
		fputs("(no valid command)", buffer_begin(&shown));
	buffer_end(&shown);
	const char *rest = shown.text;
	do {
		char part[LOGGED_BYTES + 1];
		size_t used = 0;
		for (; *rest && used < LOGGED_BYTES; rest++)
			part[used++] = (char)((unsigned char)*rest < ' ' ? '?' : *rest);
		part[used] = '\0';
		log_info("[%d] %s (%.60s) from %s: %s", getpid(), session->forced,
			 key ? key->comment : "unknown", session->address, part);
	} while (*rest);
}

/* A pipe that holds the next bytes of the stream. -1: they did not all arrive. */
static int receive_input(int stream, size_t bytes)
{
	char *data = malloc(bytes + 1);
	const bool whole = data && small_file_fill(stream, data, bytes) == (ssize_t)bytes;
	const int input = whole ? subprocess_input(data, bytes) : -1;

	free(data);
	return input;
}

static int prepare_child(const void *context)
{
	const struct request *request = context;
	char number[16];

	if (request->terminal) {
		snprintf(number, sizeof(number), "%d", dup(request->session.standard[0]));
		if (setenv(CONFIRM_TERMINAL, number, 1) < 0)
			return -1;
	}
	unsetenv("NOTIFY_SOCKET");
	if (setenv(OPERATOR_ADDRESS, request->session.address, 1) < 0)
		return -1;
	return setenv(OPERATOR_FINGERPRINT, request->session.forced, 1);
}

static bool is_allowed(const struct request *request, const struct cluster *cluster)
{
	const struct operator_key *key = operator_find(cluster, request->session.forced);

	return key && key->role >= request->needed;
}

/* Ends the command if its client disconnects or loses its role. Returns the exit code. */
static int await_command(const struct request *request, struct worker_context *context, pid_t pid)
{
	struct pollfd wait[] = {
		{.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN},
		{.fd = request->session
			       .standard[2]}, /* POLLERR or POLLHUP when sshd has closed it */
	};

	while (wait[0].fd >= 0) {
		const int ready = poll(wait, 2, LOOK_MS);
		if (ready > 0 || (ready < 0 && errno != EINTR))
			break;
		if (ready == 0 && worker_reload(context) &&
		    !is_allowed(request, context->cluster)) {
			kill(pid, SIGTERM);
			refuse(request, EXIT_NO, "this key has lost its role");
			break;
		}
	}
	if (wait[1].revents)
		kill(pid, SIGTERM);
	const int code = subprocess_wait(pid);
	return code < 0 ? EXIT_NO : code;
}

static int run(struct request *request, struct worker_context *context)
{
	static char name[] = "supervisor";
	const int *standard = request->session.standard;
	const int input = request->input_bytes < 0
				  ? standard[0]
				  : receive_input(standard[0], (size_t)request->input_bytes);

	if (input < 0)
		return refuse(request, EXIT_NO, "the input is incomplete");
	request->verb[-1] = name;
	const pid_t pid = subprocess_start(&(struct subprocess){.argv = request->verb - 1,
								.path = "/proc/self/exe",
								.input = input,
								.output = standard[1],
								.errors = standard[2],
								.prepare = prepare_child,
								.context = request});
	if (pid < 0)
		return refuse(request, EXIT_NO, "this node cannot start another process");
	const int code = await_command(request, context, pid);
	log_info("[%d] exit code %d", getpid(), code);
	return code;
}

static int authorize_and_run(struct request *request, size_t others)
{
	struct worker_context context;
	char why[128];

	/* For each command: a connection can be older than the cluster file. */
	worker_load_only(&context, NULL);
	const struct operator_key *key = operator_find(context.cluster, request->session.forced);
	const bool valid = parse(request);
	log_command(request, key);
	if (!key)
		return refuse(request, EXIT_NO, "this key is no longer in the cluster file");
	if (!valid)
		return refuse(request, EXIT_USAGE,
			      "expected a verb, and at most 1 MiB with --input");
	request->needed = operator_role_needed(request->verb);
	if (request->needed == OPERATOR_NOBODY)
		return refuse(request, EXIT_NO, "this command is not available over SSH");
	if (key->role < request->needed) {
		snprintf(why, sizeof(why),
			 "this command needs the role %s, and this key has the role %s",
			 operator_role_name(request->needed), operator_role_name(key->role));
		return refuse(request, EXIT_NO, why);
	}
	if (others >= COMMANDS_MAX * ((size_t)key->role + 1))
		return refuse(request, EXIT_NO, "too many commands are running on this node");
	if (request->needed == OPERATOR_READ)
		return run(request, &context);
	struct command_record record;
	char who[sizeof(record.who)];
	snprintf(who, sizeof(who), "%.40s (%.15s) from %s", key->comment, request->session.forced,
		 request->session.address);
	record_request(&record, request->verb, who);
	const int code = run(request, &context);
	record_result(&record, code);
	return code;
}

static int serve(void *owner, int fd, size_t others)
{
	static struct request request;

	(void)owner;
	/* stop_later() allocates, so it may only interrupt the listener. */
	signal(SIGTERM, SIG_DFL);
	if (!handover_receive(fd, &request.session))
		return 1;
	const uint8_t code = (uint8_t)authorize_and_run(&request, others);
	return socket_send_all(fd, &code, 1) ? 0 : 1;
}

static struct listen_def sshd = {.socket_type = SOCK_STREAM};

/* sshd stops after this service. The response to `reboot` has arrived when its client
 * disconnects. */
static void stop_later(int number)
{
	struct clients_snapshot now = {0};

	(void)number;
	for (int ms = 0; ms < LAST_REPLY_MS && clients_accepted(&now, &sshd) > 0; ms += PAUSE_MS) {
		clients_snapshot_free(&now);
		poll(NULL, 0, PAUSE_MS);
	}
	_exit(0);
}

int operator_worker(int argc, char **argv)
{
	int64_t port = 0;

	if (argc != 2 || !number_in(argv[1], 1, UINT16_MAX, &port))
		return worker_usage("expected the PORT of sshd");
	const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	memcpy(&sshd.address, &any, sizeof(any));
	sigaction(SIGTERM, &(struct sigaction){.sa_handler = stop_later}, NULL);
	clients_serve(serve, NULL);
}
