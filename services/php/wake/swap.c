/* Worker `@swap on|off`, and the other effects of swap.h. */
#include "services/php/wake/swap.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/swap.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "services/php/wake/feature.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/str.h"
#include "src/kernel/kernel_file.h"
#include "src/process/cgroup.h"

#define DEVICE	   "/dev/zram0"
#define ZSWAP	   "/sys/module/zswap/parameters/"
#define PRESSURE   "/proc/sys/vm/vfs_cache_pressure"
#define WRITEBACK  "memory.zswap.writeback"
#define LABEL	   "supervisor-sleep"
#define PAGE_BYTES 4096

#define SLOTS_FACTOR   3    /* times the node's memory */
#define POOL_PERCENT   "75" /* of the node's memory; beyond two thirds of it, the swap is full */
#define SITE_DIVISOR   8
#define SITE_MIN_BYTES (UINT64_C(128) << 20)
#define LEFT_BYTES     (1 << 20)
#define ROUNDS_MAX     30

/* union swap_header of the kernel's <linux/swap.h>. */
struct header {
	char boot[1024];
	uint32_t version, last_page, bad_pages;
	char uuid[16], label[16], rest[PAGE_BYTES - 1078], magic[10];
};

static struct sysinfo machine(void)
{
	struct sysinfo info = {0};

	sysinfo(&info);
	return info;
}

static uint64_t site_max_bytes(const struct sysinfo *info)
{
	return MAX(SITE_MIN_BYTES, info->totalram * info->mem_unit / SITE_DIVISOR);
}

static bool write_at(int cgroup, const char *name, const char *text)
{
	return kernel_file_write_at(cgroup, name, text) == 0;
}

enum swap_state swap_state(int cgroups)
{
	const struct sysinfo info = machine();
	char text[32];

	if (info.totalswap == 0 || small_file_read(cgroups, WRITEBACK, text, sizeof(text)) <= 0 ||
	    text[0] != '0')
		return SWAP_NONE;
	if (small_file_read(cgroups, "memory.zswap.current", text, sizeof(text)) <= 0)
		return SWAP_FULL;
	return info.freeswap * info.mem_unit < site_max_bytes(&info) ||
			       str_number_after(text, "") > info.totalram * info.mem_unit / 3 * 2
		       ? SWAP_FULL
		       : SWAP_HAS_ROOM;
}

static bool read_resident_bytes(int cgroup, uint64_t *bytes)
{
	char text[4096];
	const bool is_read = small_file_read(cgroup, "memory.stat", text, sizeof(text)) > 0;

	*bytes = str_number_after(text, "anon ") + str_number_after(text, "shmem ");
	return is_read;
}

/* In halves: a request for more than there is would also drop the site's cached files. */
bool swap_out(int cgroup)
{
	const struct sysinfo info = machine();
	uint64_t left = 0;
	char text[64];

	if (!read_resident_bytes(cgroup, &left) ||
	    small_file_read(cgroup, "memory.swap.current", text, sizeof(text)) <= 0 ||
	    left + str_number_after(text, "") > site_max_bytes(&info))
		return false;
	snprintf(text, sizeof(text), "%" PRIu64, site_max_bytes(&info));
	if (!write_at(cgroup, "memory.swap.max", text))
		return false;
	for (int round = 0; round < ROUNDS_MAX && left > LEFT_BYTES; round++) {
		snprintf(text, sizeof(text), "%" PRIu64 " swappiness=200", left / 2);
		if (!write_at(cgroup, "memory.reclaim", text))
			break; /* the rest does not compress */
		if (!read_resident_bytes(cgroup, &left))
			break;
	}
	return true;
}

void swap_keep_names(bool keep)
{
	static char usual[32] = "100";
	static bool kept = true; /* perhaps by an earlier process */
	char found[sizeof(usual)];

	if (keep == kept)
		return;
	kept = keep;
	if (small_file_read(AT_FDCWD, PRESSURE, found, sizeof(found)) <= 0) {
		log_warn("read %s", PRESSURE);
		return;
	}
	if (keep == (strcmp(found, "1\n") == 0))
		return;
	if (keep)
		memcpy(usual, found, sizeof(usual));
	if (kernel_file_write(PRESSURE, keep ? "1" : usual) < 0)
		log_warn("write %s", PRESSURE);
}

static bool is_ours(void)
{
	struct header header;
	char swaps[1024];

	if (small_file_read(AT_FDCWD, "/proc/swaps", swaps, sizeof(swaps)) < 0)
		return false;
	const char *first = strstr(swaps, "\n" DEVICE " ");
	return first && first == strchr(swaps, '\n') &&
	       strchr(first + 1, '\n') == strrchr(swaps, '\n') &&
	       small_file_read_bytes(AT_FDCWD, DEVICE, &header, sizeof(header)) == sizeof(header) &&
	       memcmp(header.label, LABEL, sizeof(header.label)) == 0;
}

static void make_device(const struct sysinfo *info)
{
	const uint64_t pages = info->totalram * info->mem_unit * SLOTS_FACTOR / PAGE_BYTES;
	struct header header = {.version = 1, .last_page = (uint32_t)MIN(pages - 1, UINT32_MAX)};
	char bytes[32];

	memcpy(header.label, LABEL, sizeof(header.label));
	memcpy(header.magic, "SWAPSPACE2", sizeof(header.magic));
	snprintf(bytes, sizeof(bytes), "%" PRIu64, pages * PAGE_BYTES);
	if (kernel_file_write("/sys/block/zram0/disksize", bytes) < 0)
		fatal("set the size of %s", DEVICE);
	const int fd = open(DEVICE, O_WRONLY | O_DSYNC | O_CLOEXEC);
	if (fd < 0 || write(fd, &header, sizeof(header)) != sizeof(header) || close(fd) < 0 ||
	    swapon(DEVICE, 0) < 0)
		fatal("make %s a swap device", DEVICE);
}

int swap_worker(int argc, char **argv)
{
	static const char *const settings[][2] = {
		{"/proc/sys/vm/swappiness", "0"},
		{ZSWAP "compressor", "zstd"},
		{ZSWAP "max_pool_percent", POOL_PERCENT},
		{ZSWAP "enabled", "Y"},
	};
	const struct sysinfo info = machine();
	const int cgroups = cgroup_open_parent();

	if (argc == 2 && strcmp(argv[1], "off") == 0)
		return !write_at(cgroups, WRITEBACK, "1");
	if (info.totalswap > 0 ? !is_ours() : access(DEVICE, F_OK) < 0) {
		log_info("this node has other swap, or no zram: idle sites are stopped");
		return 69;
	}
	for (size_t i = 0; i < sizeof(settings) / sizeof(*settings); i++)
		if (kernel_file_write(settings[i][0], settings[i][1]) < 0)
			fatal("write %s to %s", settings[i][1], settings[i][0]);
	if (info.totalswap == 0)
		make_device(&info);
	if (!write_at(cgroups, WRITEBACK, "0"))
		fatal("write %s", WRITEBACK);
	return 0;
}
