/*
 * A service as its file describes it: everything typed, checked and expanded; nothing here changes
 * while it runs. The grammar is docs/advanced/services.md; the keys are one table in
 * service_keys.c.
 */
#ifndef SUPERVISOR_CONFIG_SERVICE_H
#define SUPERVISOR_CONFIG_SERVICE_H

#include <netinet/in.h>
#include <sched.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "src/syntax/types.h"

#define SERVICE_NAME_BYTES    64  /* "NAME", "NAME@INSTANCE", "NAME:3" (of a pool), with the NUL */
#define LISTEN_FROM_MAX	      128 /* CLUSTER_NODES_MAX */
#define READY_FD_MAX	      63
#define RESTART_LIMIT_MAX     16 /* LIFE_RESTARTS_MAX */
#define ON_DEMAND_SOCKETS_MAX 8
#define DIGEST_BYTES	      16
#define SERVICE_GROUPS_MAX    64 /* of /etc/group; a file names fewer */

enum service_kind {
	SERVICE_DAEMON,	 /* runs until stopped */
	SERVICE_ONESHOT, /* ready when its start command has ended well; a stop command undoes it */
	SERVICE_GROUP,	 /* runs nothing; ready when what it requires is */
	SERVICE_POOL,	 /* `instances = N`: wants NAME:1 … NAME:N, ready while any of them is */
};

enum ready_mode {
	READY_NOW,	/* as soon as it is executing */
	READY_EXIT,	/* when its command has ended well */
	READY_NOTIFY,	/* READY=1 of sd_notify(3) */
	READY_FD,	/* a newline on descriptor ready_fd */
	READY_PID_FILE, /* the process that ready_path names is its main process */
	READY_PROBE,	/* when the command ready_probe has ended well */
};
enum restart_mode { RESTART_ALWAYS, RESTART_ON_FAILURE, RESTART_NEVER };
enum limit_action { LIMIT_GIVE_UP, LIMIT_COMMAND, LIMIT_REBOOT };
enum condition_kind {
	CONDITION_LEASE,     /* this node holds the lease of that service address */
	CONDITION_PATH,	     /* there is such a file */
	CONDITION_QUORUM,    /* a majority of the voters is alive for this node */
	CONDITION_MEMBER,    /* so many nodes of that role are alive and ready, this one included */
	CONDITION_STORAGE,   /* this data node may write: paired, or alone by right */
	CONDITION_UNDRAINED, /* this node is not drained, or holds something yet */
};
enum comparison { LESS, AT_MOST, EQUAL, AT_LEAST, MORE };

/* Of cluster.conf, of which a service may read one and not another (`reads-cluster`). */
enum cluster_part {
	CLUSTER_NODES, /* with their voters and their router */
	CLUSTER_ADDRESSES,
	CLUSTER_SHARES,
	CLUSTER_TIMES,
	CLUSTER_SETTINGS, /* all others at the top of the file */
	CLUSTER_PARTS
};

/* What a reload does about a service that reads a part which was changed. */
enum cluster_follow {
	CLUSTER_UNREAD,
	CLUSTER_RELOAD,	 /* asks it to reload, if it can; else as LATER */
	CLUSTER_RESTART, /* restarts it */
	CLUSTER_LATER,	 /* says that it counts at its next start */
	CLUSTER_FOLLOWS
};

struct command {
	struct words argv; /* after expansion; count 0: none given */
	bool builtin;	   /* run this same executable as "supervisor worker WORD…" */
};

struct environment_file {
	const char *path;
	bool optional; /* nothing if it cannot be read */
};

/* `template = FILE.in -> /path`, or `live-template`: expanded when loaded, written before each
 * start. */
struct template_def {
	const char *name, *path, *text;
	size_t size; /* bytes of text */
	bool live;   /* written anew under the running service as well */
};

struct condition {
	enum condition_kind kind;
	const char *argument;	    /* name of a lease or of a role, path; NULL: none */
	bool unwaited;		    /* LEASE: it is let go before the service has ended */
	enum comparison comparison; /* MEMBER: of the nodes with `number` */
	uint32_t number;
	const char *besides; /* MEMBER: a node that does not count; NULL: all do */
	const char *text;    /* as the file says it: "member web >= 1" */
};

/* How much of the machine it gets, beside memory-max and pids-max; all zero: as everybody. */
struct process_share {
	int scheduling;			      /* SCHED_OTHER (0), SCHED_FIFO, … */
	int scheduling_priority;	      /* SCHED_FIFO, SCHED_RR: 1 to 99 */
	bool scheduling_optional;	      /* a refusal does not matter */
	cpu_set_t cpu_affinity;		      /* empty: any */
	int io_priority;		      /* as ioprio_set(2) has it; 0: none of its own */
	uint64_t memory_high_bytes;	      /* 0: none; so are the others */
	uint32_t cpu_quota_us, cpu_period_us; /* so much time of a processor in each period */
	uint32_t cpu_weight, io_weight;	      /* 1 to 10000; what says nothing has 100 */
};

