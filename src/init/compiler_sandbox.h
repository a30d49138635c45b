/*
 * The sandbox of the compiler (compiler.h). Inside it a process can read files, allocate memory
 * and write to its standard output. Any other system call kills it with SIGSYS.
 *
 * Where the kernel has Landlock, the only readable files are the configuration directory, what its
 * symbolic links point to, passwd and group. The process keeps its user, and one capability if it
 * had it: to read files of other owners, because node.conf has mode 0600. It needs no privilege,
 * namespace or mount, so it is the same on a machine, in a container and for an ordinary user.
 */
#ifndef SUPERVISOR_INIT_COMPILER_SANDBOX_H
#define SUPERVISOR_INIT_COMPILER_SANDBOX_H

#include "src/compile/compile.h"

#define COMPILER_MEMORY_BYTES (UINT64_C(4) << 30) /* of address space */
#define COMPILER_SECONDS      300

/*
 * For a child just after fork(2). Closes all descriptors but standard output. Returns NULL, or the
 * step that failed, with errno; the caller must not parse anything then.
 */
const char *compiler_sandbox_enter(const struct config_source *source);

#endif
