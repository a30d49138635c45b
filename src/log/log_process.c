/*
 * The log process: drains the output of all services into files. Own user, no capability, empty
 * root: the directory and the pipes come as descriptors over the channel (message.h).
 */
#include "src/log/log_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/socket.h"
#include "src/config/config.h"
#include "src/log/message.h"
#include "src/log/store.h"

#define DRAIN_BYTES 16384
#define PIPE_BYTES  65536 /* pipe(7): what one holds */

/*
 * In memory that outlives this process, once that was handed over: whoever kills it loses no line
 * that it had read, but may see some of the last twice. What lies behind the first `used` streams
 * was never touched, and so takes no memory.
 */
struct streams {
	size_t used;
	struct store_stream stream[SERVICES_MAX];
};
static struct streams own_streams, *all = &own_streams;
static int epoll_fd, directory_fd = -1, handle_fd = -1;
static int look[2];   /* a pipe for what was looked at and is still in its own */
static size_t losing; /* streams that told of lost lines */

_Static_assert(sizeof(own_streams) <= LOG_MEMORY_BYTES, "room for all streams");

/* One message and its descriptor; false: the supervising process is gone or mistaken. */
static bool receive(struct log_message *message, int *fd)
{
	ssize_t n = socket_receive_with(LOG_CHANNEL_FD, message, sizeof(*message), 0, fd);
	if (n == 0)
		return false;
	if (n != (ssize_t)sizeof(*message) || message->magic != LOG_MESSAGE_MAGIC || *fd < 0 ||
	    !memchr(message->name, '\0', sizeof(message->name))) {
		log_warnx("message of %zd bytes not understood", n);
		return false;
	}
	return true;
}

static void say(enum log_message_type type, const char *name, int error)
{
	struct log_message message = {.magic = LOG_MESSAGE_MAGIC, .type = type, .error = error};

	memcpy(message.name, name, strnlen(name, sizeof(message.name) - 1));
	/* No room, or nobody there: then there is nobody to be told either. */
	if (write(LOG_CHANNEL_FD, &message, sizeof(message)) < 0)
		log_warn("tell the supervising process");
}

/* What a predecessor has left there counts as far as it can be right. */
static void take_memory(int fd)
{
	struct streams *shared =
		mmap(NULL, sizeof(own_streams), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	close(fd);
	if (shared == MAP_FAILED) {
		log_warn("memory for my successor");
		return;
	}
	all = shared;
	if (all->used > SERVICES_MAX)
		all->used = 0;
	for (size_t i = 0; i < all->used; i++) {
		struct store_stream *s = &all->stream[i];
		if (s->held >= sizeof(s->line) || !memchr(s->name, '\0', sizeof(s->name)))
			*s = (struct store_stream){0};
		s->pipe_fd = s->file_fd = -1;
		s->told = false;
	}
}

/* The place that a predecessor had for it, or one that was never used or whose stream has ended;
 * NULL: there is none. */
static struct store_stream *free_stream(const char *name)
{
	struct store_stream *found = NULL;

	for (size_t i = 0; i < all->used; i++) {
		struct store_stream *s = &all->stream[i];
		if (s->pipe_fd >= 0)
			continue;
		if (strcmp(s->name, name) == 0)
			return s;
		if (!found || (found->name[0] && !s->name[0]))
			found = s;
	}
	if ((!found || found->name[0]) && all->used < SERVICES_MAX)
		found = &all->stream[all->used++];
	if (found)
		*found = (struct store_stream){.pipe_fd = -1, .file_fd = -1};
	return found;
}

static bool add_stream(const char *name, int fd)
{
	struct store_stream *s =
		directory_fd >= 0 && store_name_valid(name) ? free_stream(name) : NULL;
	struct epoll_event event = {.events = EPOLLIN, .data.ptr = s};

	if (!s) {
		log_warnx("stream \"%s\" refused", name);
		return false;
	}
	/* Without a file the service's output is lost, but the service does not wait for its
	 * reader. */
	if (store_open(s, directory_fd, name) < 0)
		log_warn("keep the output of %s", name);
	if (fcntl(fd, F_SETFL, O_NONBLOCK) < 0 ||
	    epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) < 0) {
		log_warn("drain the output of %s", name);
		if (s->file_fd >= 0)
			close(s->file_fd);
		return false;
	}
	s->pipe_fd = fd;
	return true;
}

/* Each stream's first lost line is told, and when none is any more. */
static void tell_losses(struct store_stream *s)
{
	const bool loses = s->lost > 0;

	if (loses == s->told)
		return;
	s->told = loses;
	losing += loses ? 1 : (size_t)-1;
	if (loses)
		say(LOG_LOSES, s->name, s->error);
	else if (losing == 0)
		say(LOG_KEEPS, "", 0);
}

