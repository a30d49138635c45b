/*
 * The fence worker's own socket, /run/supervisor/fence (root alone): where those who depend on the
 * fencing's decision wait for it. One SOCK_SEQPACKET connection each. The client opens with one
 * question; the worker answers with a word at once, if it has one, and again after each change. One
 * size, native byte order: both ends are the same executable.
 *
 * No word, or no worker: nothing is decided, so nobody writes.
 */
#ifndef SUPERVISOR_SERVICES_DRBD_FENCE_LOCAL_H
#define SUPERVISOR_SERVICES_DRBD_FENCE_LOCAL_H

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FENCE_SOCKET_NAME    "fence"	 /* in run_directory() */
#define FENCE_LOCAL_MAGIC    0x666e6c31u /* "fnl1" */
#define FENCE_LOCAL_RETRY_MS 100

enum fence_client_kind {
	FENCE_CLIENT_PEER = 1,	 /* DRBD's handler: `resume` is the answer */
	FENCE_CLIENT_WRITER = 2, /* is about to write: waits for `may_write` */
	FENCE_CLIENT_LOCKS = 3,	 /* the lock manager's control: `state` and `lost_boot` */
	FENCE_CLIENT_LOST = 4,	 /* asks for a reset of this machine, and gets no word */
};

struct fence_question {
	uint32_t magic;
	uint32_t kind; /* enum fence_client_kind */
};

struct fence_word {
	uint32_t magic;
	uint8_t state;	    /* enum fence_state */
	uint8_t may_write;  /* fence_may_write() */
	uint8_t resume;	    /* DRBD has lost its peer, and this node goes on alone: decided after
			       that very loss was known */
	uint8_t force;	    /* fence_may_force(): of a disk that is behind */
	uint64_t lost_boot; /* SOLO: of the peer's life that is over; 0: none is known */
};

_Static_assert(sizeof(struct fence_question) == 8 && sizeof(struct fence_word) == 16, "no padding");

/* A client. The caller polls `fd` (when there is one) and calls fence_client_step after each poll.
 */
struct fence_client {
	int fd;
	uint32_t kind;
	bool known; /* `word` is the worker's present one */
	struct fence_word word;
	uint64_t retry_at_ms;
};

void fence_client_init(struct fence_client *client, enum fence_client_kind kind);
/* This life of the machine cannot go on: the lock manager of the other data node went on without
 * it. False: there is no worker to hear that; ask again. */
bool fence_ask_reset(void);
/* Connects if it is time to, reads what there is. True: `known` or `word` has changed. */
bool fence_client_step(struct fence_client *client, uint64_t now_ms);
/* What to poll: the number of descriptors, 0 or 1; *timeout_ms is lowered if it must be. */
size_t fence_client_poll(const struct fence_client *client, struct pollfd *fd, uint64_t now_ms,
			 int *timeout_ms);
void fence_client_close(struct fence_client *client);

#endif
