/*
 * The only program of a small VM: gives the OCFS2 on /dev/vda years of use (aging.py). The
 * arguments are steps, each "NAME" or "NAME:NUMBER". A step prints its result as "NAME NUMBER…".
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <glob.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>

#include "services/storage/ocfs2/grow.c"       // NOLINT(bugprone-suspicious-include)
#include "services/storage/ocfs2/superblock.c" // NOLINT(bugprone-suspicious-include)
#include "small_vm.h"
#include "src/base/dirname.h"

#define BLOCK	   ((off_t)4096)
#define PER_FOLDER 100
#define SYSFS	   "/sys/fs/ocfs2/vda/"
#define FREED_S	   5   /* OCFS2 gives freed space back every 2 s */
#define VICTIMS	   40  /* files that take the last free clusters */
#define PIECES	   200 /* an inode has room for as many */

static long used_percent(void)
{
	struct statvfs space;

	need(statvfs("/data", &space) == 0, "statvfs");
	return 100 - (long)(100 * space.f_bfree / space.f_blocks);
}

static void settle(void)
{
	sync();
	sleep(FREED_S);
	sync();
}

static const char *path_of(const char *kind, long number)
{
	static char path[128];

	snprintf(path, sizeof(path), "%s-%ld/%ld", kind, number / PER_FOLDER, number);
	return path;
}

/* -1: no space. */
static int create(const char *kind, long number)
{
	char folder[128];

	snprintf(folder, sizeof(folder), "%s-%ld", kind, number / PER_FOLDER);
	const bool has_folder = number % PER_FOLDER || mkdir(folder, 0755) == 0 || errno == EEXIST;
	const int fd = has_folder ? open(path_of(kind, number), O_RDWR | O_CREAT, 0644) : -1;
	need(fd >= 0 || errno == ENOSPC, path_of(kind, number));
	return fd;
}

static bool allocate(const char *kind, long number, off_t blocks)
{
	const int fd = create(kind, number);

	if (fd < 0)
		return false;
	const bool fits = !blocks || fallocate(fd, 0, 0, blocks * BLOCK) == 0;
	need((fits || errno == ENOSPC) && close(fd) == 0, "allocate");
	return fits;
}

/* Uploads stay. The cache files between them are deleted when the disk is that full. */
static void age(long percent)
{
	long count = 0;

	for (; used_percent() < percent && allocate("upload", count, 5 + count * 7 % 50); count++)
		allocate("cache", count, 5 + count * 13 % 150);
	while (count--)
		unlink(path_of("cache", count));
	settle();
	printf("age %ld\n", used_percent());
}

/* Small files, until one is refused. */
static void crowd(long blocks)
{
	long count = 0;

	while (allocate("new", count, count % (blocks + 1)))
		count++;
	printf("crowd %ld %ld\n", used_percent(), count);
}

static void migrate(long steps)
{
	put(SYSFS "discontig_bg", "prepare");
	if (steps > 1)
		put(SYSFS "discontig_bg", "enable");
}

static void grow(long unused)
{
	const int device = open("/dev/vda", O_RDWR | O_DIRECT), folder = open("/data", O_RDONLY);
	const int64_t added = filesystem_grow(device, folder);
	(void)unused;

	need(added >= 0, "grow");
	close(folder);
	close(device);
	printf("grow %lld\n", (long long)(added >> 20));
}

/* As nfsd after a takeover. mkfs.ocfs2 has put this inode into the group of the system files. */
static void open_by_handle(long unused)
{
	struct file_handle *handle = malloc(sizeof(*handle) + MAX_HANDLE_SZ);
	int mount_id;
	(void)unused;

	need(handle != NULL, "malloc");
	handle->handle_bytes = MAX_HANDLE_SZ;
	need(mkdir("/data/site", 0755) == 0 &&
		     name_to_handle_at(AT_FDCWD, "/data/site", handle, &mount_id, 0) == 0,
	     "handle");
	drop_caches();
	close(open_by_handle_at(AT_FDCWD, handle, O_RDONLY));
	free(handle);
	printf("handle %d\n", rmdir("/data/site") == 0);
}