static void end_stream(struct store_stream *s)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	store_end(s, directory_fd, &now);
	s->lost = 0;
	tell_losses(s);
	epoll_ctl(epoll_fd, EPOLL_CTL_DEL, s->pipe_fd, NULL);
	close(s->pipe_fd);
	if (s->file_fd >= 0)
		close(s->file_fd);
	*s = (struct store_stream){.pipe_fd = -1, .file_fd = -1};
}

static bool read_all(int fd, char *data, size_t bytes)
{
	return small_file_fill(fd, data, bytes) == (ssize_t)bytes;
}

/* A portion leaves its pipe only when it is kept. */
static bool drain(struct store_stream *s)
{
	static char data[DRAIN_BYTES];
	struct timespec now;
	ssize_t n = tee(s->pipe_fd, look[1], sizeof(data), SPLICE_F_NONBLOCK);

	if (n == 0)
		end_stream(s); /* the service is no more */
	if (n <= 0)
		return false;
	const size_t bytes = (size_t)n;
	if (!read_all(look[0], data, bytes))
		fatal("look into the output of %s", s->name);
	clock_gettime(CLOCK_REALTIME, &now);
	if (s->taken < bytes)
		store_take(s, directory_fd, data + s->taken, bytes - s->taken, &now);
	s->taken = 0;
	tell_losses(s);
	return read_all(s->pipe_fd, data, bytes);
}

static volatile sig_atomic_t stop_asked;

static void ask_to_stop(int signal_number)
{
	(void)signal_number;
	stop_asked = 1;
}

/* SIGTERM comes through only while epoll_pwait waits: never between looking at the flag and
 * waiting. */
static void catch_stop(sigset_t *while_waiting)
{
	struct sigaction action = {.sa_handler = ask_to_stop};
	sigset_t blocked;

	sigemptyset(&blocked);
	sigaddset(&blocked, SIGTERM);
	if (sigaction(SIGTERM, &action, NULL) < 0 ||
	    sigprocmask(SIG_BLOCK, &blocked, while_waiting) < 0)
		fatal("signals");
	sigdelset(while_waiting, SIGTERM);
}

/* The last words of those that stopped before us; one that goes on talking does not keep us here.
 */
static void drain_all(void)
{
	struct timespec now;

	for (size_t i = 0; i < all->used; i++) {
		struct store_stream *s = &all->stream[i];
		if (s->pipe_fd < 0)
			continue;
		for (size_t n = 0; n < PIPE_BYTES / DRAIN_BYTES + 1 && drain(s); n++)
			;
		if (s->pipe_fd < 0)
			continue;
		clock_gettime(CLOCK_REALTIME, &now);
		store_end(s, directory_fd, &now);
	}
}

/* While it works, the handle is held, anew at each turn: one that takes too long lets it go, and
 * the supervising process sees to that. */
static void hold_handle(bool hold)
{
	const struct itimerspec when = {.it_value = {.tv_sec = hold ? LOG_HANDLE_MS / 1000 : 0}};

	if (handle_fd >= 0 && timerfd_settime(handle_fd, 0, &when, NULL) < 0)
		log_warn("dead man's handle");
}

/* The next event. Nobody need wake for one that only waits. */
static int wait_for(struct epoll_event *event, const sigset_t *while_waiting)
{
	int n = epoll_pwait(epoll_fd, event, 1, 0, while_waiting);

	if (n == 0) {
		hold_handle(false);
		n = epoll_pwait(epoll_fd, event, 1, -1, while_waiting);
	}
	hold_handle(true);
	return n;
}

static void obey(const struct log_message *message, int fd)
{
	if (message->type == LOG_MEMORY && all == &own_streams) {
		take_memory(fd);
	} else if (message->type == LOG_HANDLE && handle_fd < 0) {
		handle_fd = fd;
	} else if (message->type == LOG_DIRECTORY && directory_fd < 0) {
		directory_fd = fd;
		say(LOG_READS, "", 0);
	} else if (message->type != LOG_STREAM || !add_stream(message->name, fd)) {
		close(fd);
	}
}

int log_worker(int argc, char **argv)
{
	struct epoll_event event = {.events = EPOLLIN, .data.ptr = NULL};
	sigset_t while_waiting;

	(void)argc;
	(void)argv;
	epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (epoll_fd < 0 || epoll_ctl(epoll_fd, EPOLL_CTL_ADD, LOG_CHANNEL_FD, &event) < 0 ||
	    pipe2(look, O_CLOEXEC) < 0)
		fatal("channel");
	catch_stop(&while_waiting);
	for (;;) {
		int n = wait_for(&event, &while_waiting);
		if (n < 0 && errno != EINTR)
			fatal("epoll_pwait");
		if (stop_asked) {
			drain_all();
			return 0;
		}
		if (n != 1)
			continue;
		if (event.data.ptr) {
			drain(event.data.ptr);
			continue;
		}
		struct log_message message;
		int fd;
		if (!receive(&message, &fd))
			return 0;
		obey(&message, fd);
	}
}
