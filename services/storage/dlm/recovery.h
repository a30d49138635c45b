/*
 * Whether a lock recovery or a rejoin takes too long. Pure.
 *
 * 1. A node is blocked while its locks are stopped or being recovered. It is also blocked while it
 *    mounts or replays a journal with an idle disk.
 * 2. No time counts while writes are suspended until the voters decide: a reset would not end that.
 * 3. A blocked node raises an alarm after half the limit. It resets after the limit if it has not
 *    mounted, which costs no client anything and may free its peer. Mounted nodes follow one at a
 *    time: the first after 1.5 limits, the second after 2.
 * 4. A recovery that exchanges many messages gets RECOVERY_BUSY_FACTOR times as long. A peer of an
 *    earlier release can have millions of locks to list.
 * 5. A node that should have mounted but is not blocked only raises an alarm. Its services keep
 *    trying, and a reset cures neither a firewall nor a split brain.
 * 6. Samples are counted, not time: a paused machine is not blocked.
 */
#ifndef SUPERVISOR_SERVICES_DLM_RECOVERY_H
#define SUPERVISOR_SERVICES_DLM_RECOVERY_H

#define RECOVERY_BUSY_FACTOR 5

struct recovery_sample {
	bool has_lockspace, mounted;
	bool locks_stopped; /* or being recovered */
	bool exchanging;    /* rule 4 */
	bool replaying;
	bool disk_idle, suspended;
	bool should_mount; /* the peer is ready; this node is neither drained nor synchronising */
};

struct recovery {
	unsigned limit; /* samples */
	bool second;	/* the data node with the higher id */
	unsigned blocked, exchanging, outside;
};

enum recovery_verdict {
	RECOVERY_WELL,
	RECOVERY_OUTSIDE, /* rule 5 */
	RECOVERY_SLOW,
	RECOVERY_STUCK,
};

enum recovery_verdict recovery_judge(struct recovery *recovery, const struct recovery_sample *now);

#endif
