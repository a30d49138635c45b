#include "services/storage/quota/correction.h"

bool correction_is_exact(const struct recount *recount)
{
	return !recount->first.incomplete && !recount->second.incomplete &&
	       recount->first.fingerprint == recount->second.fingerprint &&
	       recount->between.bytes == recount->after.bytes &&
	       recount->between.files == recount->after.files;
}

static int64_t lower_of(double first, double second)
{
	return (int64_t)((first < second ? first : second) + 0.5);
}

static int64_t choose(int64_t counted, int64_t between, int64_t after, bool exact, bool may_lower)
{
	if (exact)
		return may_lower || counted > after ? counted : after;
	return between < 0 && after < 0 ? counted : after;
}

struct amount correction_of(const struct recount *recount, bool may_lower)
{
	const bool exact = correction_is_exact(recount);

	return (struct amount){
		.bytes = choose(lower_of(recount->first.bytes, recount->second.bytes),
				recount->between.bytes, recount->after.bytes, exact, may_lower),
		.files = choose(lower_of(recount->first.files, recount->second.files),
				recount->between.files, recount->after.files, exact, may_lower),
	};
}
