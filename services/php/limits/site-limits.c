/*
 * Raises an alarm that names each site at one of its limits on this node. Sets the limits that
 * cgroups lack (meters.h). Kills the largest service of a site that is stuck at its memory limit.
 *
 *   supervisor worker site-limits meters
 *
 * A site's services share a slice (src/process/cgroup.h) that has the site's name. This file reads
 * the slices' counters; usage.h decides what they mean.
 */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "services/php/limits/feature.h"
#include "services/php/limits/meters.h"
#include "services/php/limits/mount_usage.h"
#include "services/php/limits/throttle.h"
#include "services/php/limits/usage.h"
#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/workers.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/base/str.h"
#include "src/base/tree.h"
#include "src/process/cgroup.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"
#include "src/worker/metrics.h"
#include "src/config/config.h"

#define INTERVAL_MS 5000
#define SITES_MAX   (2 * (SITES_STANDING_MAX + AWAKE_MAX)) /* removed ones may still be stopping */
#define PACKETS_PER_SOCKET 4  /* of UDP in a second; by default at most 70 Mbit/s */
#define FULL_WITH_LESS	   10 /* a tenth is free */

struct node {
	struct worker_context context;
	struct meters meters;
	DIR *tree;	 /* the cgroup of all services */
	int new_cgroups; /* inotify(7) of it */
	int reload_signal;
};

struct site {
	char name[SERVICE_NAME_BYTES];
	struct usage usage;
	struct meter_limits limits;
};

/* The service of a site that has the most memory. */
struct largest {
	char name[NAME_MAX + 1];
	uint64_t bytes;
};

struct sites {
	size_t count;
	struct site site[SITES_MAX];
	struct mount_usage mount[SITES_MAX];
	uint64_t cgroup[SITES_MAX];
};

/* The number after `label` in a file of a cgroup; "": the first one. 0 for "max" and no file. */
static uint64_t read_number(int cgroup, const char *file, const char *label)
{
	char text[4096];

	small_file_read(cgroup, file, text, sizeof(text));
	return str_number_after(text, label);
}

/* The size of a service's private /tmp if that is full, else 0. */
static uint64_t full_tmp_bytes(int service)
{
	const unsigned long long pid = read_number(service, "cgroup.procs", "");
	char path[64];
	struct statfs fs;

	snprintf(path, sizeof(path), "/proc/%llu/root/tmp", pid);
	if (pid == 0 || statfs(path, &fs) < 0)
		return 0;
	const bool full = fs.f_bavail < fs.f_blocks / FULL_WITH_LESS ||
			  fs.f_ffree < fs.f_files / FULL_WITH_LESS;
	return full ? fs.f_blocks * (uint64_t)fs.f_bsize : 0;
}

static void read_service(int service, struct usage_sample *sample)
{
	const uint64_t processes_max = read_number(service, "pids.max", "");
	const uint64_t processes = read_number(service, "pids.current", "");
	const uint64_t tmp_bytes = full_tmp_bytes(service);

	sample->refused_forks += read_number(service, "pids.events", "max ");
	if (processes > sample->processes)
		sample->processes = processes;
	if (processes_max > sample->processes_max)
		sample->processes_max = processes_max;
	if (tmp_bytes)
		sample->tmp_bytes = tmp_bytes;
}

static struct usage_sample read_slice(int slice, struct largest *largest)
{
	struct usage_sample sample = {
		.at_ms = loop_now_ms(),
		.memory_max_bytes = read_number(slice, "memory.max", ""),
		.out_of_memory = read_number(slice, "memory.events.local", "oom "),
		.memory_reclaims = read_number(slice, "memory.events.local", "max "),
		.reread_bytes = read_number(slice, "memory.stat", "workingset_refault_file ") *
				(uint64_t)getpagesize(),
		.cached_bytes = read_number(slice, "memory.stat", "active_file ") +
				read_number(slice, "memory.stat", "inactive_file "),
		.major_faults = read_number(slice, "memory.stat", "pgmajfault "),
		.user_us = read_number(slice, "cpu.stat", "user_usec "),
		.cpu_us = read_number(slice, "cpu.stat", "usage_usec "),
		.cpu_max_pct =
			(unsigned)(read_number(slice, "cpu.max", "") / CGROUP_SLICE_PERCENT_US),
	};

