/*
 * Between the command line and the supervising process: a Unix socket, SOCK_SEQPACKET, RUN/control,
 * mode 0600; src/init/caller.h tells who may ask for what. One request, then any number of
 * records, then one END; fixed sizes, native byte order: both ends are the same executable. The
 * supervising process only hands out what it knows; tables and JSON are made by the command line.
 */
#ifndef SUPERVISOR_CONTROL_PROTOCOL_H
#define SUPERVISOR_CONTROL_PROTOCOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "src/cluster/words.h"
#include "src/config/cluster.h"
#include "src/config/service.h"
#include "src/service/notify_message.h"
#include "src/syntax/report.h"

#define CONTROL_MAGIC	    0x63746c61u /* "ctla": changes with the layout below */
#define CONTROL_TEXT_BYTES  280
#define CONTROL_CHECK_BYTES 128

enum control_verb {
	CONTROL_STATUS = 1, /* name: one service, "" all; SERVICE records after one NODE record */
	CONTROL_MEMBERS,    /* one GOSSIP record, MEMBER records */
	CONTROL_START,
	CONTROL_STOP,
	CONTROL_RESTART,
	CONTROL_KILL,	  /* number: the signal, to all processes of the service */
	CONTROL_SHUTDOWN, /* number: enum control_shutdown */
	CONTROL_WATCH,	  /* EVENT records, for as long as the client stays */
	CONTROL_RELOAD,	  /* name: that service; "": the configuration, CHANGE records */
	CONTROL_SCALE,	  /* name: a pool, number: its members, 0: as its file says; likewise */
	CONTROL_LEARN, /* name: started anew; the answer is what learn_receive() takes, or an END */
	CONTROL_LEASE, /* LEASE records, each followed by VOICE records: of the nodes that may hold
			  it */
	CONTROL_FENCE, /* one FENCE record, VOICE records of the voters */
	CONTROL_WHY,   /* name: of one service, "" of all that waits; LINE records */
	CONTROL_MOVE,  /* name: a lease; node: who is to hold it, "" any other */
	CONTROL_DRAIN, /* node: "" this one; LINE records while it goes on */
	CONTROL_UNDRAIN, /* likewise */
	CONTROL_CONFIRM, /* node: the peer that is off for certain */
	CONTROL_DISCARD, /* node: this one, whose disk gives up what only it has */
	CONTROL_WAKE,	 /* AWAKE_LIST has changed */
	CONTROL_ALARMS,	 /* name: a service; ALARMS records */
	CONTROL_VERBS_END,
};

enum control_shutdown { CONTROL_POWEROFF, CONTROL_REBOOT, CONTROL_HALT, CONTROL_KEXEC };

/* Also stop what depends on it; start: what excludes it. */
#define CONTROL_FORCE (1u << 0)
/* Start, stop, restart, reload, scale, move, drain: answer at once, not when it is done. */
#define CONTROL_NO_WAIT (1u << 1)
/* Reload: what it would do, `name` as for reload_check(). */
#define CONTROL_CHECK (1u << 2)

struct control_request {
	uint32_t magic;
	uint16_t verb;
	uint16_t flags;
	int32_t number;
	char name[SERVICE_NAME_BYTES];
	char node[NAME_BYTES];
};

enum control_type {
	CONTROL_NODE_RECORD = 1,
	CONTROL_SERVICE_RECORD,
	CONTROL_MEMBER_RECORD,
	CONTROL_END,
	CONTROL_GOSSIP_RECORD,
	CONTROL_EVENT_RECORD,
	CONTROL_CHANGE_RECORD,
	CONTROL_LEASE_RECORD,
	CONTROL_VOICE_RECORD,
	CONTROL_FENCE_RECORD,
	CONTROL_LINE_RECORD,
	CONTROL_ALARMS_RECORD, /* `alarm` has items "KIND SITE TEXT", each with a tab at its end */
};

struct control_node {
	char name[NAME_BYTES]; /* "" without a cluster */
	char profile[NAME_BYTES];
	uint8_t ready; /* all that is wanted here is up */
	uint8_t stopping;
	uint16_t services, services_ready, services_failed;
	uint64_t up_ms;	     /* since the supervising process began */
	uint64_t boot_ms;    /* from then until all was ready for the first time; 0: not yet */
	char alarm[160];     /* "", or the first alarm of a service or a member, cut to fit */
	char lock_down[160]; /* "", or why it has not come to that */
};

