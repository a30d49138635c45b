#include "src/base/loop.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <time.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"

int loop_init(struct loop *loop)
{
	loop->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	return loop->epoll_fd < 0 ? -1 : 0;
}

static int control(struct loop *loop, int op, struct watch *watch, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.ptr = watch};

	return epoll_ctl(loop->epoll_fd, op, watch->fd, &event);
}

int loop_add(struct loop *loop, struct watch *watch, uint32_t events)
{
	return control(loop, EPOLL_CTL_ADD, watch, events);
}

int loop_add_pipe(struct loop *loop, struct watch *watch)
{
	int end[2];

	if (pipe2(end, O_CLOEXEC) < 0)
		return -1;
	watch->fd = end[0];
	if (fcntl(end[0], F_SETFL, O_NONBLOCK) == 0 && loop_add(loop, watch, EPOLLIN) == 0)
		return end[1];
	fd_drop(&watch->fd);
	return fd_close(end[1], -1);
}

int loop_modify(struct loop *loop, struct watch *watch, uint32_t events)
{
	return control(loop, EPOLL_CTL_MOD, watch, events);
}

void loop_close(struct loop *loop, struct watch *watch)
{
	if (watch->fd < 0)
		return;
	/* Closing alone would leave it watched while a child still holds a copy. */
	epoll_ctl(loop->epoll_fd, EPOLL_CTL_DEL, watch->fd, NULL);
	close(watch->fd);
	watch->fd = -1;
}

uint64_t loop_now_ms(void)
{
	return clock_now_ms(CLOCK_BOOTTIME);
}

void loop_turn(struct loop *loop, uint64_t deadline_ms)
{
	struct epoll_event event;
	int timeout_ms = -1;

	if (deadline_ms) {
		uint64_t now_ms = loop_now_ms();
		uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
		timeout_ms = left_ms > INT_MAX ? INT_MAX : (int)left_ms;
	}
	int n = epoll_wait(loop->epoll_fd, &event, 1, timeout_ms);
	if (n < 0 && errno != EINTR)
		log_warn("epoll_wait");
	if (n == 1) {
		struct watch *watch = event.data.ptr;
		watch->ready(watch, event.events);
	}
}
