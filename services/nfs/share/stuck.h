/*
 * Whether the kernel's NFS client waits for nothing.
 *
 * Linux' NFS client (6.12, fs/nfs/nfs4proc.c, nfs41_sequence_process()) stops all requests when the
 * server tells it that the session is over, as it does after each restart, and starts a thread that
 * makes another session. If the process whose request was answered so is being killed just then,
 * the thread does not come ("nfs4_schedule_state_manager: kthread_run: -4"), and all of the mount's
 * requests wait for ever, though the server answers everybody else. Only a new client goes on:
 * share.c mounts anew.
 *
 * Then nothing goes out to the server any more, not even what keeps its promises alive, which
 * does each two thirds of its lease.
 */
#ifndef SUPERVISOR_SHARE_STUCK_H
#define SUPERVISOR_SHARE_STUCK_H

#include <netinet/in.h>
#include <stdint.h>

struct stuck {
	uint64_t sent;	   /* requests, by the kernel's count */
	uint32_t quiet_ms; /* for so long it has not changed */
};

/* The count of requests sent in what /proc/self/mountstats says of the mount at that directory;
 * false: nothing is said of it. */
bool stuck_read(const char *mountstats, const char *directory, uint64_t *sent);

/* To be asked every `interval_ms` while the server is silent. Looks are counted, not time: a
 * machine that was paused has sent nothing either. */
bool stuck_look(struct stuck *stuck, const char *directory, struct in_addr server,
		uint32_t interval_ms, uint32_t lease_ms);

#endif
