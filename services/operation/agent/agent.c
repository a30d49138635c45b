/*
 * One process a port. Its loop tries everything that could go on (take requests, pass on output,
 * notice the command's end) until nothing does, then waits for any edge. Edges, because a port
 * without a client reports POLLHUP all the time: a level-triggered wait would spin until the host
 * comes.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "services/operation/agent/agent.h"
#include "services/operation/agent/feature.h"
#include "src/base/affix.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/base/subprocess.h"
#include "src/worker/worker.h"
#include "services/operation/operator/record.h"
#include "services/operation/operator/roles.h"

enum { TERMINATION_MS = 2000, HANG_UP_MS = 1000, PORT_CLASS_PATH_MAX = 64 };

enum { STREAM_OUT, STREAM_ERR, STREAMS };

struct port {
	int fd, epoll, signals;
	uint8_t session[8];

	/* Room for half a request that was left behind, and a whole one after it. */
	uint8_t request[2 * (AGENT_HEADER + AGENT_REQUEST_MAX)];
	size_t request_used;
	uint8_t answer[AGENT_HEADER + AGENT_ANSWER_MAX];
	size_t answer_bytes, answer_sent;

	uint64_t abandon_at_ms; /* the port is hung up; 0: it is not, or nobody waits */
	bool busy;		/* a request is being answered */
	bool ending;		/* its last frame is in `answer` */
	pid_t child;		/* 0: none, or its end is known */
	int pidfd;
	int input;	      /* its standard input; -1: it has none, or no more */
	int streams[STREAMS]; /* -1: at its end */
	size_t file_left;     /* READ: bytes that may still be sent; a command: any number */
	uint8_t exit_code;
	struct command_record record;
};

static void watch(const struct port *port, int fd, uint32_t events)
{
	struct epoll_event event = {.events = events | EPOLLET};
	if (epoll_ctl(port->epoll, EPOLL_CTL_ADD, fd, &event) < 0 &&
	    errno != EPERM) /* EPERM: a plain file */
		log_warn("cannot watch descriptor %d", fd);
}

static void put_frame(struct port *port, enum agent_type type, size_t length)
{
	struct agent_header header = {.type = (uint8_t)type, .length = (uint32_t)length};
	memcpy(header.session, port->session, sizeof header.session);
	agent_put_header(port->answer, &header);
	port->answer_bytes = AGENT_HEADER + length;
	port->answer_sent = 0;
}

__attribute__((format(printf, 2, 3))) static void refuse(struct port *port, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	int length = vsnprintf((char *)port->answer + AGENT_HEADER, AGENT_ANSWER_MAX, fmt, args);
	va_end(args);
	put_frame(port, AGENT_REFUSED,
		  length < AGENT_ANSWER_MAX ? (size_t)length : AGENT_ANSWER_MAX - 1);
	port->busy = port->ending = true;
}

static void finish(struct port *port, uint8_t exit_code)
{
	port->answer[AGENT_HEADER] = exit_code;
	put_frame(port, AGENT_EXIT, 1);
	port->ending = true;
}

static void close_streams(struct port *port)
{
	fd_drop(&port->input);
	for (int i = 0; i < STREAMS; i++)
		fd_drop(&port->streams[i]);
}

/* The client is gone or another came: what runs for it ends, what was to be said is forgotten. */
static void abandon(struct port *port)
{
	if (port->child > 0) {
		kill(port->child, SIGTERM);
		if (poll(&(struct pollfd){port->pidfd, POLLIN, 0}, 1, TERMINATION_MS) < 1)
			kill(port->child, SIGKILL);
		subprocess_wait(port->child);
		close(port->pidfd);
		record_result(&port->record, 128 + SIGTERM);
	}
	port->child = 0;
	close_streams(port);
	port->busy = port->ending = false;
	port->answer_bytes = port->answer_sent = 0;
}

