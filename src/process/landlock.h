/*
 * Landlock (Documentation/userspace-api/landlock.rst): which files a service may reach,
 * whoever it runs as. The rules are made while the paths can still be looked up with
 * root's rights, and put on by the process after it has dropped all of its own. Async-signal-safe.
 *
 * A path stands for everything below it, mounts that come later included. What is not there when
 * the service starts is left out: it grants nothing.
 */
#ifndef SUPERVISOR_PROCESS_LANDLOCK_H
#define SUPERVISOR_PROCESS_LANDLOCK_H

#include <stddef.h>
#include <stdint.h>

#include "src/config/service.h"

/*
 * A descriptor of the rules, or -1 with errno: ENOSYS or EOPNOTSUPP where the kernel has no
 * Landlock. *index: of the path that failed. The program that is about to be executed
 * may be read and executed: `path`, or the open file `fd` when that is not -1. So may, if
 * `config_dir` is not NULL, the cluster file in there be read, and nothing else of it: not the key;
 * and its copy (src/init/cluster_copy.h).
 */
int landlock_prepare(const struct cage *cage, const char *path, int fd, const char *config_dir,
		     const char *run_dir, uint32_t *index);
/* From here on this process and its children write to no file but /dev/null, make none and remove
 * none. On Linux 6.12 they also bind and connect no TCP socket, and signal only each other.
 * 0, or -1 with errno. */
int landlock_read_only(void);

enum landlock_right {
	LANDLOCK_READ,	 /* read and execute */
	LANDLOCK_RENAME, /* read; rename and remove regular files. None is opened for writing */
	LANDLOCK_WRITE,	 /* read, and what `paths-write` allows */
};

struct landlock_rule {
	const char *path; /* NULL or missing: grants nothing */
	enum landlock_right right;
};

/* From here on this process and its children reach only these paths, and only as far as they could
 * before. On Linux 6.12 they also bind no TCP port, and signal only each other.
 * Sets no_new_privs. 0, or -1 with errno. */
int landlock_restrict(const struct landlock_rule *rule, size_t count);
/* Likewise; programs, libraries, /etc, /dev and /proc stay readable too, and /dev/null writable. */
int landlock_restrict_to_system(const struct landlock_rule *rule, size_t count);
/* With no_new_privs set; closes the descriptor. 0, or -1 with errno. */
int landlock_enter(int rules);

#endif
