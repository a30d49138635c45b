#include "src/base/clock.h"

#include <errno.h>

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

void clock_sleep_ms(uint64_t ms)
{
	struct timespec left = {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};

	while (nanosleep(&left, &left) < 0 && errno == EINTR)
		;
}

#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* the callers are checked */
char *clock_utc(char *text, size_t bytes, const char *format, time_t time)
{
	struct tm parts;

	if (!gmtime_r(&time, &parts) || strftime(text, bytes, format, &parts) == 0)
		*text = '\0';
	return text;
}
