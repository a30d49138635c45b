#include "services/nfs/nfsd/stall.h"

#include <stdlib.h>
#include <string.h>

#include "src/site/serving.h"

/* The number behind `key`; UINT64_MAX if the key is missing. */
static uint64_t number_after(const char *text, const char *key)
{
	const char *found = strstr(text, key);

	return found ? strtoull(found + strlen(key), NULL, 10) : UINT64_MAX;
}

void stall_add_thread(struct stall_threads *threads, int pid, const char *status)
{
	static const char name[] = "Name:\tnfsd\n";
	const uint64_t voluntary = number_after(status, "\nvoluntary_ctxt_switches:");
	const uint64_t forced = number_after(status, "\nnonvoluntary_ctxt_switches:");

	if (strncmp(status, name, sizeof(name) - 1) != 0 || voluntary == UINT64_MAX ||
	    forced == UINT64_MAX || threads->count == STALL_THREADS_MAX)
		return;
	threads->thread[threads->count++] = (struct stall_thread){
		.pid = pid,
		.blocked = strstr(status, "\nState:\tD") != NULL,
		.switches = voluntary + forced,
	};
}

void stall_advance(struct stall_threads *now, const struct stall_threads *before, bool disk_idle)
{
	for (size_t i = 0; i < now->count; i++) {
		struct stall_thread *thread = &now->thread[i];
		for (size_t j = 0; thread->blocked && j < before->count; j++) {
			const struct stall_thread *old = &before->thread[j];
			if (old->pid == thread->pid && old->switches == thread->switches)
				thread->samples = old->samples + (disk_idle ? 1 : 0);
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