/* Leaves only single free clusters, too many pieces for a group. */
static void shred(long holes)
{
	const int fd = create("ballast", 0);
	off_t end = 0;

	for (long i = 0; i < VICTIMS; i++)
		need(allocate("victim", i, 1), "victim");
	/* The tree of this file gets its group of blocks while there is room for one. */
	for (long i = 0; i < 2L * PIECES; i++, end += 2 * BLOCK)
		need(fallocate(fd, 0, end, BLOCK) == 0, "tree");
	const off_t solid = end;
	for (off_t bytes = 256 * BLOCK; bytes >= BLOCK; bytes /= 4)
		while (fallocate(fd, 0, end, bytes) == 0)
			end += bytes;
	for (long i = 0; i < holes; i++)
		need(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
			       solid + 2 * i * BLOCK, BLOCK) == 0,
		     "punch");
	close(fd);
	settle();
}

/* Gives all free clusters to files, and flushes them. */
static void store(long unused)
{
	static char content[BLOCK];
	long blocks = 0;
	(void)unused;

	memset(content, 'x', sizeof(content));
	sync();
	for (long i = 0; i < VICTIMS; i++) {
		const int fd = create("victim", i);
		for (int piece = 0; piece < PIECES && write(fd, content, BLOCK) == BLOCK; piece++)
			blocks++;
		need(fsync(fd) == 0 && close(fd) == 0, "fsync");
	}
	printf("store %ld\n", blocks);
}

static void count_stored(long unused)
{
	static char content[BLOCK + 1];
	long blocks = 0;
	(void)unused;

	for (long i = 0; i < VICTIMS; i++) {
		const int fd = create("victim", i);
		while (read(fd, content, BLOCK) == BLOCK)
			blocks += strspn(content, "x") == BLOCK;
		close(fd);
	}
	printf("stored %ld\n", blocks);
}

static void cut_power(long unused)
{
	(void)unused;
	printf("ENDED\n");
	finish();
}

static long now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* A table's file in so many pieces, written as InnoDB does. Prints the use before and after. */
static void table(long pieces)
{
	static alignas(BLOCK) long page[BLOCK / sizeof(long)];
	const long before = used_percent();
	const int fd = open("table", O_RDWR | O_CREAT | O_DIRECT, 0600);

	for (page[0] = 0; page[0] < pieces; page[0]++)
		need(fallocate(fd, 0, 2 * page[0] * BLOCK, BLOCK) == 0 &&
			     pwrite(fd, page, BLOCK, 2 * page[0] * BLOCK) == BLOCK,
		     "write");
	for (long i = 0; i < pieces; i++)
		need(pread(fd, page, BLOCK, 2 * i * BLOCK) == BLOCK && page[0] == i, "read");
	need(close(fd) == 0 && unlink("table") == 0, "delete");
	settle();
	printf("table %ld %ld\n", before, used_percent());
}

/* One folder, with names like those of sessions. Prints the milliseconds for each tenth. */
static void folder(long files)
{
	char path[64];

	need(mkdir("folder", 0755) == 0, "mkdir");
	printf("folder");
	for (long i = 1, begun = now_ms(); i <= files; i++) {
		snprintf(path, sizeof(path), "folder/sess_%032ld", i);
		need(mknod(path, S_IFREG | 0600, 0) == 0, path);
		if (i % (files / 10) == 0) {
			printf(" %ld", now_ms() - begun);
			begun = now_ms();
		}
	}
	printf("\n");
}

/* Deleted files that stay open. */
static void orphans(long count)
{
	for (long i = 0; i < count; i++)
		need(allocate("orphan", i, 16) && create("orphan", i) >= 0 &&
			     unlink(path_of("orphan", i)) == 0,
		     "orphan");
	sync();
	printf("orphans %ld\n", used_percent());
}

static void wait_for_use(long percent)
{
	while (used_percent() > percent)
		sleep(1);
}