struct control_service {
	char name[SERVICE_NAME_BYTES];
	char state[16]; /* "ready", "waiting", … */
	uint8_t wanted;
	uint8_t running;
	int32_t pid;		      /* 0: none */
	uint32_t starts;	      /* ever */
	uint32_t failures;	      /* in a row */
	uint64_t since_ms;	      /* in this state for so long */
	uint8_t health;		      /* enum control_health */
	uint32_t check_failures;      /* in a row */
	char why[CONTROL_TEXT_BYTES]; /* what it waits for, how it ended, what it says of itself */
	uint64_t denied;	      /* system calls that its filter denied, ever */
	char denied_last[CONTROL_CHECK_BYTES]; /* … the last of them that was told, "" */
	char check[CONTROL_CHECK_BYTES]; /* what its last check found, "" if none has ended yet */
};

enum control_health {
	CONTROL_UNWATCHED, /* it has no check and no watchdog */
	CONTROL_UNKNOWN,   /* not ready, or not checked yet */
	CONTROL_WELL,
	CONTROL_ILL, /* its last check failed */
	CONTROL_HEALTHS
};

struct control_member {
	struct member_view view;
	uint8_t self;
	uint8_t stale;	   /* the gossip process does not run: as it was when it ended */
	uint64_t since_ms; /* in this state for so long */
	char alarm[WORDS_BYTES];
};

struct control_gossip {
	struct gossip_progress progress;
	uint64_t changes;
	uint64_t since_ms; /* running, or not, for so long */
	uint8_t running;   /* 0: all the rest is of the process before */
};

struct control_event {
	uint64_t number; /* an event's own; "now": that of the first event not contained in it */
	uint64_t missed; /* so many before it are lost */
	uint64_t age_ms;
	char what[12]; /* "now", "joined", …, "missed": then the rest is empty */
	struct control_member member;
};

/* What a reload does, or why it was refused. */
#define CONTROL_WARNING "warning:" /* as `what` of the first change: `text` is a sentence */

struct control_change {
	char what[12]; /* "started", …; "kept": `number` services; "refused": a finding */
	uint32_t number;
	char text[CONFIG_FINDING_BYTES]; /* a service, or the finding */
};

struct control_lease {
	char name[NAME_BYTES], role[NAME_BYTES], prefer[NAME_BYTES];
	char address[20], address6[48];
	char holder[NAME_BYTES]; /* "": nobody, as far as this node knows */
	char heir[NAME_BYTES];	 /* this node gives it away to; "": anybody */
	char state[12];		 /* of this node: "unable", "ready", "asking", "held", "leaving" */
	uint8_t held;		 /* here, and now */
	uint8_t eligible, in_use;
	uint8_t vacated;  /* held: whoever held it last let go in order, just before */
	uint64_t left_ms; /* of the holder's time, unless it renews */
	uint64_t rest_ms; /* by when this node, that holds it, or is leaving it, must be at rest */
	uint32_t failback_ms, hold_ms;
	char why[CONTROL_TEXT_BYTES]; /* nobody holds it, or this node could not: why */
};

/* What one node says to a lease, or to a campaign. */
struct control_voice {
	char name[NAME_BYTES];
	char what[16];
	uint8_t self;
};

struct control_fence {
	struct fence_view view;
	struct fence_facts drbd;
	char peer[NAME_BYTES]; /* "": this is no node of a pair */
	uint64_t boot_id;
	uint32_t voters;
	uint8_t known; /* a gossip process has shown `view` */
	uint8_t quorum, draining;
};

struct control_line {
	uint32_t depth; /* each line is because of the one above it that is less deep */
	char about[12]; /* "service", "lease", "quorum", "members", "storage", "operator", … */
	char name[SERVICE_NAME_BYTES];
	char text[CONTROL_TEXT_BYTES];
};

struct control_end {
	int32_t code;		       /* exit code for the command line */
	char text[CONTROL_TEXT_BYTES]; /* "" or one line */
};

struct control_record {
	uint32_t magic;
	uint16_t type; /* enum control_type */
	uint16_t reserved;
	union {
		struct control_node node;
		struct control_service service;
		struct control_member member;
		struct control_gossip gossip;
		struct control_event event;
		struct control_change change;
		struct control_lease lease;
		struct control_voice voice;
		struct control_fence fence;
		struct control_line line;
		struct control_end end;
	};
	/* The alarm of a NODE, SERVICE or LINE record, whole. Sent only as far as it is used. */
	char alarm[ALARM_BYTES];
};

/* Of a record without an alarm. */
#define CONTROL_RECORD_BYTES offsetof(struct control_record, alarm)

/* A request as received: right size, magic, verb, NUL-terminated name, known flags and way of
 * shutting down. */
bool control_request_valid(const void *data, size_t bytes);

/* What a process of a service must have (`control` of its file) to ask for that. */
enum control_right control_right_needed(enum control_verb verb);

#endif
