/*
 * Built-in workers: what a service file's `start = @NAME ARG…` runs, as a process of its own
 * ("supervisor worker NAME ARG…"). They do what may block: mounts, DRBD, the DLM, nfsd. The
 * supervising process only starts them, waits and applies deadlines.
 *
 * A worker's environment holds SUPERVISOR_CONFIG (directory), SUPERVISOR_RUN and SUPERVISOR_NODE.
 * Messages go to stderr by src/base/log.h, prefixed with the worker's name. Exit codes: 0 done, 1
 * failed (said why), 2 wrong arguments, 69 nothing to do on this machine.
 */
#ifndef SUPERVISOR_WORKER_WORKER_H
#define SUPERVISOR_WORKER_WORKER_H

#include <stdarg.h>
#include <stdbool.h>

#include "src/config/cluster.h"

/* The workers, one a line; the table of names is in supervisor.c. argv[0] is the name. */
int module_worker(int argc, char **argv);
int drbd_worker(int argc, char **argv);
int dlm_worker(int argc, char **argv);
int fence_worker(int argc, char **argv);
int ocfs2_worker(int argc, char **argv);
int share_dirs_worker(int argc, char **argv);
int share_files_worker(int argc, char **argv);
int agent_worker(int argc, char **argv);
int network_worker(int argc, char **argv);
int access_log_worker(int argc, char **argv);
int address_worker(int argc, char **argv);
int backends_worker(int argc, char **argv);
int memory_worker(int argc, char **argv);
int site_limits_worker(int argc, char **argv);
int nameserver_worker(int argc, char **argv);
int netns_worker(int argc, char **argv);
int mail_worker(int argc, char **argv);
int nfs_clients_worker(int argc, char **argv);
int nfsd_worker(int argc, char **argv);
int nfsd_watchdog_worker(int argc, char **argv);
int quota_worker(int argc, char **argv);
int quota_recount_worker(int argc, char **argv);
int serve_worker(int argc, char **argv);
int settings_worker(int argc, char **argv);
int share_worker(int argc, char **argv);
int share_owner_worker(int argc, char **argv);
int old_sessions_worker(int argc, char **argv);
int cachefiles_worker(int argc, char **argv);
int check_worker(int argc, char **argv);
int certificates_worker(int argc, char **argv);
int changes_worker(int argc, char **argv);
int https_worker(int argc, char **argv);
int passwords_worker(int argc, char **argv);
int pause_worker(int argc, char **argv);
int visitors_worker(int argc, char **argv);
int warm_up_worker(int argc, char **argv);
int cron_worker(int argc, char **argv);
int spool_worker(int argc, char **argv);
int ssh_worker(int argc, char **argv);
int ssh_forward_worker(int argc, char **argv);
int transfer_worker(int argc, char **argv);
int data_health_worker(int argc, char **argv);
int database_worker(int argc, char **argv);
int vm_worker(int argc, char **argv);

/* Whether the table of supervisor.c has a worker of that name. */
bool worker_known(const char *name);
/* From now on: the last message of this process is told to the supervising process at its end,
 * which shows it as the reason if it failed. */
void worker_explains(bool does);
/* At once: for one that ends another process of its service, whose end is explained by that. */
void worker_explain(void);

#define CLOCK_SET_S 1700000000 /* a machine's clock that shows an earlier time was never set */

struct worker_context {
	const struct cluster *cluster;
	const struct cluster_node *self;
	const struct cluster_node *peer; /* NULL: none */
};

/* Reads cluster.conf as the environment says; exits with 1 and every finding printed when it is
 * wrong. node.conf is opened only if the environment does not say which node this is. */
void worker_load(struct worker_context *context);
/* Reads cluster.conf again, for a worker that runs. False: it is wrong, or this node is not in it,
 * which is said; all stays as it was. What the context held before is there until the next call. */
bool worker_reload(struct worker_context *context);
/* For the one worker that needs the node's secret key: reads node.conf. Likewise; and exits when it
 * cannot be read. The caller wipes it. */
void worker_load_identity(struct node_identity *identity);

#define WORKER_START	     's' /* what stands at the gate: begin */
#define WORKER_START_VACATED 'v' /* … and who held the lease before has let go in order */

/*
 * `standby = yes`: returns when the service is to start, maybe days after its process was made;
 * when it is not to any more, the process ends here. What was opened before must not have gone
 * stale by then. Returns WORKER_START or WORKER_START_VACATED; at once if nobody is there to say
 * so.
 */
int worker_await_start(void);
/* The same for one that has more to do when it is not to start, which is 0 here. The gate is another
 * process's as well, if it was not closed there: -1 where nobody is to say anything. */
int worker_gate(void);
int worker_await_word(int gate);

/* sd_notify(3): READY=1, EXTEND_TIMEOUT_USEC=, and STATUS=TEXT. Without NOTIFY_SOCKET they do
 * nothing. */
void worker_ready(void);
/* Its deadline, to be ready or to stop, is at least so far away from now on. */
void worker_extend(uint32_t ms);
void worker_status(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* ALARM=TEXT, "" for none any more; with DEGRADED=1: another node should do this meanwhile. */
void worker_alarm(const char *text, bool degraded);

/* Runs a program and waits; its output is ours. Returns its exit code, or 128 + signal; -1 with
 * errno if it could not be run. */
int worker_run(char *const argv[]);
/* Likewise, with what it writes to its standard output, cut to fit; its messages are thrown away.
 */
int worker_ask(char *const argv[], char *answer, size_t bytes);
/* The service address of that name; NULL with a message printed when the cluster file has none. */
const struct cluster_address *worker_address(const struct worker_context *context,
					     const char *name);
/*
 * From now on SIGTERM and SIGINT wait: the descriptor becomes readable instead (signalfd(2),
 * non-blocking, close-on-exec). -1 with a message printed.
 */
int worker_stop_signals(void);
/* From now on a child's end interrupts what waits: accept(2) and poll(2) return with EINTR. */
void worker_hear_ends(void);

enum worker_order { WORKER_NO_ORDER, WORKER_RELOAD, WORKER_STOP };

/* Likewise, and SIGHUP as well (`reload-signal = HUP`): before the worker is ready, for that is
 * when the first one may come. Then what they ask for; to stop, if both came. */
int worker_signals(void);
enum worker_order worker_order(int signals);

#endif
