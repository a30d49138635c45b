#include "services/sites/database/repair/aria_log.h"

#include <endian.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/crc32.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"

#define MAGIC	   "\xfe\xfe\x0c\x01"
#define PAGE_BYTES 8192L

/* The file aria_log_control (ma_control_file.c), in little-endian order. */
struct __attribute__((packed)) control {
	uint8_t constant[30];
	uint32_t checksum; /* of the rest */
	uint8_t checkpoint[7];
	uint32_t last_log;
	uint8_t more[7];
};

static uint32_t checksum(const struct control *control)
{
	const size_t first = offsetof(struct control, checkpoint);

	return htole32(crc32(0, (const uint8_t *)control + first, sizeof(*control) - first));
}

/* With the header. -1: there is no such file. */
static off_t pages_of(const char *files, uint32_t number)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/aria_log.%08u", files, number);
	return stat(path, &st) < 0 ? -1 : st.st_size / PAGE_BYTES;
}

int aria_log_forget_empty(const char *files)
{
	char path[PATH_MAX];
	struct control control;

	snprintf(path, sizeof(path), "%s/aria_log_control", files);
	const int fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return 0; /* not installed yet, or the server names the cause */
	if (read(fd, &control, sizeof(control)) != sizeof(control) ||
	    memcmp(control.constant, MAGIC, strlen(MAGIC)) != 0 ||
	    control.checksum != checksum(&control))
		return fd_close(fd, 0);
	const uint32_t last = le32toh(control.last_log);
	if (pages_of(files, last) != 1 || pages_of(files, last - 1) < 2)
		return fd_close(fd, 0);
	log_info("Aria's log file %u is empty: going on with the previous one", last);
	control.last_log = htole32(last - 1);
	control.checksum = checksum(&control);
	if (pwrite(fd, &control, sizeof(control), 0) == sizeof(control) && fsync(fd) == 0)
		return fd_close(fd, 0);
	log_warn("write %s", path);
	return fd_close(fd, -1);
}
