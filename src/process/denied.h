/*
 * What a filter killed somebody for, or refused him, from the kernel: a BPF program at the
 * tracepoint of signals being made (raw tracepoint signal_generate, Linux 5.15 with BTF) sees the
 * SIGSYS of a system call filter in the process that dies of it, with the call and its registers.
 * The process cannot keep it from that, nor does its end wait for anybody here.
 *
 * A call that is answered with an error makes no signal, and no tracepoint knows of it. But a
 * filter that was installed with SECCOMP_FILTER_FLAG_LOG makes the kernel call audit_seccomp() for
 * each such answer, and there a second program sits, by a kprobe. A call that is allowed gets there
 * never, so it costs nothing. That is done only where the kernel's audit is off (`audit=0`): else
 * each refusal would be a line of the kernel's log too, which a process could fill.
 *
 * Told apart by cgroup (version 2): only those that denied_watch named are looked at. Every denial
 * is counted, but for answers of ENOSYS, which are for programs that try a new call first. Told
 * with their arguments are of each cgroup's kills no more than ten in a second; of its refusals the
 * first of each call and every one that doubles their number, no more than twenty at once and ten
 * in a second. What finds no room in the ring is counted only.
 */
#ifndef SUPERVISOR_PROCESS_DENIED_H
#define SUPERVISOR_PROCESS_DENIED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* As the BPF program writes it. `registers`: x86_64: r10 r9 r8 ax cx dx si di; aarch64: x0 to x5,
 * for x6 what x0 was before the answer, x7. */
struct denied_event {
	uint64_t cgroup;
	uint64_t action;	       /* SECCOMP_RET_…: of killing, ERRNO, LOG */
	uint32_t number, architecture; /* AUDIT_ARCH_… */
	/* As this process numbers them; 0: in a pid namespace of its own, below one that is not
	 * the machine's first. */
	uint32_t thread, process;
	uint64_t registers[8];
};

struct denied {
	int ring_fd; /* readable: denied_next has some. -1: this kernel tells us nothing */
	int counts_fd, link_fd;
	int refusals_fd;	     /* -1: refusals are not seen; no filter should ask for it */
	volatile uint64_t *consumed; /* the ring's pages, of the kernel's layout */
	const volatile uint64_t *produced;
};

/* Whether denied_open could see refusals here: the kernel keeps no audit. */
bool denied_sees_refusals(void);
/* 0, or -1 with errno, and ring_fd -1: the others do nothing then. Without refusals, 0 as well;
 * errno says why. */
int denied_open(struct denied *denied);
/* Counts for this cgroup begin, at 0. */
void denied_watch(const struct denied *denied, uint64_t cgroup);
/* Ends that; how many there were. */
uint64_t denied_forget(const struct denied *denied, uint64_t cgroup);
uint64_t denied_count(const struct denied *denied, uint64_t cgroup);
/* The next one that is told; false: no more now. */
bool denied_next(struct denied *denied, struct denied_event *event);

/* "socket.AF_NETLINK(0x10, 0x3, 0x0, 0x0, 0x0, 0x0)": the word that would allow it, and all six
 * arguments, meant or not; "setpriority:EPERM(…" if that was the answer. Returns text.
 */
const char *denied_text(const struct denied_event *event, char *text, size_t bytes);

#endif
