#include "src/machine/image.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/loop.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/kernel/modules.h"

#define USR	    "/image/usr"
#define MEMORY	    "/image/memory"
#define BLOCK_BYTES 4096 /* a page, to which the file is padded */

size_t image_machine_mib(const char *zoneinfo, size_t page_bytes)
{
	static const char key[] = " present ";
	uint64_t pages = 0;

	for (const char *at = zoneinfo; (at = strstr(at, key));) {
		at += strlen(key);
		pages += strtoull(at, NULL, 10);
	}
	/* The first MiB has a hole, and the firmware keeps some pages. */
	return (size_t)((pages * page_bytes + (1u << 20) - 1) >> 20);
}

size_t image_memory_mib(void)
{
	static char zones[1 << 17];

	small_file_read(AT_FDCWD, "/proc/zoneinfo", zones, sizeof(zones));
	return image_machine_mib(zones, (size_t)sysconf(_SC_PAGESIZE));
}

static void judge_memory(void)
{
	const size_t needed = small_file_number(MEMORY);

	if (needed == 0)
		return;
	size_t has = image_memory_mib();
	if (has > 0 && has < needed)
		log_warnx("this image needs %zu MiB of memory, the machine has %zu", needed, has);
}

/* The device goes when it is unmounted. */
static int attach(const char *device, const char *path)
{
	const int loop = open(device, O_RDONLY | O_CLOEXEC),
		  file = open(path, O_RDONLY | O_CLOEXEC);
	const struct loop_config config = {
		.fd = (uint32_t)file,
		.block_size = BLOCK_BYTES,
		.info = {.lo_flags = LO_FLAGS_READ_ONLY | LO_FLAGS_AUTOCLEAR},
	};
	const bool attached = loop >= 0 && file >= 0 && ioctl(loop, LOOP_CONFIGURE, &config) == 0;

	return fd_close(file, attached ? loop : fd_close(loop, -1));
}

/* The loop module starts with eight devices. */
static int mount_packed(const char *path, unsigned number, const char *where)
{
	char device[32];

	snprintf(device, sizeof(device), "/dev/loop%u", number);
	const int loop = attach(device, path);
	if (loop < 0) {
		log_warn("%s as %s", path, device);
		return -1;
	}
	const int result = mount(device, where, "squashfs", MS_RDONLY | MS_NODEV | MS_NOSUID, NULL);
	if (result < 0)
		log_warn("mount %s on %s", path, where);
	close(loop);
	return result;
}

static void mount_parts(void)
{
	char path[PATH_MAX], where[PATH_MAX];
	unsigned number = 1;

	FOR_EACH_ENTRY (part, opendir(IMAGE_PART_FILES)) {
		snprintf(path, sizeof(path), IMAGE_PART_FILES "/%s", part.name);
		snprintf(where, sizeof(where), IMAGE_PARTS "/%s", part.name);
		if (part.name[0] != '.' && mount_packed(path, number++, where) == 0)
			unlink(path);
	}
}

void image_open(void)
{
	judge_memory();
	if (access(USR, F_OK) < 0 || access("/sys/block/loop0/loop", F_OK) == 0) /* mounted */
		return;
	/* Each says what went wrong. */
	if (modules_load("loop") < 0 || modules_load("squashfs") < 0)
		return;
	if (mount_packed(USR, 0, "/usr") == 0)
		mount_parts();
}
