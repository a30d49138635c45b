/*
 * Worker `@oom-order [TREE]`. TREE is the cgroup of all services.
 *
 * When a node runs out of memory, the kernel kills the largest process. That may be the only worker
 * of a small site, while another site has filled the node with fifty. So the processes of the site
 * that uses most get a higher oom_score_adj. Their order within the site stays as it is.
 */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/php/limits/feature.h"
#include "services/php/php-cgi/feature.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/str.h"
#include "src/base/tree.h"
#include "src/process/cgroup.h"

/* A site's services have scores of 400 to 600. A point weighs a thousandth of the node's memory. */
#define SCORE_MIN 400
#define RAISE	  400

#define BYTES_PER_MS (1 << 20) /* the fastest that sites are expected to grow */
#define PAUSE_MIN_MS 250
#define PAUSE_MAX_MS 3000
#define ROUNDS_MAX   3

struct slice_name {
	char text[NAME_MAX + 1]; /* "": none */
};

struct reading {
	struct slice_name largest;
	uint64_t largest_bytes, all_bytes;
};

struct marking {
	bool raised;
	unsigned changed;
};

static bool is_slice(const char *name)
{
	return strncmp(name, CGROUP_SLICE, strlen(CGROUP_SLICE)) == 0;
}

/* Without cached files, which the kernel frees before it kills. */
static uint64_t bytes_used(int slice)
{
	char current[32], stat[4096];

	small_file_read(slice, "memory.current", current, sizeof(current));
	small_file_read(slice, "memory.stat", stat, sizeof(stat));
	const uint64_t all = str_number_after(current, "");
	const uint64_t cached = str_number_after(stat, "active_file ") +
				str_number_after(stat, "inactive_file ") +
				str_number_after(stat, "slab_reclaimable ");
	return all - MIN(all, cached);
}

static int read_slice(void *owner, int tree, const char *name, int depth)
{
	struct reading *reading = owner;
	const int slice = is_slice(name) ? tree_open(tree, name) : -1;

	(void)depth;
	if (slice < 0)
		return 0;
	const uint64_t bytes = bytes_used(slice);
	reading->all_bytes += bytes;
	if (bytes > reading->largest_bytes) {
		reading->largest_bytes = bytes;
		snprintf(reading->largest.text, sizeof(reading->largest.text), "%s", name);
	}
	return fd_close(slice, 0);
}

/* A child inherits the score, so the score alone tells whether it is raised. */
static void mark_process(long pid, struct marking *marking)
{
	char path[64], text[16];

	snprintf(path, sizeof(path), "/proc/%ld/oom_score_adj", pid);
	const int fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return; /* it has ended */
	const ssize_t length = small_file_fill(fd, text, sizeof(text) - 1);
	text[MAX(length, 0)] = '\0';
	const long score = strtol(text, NULL, 10);
	if (score >= SCORE_MIN && (score >= SCORE_MIN + RAISE) != marking->raised)
		marking->changed +=
			dprintf(fd, "%ld", score + (marking->raised ? RAISE : -RAISE)) > 0;
	close(fd);
}

static int mark_service(void *marking, int slice, const struct dirent *entry, int)
{
	const int service = entry->d_type == DT_DIR ? tree_open(slice, entry->d_name) : -1;
	const int fd = fd_close(service, openat(service, "cgroup.procs", O_RDONLY | O_CLOEXEC));

	FOR_EACH_LINE (line, fd < 0 ? NULL : fdopen(fd, "r"))
		mark_process(strtol(line.text, NULL, 10), marking);
	return 0;
}

/* A further round finds the children that were forked meanwhile. */
static void mark_slice(int tree, const char *name, bool raised)
{
	const int slice = is_slice(name) ? tree_open(tree, name) : -1;

	if (slice < 0)
		return;
	for (int round = 0; round < ROUNDS_MAX; round++) {
		struct marking marking = {.raised = raised};
		if (tree_walk_entries(slice, 0, &marking, mark_service) < 0 || marking.changed == 0)
			break;
	}
	close(slice);
}

static int lower_slice(void *unused, int tree, const char *name, int depth)
{
	(void)unused;
	(void)depth;
	mark_slice(tree, name, false);
	return 0;
}

/* Until the sites could have three quarters of the node's memory. */
static int pause_ms(uint64_t machine_bytes, uint64_t used_bytes)
{
	const uint64_t room = machine_bytes / 4 * 3;
	const uint64_t ms = (room - MIN(room, used_bytes)) / BYTES_PER_MS;

	return (int)MIN(MAX(ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
}

int oom_order_worker(int argc, char **argv)
{
	const int tree = argc == 2 ? tree_open_path(argv[1]) : cgroup_open_parent();
	struct slice_name raised = {""};

	if (tree < 0)
		fatal("open the cgroup of all services");
	tree_walk(tree, 0, NULL, lower_slice); /* what an earlier process has left */
	for (;;) {
		struct reading reading = {0};
		tree_walk(tree, 0, &reading, read_slice);
		mark_slice(tree, reading.largest.text, true);
		if (strcmp(raised.text, reading.largest.text) != 0)
			mark_slice(tree, raised.text, false);
		raised = reading.largest;
		poll(NULL, 0, pause_ms(php_machine_memory(), reading.all_bytes));
	}
}
