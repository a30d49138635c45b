#include "src/process/privilege.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/small_file.h"

#define SOCKET_TYPE_BITS 0xf /* the others are SOCK_CLOEXEC and SOCK_NONBLOCK */
#define FIRST_FREE_PORT	 1024

/* What a call with these arguments needs. */
enum when {
	ALWAYS,
	OTHER_USER,  /* one of the first `count` arguments is no user of the process */
	OTHER_GROUP, /* likewise, no group */
	GIVES_AWAY,  /* the argument at `count` is another user */
	LOW_PORT,
	RAW_SOCKET,
	DEVICE,	   /* the argument at `count` is the mode of a device */
	NEGATIVE,  /* the argument at `count` is below zero */
	REAL_TIME, /* the argument at `count` is such a policy */
};

static const struct need {
	const char *call;
	int capability;
	enum when when;
	unsigned count;
} needs[] = {
	{"setuid", CAP_SETUID, OTHER_USER, 1},
	{"setreuid", CAP_SETUID, OTHER_USER, 2},
	{"setresuid", CAP_SETUID, OTHER_USER, 3},
	{"setfsuid", CAP_SETUID, OTHER_USER, 1},
	{"setgid", CAP_SETGID, OTHER_GROUP, 1},
	{"setregid", CAP_SETGID, OTHER_GROUP, 2},
	{"setresgid", CAP_SETGID, OTHER_GROUP, 3},
	{"setfsgid", CAP_SETGID, OTHER_GROUP, 1},
	{"setgroups", CAP_SETGID, ALWAYS, 0},
	{"chown", CAP_CHOWN, GIVES_AWAY, 1},
	{"lchown", CAP_CHOWN, GIVES_AWAY, 1},
	{"fchown", CAP_CHOWN, GIVES_AWAY, 1},
	{"fchownat", CAP_CHOWN, GIVES_AWAY, 2},
	{"chroot", CAP_SYS_CHROOT, ALWAYS, 0},
	{"bind", CAP_NET_BIND_SERVICE, LOW_PORT, 0},
	{"socket", CAP_NET_RAW, RAW_SOCKET, 0},
	{"mknod", CAP_MKNOD, DEVICE, 1},
	{"mknodat", CAP_MKNOD, DEVICE, 2},
	{"setpriority", CAP_SYS_NICE, NEGATIVE, 2},
	{"sched_setscheduler", CAP_SYS_NICE, REAL_TIME, 1},
	{"settimeofday", CAP_SYS_TIME, ALWAYS, 0},
	{"clock_settime", CAP_SYS_TIME, ALWAYS, 0},
	{"mount", CAP_SYS_ADMIN, ALWAYS, 0},
	{"umount2", CAP_SYS_ADMIN, ALWAYS, 0},
	{"pivot_root", CAP_SYS_ADMIN, ALWAYS, 0},
	{"setns", CAP_SYS_ADMIN, ALWAYS, 0},
	{"sethostname", CAP_SYS_ADMIN, ALWAYS, 0},
	{"reboot", CAP_SYS_BOOT, ALWAYS, 0},
	{"init_module", CAP_SYS_MODULE, ALWAYS, 0},
	{"finit_module", CAP_SYS_MODULE, ALWAYS, 0},
	{"delete_module", CAP_SYS_MODULE, ALWAYS, 0},
};

/* The line "Uid:" or "Gid:" of its status: real, effective, saved, of the filesystem. */
static bool read_identity(pid_t process, const char *line, unsigned id[4])
{
	char text[2048];

	small_file_readf(text, sizeof(text), "/proc/%d/status", process);
	const char *at = strstr(text, line);
	return at && sscanf(at + strlen(line), "%u %u %u %u", &id[0], &id[1], &id[2], &id[3]) == 4;
}

/* Whether one of these numbers is another than it has; -1 leaves things as they are. */
static bool is_other(pid_t process, const char *line, const __u64 *number, size_t count)
{
	unsigned id[4];

	if (!read_identity(process, line, id))
		return true;
	for (size_t i = 0; i < count; i++) {
		const unsigned wanted = (unsigned)number[i];
		if (wanted != ~0U && wanted != id[0] && wanted != id[1] && wanted != id[2])
			return true;
	}
	return false;
}

static bool is_low_port(const struct seccomp_data *call, pid_t process)
{
	struct sockaddr_in address = {0}; /* of IPv6, the port is at the same place */
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/mem", process);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t length = fd < 0 ? -1 : pread(fd, &address, sizeof(address), (off_t)call->args[1]);
	if (fd >= 0)
		close(fd);
	const unsigned port = ntohs(address.sin_port);
	return length == (ssize_t)sizeof(address) &&
	       (address.sin_family == AF_INET || address.sin_family == AF_INET6) && port > 0 &&
	       port < FIRST_FREE_PORT;
}

static bool is_needed(const struct need *need, const struct seccomp_data *call, pid_t process)
{
	const __u64 *argument = call->args, value = argument[need->count % 6];

	switch (need->when) {
	case ALWAYS:
		return true;
	case OTHER_USER:
		return is_other(process, "\nUid:", argument, need->count);
	case OTHER_GROUP:
		return is_other(process, "\nGid:", argument, need->count);
	case GIVES_AWAY:
		return is_other(process, "\nUid:", &value, 1);
	case LOW_PORT:
		return is_low_port(call, process);
	case RAW_SOCKET:
		return argument[0] == AF_PACKET ||
		       ((argument[0] == AF_INET || argument[0] == AF_INET6) &&
			(argument[1] & SOCKET_TYPE_BITS) == SOCK_RAW);
	case DEVICE:
		return S_ISCHR(value) || S_ISBLK(value);
	case NEGATIVE:
		return (int)value < 0;
	case REAL_TIME:
		return value == SCHED_FIFO || value == SCHED_RR;
	}
	return false;
}

int privilege_of_call(const char *name, const struct seccomp_data *call, pid_t process)
{
	for (size_t i = 0; i < sizeof(needs) / sizeof(needs[0]); i++)
		if (strcmp(needs[i].call, name) == 0 && is_needed(&needs[i], call, process))
			return needs[i].capability;
	return -1;
}

const char *privilege_names(uint64_t capabilities, char *text, size_t bytes)
{
	size_t used = 0;

	text[0] = '\0';
	for (int i = 0; i < 64 && used < bytes; i++) {
		char *name = capabilities >> i & 1 ? cap_to_name(i) : NULL;
		if (name)
			used += (size_t)snprintf(text + used, bytes - used, "%s%s", used ? " " : "",
						 name + strlen("cap_"));
		cap_free(name);
	}
	return text;
}
