/*
 * How process 1 gets its configuration. It never parses cluster.conf or node.conf. If one of them
 * exists, it forks a child, the compiler. The child enters a sandbox (compiler_sandbox.h), runs
 * config_load() and writes the result to a pipe: 8 bytes of size, then src/config/compiled.h.
 * Process 1 validates and decodes the result. It gets plain services, nodes, addresses and the
 * findings with their files and lines, but no sites. Without both files there is no child: process
 * 1 reads the profile and the service files itself.
 *
 * A child that crashes, hangs or writes nonsense becomes a finding, so a reload changes nothing.
 * The sandbox and the validation keep a bug in a parser out of process 1's memory and descriptors.
 * They cannot tell whether valid services are the ones that the files describe.
 *
 * Process 1 waits for the child, and handles no events meanwhile. A slow child is told from a hung
 * one by its processor time: it is killed after 10 s without any, or after 5 minutes in all. With a
 * hardware watchdog, a reload gives up before the watchdog would reset the machine. Seconds are
 * counted as process 1 experiences them, so the pause of a VM counts as one.
 *
 * Only this child is reaped here, and SIGCHLD stays pending for the event loop. A child that was
 * killed for hanging is left to the loop, which reaps it like any orphan.
 */
#ifndef SUPERVISOR_INIT_COMPILER_H
#define SUPERVISOR_INIT_COMPILER_H

#include "src/compile/compile.h"

enum compile_occasion {
	COMPILE_AT_BOOT,   /* no service runs: the watchdog is fed while process 1 waits */
	COMPILE_AT_RELOAD, /* it is not: fencing counts on the reset of a node that does not react */
};

/* As config_load(). `source->directory` must be an absolute path. */
struct config *compiler_load(const struct config_source *source, enum compile_occasion occasion,
			     struct config_report *report);

#endif
