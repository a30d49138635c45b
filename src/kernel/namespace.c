#include "src/kernel/namespace.h"

#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/tree.h"

void namespace_mac(struct in_addr address, uint8_t mac[6])
{
	mac[0] = 0x02;
	mac[1] = 0x56;
	memcpy(mac + 2, &address, 4);
}

/* A new namespace, which this process then is in, held by a bind mount on `path`. */
static int create(const char *path)
{
	if (!tree_make(NAMESPACE_DIRECTORY, 0755))
		return -1;
	int fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0444);
	if (fd < 0) {
		log_warn("create %s", path);
		return -1;
	}
	close(fd);
	if (unshare(CLONE_NEWNET) < 0) {
		log_warn("make a network namespace");
		return -1;
	}
	if (mount("/proc/self/ns/net", path, NULL, MS_BIND, NULL) < 0) {
		log_warn("bind the network namespace to %s", path);
		return -1;
	}
	return 0;
}

int namespace_enter_or_create(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd >= 0) {
		int result = setns(fd, CLONE_NEWNET);
		close(fd);
		if (result == 0)
			return 0;
		/* A plain file: the bind mount was not reached. */
	}
	return create(path);
}
