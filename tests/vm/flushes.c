/*
 * The only program of a small VM (test_flushes.py). It joins its two disks by DRBD over loopback,
 * writes through the first, and counts the flushes that each disk has completed.
 */
#define _GNU_SOURCE
#include <stdarg.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "small_vm.h"

#define ROUNDS	    100
#define TRUNCATE_S  6 /* OCFS2 frees the space after two */
#define BLOCK	    4096
#define FLUSH_FIELD 16 /* of /sys/block/DISK/stat */

__attribute__((format(printf, 1, 2))) static void run(const char *format, ...)
{
	char line[200], *word[16] = {NULL}, *rest = line;
	va_list values;
	int status = 0;

	va_start(values, format);
	vsnprintf(line, sizeof(line), format, values);
	va_end(values);
	for (size_t i = 0; rest; i++)
		word[i] = strsep(&rest, " ");
	if (fork() == 0)
		_exit(execv(line, word));
	need(wait(&status) > 0 && status == 0, format);
}

static char *text_of(const char *path)
{
	static char text[2048];
	const int fd = open(path, O_RDONLY);

	memset(text, 0, sizeof(text));
	need(fd >= 0 && read(fd, text, sizeof(text) - 1) > 0, path);
	close(fd);
	return text;
}

static long flushes(int of_peer)
{
	char *at = text_of(of_peer ? "/sys/block/vdb/stat" : "/sys/block/vda/stat");
	long number = 0;

	for (int i = 0; i < FLUSH_FIELD; i++)
		number = strtol(at, &at, 10);
	return number;
}

static void await_state(const char *state)
{
	while (!strstr(text_of("/proc/drbd"), state))
		usleep(10000);
}

static void join_disks(void)
{
	for (int i = 0; i < 2; i++) {
		run("/drbdmeta --force %d v08 /dev/vd%c internal create-md", i, 'a' + i);
		run("/drbdsetup-84 new-resource r%d", i);
		run("/drbdsetup-84 new-minor r%d %d 0", i, i);
		run("/drbdsetup-84 attach %d /dev/vd%c /dev/vd%c internal", i, 'a' + i, 'a' + i);
		run("/drbdsetup-84 connect r%d 127.0.0.1:%d 127.0.0.1:%d --protocol=C", i, 7000 + i,
		    7001 - i);
	}
	await_state("0: cs:Connected");
	await_state("1: cs:Connected");
	run("/drbdsetup-84 new-current-uuid 0 --clear-bitmap");
	await_state("1: cs:Connected ro:Secondary/Secondary ds:UpToDate/UpToDate");
	run("/drbdsetup-84 primary 0");
}

/* As a database writes: no metadata changes, so fdatasync(2) is an empty flush. */
static void overwrite(void)
{
	static alignas(BLOCK) char block[BLOCK];
	const int fd = open("/data/table", O_WRONLY | O_CREAT | O_DIRECT, 0600);
	int early = 0;

	need(fd >= 0, "open");
	for (int i = 0; i < ROUNDS; i++) {
		usleep(20000);
		const long before = flushes(1);
		need(pwrite(fd, block, BLOCK, 0) == BLOCK && fdatasync(fd) == 0, "write");
		early += flushes(1) == before;
	}
	printf("EARLY %d\n", early);
}

static void commit(void)
{
	const int fd = open("/data/table", O_WRONLY);

	need(fd >= 0, "open");
	sync();
	const long own = flushes(0), peer = flushes(1);
	for (int i = 0; i < ROUNDS; i++)
		need(fchmod(fd, i % 2 ? 0600 : 0644) == 0 && fsync(fd) == 0, "commit");
	printf("FLUSHES %ld %ld\n", (flushes(0) - own) / ROUNDS, (flushes(1) - peer) / ROUNDS);
}

/* OCFS2 empties its journal before it frees space. It has a transaction for each file. */
static void checkpoint(void)
{
	char path[32];

	for (int i = 0; i < ROUNDS; i++) {
		snprintf(path, sizeof(path), "/data/%d", i);
		const int fd = open(path, O_WRONLY | O_CREAT, 0600);
		need(fd >= 0 && fsync(fd) == 0 && close(fd) == 0, "create");
	}
	const long before = flushes(0);
	need(truncate("/data/table", 0) == 0, "truncate");
	sleep(TRUNCATE_S); /* sync(2) would write the blocks first */
	printf("CHECKPOINT %ld\n", flushes(0) - before);
}

/* With an argument, the first disk has no cache. */
int main(int argc, [[maybe_unused]] char **argv)
{
	start_machine();
	if (argc > 1)
		put("/sys/block/vda/cache_type", "write through");
	loopback_up();
	join_disks();
	mkdir("/data", 0755);
	need(mount("/dev/drbd0", "/data", "ocfs2", MS_NOATIME, "heartbeat=none,barrier=1") == 0,
	     "mount");
	overwrite();
	commit();
	checkpoint();
	printf("ENDED\n");
	finish();
}
