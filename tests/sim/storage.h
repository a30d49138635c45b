/*
 * The pair of data nodes under one virtual clock. The program's own code: fencing
 * (src/cluster/fence*.c), the lock manager's control (dlm/control.c, view.c, and the form
 * in which it is saved, wire.c), in some runs the leases of two service addresses
 * (src/cluster/lease*.c). DRBD, the kernel's lockspace, the network, the failure detector, the
 * supervising process that keeps what it is told, and clients that write are made up here. A seed
 * replays a run.
 *
 * The model of DRBD: protocol C (a write is acknowledged when both disks have it), frozen in the
 * same step in which the link is lost, a question then, whose answer counts only until the link is
 * back; metadata that survive a reboot (generation, what it was before it went on alone, outdated
 * flags); resync from the one that went on; a disk that is but consistent after a boot; a disk that
 * hangs, for which the kernel waits before it has cut the link.
 *
 * The model of the lockspace: in or out, halted or running, its members, and of which life of the
 * peer; locks that the node keeps until the other one wants them, or until it is forgotten. Control
 * processes are killed between any two things that they do, and replaced.
 *
 * After each event the rules are looked at (storage_fail() says which one broke):
 *   - two disks never go on apart;
 *   - who acknowledges, promotes or goes on has all that was ever acknowledged;
 *   - a life that the DLM was told is over, or that was recovered, acknowledges nothing any more;
 *   - two lockspaces that run agree on the members, the view and each other's life; a life's locks
 *     are recovered, unless it left; only of a life that cannot write; no lock is held by both;
 *   - nobody is told to restart whose locks were not recovered, and no two views contradict;
 *   - one node serves an address, and only while it may write; nothing stale is read there for
 *     longer than it takes to notice a lost link;
 *   - no database server writes when another one has begun with its files, which had all that was
 *     ever acknowledged;
 *   - with strict reads: when one acknowledges alone, the life that lost is off, or has been told;
 *   - no reset without a lost link, nor of a node whose disk answers for one whose disk hangs;
 *   - an operator's word that the other one is lost for good is heard with any whole disk, and with
 *     no torn one;
 *   - when tunnels are blocked, the node that reaches more clients goes on, or neither resets;
 *   - when the faults are over somebody serves within a bound, and then both; then one of them
 *     dies, and the other serves.
 */
#ifndef TESTS_SIM_STORAGE_H
#define TESTS_SIM_STORAGE_H

#include "services/storage/dlm/control.h"
#include "src/cluster/fence.h"
#include "src/cluster/lease.h"

#define STORAGE_NODES  5
#define STORAGE_WRITES 1024
#define STORAGE_US     1000u /* a millisecond */
#define STORAGE_LOCKS  4
#define STORAGE_SERVER_LOCK \
	STORAGE_LOCKS /* the database server's, who keeps it until it has ended */
#define STORAGE_LIVES	 1024
#define STORAGE_LEASES	 2 /* the first prefers the first data node */
#define STORAGE_DATABASE 1 /* … and the second is the database's */

#define STORAGE_WATCHDOG_MS 1000u
/* 1.52 s until the other side notices a lost link, at most, and the watchdog; by a clock 5 % wrong
 */
#define STORAGE_WAIT_MS 2800u
/* Rule 15 of fence.h. */
#define STORAGE_SILENT_MS   500u
#define STORAGE_PATIENCE_MS 1000u /* after that */
#define STORAGE_ACT_MS	    500u
#define STORAGE_KO_MS	    2000u /* DRBD's, for a write that the peer's disk does not take */
#define STORAGE_DOUBT_MS    1000u /* of every fifth seed, as with a longer lease */
/* Rule 18: the other node notices a lost link 1 s later, and its probes take a round more. */
#define STORAGE_ROUND_MS 400u
#define STORAGE_REACH_MS 2000u
/* Rule 13: who is alive has been heard. */
#define STORAGE_HEAR_MS 800u

struct storage_set {
	uint64_t bits[STORAGE_WRITES / 64];
};

enum storage_disk { DISK_NONE, DISK_INCONSISTENT, DISK_OUTDATED, DISK_CONSISTENT, DISK_UP_TO_DATE };

