#include "src/base/clock.h"

uint64_t clock_now_us(clockid_t clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

uint64_t clock_now_ms(clockid_t clock)
{
	return clock_now_us(clock) / 1000;
}