_Noreturn static void become(char *const argv[], int input, const int pipes[STREAMS][2])
{
	/* The client's end is ours too, even if this process is killed. */
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	sigset_t none;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	if (input < 0)
		input = open("/dev/null", O_RDWR);
	if (input < 0 || dup2(input, 0) < 0 || dup2(pipes[STREAM_OUT][1], 1) < 0 ||
	    dup2(pipes[STREAM_ERR][1], 2) < 0)
		_exit(111);
	signal(SIGPIPE, SIG_DFL);
	execv("/proc/self/exe", argv);
	log_warn("cannot run /proc/self/exe");
	_exit(111);
}

/* Splits the payload into argv after "supervisor". False with the request refused. */
static bool parse_arguments(struct port *port, char *payload, size_t length,
			    char *argv[AGENT_ARGS_MAX + 2])
{
	size_t count = 0;
	argv[count++] = "supervisor";
	if (length == 0 || payload[length - 1] != '\0') {
		refuse(port, "arguments: expected each to end in a zero byte");
		return false;
	}
	for (size_t at = 0; at < length; at += strlen(payload + at) + 1) {
		if (count == AGENT_ARGS_MAX + 1) {
			refuse(port, "arguments: found more than %d", AGENT_ARGS_MAX);
			return false;
		}
		argv[count++] = payload + at;
	}
	argv[count] = NULL;
	/* Options in first place would make it a second supervising process. */
	if (argv[1][0] == '-') {
		refuse(port, "arguments: expected a command first, found \"%s\"", argv[1]);
		return false;
	}
	return true;
}

static void start_command(struct port *port, char *payload, size_t length, bool fed)
{
	char *argv[AGENT_ARGS_MAX + 2];
	int input[2] = {-1, -1}, pipes[STREAMS][2] = {{-1, -1}, {-1, -1}};
	if (!parse_arguments(port, payload, length, argv))
		return;
	const enum operator_role role = argv[1] ? operator_role_needed(argv + 1) : OPERATOR_READ;
	if (role == OPERATOR_OPERATE || role == OPERATOR_ADMIN)
		record_request(&port->record, argv + 1, "the VM's host");
	pid_t child = -1;
	if ((!fed || pipe2(input, O_CLOEXEC) == 0) && pipe2(pipes[STREAM_OUT], O_CLOEXEC) == 0 &&
	    pipe2(pipes[STREAM_ERR], O_CLOEXEC) == 0)
		child = fork();
	if (child == 0)
		become(argv, input[0], (const int(*)[2])pipes);
	int error = errno;
	fd_close(input[0], 0);
	port->input = input[1];
	for (int i = 0; i < STREAMS; i++)
		fd_close(pipes[i][1], 0);
	if (child > 0) {
		port->pidfd = (int)syscall(SYS_pidfd_open, child, 0);
		if (port->pidfd >= 0) {
			port->child = child;
			port->busy = true;
			port->file_left = SIZE_MAX;
			watch(port, port->pidfd, EPOLLIN);
			if (port->input >= 0) {
				fcntl(port->input, F_SETFL, O_NONBLOCK);
				watch(port, port->input, EPOLLOUT);
			}
			for (int i = 0; i < STREAMS; i++) {
				port->streams[i] = pipes[i][0];
				fcntl(pipes[i][0], F_SETFL, O_NONBLOCK);
				watch(port, pipes[i][0], EPOLLIN);
			}
			return;
		}
		error = errno;
		kill(child, SIGKILL);
		waitpid(child, NULL, 0);
	}
	fd_drop(&port->input);
	for (int i = 0; i < STREAMS; i++)
		fd_close(pipes[i][0], 0);
	record_result(&port->record, 1);
	refuse(port, "cannot start a process: %s", strerror(error));
}

