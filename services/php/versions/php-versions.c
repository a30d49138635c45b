/*
 * Keeps the PHP versions, their optional extensions, Apache and the shell out of the node's memory,
 * if no site uses them:
 *
 *   php-versions DIRECTORY
 *
 * Each version is a mounted part of the image (src/machine/image.h). This worker copies the part to
 * the disk at DIRECTORY, or back into memory, and gives the copy to the part's loop device. The part
 * stays mounted, so no service waits for this one. A version in use is in memory, so that pages do
 * not depend on the cache disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/loop.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "services/php/apache/feature.h"
#include "services/php/versions/feature.h"
#include "services/php/shell/feature.h"
#include "src/base/log.h"
#include "src/machine/image.h"
#include "src/worker/worker.h"

#define STEP_BYTES (1 << 20)

enum location { FAILED = -1, IN_MEMORY, ON_DISK };

static int open_loop(const char *prefix, const char *name)
{
	char path[PATH_MAX];
	struct stat part;

	snprintf(path, sizeof(path), IMAGE_PARTS "/%s%s", prefix, name);
	if (stat(path, &part) < 0)
		return -1;
	snprintf(path, sizeof(path), "/dev/loop%u", minor(part.st_dev));
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* Filesystems in memory have no device. */
static bool is_disk(dev_t device)
{
	return major(device) != 0;
}

/* At least half of the disk stays for the NFS cache. `total` includes the `added` bytes. */
static bool has_room(const char *directory, off_t added, off_t total)
{
	struct statvfs disk;
	struct stat st;

	return stat(directory, &st) == 0 && is_disk(st.st_dev) && statvfs(directory, &disk) == 0 &&
	       disk.f_bavail * disk.f_frsize >= (uint64_t)added &&
	       disk.f_blocks * disk.f_frsize / 2 > (uint64_t)total;
}

static int change_backing_file(int loop, int file, off_t bytes)
{
	for (off_t at = 0; at < bytes;)
		if (sendfile(file, loop, &at, STEP_BYTES) <= 0)
			return -1;
	if (fsync(file) < 0 || ioctl(loop, LOOP_CHANGE_FD, file) < 0)
		return -1;
	posix_fadvise(loop, 0, 0, POSIX_FADV_DONTNEED);
	posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
	return 0;
}

/* The copies have no names: the kernel frees one when the device drops it, or after a power cut. */
static enum location move(int loop, const char *directory, enum location wanted, off_t taken)
{
	struct loop_info64 backing;
	const off_t bytes = lseek(loop, 0, SEEK_END);

	if (bytes < 0 || ioctl(loop, LOOP_GET_STATUS64, &backing) < 0)
		return FAILED;
	const enum location found = is_disk(backing.lo_device) ? ON_DISK : IN_MEMORY;
	if (wanted == ON_DISK && !has_room(directory, found == ON_DISK ? 0 : bytes, taken + bytes))
		wanted = IN_MEMORY;
	if (found == wanted)
		return found;
	const int file = open(wanted == ON_DISK ? directory : IMAGE_PART_FILES,
			      O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (file < 0)
		return FAILED;
	const int result = change_backing_file(loop, file, bytes);
	close(file);
	return result < 0 ? FAILED : wanted;
}

struct report {
	char status[256], alarm[160];
	off_t disk_bytes;
};

static void place(struct report *report, const char *directory, const char *prefix,
		  const char *name, bool used)
{
	const int loop = open_loop(prefix, name);
	const enum location found =
		loop < 0 ? FAILED
			 : move(loop, directory, used ? IN_MEMORY : ON_DISK, report->disk_bytes);
	const char *text = used ? "in use" : "in memory (no room on a cache disk)";

	if (found == ON_DISK) {
		text = "on the cache disk";
		report->disk_bytes += lseek(loop, 0, SEEK_END);
	}
	if (found == FAILED) {
		text = "failed";
		snprintf(report->alarm, sizeof(report->alarm),
			 "cache-disk: cannot move %s%s %s it: %s. Check that disk, and reboot this "
			 "node",
			 prefix, name, used ? "from" : "to", strerror(errno));
		log_warnx("%s", report->alarm);
	}
	if (loop >= 0)
		close(loop);
	const size_t length = strlen(report->status);
	snprintf(report->status + length, sizeof(report->status) - length, "%s%s %s",
		 length ? ", " : "", name, text);
}

static bool has_extensions(const struct cluster *cluster, const struct php_version *version)
{
	for (size_t i = 0; i < cluster->share_count; i++)
		if (versions_site(&cluster->share[i])->extensions.count > 0 &&
		    php_version_of(cluster, &cluster->share[i]) == version)
			return true;
	return false;
}

/* Without a cluster, all parts return to memory: the disk can then be unmounted. */
static void place_versions(const struct cluster *cluster, const char *directory)
{
	const struct php_version *version = NULL;
	struct report report = {0};
	char name[32];

	for (size_t i = 0; (version = php_version_at(i)); i++)
		place(&report, directory, "php", version->number,
		      !cluster || php_version_sites(cluster, version) > 0);
	place(&report, directory, "", SHELL_PART,
	      !cluster || cluster_any_site(cluster, site_has_shell));
	place(&report, directory, "", APACHE_PART,
	      !cluster || cluster_any_site(cluster, site_has_apache));
	for (size_t i = 0; (version = php_version_at(i)); i++) {
		snprintf(name, sizeof(name), "extensions%s", version->number);
		place(&report, directory, "", name, !cluster || has_extensions(cluster, version));
	}
	worker_status("%s", report.status);
	worker_alarm(report.alarm, false);
}

int php_versions_worker(int argc, char **argv)
{
	static struct worker_context context;

	if (argc != 2)
		return worker_usage("usage: php-versions DIRECTORY");
	if (access(IMAGE_PARTS, F_OK) < 0)
		return 69;
	struct pollfd signals = {.fd = worker_signals(), .events = POLLIN};
	if (signals.fd < 0)
		return 1;
	worker_load(&context);
	worker_ready();
	place_versions(context.cluster, argv[1]);
	for (enum worker_order order = WORKER_NO_ORDER; order != WORKER_STOP;) {
		poll(&signals, 1, -1);
		order = worker_order(signals.fd);
		if (order == WORKER_RELOAD && worker_reload(&context))
			place_versions(context.cluster, argv[1]);
	}
	place_versions(NULL, argv[1]);
	return 0;
}
