#include "services/node/kernel/allowance.h"

bool allowance_take(struct allowance *allowance, enum kmsg_fault fault, uint64_t now_ms)
{
	if (!allowance->end_ms)
		allowance->end_ms = now_ms + ALLOWANCE_MS;
	if (allowance->taken[fault] == ALLOWANCE_EVENTS) {
		allowance->refused++;
		return false;
	}
	allowance->taken[fault]++;
	return true;
}

int allowance_left_ms(const struct allowance *allowance, uint64_t now_ms)
{
	if (!allowance->end_ms)
		return -1;
	return now_ms < allowance->end_ms ? (int)(allowance->end_ms - now_ms) : 0;
}
