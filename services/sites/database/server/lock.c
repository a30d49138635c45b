#include "services/sites/database/server/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/dlm_device.h>
#include <linux/dlmconstants.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/worker/worker.h"

#define LOCKSPACE "database"
#define RESOURCE  "server"
#define CONTROL	  "/dev/dlm-control"
#define DEVICE	  "/dev/dlm_" LOCKSPACE /* as fs/dlm/user.c names it */

/* A request with the name that follows it. */
struct request {
	union {
		struct dlm_write_request head;
		char bytes[sizeof(struct dlm_write_request) + sizeof(LOCKSPACE)];
	};
};

static struct request request(uint8_t command)
{
	return (struct request){
		.head = {.version = {DLM_DEVICE_VERSION_MAJOR, DLM_DEVICE_VERSION_MINOR,
				     DLM_DEVICE_VERSION_PATCH},
			 .cmd = command,
			 .is64bit = sizeof(void *) == 8}};
}

/* What write(2) returned: here not how much was written, but what the request is answered by. */
static ssize_t control(const struct request *asked)
{
	const int fd = open(CONTROL, O_RDWR | O_CLOEXEC);

	return fd < 0 ? -1 : fd_close(fd, (int)write(fd, asked, sizeof(*asked)));
}

int lock_join(uid_t user)
{
	struct request asked = request(DLM_USER_CREATE_LOCKSPACE);

	memcpy(asked.bytes + offsetof(struct dlm_write_request, i.lspace.name), LOCKSPACE,
	       sizeof(LOCKSPACE));
	if (control(&asked) < 0) {
		log_warn("join lockspace " LOCKSPACE);
		return -1;
	}
	if (chown(DEVICE, user, (gid_t)-1) == 0)
		return 0;
	log_warn("give " DEVICE " to user %u", user);
	return -1;
}

int lock_leave(void)
{
	struct request asked = request(DLM_USER_REMOVE_LOCKSPACE);
	struct stat device;

	if (stat(DEVICE, &device) < 0)
		return errno == ENOENT ? 0 : -1;
	asked.head.i.lspace.minor = minor(device.st_rdev);
	/* This node may keep the books of a lock that the other one has: that is no hindrance. */
	asked.head.i.lspace.flags = DLM_USER_LSFLG_FORCEFREE;
	if (control(&asked) >= 0)
		return 0;
	log_warn("leave lockspace " LOCKSPACE);
	return -1;
}

int lock_open(const char *device)
{
	int fd = open(device, O_RDWR); /* for the server, too */

	if (fd < 0)
		log_warn("open %s", device);
	return fd;
}

static int ask(int fd)
{
	static struct dlm_lksb
		status; /* the kernel wants to know where it is, and shows it again */
	struct request asked = request(DLM_USER_LOCK);
	struct dlm_lock_params *lock = &asked.head.i.lock;

	lock->mode = DLM_LOCK_EX;
	lock->namelen = sizeof(RESOURCE) - 1;
	lock->castaddr = lock->lksb = &status;
	memcpy(asked.bytes + offsetof(struct dlm_write_request, i.lock.name), RESOURCE,
	       sizeof(RESOURCE) - 1);
	if (write(fd, &asked, sizeof(asked)) >= 0)
		return 0;
	log_warn("ask for lock " RESOURCE " of lockspace " LOCKSPACE);
	return -1;
}

int lock_take(int fd)
{
	struct dlm_lock_result result;
	ssize_t n;

	if (ask(fd) < 0)
		return -1;
	do
		n = read(fd, &result, sizeof(result));
	while (n < 0 && errno == EINTR);
	if (n >= 0)
		errno = abs(result.lksb.sb_status);
	if (n >= 0 && errno == 0)
		return 0;
	log_warn("take lock " RESOURCE " of lockspace " LOCKSPACE);
	return -1;
}
