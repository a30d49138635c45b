#include "services/storage/dlm/recovery.h"

static void count(struct recovery *recovery, const struct recovery_sample *now)
{
	const bool needs_disk = now->replaying || (now->has_lockspace && !now->mounted);

	recovery->outside = now->should_mount && !now->mounted ? recovery->outside + 1 : 0;
	if (!now->locks_stopped && !needs_disk) {
		recovery->blocked = recovery->exchanging = 0;
	} else if (!now->suspended && (now->locks_stopped || now->disk_idle)) {
		recovery->blocked++;
		recovery->exchanging += now->exchanging;
	}
}

enum recovery_verdict recovery_judge(struct recovery *recovery, const struct recovery_sample *now)
{
	const unsigned half_limits = now->mounted ? 3U + recovery->second : 2U;

	count(recovery, now);
	const unsigned weighted = recovery->blocked - recovery->exchanging +
				  recovery->exchanging / RECOVERY_BUSY_FACTOR;
	if (2 * weighted >= half_limits * recovery->limit)
		return RECOVERY_STUCK;
	if (2 * recovery->blocked >= recovery->limit)
		return RECOVERY_SLOW;
	return 4 * recovery->outside >= 3 * recovery->limit ? RECOVERY_OUTSIDE : RECOVERY_WELL;
}