struct storage_drbd {
	/* On the disk. */
	struct storage_set content;
	enum storage_disk saved;
	bool peer_outdated, was_primary;
	uint64_t uuid, bitmap; /* bitmap: the generation it had when it went on alone; 0 */
	uint32_t term;	       /* rule 13 of fence.h */
	bool broken;	       /* it gives errors, until it is replaced */
	/* An operator's word has given it up, and it cannot know: it has not met the other one
	 * since, nor anybody who knows. */
	bool unaware;
	uint64_t told_us;		/* … or has just been told; 0 */
	uint64_t attached_us, heard_us; /* in this life; … whom it can ask of those who know */
	/* Until the next boot. */
	bool open; /* would connect */
	bool discards;
	bool connected, primary, promoting, frozen, alone, peer_up_to_date, source, target;
	enum storage_disk disk;
	uint64_t connection, question; /* 0: none */
	uint64_t patience_us, broken_us;
	uint64_t hangs_from, hangs_until; /* the disk does nothing */
	bool silent;			  /* as it was told */
	uint32_t unreached;		  /* likewise */
	uint64_t probed_us;		  /* when the present round of probes ends */
	bool attached;
	uint64_t waits_us; /* since when a write waits for the peer; 0 */
	struct storage_set pending;
	uint32_t order;
};

enum storage_lockspace { SPACE_OUT, SPACE_JOINING, SPACE_IN, SPACE_LEAVING };

struct storage_dlm {
	/* The kernel's. */
	enum storage_lockspace space;
	bool described;	     /* configfs has it: an earlier process let it in */
	bool running;	     /* not halted */
	bool forgotten;	     /* the peer was, since the last start */
	uint8_t members;     /* of the last start … */
	uint64_t peer_life;  /* … and whom its peer is */
	uint64_t comms_life; /* whom DLM's own connection belongs to; 0 */
	bool lock[STORAGE_LOCKS + 1];
	bool unmount; /* somebody wants it so */
	/* The control process and what it left. */
	bool alive;
	uint64_t process, started_us;
	struct control control;
	unsigned dies_in; /* after so many of its actions; 0: does not */
	bool has_saved;
	uint8_t saved[WIRE_BYTES];
	/* Its end of the connection. */
	uint64_t link, sent, received; /* link 0: none */
	bool confirmed, lost;
	uint64_t broken_us, patience_us, fifo_us;
	/* The fencing's word: as the fence worker tells it, and as it is on the way. */
	struct {
		bool solo;
		uint64_t lost_boot;
	} word;
	uint64_t word_us;
};

/* What acts on one address on one data node: the supervising process and its services. */
struct storage_actor {
	bool told;
	uint32_t serial;
	uint64_t until_ms, start_us, stopped_us;
	bool said_able, said_used;
	uint64_t stale_us; /* reads what is out of date since; 0: does not */
};

/* number: of all that have started, 0: none is there; end_us: told to stop, it ends then; 0: not */
struct storage_server {
	unsigned number;
	uint64_t ready_us, end_us;
};

struct storage_node {
	bool up, said_may_write, told_may_write, leaving;
	bool told_force; /* fence_may_force */
	bool away;	 /* drained: nobody mounts or writes here */
	uint64_t boot, process, paused_at, paused_until, timer_us;
	int64_t rate_ppm;
	struct fence fence;
	struct fence_kept kept;
	bool has_kept;
	struct storage_drbd drbd;
	struct storage_dlm dlm;
	struct leases leases;
	uint64_t lease_timer_us;
	struct storage_actor actor[STORAGE_LEASES];
	struct storage_server server;
	uint64_t facts_serial, fifo_us;
	uint64_t won_us; /* when it began to tell of its last victory; 0 */
	/* The failure detector. */
	uint64_t known[STORAGE_NODES], heard_us[STORAGE_NODES];
	bool alive[STORAGE_NODES], quorum;
};