static void start_reading(struct port *port, const char *path)
{
	struct stat info;
	if (path[0] != '/') {
		refuse(port, "read: expected an absolute path, found \"%s\"", path);
		return;
	}
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0 || fstat(fd, &info) < 0) {
		refuse(port, "%s: %s", path, strerror(errno));
		fd_close(fd, 0);
		return;
	}
	if (!S_ISREG(info.st_mode) || info.st_size > AGENT_FILE_MAX) {
		refuse(port, "%s: not a plain file of at most %d bytes", path, AGENT_FILE_MAX);
		close(fd);
		return;
	}
	port->streams[STREAM_OUT] = fd;
	port->file_left = AGENT_FILE_MAX;
	port->busy = true;
	port->exit_code = 0;
}

static void send_signal(struct port *port, const char *text)
{
	int pid, number, end = 0;
	if (sscanf(text, "%d %d%n", &pid, &number, &end) != 2 || text[end] || pid < 2 ||
	    number < 0 || number >= NSIG) {
		refuse(port, "signal: expected PID NUMBER, found \"%s\"", text);
		return;
	}
	if (kill(pid, number) < 0) {
		refuse(port, "signal %d to process %d: %s", number, pid, strerror(errno));
		return;
	}
	port->busy = true;
	finish(port, 0);
}

/* Forward or back, as a time server does that has been told nonsense: only log stamps and what
 * files say of themselves may change by it. */
static void step_clock(struct port *port, const char *text)
{
	struct timespec now;
	int seconds, end = 0;
	if (sscanf(text, "%d%n", &seconds, &end) != 1 || text[end]) {
		refuse(port, "clock: expected SECONDS, found \"%s\"", text);
		return;
	}
	clock_gettime(CLOCK_REALTIME, &now);
	now.tv_sec += seconds;
	if (clock_settime(CLOCK_REALTIME, &now) < 0) {
		refuse(port, "clock by %d seconds: %s", seconds, strerror(errno));
		return;
	}
	port->busy = true;
	finish(port, 0);
}

static void start_request(struct port *port, const struct agent_header *header, char *payload)
{
	if (memcmp(port->session, header->session, sizeof port->session) != 0) {
		abandon(port);
		memcpy(port->session, header->session, sizeof port->session);
	} else if (port->busy) {
		abandon(port);
		refuse(port, "a second request before the answer to the first");
		return;
	}
	/* parse_arguments looks for zero bytes itself; the others take text. */
	const bool runs = header->type == AGENT_RUN || header->type == AGENT_FEED;
	if (!runs && memchr(payload, '\0', header->length)) {
		refuse(port, "request: found a zero byte");
		return;
	}
	char text[AGENT_REQUEST_MAX + 1];
	memcpy(text, payload, header->length);
	text[header->length] = '\0';
	if (runs)
		start_command(port, text, header->length, header->type == AGENT_FEED);
	else if (header->type == AGENT_READ)
		start_reading(port, text);
	else if (header->type == AGENT_CLOCK)
		step_clock(port, text);
	else
		send_signal(port, text);
}

/*
 * Bytes for the command. False: it does not take them yet; nothing else is taken until then. Those
 * of a command that has ended, or reads no more, are dropped. A pipe takes as many as a request can
 * hold (PIPE_BUF) all at once or not at all.
 */
static bool pass_input(struct port *port, const struct agent_header *header, const uint8_t *payload)
{
	uint8_t bytes[AGENT_REQUEST_MAX];

	if (port->input < 0 || memcmp(port->session, header->session, sizeof port->session) != 0)
		return true;
	for (uint32_t i = 0; i < header->length; i++)
		bytes[i] = payload[i] ^ port->session[i % sizeof port->session];
	if (header->length > 0 && write(port->input, bytes, header->length) >= 0)
		return true;
	if (header->length > 0 && errno == EAGAIN)
		return false;
	fd_drop(&port->input);
	return true;
}

/* Returns whether a request, or what is none, was taken out of what has come in: there is room
 * again then, and no other edge tells of what waits for it. */