/* Each file starts with its name. Every twentieth is too large for its inode. */
static void fill_site(const char *site, long first, long end)
{
	static char content[3 * BLOCK];
	struct stat owner;

	need(chdir(site) == 0 && stat(".", &owner) == 0 && setegid(owner.st_gid) == 0 &&
		     seteuid(owner.st_uid) == 0,
	     site);
	for (long number = first; number < end; number++) {
		const ssize_t bytes = number % 20 ? 100 + number % 900 : (ssize_t)sizeof(content);
		const int fd = create("old", number);
		snprintf(content, sizeof(content), "%ld", number);
		need(fd >= 0 && write(fd, content, (size_t)bytes) == bytes && close(fd) == 0,
		     "fill");
	}
	need(seteuid(0) == 0, "seteuid");
}

/* The first site gets a third of the files. */
static void fill_sites(long files)
{
	const long folders = files / PER_FOLDER, third = folders / 3;
	glob_t sites;

	need(glob("/data/*.example", 0, NULL, &sites) == 0 && sites.gl_pathc > 1, "find the sites");
	for (long i = 0, first = 0, others = (long)sites.gl_pathc - 1; i <= others; i++) {
		const long end = PER_FOLDER * (third + (folders - third) * i / others);
		fill_site(sites.gl_pathv[i], first, end);
		first = end;
	}
	printf("sites %ld\n", used_percent());
}

static void own_as_folder(const char *path)
{
	char folder[256];
	struct stat owner;

	snprintf(folder, sizeof(folder), "%s", path);
	need(stat(dirname(folder), &owner) == 0 && chown(path, owner.st_uid, owner.st_gid) == 0,
	     path);
}

static void make_folders(char *path)
{
	for (char *slash = path; (slash = strchr(slash + 1, '/')); *slash = '/') {
		*slash = '\0';
		if (access(path, F_OK) < 0 && mkdir(path, strstr(path, "/.") ? 0700 : 0755) == 0)
			own_as_folder(path);
	}
}

static void copy_file(FILE *from, char *path, size_t bytes)
{
	static char content[1 << 20];

	make_folders(path);
	const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0644);
	own_as_folder(path);
	for (size_t part; (part = bytes < sizeof(content) ? bytes : sizeof(content)); bytes -= part)
		need(fread(content, part, 1, from) == 1 &&
			     write(fd, content, part) == (ssize_t)part,
		     path);
	close(fd);
}

/* From /dev/vdb: a line "PATH BYTES" before each content. A file gets the owner of its folder. */
static void copy(long unused)
{
	FILE *from = fopen("/dev/vdb", "r");
	char line[256];
	(void)unused;

	need(from != NULL, "/dev/vdb");
	while (fgets(line, sizeof(line), from) && line[0] == '/') {
		char *bytes = line, *path = strsep(&bytes, " ");
		need(bytes != NULL, path);
		copy_file(from, path, strtoul(bytes, NULL, 10));
	}
	fclose(from);
}

static void run_step(char *step)
{
	static const struct {
		const char *name;
		void (*run)(long number);
	} steps[] = {{"age", age},
		     {"crowd", crowd},
		     {"migrate", migrate},
		     {"grow", grow},
		     {"handle", open_by_handle},
		     {"shred", shred},
		     {"store", store},
		     {"stored", count_stored},
		     {"cut", cut_power},
		     {"table", table},
		     {"folder", folder},
		     {"orphans", orphans},
		     {"wait", wait_for_use},
		     {"sites", fill_sites},
		     {"copy", copy},
		     {0}};
	const char *name = strsep(&step, ":");
	size_t i = 0;

	while (steps[i].name && strcmp(steps[i].name, name) != 0)
		i++;
	need(steps[i].name && chdir("/data/.aged") == 0, name);
	steps[i].run(step ? strtol(step, NULL, 10) : 0);
	fflush(stdout);
}

int main(int argc, char **argv)
{
	start_machine();
	mkdir("/data", 0755);
	need(mount("/dev/vda", "/data", "ocfs2", MS_NOATIME, "heartbeat=none,localalloc=8") == 0,
	     "mount ocfs2");
	mkdir("/data/.aged", 0700);
	for (int i = 1; i < argc; i++)
		run_step(argv[i]);
	need(chdir("/") == 0 && umount("/data") == 0, "unmount");
	cut_power(0);
}
