/*
 * Reads a clock as one number. The caller names the clock, because they differ:
 *
 *   CLOCK_MONOTONIC  stops while the machine is suspended
 *   CLOCK_BOOTTIME   also counts suspended time; leases and the event loop use it (loop_now_ms)
 *   CLOCK_REALTIME   counts from 1970 and can jump
 *
 * Values of different clocks must not be compared. These functions cannot fail for these clocks.
 */
#ifndef SUPERVISOR_BASE_CLOCK_H
#define SUPERVISOR_BASE_CLOCK_H

#include <stdint.h>
#include <time.h>

uint64_t clock_now_us(clockid_t clock);
uint64_t clock_now_ms(clockid_t clock);

/* Sleeps for all of that time, whatever signals come. Async-signal-safe. */
void clock_sleep_ms(uint64_t ms);
/* strftime(3) in UTC; "" if it does not fit. Returns `text`. */
[[gnu::format(strftime, 3, 0)]] char *clock_utc(char *text, size_t bytes, const char *format,
						time_t time);

#endif