/* A cgroup that it shares with other services, and the limits of them all together. */
struct slice {
	const char *name;	   /* NULL: it is in none */
	uint64_t memory_max_bytes; /* 0: no limit; likewise the next */
	uint32_t cpu_max_percent;  /* of one processor */
	uint32_t freezer;	   /* the uid that may freeze it; 0: only root */
};

/* What its processes may ask the supervising process for: at the control socket, and by signals. */
enum control_right {
	RIGHT_NONE,
	RIGHT_READ, /* how things stand: what changes nothing */
	RIGHT_ALL,
};

/* Bits of struct cage: what a service's surroundings lack, and what it may not ask for. */
enum cage_bit {
	CAGE_KEYRING,
	CAGE_IPC,
	CAGE_UTS,
	CAGE_CGROUP,
	CAGE_USERS,
	CAGE_PID,
	CAGE_DEV,
	CAGE_READ_ONLY_ROOT,
	CAGE_PROTECT_PROC,
	CAGE_PROC_SUBSET,
	CAGE_PATHS,
	CAGE_TCP_BIND,
	CAGE_TCP_CONNECT,
	CAGE_DENY_PORTS,
	CAGE_TCP_CONNECTIONS,
	CAGE_FAMILIES,
	CAGE_NAMESPACES,
	CAGE_PERSONALITY,
	CAGE_WRITE_EXECUTE,
	CAGE_DEVICES,
	CAGE_SUID,
	CAGE_TCP_REDIRECT,
};

/* Bits of service_def.optional: where the system refuses these, the service runs without. */
enum optional_bit {
	OPTIONAL_MEMORY_MAX,
	OPTIONAL_MEMORY_HIGH,
	OPTIONAL_PIDS_MAX,
	OPTIONAL_CPU_MAX,
	OPTIONAL_USER, /* groups as well */
	OPTIONAL_NICE,
	OPTIONAL_OOM_SCORE,
	OPTIONAL_IO_CLASS,
	OPTIONAL_ROOT,
	OPTIONAL_HIDDEN,
	OPTIONAL_TMP,
	OPTIONAL_NETWORK,
	OPTIONAL_SLICE_MEMORY_MAX,
	OPTIONAL_SLICE_CPU_MAX,
};

#define CAGE_FAMILIES_MAX 9
#define CAGE_DEVICES_MAX  16
#define CAGE_PORTS_MAX	  64

enum cage_access { CAGE_READ, CAGE_WRITE, CAGE_EXECUTE, CAGE_ACCESSES };

/* Applied by src/process/sandbox.c and its neighbours. */
struct cage {
	uint32_t on, optional;	/* bit N = enum cage_bit; optional: nothing if the system refuses */
	struct words writable;	/* with CAGE_READ_ONLY_ROOT */
	struct words read_only; /* paths */
	const char *protect_proc;		/* "invisible", as proc(5) has it */
	struct words paths[CAGE_ACCESSES];	/* Landlock */
	struct words bind_ports, connect_ports; /* numbers: the only ones for its TCP sockets */
	struct words denied_ports;		/* for no socket of its, TCP or UDP */
	uint32_t counted_port, connections_max; /* so many at once to that port */
	uint32_t from_address, from_port, to_address,
		to_port;		   /* `tcp-redirect`, in network order */
	uint8_t family[CAGE_FAMILIES_MAX]; /* AF_…: what socket(2) may be asked for */
	size_t family_count;
	uint32_t namespaces;  /* CLONE_NEW… that clone, unshare and setns may have */
	struct words devices; /* paths of nodes: the only ones that it may open */
};

struct service_def {
	char name[SERVICE_NAME_BYTES];
	const char *instance; /* of NAME@INSTANCE, the number of a pool's member, or "" */
	const char *file;     /* where it came from, for messages */
	const char *description;
	enum service_kind kind;
	struct command start, stop, reload, verify;
	/* The program makes so many processes itself, all from one, and is told by this variable
	 * (already part of `environment`); NULL: it makes none. */
	const char *prefork;
	uint32_t prefork_count;
	int reload_signal;   /* 0: none */
	const char *refused; /* NULL, or why it is never started: it is part of a cycle */
	bool of_site;	     /* its instance is a site: the node can be ready without it */
	bool on_request;     /* not before an operator asks */
	/* What it runs reads cluster.conf itself: enum cluster_follow of each part. */
	uint8_t reads_cluster[CLUSTER_PARTS];
	uint8_t digest[DIGEST_BYTES]; /* of all that cannot change under a running process */
	uint8_t live[DIGEST_BYTES];   /* of the rest */