static bool take_request(struct port *port)
{
	struct agent_header header;
	size_t skip;
	int found = agent_find_request(port->request, port->request_used, &skip, &header);
	if (skip > 0) {
		port->request_used -= skip;
		memmove(port->request, port->request + skip, port->request_used);
	}
	if (!found)
		return skip > 0;
	if (header.type != AGENT_INPUT)
		start_request(port, &header, (char *)port->request + AGENT_HEADER);
	else if (!pass_input(port, &header, port->request + AGENT_HEADER))
		return false;
	size_t whole = AGENT_HEADER + header.length;
	port->request_used -= whole;
	memmove(port->request, port->request + whole, port->request_used);
	return true;
}

/*
 * read(2) gives 0 while no client is connected and EAGAIN while a silent one is. But the driver
 * takes bytes and the news of clients from different queues: a request may be here before the news
 * that the client before it went and that its own came. So a hang-up counts only when it lasts.
 */
static bool read_port(struct port *port)
{
	const size_t room = sizeof port->request - port->request_used;
	struct pollfd client = {.fd = port->fd};
	ssize_t got;

	if (room > 0) {
		got = read(port->fd, port->request + port->request_used, room);
	} else { /* input that the command does not take */
		got = poll(&client, 1, 0) > 0 && (client.revents & POLLHUP) ? 0 : -1;
		errno = EAGAIN;
	}
	if (got > 0) {
		port->request_used += (size_t)got;
		return true;
	}
	if (got < 0 && errno == EAGAIN)
		port->abandon_at_ms = 0;
	if (got == 0 && port->busy && port->abandon_at_ms == 0)
		port->abandon_at_ms = loop_now_ms() + HANG_UP_MS;
	if (port->abandon_at_ms && port->abandon_at_ms <= loop_now_ms()) {
		abandon(port);
		port->abandon_at_ms = 0;
	}
	return false;
}

/* For epoll_wait. */
static int time_left_ms(const struct port *port)
{
	if (port->abandon_at_ms == 0)
		return -1;
	const uint64_t now_ms = loop_now_ms();
	return port->abandon_at_ms > now_ms ? (int)(port->abandon_at_ms - now_ms) : 0;
}

static bool send_answer(struct port *port)
{
	if (port->answer_sent == port->answer_bytes)
		return false;
	ssize_t sent = write(port->fd, port->answer + port->answer_sent,
			     port->answer_bytes - port->answer_sent);
	if (sent <= 0)
		return false;
	port->answer_sent += (size_t)sent;
	if (port->answer_sent == port->answer_bytes && port->ending)
		port->busy = port->ending = false;
	return true;
}

static bool read_stream(struct port *port, int which)
{
	int fd = port->streams[which];
	if (fd < 0)
		return false;
	ssize_t got = read(fd, port->answer + AGENT_HEADER, AGENT_ANSWER_MAX);
	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return false;
	if (got > 0 && (size_t)got > port->file_left)
		got = -1;
	if (got <= 0) {
		close(fd);
		port->streams[which] = -1;
		if (got < 0)
			port->exit_code = 1;
		return true;
	}
	port->file_left -= (size_t)got;
	put_frame(port, which == STREAM_OUT ? AGENT_STDOUT : AGENT_STDERR, (size_t)got);
	return true;
}

