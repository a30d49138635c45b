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

#include "src/base/log.h"
#include "src/clusterfile/parse.h"
#include "src/service/gate.h"

/* From now on: the last message of this process is told to the supervising process at its end,
 * which shows it as the reason if it failed. */
void worker_explains(bool does);
/* At once: for one that ends another process of its service, whose end is explained by that. */
void worker_explain(void);

/* Logs what the arguments should be, and is the exit code for that. */
#define worker_usage(...) (log_warnx(__VA_ARGS__), 2)

#define CLOCK_SET_S 1700000000 /* a machine's clock that shows an earlier time was never set */

struct worker_context {
	const struct cluster *cluster;
	const struct cluster_node *self;
	const struct cluster_node *peer; /* NULL: none */
};

/* Reads cluster.conf as the environment says; exits with 1 and every finding printed when it is
 * wrong. node.conf is opened only if the environment does not say which node this is. */
void worker_load(struct worker_context *context);
/* The same, but faster: sites other than the first and that one (may be NULL) may be missing. This
 * also holds after worker_reload(). */
void worker_load_only(struct worker_context *context, const char *site);
/* Reads cluster.conf again, for a worker that runs. False: it is wrong, or this node is not in it,
 * which is said; all stays as it was. What the context held before is there until the next call. */
bool worker_reload(struct worker_context *context);
/* For the one worker that needs the node's secret key: reads node.conf. Likewise; and exits when it
 * cannot be read. The caller wipes it. */
void worker_load_identity(struct node_identity *identity);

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
void worker_notify(const char *message);
void worker_ready(void);
void worker_alive(void); /* WATCHDOG=1 */
/* Its deadline, to be ready or to stop, is at least so far away from now on. */
void worker_extend(uint32_t ms);
void worker_status(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* ALARM=TEXT, "" for none any more; with DEGRADED=1: another node should do this meanwhile. A
 * worker that can have several alarms, or one about a site, uses src/worker/alarms.h. */
void worker_alarm(const char *text, bool degraded);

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
/* Waits at most that long for an order, and carries out a reload. Exits if that fails: the
 * supervisor then tries again, and shows a lasting failure. */
enum worker_order worker_wait(struct worker_context *context, int signals, int ms);

/* For a worker that SIGTERM may end anywhere: a descriptor for SIGHUP alone. Exits on failure. */
int worker_reload_signal(void);
/* Like worker_wait(). Returns the previous cluster if there is a new one, else NULL. */
const struct cluster *worker_pause(struct worker_context *context, int reload_signal, int ms);
/* For long work: whether a SIGHUP waits. */
bool worker_reload_is_due(void);

#endif