enum storage_kind {
	AT_TICK,
	AT_BEAT,
	AT_TIMER,
	AT_LEASE_TIMER,
	AT_PACKET,
	AT_FACTS,
	AT_ORDER,
	AT_STATE,
	AT_REPLICATE,
	AT_ACKNOWLEDGE,
	AT_SYNCED,
	AT_ATTACH,
	AT_POWER,
	AT_DLM_START,
	AT_DLM_WORD,
	AT_DLM_CONFIRM,
	AT_DLM_VIEW,
	AT_TOLD_LEASE,
};

struct storage_event {
	uint64_t time_us, order;
	uint8_t kind, node, from;
	/* Void if the node's is another by then. */
	uint64_t boot, process;
	uint64_t from_boot, to_boot, connection;
	unsigned write;
	bool of_lease;
	bool may_write, force; /* AT_STATE */
	union {
		struct fence_message message;
		struct lease_message lease;
		struct fence_facts facts;
		struct fence_action action;
		struct lease_action told;
		struct {
			struct wire_message view;
			uint64_t sequence;
		};
	};
	uint64_t lost_boot; /* AT_STATE, AT_DLM_WORD */
};

struct storage_plan {
	uint64_t seed;
	unsigned voters; /* 3 or 5 */
	uint64_t faults_us;
	bool leases; /* too */
	bool hangs;  /* disks do */
	bool breaks; /* disks give errors */
	bool words;  /* of an operator, and machines switched on against them */
	bool tunnel; /* all but the gossip passes through one, which may be blocked */
	bool strict; /* rule 12 of fence.h, and watchdogs */
	bool trace;
};

struct storage_world {
	struct storage_plan plan;
	uint64_t now, random, order, boots, processes, uuids, connections, events;
	struct storage_node node[STORAGE_NODES];
	struct storage_event *heap;
	size_t heap_count, heap_room;
	bool cut[STORAGE_NODES][STORAGE_NODES];	    /* from, to */
	bool blocked[STORAGE_NODES][STORAGE_NODES]; /* likewise, but only the tunnel */
	uint32_t loss_permille, late_permille;
	struct storage_set acked;
	unsigned writes, acks, wins, resets, confirms;
	unsigned words; /* by which an operator gave up what a disk has that may come back */
	struct {	/* lives that a DLM was told are over, and which life's DLM it is */
		uint64_t life, teller;
	} over[64];
	unsigned over_count;
	/* With whom a life ran the lockspace, until it left; also when it is dead. */
	uint64_t ran_with[STORAGE_LIVES];
	uint64_t links, dlm_processes;
	unsigned recoveries, joins, serves, reads, servers;
	uint64_t lost_boot[2]; /* the lives that last lost their link */
	bool calm, flag_until_synced;
	bool prompt;   /* no fence worker is slow: a winner's would give the votes back (rule 15) */
	bool quiet[2]; /* nobody writes there */
	char failure[600];
};

struct storage_result {
	char failure[600];
	uint64_t events, acks;
	unsigned wins, resets, recoveries, serves;
	uint64_t serve_us, pair_us, takeover_us;
};

/* For the plan: storage.c */
void storage_start(struct storage_world *w, const struct storage_plan *plan);
void storage_stop(struct storage_world *w);
bool storage_run(struct storage_world *w, uint64_t us);
uint64_t storage_below(struct storage_world *w, uint64_t limit);
void storage_power(struct storage_world *w, unsigned i, bool on);
void storage_restart(struct storage_world *w, unsigned i);
/* An operator says that the other one is off. False: that changes nothing. */
bool storage_confirm(struct storage_world *w, unsigned i);
void storage_away(struct storage_world *w, unsigned i, bool away);
void storage_discard(struct storage_world *w, unsigned i);
bool storage_serves(const struct storage_world *w, unsigned i);
bool storage_paired(const struct storage_world *w);
__attribute__((format(printf, 2, 3))) void storage_fail(struct storage_world *w, const char *format,
							...);
/* storage_dlm.c: the control process is killed, now or in the middle of what it does next. */
void storage_dlm_kill(struct storage_world *w, unsigned i, unsigned in_actions);
/* The filesystem is unmounted, and mounted again if it may be. */
void storage_unmount(struct storage_world *w, unsigned i);

