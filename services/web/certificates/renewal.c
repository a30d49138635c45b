#include "services/web/certificates/renewal.h"

#include <string.h>

static time_t start_of(const struct pair *pair, enum renewal_stage stage)
{
	const time_t life = pair->until - pair->from;

	return pair->until - (stage == RENEWAL_DUE	? life / 3
			      : stage == RENEWAL_URGENT ? life / 12
							: 0);
}

enum renewal_stage renewal_stage(const struct renewal *renewal)
{
	enum renewal_stage stage = RENEWAL_EXPIRED;

	while (stage > RENEWAL_FRESH && renewal->now < start_of(&renewal->present, stage))
		stage--;
	return stage;
}

time_t renewal_next_stage(const struct renewal *renewal)
{
	const enum renewal_stage stage = renewal_stage(renewal);

	return stage == RENEWAL_EXPIRED ? 0 : start_of(&renewal->present, stage + 1);
}

bool renewal_has(const struct renewal *renewal, const char *name)
{
	return renewal_stage(renewal) != RENEWAL_EXPIRED && pair_covers(&renewal->present, name);
}

static bool is_implied(const struct renewal *renewal, const char *name)
{
	return renewal->implied && strcmp(name, renewal->implied) == 0;
}

bool renewal_needs(const struct renewal *renewal, const char *name)
{
	return !is_implied(renewal, name) || renewal_has(renewal, name);
}

static int age_doublings(const struct renewal *renewal, time_t time)
{
	int count = 0;

	for (time_t hours = (time - renewal->present.from) / 3600; hours > 1; hours /= 2)
		count++;
	return count;
}

bool renewal_is_due(const struct renewal *renewal, const struct words *names)
{
	const bool try_implied =
		age_doublings(renewal, renewal->now) > age_doublings(renewal, renewal->looked);
	bool lacks = false, needed = false;

	for (size_t i = 0; i < names->count; i++) {
		const bool implied = is_implied(renewal, names->word[i]);
		needed |= !implied;
		lacks |= !renewal_has(renewal, names->word[i]) && (!implied || try_implied);
	}
	return needed && (lacks || renewal->forced || renewal_stage(renewal) != RENEWAL_FRESH);
}

bool renewal_narrow(const struct renewal *renewal, struct words *names, const char *refused)
{
	const bool none = renewal_stage(renewal) == RENEWAL_EXPIRED;
	const size_t before = names->count;

	if (refused && renewal_has(renewal, refused) && renewal_stage(renewal) < RENEWAL_URGENT)
		return false;
	names->count = 0;
	/* Where no name is known to be bad, those stay that were good, or else the first. */
	for (size_t i = 0; i < before; i++)
		if (refused ? strcmp(names->word[i], refused) != 0
		    : none  ? i == 0
			    : renewal_has(renewal, names->word[i]))
			names->word[names->count++] = names->word[i];
	return names->count < before && renewal_is_due(renewal, names);
}
