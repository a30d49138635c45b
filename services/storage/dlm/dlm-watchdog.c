/*
 * Resets a data node whose lock recovery does not end, and reports one that does not rejoin
 * (recovery.h).
 *
 *   supervisor worker dlm-watchdog SECONDS
 *
 * `@dlm` cannot do this: its next write to the kernel waits for the same recovery.
 */
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/storage/dlm/feature.h"
#include "services/storage/dlm/kernel.h"
#include "services/storage/dlm/recovery.h"
#include "src/base/affix.h"
#include "src/cli/view.h"
#include "services/storage/drbd/proc.h"
#include "services/storage/ocfs2/sysfs.h"
#include "src/base/small_file.h"
#include "src/syntax/values.h"
#include "src/worker/kernel_watch.h"
#include "src/worker/worker.h"

#define SAMPLE_S      5
#define LIMIT_MIN_S   20
#define LIMIT_MAX_S   86400
#define UUID_DIGITS   32  /* the name of the filesystem's lockspace; the database has one too */
#define MANY_MESSAGES 500 /* in one sample; polling a silent peer takes a few dozen */

struct watch {
	struct recovery_sample sample;
	uint64_t sleeps; /* of all dlm_recoverd: one for each reply that they have waited for */
};

static void note_lockspace(const char *lockspace, bool member, void *owner)
{
	struct recovery_sample *sample = owner;

	sample->has_lockspace |= strlen(lockspace) == UUID_DIGITS;
	sample->locks_stopped |= !member || !kernel_has_recovered(lockspace);
}

static void note_thread(void *owner, int pid, const char *status)
{
	static const char key[] = "\nvoluntary_ctxt_switches:";
	struct watch *watch = owner;
	(void)pid;

	watch->sample.replaying |= starts_with(status, "Name:\tocfs2rec");
	const char *line =
		starts_with(status, "Name:\tdlm_recoverd\n") ? strstr(status, key) : NULL;
	if (!line)
		return;
	watch->sleeps += strtoull(line + strlen(key), NULL, 10);
	/* Its last steps come after the lockspace has reported the end. */
	watch->sample.locks_stopped |= !strstr(status, "\nState:\tS");
}

static bool is_awaited(const struct worker_context *context)
{
	static struct view view;

	if (!context->peer || !view_load(&view, NULL, VIEW_MEMBERS | VIEW_FENCE))
		return false;
	const struct control_member *peer = view_member(&view, context->peer->name);
	return !view.fence.draining && view_is_up(peer) && peer->view.said.ready;
}

static void take_sample(struct watch *watch, const struct worker_context *context)
{
	struct recovery_sample *sample = &watch->sample;
	char drbd[1024];

	small_file_read(AT_FDCWD, "/proc/drbd", drbd, sizeof(drbd));
	*sample = (struct recovery_sample){.mounted = access(OCFS2_SYSFS, F_OK) == 0,
					   .disk_idle = drbd_proc_is_idle(drbd),
					   .suspended = !drbd_proc_is_running(drbd)};
	kernel_lockspaces(note_lockspace, sample);
	const uint64_t sleeps_before = watch->sleeps;
	watch->sleeps = 0;
	kernel_watch_threads(note_thread, watch);
	sample->exchanging = watch->sleeps > sleeps_before + MANY_MESSAGES;
	sample->should_mount = !sample->mounted && !strstr(drbd, " cs:Sync") && is_awaited(context);
}

static const char *alarm_text(enum recovery_verdict verdict)
{
	if (verdict == RECOVERY_WELL)
		return "";
	if (verdict == RECOVERY_OUTSIDE)
		return "rejoin: this node has not mounted /data, although its peer is ready";
	return "recovery: the filesystem's locks are stopped. This node resets itself unless they "
	       "go on";
}

int dlm_watchdog_worker(int argc, char **argv)
{
	enum recovery_verdict reported = RECOVERY_WELL;
	struct worker_context context;
	struct watch watch = {0};
	int64_t seconds = 0;

	if (argc != 2 || !number_in(argv[1], LIMIT_MIN_S, LIMIT_MAX_S, &seconds))
		return worker_usage("usage: dlm-watchdog SECONDS, from %d to %d", LIMIT_MIN_S,
				    LIMIT_MAX_S);
	worker_load_only(&context, NULL);
	struct recovery recovery = {.limit = (unsigned)seconds / SAMPLE_S,
				    .second = context.peer && context.self->id > context.peer->id};
	const int reset = kernel_watch_open();
	if (reset < 0)
		return 1;
	for (;;) {
		poll(NULL, 0, SAMPLE_S * 1000);
		take_sample(&watch, &context);
		const enum recovery_verdict verdict = recovery_judge(&recovery, &watch.sample);
		if (verdict != reported)
			worker_alarm(alarm_text(verdict), false);
		reported = verdict;
		if (verdict == RECOVERY_STUCK)
			kernel_watch_reset(reset, "the lock recovery does not end");
	}
}
