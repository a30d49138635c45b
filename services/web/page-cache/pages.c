#include "services/web/page-cache/pages.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <time.h>
#include <unistd.h>

#include "services/web/page-cache/feature.h"
#include "services/web/page-cache/held.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"

#define NOTES	     16384
#define NOTE_MASK    UINT64_C(3)
#define FETCHES_MIN  32
#define FETCHES_MAX  128
#define FETCH_BYTES  (2 << 20) /* a body and its compressor; all get an eighth of the memory */
#define SITE_DIVISOR 4 /* a site gets this part of the free places, so slow sites leave some */
#define MEASURE_MS   1000
#define PAGE_BYTES   4096
#define HEAD_BYTES   65536	  /* proxy_buffer_size */
#define ORPHAN_S     (13L * 3600) /* nginx may forget a file that it was told not to use */

static struct shared {
	struct usage {
		_Atomic uint64_t bytes, measured_ms; /* at least what it has */
		_Atomic uint32_t generation;
	} usage[32768]; /* by the site's port, which a reload does not change */
	_Atomic uint64_t note[NOTES], crowded_ms;
	struct fetch {
		_Atomic pid_t pid;
		_Atomic uint16_t port;
		_Atomic uint64_t key;
	} fetch[FETCHES_MAX];
} *shared;
static int pages;
static size_t fetches;

void pages_open(const char *directory)
{
	struct sysinfo machine = {0};

	sysinfo(&machine);
	fetches = MIN(machine.totalram * machine.mem_unit / 8 / FETCH_BYTES, FETCHES_MAX);
	fetches = MAX(fetches, FETCHES_MIN);
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		      0);
	pages = tree_open_path(directory);
	if (shared == MAP_FAILED || pages < 0)
		fatal("open %s", directory);
}

static void for_each_page(const char *site, tree_each *each, void *owner)
{
	const int fd = tree_open(pages, site);

	if (fd >= 0 && fd_close(fd, tree_walk(fd, 0, owner, each)) < 0)
		log_warn("read the cache of %s", site);
}

/* Also one that nginx is just writing: it then cannot give the file its name. */
static int remove_page(void *owner, int fd, const char *name, int depth)
{
	(void)owner;
	(void)depth;
	unlinkat(fd, name, 0);
	return 0;
}

void pages_purge(const struct cluster_share *site)
{
	shared->usage[site->port].generation++;
	shared->usage[site->port].measured_ms = 0;
	for_each_page(site->name, remove_page, NULL);
}

void pages_remove_if_purged(const char *path, uint16_t port)
{
	static char head[HEAD_BYTES];
	const ssize_t n = small_file_read(AT_FDCWD, path, head, sizeof(head));
	const size_t length = strlen(PAGES_GENERATION);
	const char *found = memmem(head, (size_t)MAX(n, 0), PAGES_GENERATION, length);

	if (found && strtoul(found + length, NULL, 10) != shared->usage[port].generation)
		unlink(path);
}

static int purge_if_unused(void *cluster, int fd, const char *name, int depth)
{
	const struct cluster_share *site =
		cluster_find_share(*(const struct cluster **)cluster, name);

	(void)fd;
	(void)depth;
	if (!site || !cache_is_on(site))
		for_each_page(name, remove_page, NULL);
	return 0;
}

void pages_purge_unused(const struct cluster *cluster)
{
	for_each_page(".", purge_if_unused, (void *)&cluster);
}

uint32_t pages_generation(const struct cluster_share *site)
{
	return shared->usage[site->port].generation;
}

/* sum[0] is of the small files, sum[1] of the large ones. */
static int add_size(void *sum, int fd, const char *name, int depth)
{
	struct stat st;

	(void)depth;
	if (fstatat(fd, name, &st, 0) == 0 &&
	    (st.st_mtime > time(NULL) - ORPHAN_S || unlinkat(fd, name, 0) < 0))
		((uint64_t *)sum)[st.st_size >= HELD_MIN_BYTES] += (uint64_t)st.st_blocks * 512;
	return 0;
}

bool pages_reserve(const struct cluster_share *site, uint64_t bytes, uint64_t share_bytes)
{
	struct usage *usage = &shared->usage[site->port];
	const uint64_t now_ms = loop_now_ms();

	if (!held_is_known(site))
		return false;
	bytes += PAGE_BYTES;
	if (!usage->measured_ms ||
	    (usage->bytes + bytes > share_bytes && now_ms >= usage->measured_ms + MEASURE_MS)) {
		uint64_t sum[2] = {0};
		usage->measured_ms = now_ms;
		for_each_page(site->name, add_size, sum);
		usage->bytes = sum[0] + MAX(sum[1], held_bytes(site));
	}
	if (atomic_fetch_add(&usage->bytes, bytes) + bytes <= share_bytes)
		return true;
	usage->bytes -= bytes;
	return false;
}

void pages_note(uint64_t key, enum note note)
{
	shared->note[key % NOTES] = (key & ~NOTE_MASK) | note;
}

enum note pages_take_note(uint64_t key)
{
	const uint64_t found = atomic_exchange(&shared->note[key % NOTES], 0);

	return (found ^ key) & ~NOTE_MASK ? NOTE_NONE : (enum note)(found & NOTE_MASK);
}

bool pages_begin_fetch(const struct cluster_share *site, uint64_t key)
{
	struct fetch *const end = shared->fetch + fetches;
	const pid_t pid = getpid();
	size_t own = 0, vacant = 0;

	for (const struct fetch *fetch = shared->fetch; fetch < end; fetch++) {
		const bool is_own = fetch->pid && fetch->port == site->port;
		if (is_own && fetch->key == key)
			return false;
		own += is_own;
		vacant += !fetch->pid;
	}
	if (vacant == 0)
		shared->crowded_ms = loop_now_ms();
	if (own * SITE_DIVISOR >= vacant)
		return false;
	for (struct fetch *fetch = shared->fetch; fetch < end; fetch++)
		if (atomic_compare_exchange_strong(&fetch->pid, &(pid_t){0}, pid)) {
			fetch->key = key;
			fetch->port = site->port;
			return true;
		}
	return false;
}

uint64_t pages_crowded_ms(void)
{
	return shared->crowded_ms;
}

void pages_release_key(pid_t pid)
{
	for (struct fetch *fetch = shared->fetch; fetch < shared->fetch + FETCHES_MAX; fetch++)
		if (fetch->pid == pid)
			fetch->key = 0;
}

void pages_end_fetch(pid_t pid)
{
	for (struct fetch *fetch = shared->fetch; fetch < shared->fetch + FETCHES_MAX; fetch++)
		if (fetch->pid == pid) {
			fetch->port = 0;
			fetch->pid = 0;
		}
}