/* Between the files of this world. storage.c: */
uint64_t storage_between(struct storage_world *w, uint64_t low_us, uint64_t high_us);
uint64_t storage_local_ms(const struct storage_world *w, const struct storage_node *n);
/* When `ms` of the node's clock is, in the world's time. */
uint64_t storage_when_us(const struct storage_world *w, const struct storage_node *n, uint64_t ms);
void storage_post(struct storage_world *w, struct storage_event event, uint64_t at_us);
__attribute__((format(printf, 2, 3))) void storage_trace(struct storage_world *w,
							 const char *format, ...);
const char *storage_life(const struct storage_world *w, unsigned i);
/* Both are on and awake, and nothing is cut or blocked either way. */
bool storage_path(const struct storage_world *w, unsigned a, unsigned b);
/* message or lease. NULL, NULL: a beat of the failure detector. */
void storage_send(struct storage_world *w, unsigned from, unsigned to,
		  const struct fence_message *message, const struct lease_message *lease);
/* Node i's DLM was told that a life of the other one is over. */
void storage_over(struct storage_world *w, unsigned i, uint64_t boot);
bool storage_is_over(const struct storage_world *w, unsigned i);
/* Node i writes, or could: it must not be over for the other one. */
void storage_check_life(struct storage_world *w, unsigned i);

/* storage_drbd.c */
void storage_drbd_boot(struct storage_world *w, unsigned i);
void storage_drbd_crash(struct storage_world *w, unsigned i);
void storage_drbd_tick(struct storage_world *w);
void storage_send_facts(struct storage_world *w, unsigned i);
void storage_order(struct storage_world *w, unsigned i, const struct fence_action *action);
void storage_drbd_event(struct storage_world *w, const struct storage_event *event);
/* Leaves in order, the filesystem being unmounted. False: not now. */
bool storage_drbd_leave(struct storage_world *w, unsigned i);
bool storage_writable(const struct storage_world *w, unsigned i);
/* What it writes can be acknowledged. */
bool storage_completes(const struct storage_world *w, unsigned i);
/* It has all that was ever acknowledged. */
bool storage_has_all(const struct storage_world *w, unsigned i);
/* The database server there commits a row. */
void storage_commit(struct storage_world *w, unsigned i);
/* Node i's disk does nothing for so long. */
void storage_hang(struct storage_world *w, unsigned i, uint64_t us);
bool storage_hangs(const struct storage_world *w, unsigned i);
/* Node i's disk gives errors from now on; then it is well again, and used by the next boot. */
void storage_break_disk(struct storage_world *w, unsigned i);
void storage_mend_disk(struct storage_world *w, unsigned i);
/* DRBD's connection is lost, and nothing else. */
void storage_break(struct storage_world *w);
/* Node i, which is off, is lost with its disk: what only that one had is given up. */
void storage_drbd_lose(struct storage_world *w, unsigned i);

/* storage_dlm.c */
void storage_dlm_boot(struct storage_world *w, unsigned i);
void storage_dlm_crash(struct storage_world *w, unsigned i);
void storage_dlm_tick(struct storage_world *w, unsigned i);
void storage_dlm_event(struct storage_world *w, const struct storage_event *event);
void storage_dlm_word(struct storage_world *w, unsigned i, bool solo, uint64_t lost_boot);
void storage_dlm_check(struct storage_world *w);
bool storage_mounted(const struct storage_world *w, unsigned i);
/* To write one record. */
bool storage_lock(struct storage_world *w, unsigned i, unsigned lock);

/* storage_lease.c */
void storage_lease_start(struct storage_world *w, unsigned i);
void storage_lease_step(struct storage_world *w, unsigned i, struct lease_event event);
/* What this node's fence means for its leases. */
void storage_lease_by_fence(struct storage_world *w, unsigned i);
void storage_lease_event(struct storage_world *w, const struct storage_event *event);
void storage_lease_tick(struct storage_world *w, unsigned i);
void storage_lease_crash(struct storage_world *w, unsigned i);
void storage_lease_check(struct storage_world *w);
/* Node i answers at an address. */
bool storage_addressed(const struct storage_world *w, unsigned i, unsigned lease);

/* storage_database.c */
void storage_database_tick(struct storage_world *w, unsigned i);

#endif
