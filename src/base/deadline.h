/* The first of two deadlines or timeouts, either of which may be absent. */
#ifndef SUPERVISOR_BASE_DEADLINE_H
#define SUPERVISOR_BASE_DEADLINE_H

#include <stdint.h>

/* Of two points in time; 0: none. */
[[nodiscard]] static inline uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
	return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

/* Of two timeouts of poll(2); negative: none. */
[[nodiscard]] static inline int earlier_timeout(int a_ms, int b_ms)
{
	return a_ms < 0 || (b_ms >= 0 && b_ms < a_ms) ? b_ms : a_ms;
}

#endif