	FOR_EACH_ENTRY (entry, directory_of(tree_open(slice, "."))) {
		if (entry.type != DT_DIR)
			continue;
		const int service = openat(slice, entry.name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (service < 0)
			continue; /* it is being restarted */
		read_service(service, &sample);
		const uint64_t bytes = read_number(service, "memory.current", "");
		if (bytes > largest->bytes) {
			largest->bytes = bytes;
			snprintf(largest->name, sizeof(largest->name), "%s", entry.name);
		}
		close(service);
	}
	return sample;
}

/* All its processes: that also frees its /tmp and its opcode cache. The supervisor restarts it. */
static void kill_service(int slice, const char *name)
{
	const int service = openat(slice, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (service < 0)
		return; /* it has ended */
	if (cgroup_signal(service, SIGKILL) > 0)
		log_warnx("%s: killed: its site was stuck for %d s (key total-memory)", name,
			  USAGE_STALL_MS / 1000);
	close(service);
}

static unsigned processors(void)
{
	const long count = sysconf(_SC_NPROCESSORS_ONLN);

	return count > 0 ? (unsigned)count : 1;
}

/* All zero for a slice that is not a site's. */
static struct meter_limits limit_slice(const struct node *node, const char *name, uint64_t cgroup)
{
	const struct cluster_share *site = cluster_find_share(node->context.cluster, name);
	struct meter_limits limits = {0};
	struct sysinfo machine = {0};

	if (!site)
		return limits;
	const struct limits_site *given = limits_site(site);
	sysinfo(&machine);
	limits.most[METER_FILES] =
		given->open_files
			? given->open_files
			: workers_open_files((uint64_t)machine.totalram * machine.mem_unit,
					     processors(), php_site(site)->workers);
	limits.most[METER_LOCKS] = limits.most[METER_FILES];
	limits.most[METER_SOCKETS] = given->sockets;
	limits.most[METER_UDP] = (uint64_t)given->sockets * PACKETS_PER_SOCKET;
	meters_limit(&node->meters, cgroup, limits);
	return limits;
}

/* NULL: that cgroup is no slice. */
static const char *slice_name(const char *cgroup)
{
	const size_t prefix = strlen(CGROUP_SLICE);

	return strncmp(cgroup, CGROUP_SLICE, prefix) == 0 ? cgroup + prefix : NULL;
}

/* A site that wakes has a new slice, and must not run without limits until the next reading. */
static void limit_new_slices(const struct node *node)
{
	alignas(struct inotify_event) char events[4096];
	const ssize_t bytes = read(node->new_cgroups, events, sizeof(events));
	struct stat slice;

	FOR_EACH_EVENT (event, events, bytes)
		if (event->len && slice_name(event->name) &&
		    fstatat(dirfd(node->tree), event->name, &slice, 0) == 0)
			limit_slice(node, slice_name(event->name), slice.st_ino);
}

/* Finds the slices, and sets their limits. */
static void list_sites(const struct node *node, struct sites *now)
{
	now->count = 0;
	rewinddir(node->tree);
	for (const struct dirent *entry; now->count < SITES_MAX && (entry = readdir(node->tree));) {
		if (!slice_name(entry->d_name))
			continue;
		const size_t i = now->count++;
		struct site *site = &now->site[i];
		snprintf(site->name, sizeof(site->name), "%.*s", SERVICE_NAME_BYTES - 1,
			 slice_name(entry->d_name));
		site->limits = limit_slice(node, site->name, entry->d_ino);
		now->cgroup[i] = entry->d_ino;
		now->mount[i] = (struct mount_usage){.site = site->name};
	}
	meters_keep(&node->meters, now->cgroup, now->count);
}

static void read_mounts(struct sites *now)
{
	FILE *table = fopen("/proc/self/mountstats", "re");

	if (!table)
		fatal("open /proc/self/mountstats");
	mount_usage_read(table, now->mount, now->count);
	fclose(table);
}

/* Its index in `sites`, or -1. */
static ssize_t find_site(const struct sites *sites, const char *name)
{
	for (size_t i = 0; i < sites->count; i++)
		if (strcmp(sites->site[i].name, name) == 0)
			return (ssize_t)i;
	return -1;
}

static void publish_limits(const char *site, const struct usage_sample *sample)
{
	metrics_put_site("cpu_limit_percent", site, sample->cpu_max_pct);
	metrics_put_site("processes", site, sample->processes);
	metrics_put_site("processes_limit", site, sample->processes_max);
	metrics_put_site("open_files", site, sample->meters.used[METER_FILES]);
	metrics_put_site("open_files_limit", site, sample->meters_max.most[METER_FILES]);
	metrics_put_site("sockets", site, sample->meters.used[METER_SOCKETS]);
	metrics_put_site("sockets_limit", site, sample->meters_max.most[METER_SOCKETS]);
}

static void read_site(const struct node *node, const struct sites *before, struct sites *now,
		      size_t i, FILE *metrics)
{
	struct site *site = &now->site[i];
	const struct mount_usage *mount = &now->mount[i];
	const ssize_t old = before ? find_site(before, site->name) : -1;
	struct largest largest = {0};
	char name[CGROUP_NAME_BYTES];

	site->usage = old < 0 ? (struct usage){0} : before->site[old].usage;
	snprintf(name, sizeof(name), CGROUP_SLICE "%s", site->name);
	const int slice = openat(dirfd(node->tree), name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (slice < 0)
		return; /* the site was removed just now */
	struct usage_sample sample = read_slice(slice, &largest);
	sample.meters_max = site->limits;
	sample.meters = meters_read(&node->meters, now->cgroup[i]);
	sample.waited_ms = mount->waited_ms;
	if (!before) { /* what happened before this process started may be days old */
		site->usage.last = sample;
		throttle_thaw(dirfd(node->tree), site->name);
	}
	metrics_put_site("cpu_percent", site->name, usage_cpu_pct(&site->usage.last, &sample));
	usage_update(&site->usage, &sample, processors());
	if (usage_is_stuck(&site->usage))
		kill_service(slice, largest.name);
	metrics_put_site("memory_bytes", site->name, read_number(slice, "memory.current", ""));
	metrics_put_site("memory_limit_bytes", site->name, sample.memory_max_bytes);
	publish_limits(site->name, &sample);
	fprintf(metrics, "supervisor_site_cpu_seconds_total{site=\"%s\"} %.3f\n", site->name,
		(double)sample.cpu_us / 1e6);
	if (old >= 0 && mount->found && mount->bytes >= before->mount[old].bytes)
		metrics_put_site("file_bytes_per_second", site->name,
				 (mount->bytes - before->mount[old].bytes) * 1000 / INTERVAL_MS);
	close(slice);
}

/* `before`: NULL the first time. */
static void read_sites(const struct node *node, const struct sites *before, struct sites *now)
{
	FILE *metrics = metrics_begin();

	list_sites(node, now);
	read_mounts(now);
	for (size_t i = 0; i < now->count; i++)
		read_site(node, before, now, i, metrics);
	metrics_publish();
}

/* With these, this process could read all of the kernel's memory. */
static void drop_bpf_capabilities(void)
{
	static const cap_value_t dropped[] = {CAP_BPF, CAP_PERFMON, CAP_NET_ADMIN};
	const int count = sizeof(dropped) / sizeof(*dropped);
	cap_t capabilities = cap_get_proc();

	if (!capabilities ||
	    cap_set_flag(capabilities, CAP_EFFECTIVE, count, dropped, CAP_CLEAR) < 0 ||
	    cap_set_flag(capabilities, CAP_PERMITTED, count, dropped, CAP_CLEAR) < 0 ||
	    cap_set_proc(capabilities) < 0)
		fatal("drop capabilities");
	cap_free(capabilities);
}

/* False: some are missing. */
static bool start_meters(struct node *node)
{
	/* Their hooks are for the whole kernel. A machine without NFS is no php node, but a test's. */
	const bool complete = access("/sys/module/nfsv4", F_OK) < 0 ||
			      meters_load(&node->meters, dirfd(node->tree), 2 * SITES_MAX) == 0;

	drop_bpf_capabilities();
	worker_load(&node->context);
	return complete;
}

static void open_tree(struct node *node)
{
	const int tree = cgroup_open_parent();
	char path[32];

	node->tree = tree < 0 ? NULL : fdopendir(tree);
	if (!node->tree)
		fatal("open the cgroup of all services");
	snprintf(path, sizeof(path), "/proc/self/fd/%d", tree);
	node->new_cgroups = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	if (node->new_cgroups < 0 || inotify_add_watch(node->new_cgroups, path, IN_CREATE) < 0)
		fatal("watch the cgroup of all services");
}

static void wait_for_next_reading(struct node *node, const struct sites *sites)
{
	static struct sites listed;
	const char *throttled[SITES_MAX];
	size_t count = 0;
	const uint64_t end_ms = loop_now_ms() + INTERVAL_MS;
	struct pollfd wait[] = {{.fd = node->new_cgroups, .events = POLLIN},
				{.fd = node->reload_signal, .events = POLLIN}};

	for (size_t i = 0; i < sites->count; i++)
		if (sites->count > 1 && usage_is_throttled(&sites->site[i].usage))
			throttled[count++] = sites->site[i].name;
	for (uint64_t now_ms; (now_ms = loop_now_ms()) < end_ms;) {
		if (count > 0)
			throttle_pause(dirfd(node->tree), throttled, count);
		poll(wait, 2, count > 0 ? THROTTLE_RUN_MS : (int)(end_ms - now_ms));
		if (worker_pause(&node->context, node->reload_signal, 0))
			list_sites(node, &listed);
		limit_new_slices(node);
	}
}

int site_limits_worker(int argc, char **argv)
{
	static struct sites readings[2];
	struct sites *before = &readings[0], *now = &readings[1];
	struct node node = {.meters = {-1, -1, -1}, .reload_signal = worker_reload_signal()};

	if (argc != 2 || strcmp(argv[1], "meters") != 0)
		return worker_usage("usage: site-limits meters");
	open_tree(&node);
	const bool complete = start_meters(&node);
	read_sites(&node, NULL, before);
	worker_ready();
	for (;; wait_for_next_reading(&node, before)) {
		read_sites(&node, before, now);
		if (!complete)
			alarm_add("site-limit", NULL,
				  "this node does not count the sites' files and sockets (log "
				  "site-limits)");
		for (size_t i = 0; i < now->count; i++)
			usage_add_alarms(&now->site[i].usage, now->site[i].name);
		alarms_raise(false);
		struct sites *const next = before;
		before = now;
		now = next;
	}
}
