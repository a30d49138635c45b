#include "services/nfs/nfsd/stall.h"

#include <stdlib.h>
#include <string.h>

#include "src/base/str.h"
#include "src/site/serving.h"

struct stall_thread stall_read_task(int pid, const char *status)
{
	const uint64_t voluntary = str_number_after(status, "voluntary_ctxt_switches:");
	const char *forced = str_line_after(status, "nonvoluntary_ctxt_switches:");

	if (!forced) /* it follows the other one */
		return (struct stall_thread){0};
	return (struct stall_thread){
		.pid = pid,
		.blocked = strstr(status, "\nState:\tD") != NULL,
		.running = strstr(status, "\nState:\tR") != NULL,
		.switches = voluntary + strtoull(forced, NULL, 10),
		.sleeps = voluntary,
	};
}

void stall_add_thread(struct stall_threads *threads, int pid, const char *status)
{
	static const char name[] = "Name:\tnfsd";
	const struct stall_thread thread = stall_read_task(pid, status);
	const size_t length = sizeof(name) - 1;

	if (thread.pid != 0 && strncmp(status, name, length) == 0 &&
	    (status[length] == '\n' || status[length] == '/') && threads->count < STALL_THREADS_MAX)
		threads->thread[threads->count++] = thread;
}

void stall_advance(struct stall_threads *now, const struct stall_threads *before, bool disk_idle)
{
	for (size_t i = 0; i < now->count; i++) {
		struct stall_thread *thread = &now->thread[i];
		for (size_t j = 0; (thread->blocked || thread->running) && j < before->count; j++) {
			const struct stall_thread *old = &before->thread[j];
			if (old->pid != thread->pid)
				continue;
			if (thread->blocked && old->switches == thread->switches)
				thread->samples = old->samples + (disk_idle ? 1 : 0);
			if (thread->running && old->sleeps == thread->sleeps &&
			    old->export == thread->export)
				thread->spins = old->spins + 1;
		}
	}
}

enum stall_verdict stall_judge(const struct stall_threads *threads, unsigned limit)
{
	unsigned longest = 0;
	size_t over_limit = 0;

	for (size_t i = 0; i < threads->count; i++) {
		const unsigned samples = threads->thread[i].samples;
		longest = samples > longest ? samples : longest;
		over_limit += samples >= limit;
	}
	if (longest >= STALL_LONE_FACTOR * limit || over_limit >= SERVING_THREADS ||
	    (over_limit > 0 && over_limit == threads->count))
		return STALL_STUCK;
	return 2 * longest >= limit ? STALL_SUSPECTED : STALL_NONE;
}
