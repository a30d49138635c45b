/*
 * Resets a data node whose NFS server is stuck in the kernel (stall.h).
 *
 *   supervisor worker nfsd-watchdog SECONDS
 *
 * Nothing else notices such a node: it gossips, renews its leases and feeds its hardware watchdog.
 * Moving its addresses would not help, because the stuck threads hold cluster locks that the other
 * node needs. After a reset the other node takes over as after a power cut.
 *
 * This process reads /proc only, so it cannot get stuck with the filesystem.
 */
#include <fcntl.h>
#include <poll.h>

#include "services/nfs/nfsd/feature.h"
#include "services/nfs/nfsd/stall.h"
#include "services/storage/drbd/proc.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/syntax/values.h"
#include "src/worker/kernel_watch.h"
#include "src/worker/worker.h"

#define SAMPLE_MS   3000
#define LIMIT_MIN_S 12
#define LIMIT_MAX_S 86400

static void add_thread(void *threads, int pid, const char *status)
{
	stall_add_thread(threads, pid, status);
}

static bool disk_is_idle(void)
{
	char text[1024];

	small_file_read(AT_FDCWD, "/proc/drbd", text, sizeof(text));
	return drbd_proc_is_idle(text);
}

/* In a deadlock between the two nodes, the reset of the first one frees the second. */
static unsigned limit_in_samples(uint32_t limit_ms)
{
	struct worker_context context;
	const unsigned samples = limit_ms / SAMPLE_MS;

	worker_load_only(&context, NULL);
	return context.peer && context.self->id > context.peer->id ? samples + samples / 2
								   : samples;
}

int nfsd_watchdog_worker(int argc, char **argv)
{
	static const char alarm[] = "stuck: NFS threads hang in the kernel. This node resets "
				    "itself unless they go on";
	static struct stall_threads now, before;
	enum stall_verdict reported = STALL_NONE;
	int64_t seconds = 0;

	if (argc != 2 || !number_in(argv[1], LIMIT_MIN_S, LIMIT_MAX_S, &seconds)) {
		log_warnx("usage: nfsd-watchdog SECONDS, from %d to %d", LIMIT_MIN_S, LIMIT_MAX_S);
		return 2;
	}
	const unsigned limit = limit_in_samples((uint32_t)seconds * 1000);
	const int reset = kernel_watch_open();
	if (reset < 0)
		return 1;
	for (;;) {
		poll(NULL, 0, SAMPLE_MS);
		before = now;
		now.count = 0;
		kernel_watch_threads(add_thread, &now);
		stall_advance(&now, &before, disk_is_idle());
		const enum stall_verdict verdict = stall_judge(&now, limit);
		if (verdict != reported)
			worker_alarm(verdict == STALL_NONE ? "" : alarm, false);
		reported = verdict;
		if (verdict == STALL_STUCK)
			kernel_watch_reset(reset, "the NFS server is stuck in the kernel");
	}
}
