#include "src/machine/machine.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tar.h"
#include "src/base/tree.h"
#include "src/base/unpack.h"
#include "src/kernel/disks.h"
#include "src/kernel/kernel_file.h"
#include "src/kernel/modules.h"
#include "src/syntax/lines.h"

#define CONFIG_SERIAL	  "config"
#define CONFIG_DISK	  "serial:" CONFIG_SERIAL
#define CONFIG_DISK_BYTES (4u << 20)

/* include/linux/proc_ns.h: the inode number of the first PID namespace is fixed. */
#define FIRST_PID_NAMESPACE 0xEFFFFFFCu

/* By the kernel, whoever started us, or an earlier try of ours (src/machine/emergency.h). */
static bool is_mounted(const char *where)
{
	struct stat here, above;
	char path[64];

	snprintf(path, sizeof(path), "%s/..", where);
	return stat(where, &here) == 0 && stat(path, &above) == 0 && here.st_dev != above.st_dev;
}

static void mount_one(const char *type, const char *where, unsigned long flags, const char *data)
{
	tree_make(where, 0755);
	if (!is_mounted(where) && mount(type, where, type, flags, data) < 0 && errno != EBUSY)
		log_warn("mount %s on %s", type, where);
}

bool machine_is_ours(void)
{
	struct stat st;

	if (stat("/proc/self/ns/pid", &st) < 0) {
		mount_one("proc", "/proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
		if (stat("/proc/self/ns/pid", &st) < 0)
			return false;
	}
	return st.st_ino == FIRST_PID_NAMESPACE;
}

/* The kernel opens /dev/console for us only if the image has that node; after devtmpfs it is
 * certain. */
static void open_console(void)
{
	int fd = open("/dev/console", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);

	if (fd < 0)
		return;
	/* Non-blocking: a console that nobody drains must not stop PID 1. */
	for (int i = 0; i < 3; i++)
		if (fd != i)
			dup2(fd, i);
	if (fd > 2)
		close(fd);
}

/* The kernel writes to all its consoles, but /dev/console is only the last one. */
static void open_screen(void)
{
	struct stat console, screen;
	char active[64];

	small_file_read(AT_FDCWD, "/sys/class/tty/console/active", active, sizeof(active));
	const bool is_another =
		strncmp(active, "tty0 ", 5) == 0 && stat("/dev/tty1", &screen) == 0 &&
		fstat(STDERR_FILENO, &console) == 0 && console.st_rdev != screen.st_rdev;
	log_copy_to(is_another ? open("/dev/tty1", O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)
			       : -1);
}

void machine_mount_early(void)
{
	static const struct {
		const char *name, *to;
	} link[] = {
		{"/dev/fd", "/proc/self/fd"},
		{"/dev/stdin", "/proc/self/fd/0"},
		{"/dev/stdout", "/proc/self/fd/1"},
		{"/dev/stderr", "/proc/self/fd/2"},
	};

	mount_one("devtmpfs", "/dev", MS_NOSUID, "mode=0755");
	open_console();
	open_screen();
	mount_one("sysfs", "/sys", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
	mount_one("devpts", "/dev/pts", MS_NOSUID | MS_NOEXEC, "gid=5,mode=620,ptmxmode=666");
	mount_one("tmpfs", "/dev/shm", MS_NOSUID | MS_NODEV, "mode=1777");
	mount_one("tmpfs", "/run", MS_NOSUID | MS_NODEV, "mode=0755,size=25%");
	mount_one("tmpfs", "/tmp", MS_NOSUID | MS_NODEV, "mode=1777,size=25%");
	mount_one("cgroup2", "/sys/fs/cgroup", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
	/* What is mounted or unmounted later shows in the services' own mount namespaces, too. */
	if (mount(NULL, "/", NULL, MS_REC | MS_SHARED, NULL) < 0)
		log_warn("share the mounts with services");
	for (size_t i = 0; i < sizeof(link) / sizeof(link[0]); i++)
		if (symlink(link[i].to, link[i].name) < 0 && errno != EEXIST)
			log_warn("link %s", link[i].name);
	if (reboot(RB_DISABLE_CAD) < 0)
		log_warn("ctrl-alt-del");
}

void machine_load_modules(const struct words *modules, const struct words *loaded)
{
	for (size_t i = 0; i < modules->count; i++)
		if (!loaded || !words_have(loaded, modules->word[i]))
			modules_load(modules->word[i]); /* says what went wrong */
}

struct unpacking {
	const char *directory;
	size_t files;
};

static int unpack(void *owner, const struct tar_file *file)
{
	struct unpacking *unpacking = owner;

	if (!file->data)
		log_warnx("config disk: %s is a link to a file that is not on the disk: left out. "
			  "tar -h puts the file itself there",
			  file->name);
	else if (unpack_file(unpacking->directory, file) < 0)
		log_warn("config disk: write %s/%s", unpacking->directory, file->name);
	unpacking->files += file->data != NULL;
	return 0;
}

bool machine_has_config_disk(void)
{
	char name[DISKS_NAME_BYTES];

	return disks_find("/sys/block", CONFIG_SERIAL, name) == 0;
}

void machine_read_config_disk(const char *directory)
{
	struct unpacking unpacking = {.directory = directory};
	char path[64];
	const char *error;

	/* A node with a disk of its own has its files already. */
	if (getenv(MACHINE_CONFIGURED) || disks_path(CONFIG_DISK, path, sizeof(path)) < 0)
		return;
	char *buffer = malloc(CONFIG_DISK_BYTES);
	if (!buffer) {
		log_warn("config disk");
		return;
	}
	ssize_t n = small_file_read_bytes(AT_FDCWD, path, buffer, CONFIG_DISK_BYTES);
	if (n < 0)
		log_warn("config disk: read %s", path);
	else if ((error = tar_each(buffer, (size_t)n, unpack, &unpacking)))
		log_warnx("config disk %s: %s", path, error);
	else if (unpacking.files == 0)
		log_warnx("config disk %s: holds no file", path);
	explicit_bzero(buffer, CONFIG_DISK_BYTES); /* it held the node's secret key */
	free(buffer);
}

void machine_set_name(const char *name)
{
	if (sethostname(name, strlen(name)) < 0)
		log_warn("host name %s", name);
}

void machine_raise_loopback(void)
{
	struct ifreq request = {.ifr_name = "lo"};
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0 || ioctl(fd, SIOCGIFFLAGS, &request) < 0) {
		log_warn("loopback");
	} else {
		request.ifr_flags |= IFF_UP;
		if (ioctl(fd, SIOCSIFFLAGS, &request) < 0)
			log_warn("loopback up");
	}
	if (fd >= 0)
		close(fd);
}

void machine_apply_sysctls(const struct sysctl_def *sysctl, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		char path[256];
		snprintf(path, sizeof(path), "/proc/sys/%s", sysctl[i].name);
		for (char *c = path + strlen("/proc/sys/"); *c; c++)
			if (*c == '.')
				*c = '/';
		kernel_file_writef(sysctl[i].value, "%s", path);
	}
}