	/*
	 * Indices into config.service[], those of the first three all below this service's own.
	 * wants: started too, waited for until ready or failed; after: order only. A pool wants its
	 * members, and nothing else: what its file requires, its members require. conflicts: both
	 * ways.
	 */
	uint16_t *requires, *wants, *after, *conflicts;
	size_t requires_count, wants_count, after_count, conflicts_count;
	bool lost_keep; /* what it requires may crash and come back without it */
	int pool;	/* index of the pool this is a member of, or -1 */
	struct condition *condition;
	size_t condition_count;
	uint32_t linger_ms; /* goes on for so long after they ceased to hold */

	enum ready_mode ready;
	int ready_fd;
	const char *ready_path;
	struct command ready_probe;
	const char *ready_text; /* "tcp 127.0.0.1:80", as the file says it; for messages */
	uint32_t start_timeout_ms, stop_timeout_ms; /* 0: none */
	int stop_signal;
	enum restart_mode restart;
	uint32_t restart_delay_ms, restart_delay_max_ms; /* exponential backoff between the two */
	uint32_t healthy_after_ms;			 /* up that long: backoff starts anew */
	uint32_t limit_restarts, limit_window_ms;	 /* 0: no limit */
	enum limit_action on_limit;
	struct command limit_command; /* LIMIT_COMMAND */
	uint8_t success_exit[16];     /* codes besides 0 that are no failure */
	size_t success_exit_count;

	struct command check; /* none: count 0 */
	const char *check_text;
	uint32_t check_interval_ms, check_timeout_ms, check_start_period_ms;
	uint32_t check_retries; /* failures in a row that make it unhealthy */
	uint32_t watchdog_ms;	/* WATCHDOG=1 of sd_notify(3) at least so often; 0: none */

	bool standby; /* its process is there before its lease, and waits for it */

	bool ignore_on_drain;  /* its clients never leave */
	bool on_demand;	       /* started by its first client */
	uint32_t idle_stop_ms; /* on demand: unused that long, it is stopped; 0: never */

	bool first;    /* all others are ordered after it; already part of their `after` */
	bool unwaited; /* … but only who requires it waits for its start */
	bool channel;  /* SOCK_SEQPACKET to the supervising process as fd 3 */
	/* First one is fd 0 (fd 4… with channel = yes), all also as LISTEN_FDS from 3 on without.
	 */
	struct listen_def *listen;
	size_t listen_count;
	struct in_addr *listen_from; /* who may reach them; none: anybody */
	size_t listen_from_count;
	bool listen_from_root; /* … and beside these, who comes from 127.0.0.1 and a port below 1024 */
	uint32_t defer_accept_ms;
	gid_t listen_gid; /* who, besides root, may open those with a path; 0: its own user and
			     group */
	struct template_def *template;
	size_t template_count;

	enum control_right control;
	bool notify_from_main; /* sd_notify(3) messages of its other processes are refused */
	struct slice slice;

	/* What it runs as and may do; applied by src/process/sandbox.c between fork and exec. */
	bool has_user, has_groups; /* the file has these keys */
	uid_t uid;
	gid_t gid;
	gid_t groups[SERVICE_GROUPS_MAX];
	size_t group_count;
	mode_t umask;
	int nice;
	int oom_score_adj;
	struct limit_def *limit;
	size_t limit_count;
	const char *directory; /* working directory, default "/" */
	/* "KEY=VALUE"; of several of one name, the latter's counts. */
	struct words account; /* HOME, USER, LOGNAME of the user */
	struct words environment;
	struct environment_file *environment_file; /* read before each start */
	size_t environment_file_count;
	struct words pass_environment; /* names of those that are inherited, or "all" */
	/* Made before the start below /run, owned by the user, mode 0755. */
	struct words runtime_directories;
	/* Bit N = CAP_N; root services keep exactly these, others get them ambient. */
	uint64_t capabilities;
	bool all_capabilities;	/* `capabilities = all`: trusted workers of ours */
	struct words seccomp;	/* names and @groups; empty: no filter */
	bool no_new_privileges; /* default yes */
	bool private_tmp;
	bool private_network;
	const char *root; /* NULL, "empty" (an empty directory), or a directory to chroot to */
	/* Covered by an empty read-only mount in the service's own mount namespace. */
	struct words hidden;
	struct words links, binds; /* PATH=TARGET, inside the hidden directories */
	struct cage cage;
	uint32_t securebits;	   /* SECBIT_… of linux/securebits.h */
	uint64_t memory_max_bytes; /* 0: none */
	uint32_t pids_max;	   /* 0: none */
	struct process_share share;
	uint32_t optional; /* bit N = enum optional_bit */
};

#endif