static void collect_child(struct port *port)
{
	int status;
	if (port->child == 0 || waitpid(port->child, &status, WNOHANG) != port->child)
		return;
	port->exit_code =
		(uint8_t)(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
	record_result(&port->record, port->exit_code);
	close(port->pidfd);
	port->child = 0;
	fd_drop(&port->input);
}

/* One step of the answer in progress. False: nothing can be done now. */
static bool go_on(struct port *port)
{
	if (send_answer(port))
		return true;
	if (!port->busy || port->ending || port->answer_sent < port->answer_bytes)
		return false;
	/* First whether it has ended, then what it wrote: so nothing written before the end is
	 * missed, and a pipe that a grandchild keeps open delays nothing. */
	collect_child(port);
	if (read_stream(port, STREAM_OUT) || read_stream(port, STREAM_ERR))
		return true;
	if (port->child)
		return false;
	close_streams(port);
	finish(port, port->exit_code);
	return true;
}

/* Who asked would wait for ever: the port stays open on the host's side whatever becomes of us. */
static void say_goodbye(struct port *port)
{
	bool was_busy = port->busy && !port->ending;
	while (send_answer(port))
		;
	abandon(port);
	if (was_busy) {
		refuse(port, "the agent was told to end");
		send_answer(port);
	}
}

static int watch_termination(void)
{
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static int serve(const char *path)
{
	static struct port port;
	struct epoll_event event;
	struct signalfd_siginfo told;
	port.input = port.streams[0] = port.streams[1] = -1;
	signal(SIGPIPE, SIG_IGN); /* a command need not read what it is fed */
	port.epoll = epoll_create1(EPOLL_CLOEXEC);
	port.signals = watch_termination();
	port.fd = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (port.epoll < 0 || port.signals < 0 || port.fd < 0) {
		log_warn("cannot open %s", path);
		return 1;
	}
	watch(&port, port.fd, EPOLLIN | EPOLLOUT);
	watch(&port, port.signals, EPOLLIN);
	for (;;) {
		while (read_port(&port) || take_request(&port) || go_on(&port))
			;
		if (read(port.signals, &told, sizeof told) == sizeof told) {
			say_goodbye(&port);
			return 0;
		}
		if (epoll_wait(port.epoll, &event, 1, time_left_ms(&port)) < 0 && errno != EINTR) {
			log_warn("cannot wait for %s", path);
			return 1;
		}
	}
}

/* Device nodes of the ports that are ours. */
static size_t find_ports(char paths[AGENT_PORTS_MAX][PORT_CLASS_PATH_MAX])
{
	size_t count = 0;

	FOR_EACH_ENTRY (entry, opendir("/sys/class/virtio-ports")) {
		char path[NAME_MAX + 8], name[64];
		snprintf(path, sizeof path, "%s/name", entry.name);
		small_file_read(entry.directory, path, name, sizeof name);
		if (count < AGENT_PORTS_MAX && strlen(entry.name) <= 32 &&
		    starts_with(name, AGENT_PORT_NAME) &&
		    strchr(".\n", name[strlen(AGENT_PORT_NAME)]))
			snprintf(paths[count++], PORT_CLASS_PATH_MAX, "/dev/%.32s", entry.name);
	}
	return count;
}

int agent_worker(int argc, char **argv)
{
	char paths[AGENT_PORTS_MAX][PORT_CLASS_PATH_MAX];
	if (argc != 1)
		return worker_usage("takes no argument, found \"%s\"", argv[1]);
	signal(SIGPIPE, SIG_IGN);
	size_t count = find_ports(paths);
	if (count == 0) {
		log_info("no virtio-serial port \"%s\": the host has no way in", AGENT_PORT_NAME);
		worker_ready();
		return 0;
	}
	pid_t others[AGENT_PORTS_MAX] = {0};
	for (size_t i = 1; i < count; i++) {
		others[i] = fork();
		if (others[i] < 0)
			log_warn("cannot start a process for %s", paths[i]);
		if (others[i] == 0) {
			prctl(PR_SET_PDEATHSIG, SIGTERM);
			_exit(serve(paths[i]));
		}
	}
	worker_ready();
	int status = serve(paths[0]);
	/* With our end the others are killed: first let them say goodbye, too. */
	for (size_t i = 1; i < count; i++)
		if (others[i] > 0)
			kill(others[i], SIGTERM);
	for (size_t i = 1; i < count; i++)
		if (others[i] > 0)
			waitpid(others[i], NULL, 0);
	return status;
}
