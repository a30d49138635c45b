/* Preloaded into QEMU: its emulated timers run SLOWER times slower. */
#include <dlfcn.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <time.h>

#define SLOWER 4
#define SECOND INT64_C(1000000000)
/* The kernel compares absolute deadlines with the real clock. They must not lie in its past. */
#define AHEAD (SECOND * SECOND)

static int64_t to_ns(const struct timespec *time)
{
	return time->tv_sec * SECOND + time->tv_nsec;
}

static struct timespec from_ns(int64_t ns)
{
	return (struct timespec){ns / SECOND, ns % SECOND};
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
	static __typeof__(clock_gettime) *real;

	if (!real)
		real = dlsym(RTLD_NEXT, "clock_gettime");
	const int result = real(clock, time);
	if (result == 0 && clock == CLOCK_MONOTONIC)
		*time = from_ns(AHEAD + to_ns(time) / SLOWER);
	return result;
}

int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *mask)
{
	static __typeof__(ppoll) *real;

	if (!real)
		real = dlsym(RTLD_NEXT, "ppoll");
	if (!timeout || to_ns(timeout) > INT64_MAX / SLOWER)
		return real(fds, count, NULL, mask);
	const struct timespec longer = from_ns(to_ns(timeout) * SLOWER);
	return real(fds, count, &longer, mask);
}
