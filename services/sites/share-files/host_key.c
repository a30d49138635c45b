#include "services/sites/share-files/host_key.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/site/site.h"

#define SSH_KEYGEN "/usr/bin/ssh-keygen"
#define SSH_USER   806 /* "ssh" of the images */

/* The key gets its name only when it is on disk. link(2) replaces nothing: the first node wins. */
static int publish(const char *draft, const char *path)
{
	const int fd = open(draft, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return -1;
	if (fchmod(fd, 0400) < 0 || fchown(fd, SSH_USER, SSH_USER) < 0 || fsync(fd) < 0)
		return fd_close(fd, -1);
	close(fd);
	return link(draft, path) == 0 || errno == EEXIST ? 0 : -1;
}

static void generate(const char *work, const char *path)
{
	char draft[PATH_MAX + sizeof("/key")];
	char *const argv[] = {SSH_KEYGEN, "-q", "-t", "ed25519", "-N", "",
			      "-C",	  "",	"-f", draft,	 NULL};

	snprintf(draft, sizeof(draft), "%s/key", work);
	const int code = subprocess_run(argv);
	if (code < 0)
		log_warn("make %s: start " SSH_KEYGEN, path);
	else if (code > 0)
		log_warnx("make %s: " SSH_KEYGEN " ended with %d", path, code);
	else if (publish(draft, path) < 0)
		log_warn("make %s", path);
}

void host_key_make(const char *root)
{
	char directory[PATH_MAX], path[PATH_MAX], work[PATH_MAX];

	snprintf(directory, sizeof(directory), "%s/" SSH_KEYS, root);
	snprintf(path, sizeof(path), "%s/" SSH_KEYS "/host-key", root);
	snprintf(work, sizeof(work), "%s/" SSH_KEYS "/.XXXXXX", root);
	if (access(path, F_OK) == 0)
		return;
	if ((mkdir(directory, 0755) < 0 && errno != EEXIST) || !mkdtemp(work)) {
		log_warn("make %s", path);
		return;
	}
	generate(work, path);
	tree_remove(AT_FDCWD, work);
}
