/*
 * What the DLM control process decides: which life of the peer it speaks with, which one is over,
 * and through view.h who the members of each lockspace are.
 *
 * A life is a boot of the peer, by its boot id. It is over when the fencing says so
 * (src/cluster/fence.h: SOLO), or when a new life has shown itself; then, before anything else is
 * agreed with the new one, the locks of the old one are recovered in each lockspace. A life that
 * lost is not spoken with again.
 *
 * Pure: no clock, no memory, no system call. The caller does what is put into control_actions, in
 * order, at once. The order is part of the contract: first the kernel, for all lockspaces, then
 * what the next process of this boot has to know is saved, then the peer is shown it. If the
 * process ends in between, the next one finds a kernel that is at most one event ahead of what was
 * saved, and a peer that knows nothing that was not saved.
 */
#ifndef SERVICES_DLM_CONTROL_H
#define SERVICES_DLM_CONTROL_H

#include "services/storage/dlm/wire.h"

#define CONTROL_LOCKSPACES_MAX 8
#define CONTROL_ACTIONS_MAX    (CONTROL_LOCKSPACES_MAX * 2 * VIEW_ACTIONS_MAX)

enum control_do {
	/* In the kernel, on one lockspace. */
	CONTROL_STOP,	/* halt it */
	CONTROL_FORGET, /* take the peer out of it and end the connection to its old life, so that
			   its locks are recovered */
	CONTROL_START,	/* go on with `members` */
	CONTROL_JOINED, /* the join is done */
	CONTROL_LEFT,	/* take it down; leaving is done */
	/* In the kernel, on DLM's own connection to the peer. */
	CONTROL_REMOVE_PEER, /* its old life is over, because of `why`; NULL: if there is one */
	CONTROL_ADD_PEER,    /* one that is there stays */
	/* Of one lockspace: control_saved() is to be kept; its view is to be shown to the peer. */
	CONTROL_SAVE,
	CONTROL_SHOW,
	CONTROL_BREAK,	  /* end the connection with the peer, because of `why` */
	CONTROL_EXCLUDED, /* the peer went on without this node, which must restart */
};

struct control_action {
	enum control_do what;
	uint8_t members;
	size_t lockspace;
	const char *why;
};

struct control_actions {
	size_t count;
	uint32_t save, show; /* control.c's own: lockspaces, bit by bit */
	struct control_action action[CONTROL_ACTIONS_MAX];
};

struct control_lockspace {
	char name[WIRE_LOCKSPACE_BYTES];
	struct view_machine machine;
};

struct control {
	uint8_t self, peer; /* as in view.h */
	bool linked;	    /* to the peer's control process, which lives as peer_boot */
	bool alone;	    /* the peer is fenced, and no new life of it has been met */
	uint64_t peer_boot; /* of the life that the kernel's connection belongs to; 0: none */
	bool solo;	    /* the fencing's present word … */
	uint64_t lost_boot; /* … and whom it is about; 0: nobody who ever was a member */
	size_t count;
	struct control_lockspace lockspace[CONTROL_LOCKSPACES_MAX];
};

void control_init(struct control *control, uint8_t self, uint8_t peer);

/*
 * Before anything else, for each lockspace that the kernel has (`exists`; `member`: an earlier
 * process has let it in) or of which something was saved (NULL: nothing was). `peer_id`: the wire's
 * number of the peer. False: what an earlier process knew is lost, so the node must restart; or
 * there are too many.
 */
bool control_resume(struct control *control, const char *lockspace, bool exists, bool member,
		    const struct wire_message *saved, uint16_t peer_id);
/* For CONTROL_SAVE. */
void control_saved(const struct control *control, size_t lockspace, uint16_t peer_id,
		   struct wire_message *saved);

/* Events; each sets *actions. */
/* All that there was to resume is: what can go on without the peer does. */
void control_started(struct control *control, struct control_actions *actions);
/* The kernel wants to join or leave. False: too many lockspaces. */
bool control_wish(struct control *control, const char *lockspace, bool want,
		  struct control_actions *actions);
void control_linked(struct control *control, uint64_t boot, struct control_actions *actions);
void control_unlinked(struct control *control, struct control_actions *actions);
/* False: too many lockspaces. */
bool control_shown(struct control *control, const struct wire_message *message,
		   struct control_actions *actions);
/* The fencing's word. `solo` false: any other state, or none is known. */
void control_word(struct control *control, bool solo, uint64_t lost_boot,
		  struct control_actions *actions);

/* Of a boot id on the wire, which has more room than it needs. */
uint64_t control_boot_number(const uint8_t boot[WIRE_BOOT_BYTES]);
void control_boot_bytes(uint64_t number, uint8_t boot[WIRE_BOOT_BYTES]);

#endif
