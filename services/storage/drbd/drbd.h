/*
 * DRBD 8.4 with one resource: a dual-primary pair over the backing disks of the two data nodes.
 *
 *   @drbd up         metadata if the disk is blank, attach          (undone by @drbd down)
 *   @drbd primary    waits for the right to write, then promotes    (undone by @drbd secondary)
 *   @drbd status     what events2 says, one line a field; --json
 *
 * The kernel starts the fencing helper (parameter usermode_helper) by a link to this same binary
 * that is called DRBD_HELPER_NAME; the front door hands over to drbd_helper().
 */
#ifndef SERVICES_DRBD_DRBD_H
#define SERVICES_DRBD_DRBD_H

#include "services/storage/drbd/state.h"
#include "src/config/cluster.h"
#include "src/worker/worker.h"

#define DRBD_RESOURCE	 "r0"
#define DRBD_MINOR	 "0"
#define DRBD_DEVICE	 "/dev/drbd0"
#define DRBD_PORT	 7788
#define DRBD_SETUP	 "/usr/sbin/drbdsetup-84"
#define DRBD_META	 "/usr/sbin/drbdmeta"
#define DRBD_HELPER_NAME "drbd-helper"
#define DRBD_HELPER_PATH "/run/" DRBD_HELPER_NAME

/* A running `drbdsetup-84 events2`, one line at a time. */
struct drbd_watch {
	int fd; /* its output; poll for POLLIN */
	int pid;
	char buffer[4096];
	size_t used;
	struct drbd_state state;
};

/* -1 with errno. */
int drbd_watch_open(struct drbd_watch *watch);
/* Waits up to timeout_ms (-1: for ever) for lines and takes them in, and a moment longer for the
 * rest of a change that is half told. 1: something changed, 0: timeout, -1: the stream ended or
 * broke. */
int drbd_watch_next(struct drbd_watch *watch, int timeout_ms);
void drbd_watch_close(struct drbd_watch *watch);

/* Starts a tool with its output in a pipe, which ends with it. Returns the pipe's end and sets
 * *pid, which is to be waited for; -1 with errno. */
int drbd_begin(char *const argv[], int *pid);
/* Runs a tool and takes what it prints, as a string: 0; -1 with errno if it failed. */
int drbd_ask(char *const argv[], char *text, size_t text_bytes);
/* Runs a tool; -1 if it failed, with a message that says `what` for. */
int drbd_run(const char *what, char *const argv[]);

/* For a worker with `restart = always` on a cluster's only data node: is ready until it is stopped,
 * and returns its exit code. */
int drbd_idle(const char *why);

/* disk.c. Makes metadata on a blank disk and refuses one that holds something else; attaches it.
 * -1 with a message printed. */
int drbd_prepare_disk(char *disk);
int drbd_attach(const char *disk, bool pair);
/* 0 if it cannot be opened. */
uint64_t drbd_size_mib(const char *disk);
/* Which operator's word the attached disk follows: src/cluster/fence.h, rule 13. */
uint32_t drbd_term(void);
/*
 * Notes on the disk, for this boot and all later ones, that it is `behind` the peer's, and the
 * term, unless it has that or a later one. Neither connected nor in use: it is detached for a
 * moment. -1 with a message printed.
 */
int drbd_note(const struct worker_context *context, uint32_t term, bool behind);

/*
 * A slow disk is given up while the device is in use: all is read from and written to the peer's.
 * Begun as by drbd_begin, since it waits for what the disk was asked before; 0 when it is done.
 * Else drbd_keep_disk. What is put away is taken back, as one that is behind, by drbd_take_back: -1
 * with a message printed.
 */
int drbd_put_away(int *pid);
void drbd_keep_disk(void);
bool drbd_is_put_away(void);
int drbd_take_back(const struct worker_context *context, bool connected);

/*
 * Has blocks of a drained node's disk overwritten with the peer's. The request waits until the node
 * has left the pair. drbd_repair() adds them to the bitmap before the next connect, but only on an
 * outdated disk: that is never the source of a resync. -1 with a message printed.
 */
int drbd_request_repair(const uint64_t *block, size_t count);
int drbd_repair(const struct worker_context *context, const struct drbd_state *state);

/* Was the attached disk's metadata just made, and has it never been in use since? 1, 0, or -1 with
 * errno. */
int drbd_is_new(void);

/* Lets the resource connect to the peer, with the times that the cluster's lease makes
 * (src/config/timers.h), and ends that, by force or, if this node `consents`, with its disk noted
 * as behind on both sides: after the latter it stays alone. `discard`: if each disk has changes of
 * its own, those of this one are given up. -1 with a message printed. */
int drbd_connect(const struct worker_context *context, bool discard);
/* The cut is only begun, as by drbd_begin: with a disk that hangs it waits for that, in the kernel.
 */
int drbd_cut(const struct worker_context *context, bool consents, int *pid);

/*
 * argv[1] = what happened, argv[2] = the resource. Exit codes are drbd's (drbd_nl.c,
 * conn_try_outdate_peer): 3, 4, 5, 7 let I/O go on, 6 outdates this side, anything else stays
 * frozen.
 */
int drbd_helper(int argc, char **argv);

#endif
