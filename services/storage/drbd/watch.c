/* What the kernel says of DRBD, as it changes: the stream of `drbdsetup events2`. */
#include "services/storage/drbd/drbd.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

/* The lines of one change are written in one go: only a very busy machine lets anybody wait. */
#define REST_MS 1000

int drbd_begin(char *const argv[], int *pid)
{
	/* events2 never ends by itself: it must not outlive the worker that reads it. */
	return subprocess_open(&(struct subprocess){.argv = argv, .flags = SUBPROCESS_TIED}, pid);
}

int drbd_watch_open(struct drbd_watch *watch)
{
	static char *const argv[] = {DRBD_SETUP, "events2", DRBD_RESOURCE, NULL};

	*watch = (struct drbd_watch){.fd = -1, .pid = -1};
	watch->fd = drbd_begin(argv, &watch->pid);
	return watch->fd < 0 ? -1 : 0;
}

int drbd_ask(char *const argv[], char *text, size_t text_bytes)
{
	const struct subprocess tool = {.argv = argv, .flags = SUBPROCESS_TIED};
	const int code = subprocess_capture(&tool, text, text_bytes);

	if (code > 0)
		errno = EIO;
	return code == 0 ? 0 : -1;
}

int drbd_is_new(void)
{
	static char *const argv[] = {DRBD_SETUP, "get-gi", DRBD_MINOR, NULL};
	char text[256];

	return drbd_ask(argv, text, sizeof(text)) < 0 ? -1 : drbd_gi_is_new(text, strlen(text));
}

static void take_lines(struct drbd_watch *watch)
{
	char *newline;

	while ((newline = memchr(watch->buffer, '\n', watch->used))) {
		size_t length = (size_t)(newline - watch->buffer);
		drbd_state_line(&watch->state, watch->buffer, length);
		watch->used -= length + 1;
		memmove(watch->buffer, newline + 1, watch->used);
	}
	if (watch->used == sizeof(watch->buffer))
		watch->used = 0; /* no line of events2 is that long */
}

static int read_lines(struct drbd_watch *watch, int timeout_ms)
{
	struct pollfd poll_fd = {.fd = watch->fd, .events = POLLIN};
	int ready;

	do
		ready = poll(&poll_fd, 1, timeout_ms);
	while (ready < 0 && errno == EINTR);
	if (ready <= 0)
		return ready;
	ssize_t n =
		read(watch->fd, watch->buffer + watch->used, sizeof(watch->buffer) - watch->used);
	if (n < 0 && errno == EINTR)
		return 1;
	if (n <= 0)
		return -1;
	watch->used += (size_t)n;
	take_lines(watch);
	return 1;
}

int drbd_watch_next(struct drbd_watch *watch, int timeout_ms)
{
	int got = read_lines(watch, timeout_ms);

	while (got > 0 && drbd_is_half_told(&watch->state)) {
		const int more = read_lines(watch, REST_MS);
		if (more == 0)
			break;
		got = more;
	}
	return got;
}

void drbd_watch_close(struct drbd_watch *watch)
{
	if (watch->pid > 0) {
		kill(watch->pid, SIGKILL);
		subprocess_wait(watch->pid);
	}
	fd_drop(&watch->fd);
	watch->pid = -1;
}
