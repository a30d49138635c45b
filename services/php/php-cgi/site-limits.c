/*
 * Raises an alarm that names each site at one of its limits on this node. Kills the largest
 * service of a site that is stuck at its memory limit.
 *
 *   supervisor worker site-limits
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
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "services/php/php-cgi/feature.h"
#include "services/php/php-cgi/usage.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/process/cgroup.h"
#include "src/service/notify_message.h"
#include "src/worker/worker.h"
#include "src/worker/metrics.h"
#include "src/config/config.h"

#define INTERVAL_MS    5000
#define SITES_MAX      (2 * (SITES_STANDING_MAX + AWAKE_MAX)) /* removed ones may still be stopping */
#define FULL_WITH_LESS 10				      /* a tenth is free */

struct site {
	char name[SERVICE_NAME_BYTES];
	struct usage usage;
	uint64_t file_bytes;
};

/* The service of a site that has the most memory. */
struct largest {
	char name[NAME_MAX + 1];
	uint64_t bytes;
};

struct sites {
	size_t count;
	struct site site[SITES_MAX];
};

/* The number after `label` in a file of a cgroup; "": the first one. 0 for "max" and no file. */
static uint64_t read_number(int cgroup, const char *file, const char *label)
{
	char text[4096] = "\n";

	small_file_read(cgroup, file, text + 1, sizeof(text) - 1);
	const char *at = strstr(text, label);
	return at ? strtoull(at + strlen(label), NULL, 10) : 0;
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
	const uint64_t tmp_bytes = full_tmp_bytes(service);

	sample->refused_forks += read_number(service, "pids.events", "\nmax ");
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
		.out_of_memory = read_number(slice, "memory.events.local", "\noom "),
		.memory_reclaims = read_number(slice, "memory.events.local", "\nmax "),
		.reread_bytes = read_number(slice, "memory.stat", "\nworkingset_refault_file ") *
				(uint64_t)getpagesize(),
		.cached_bytes = read_number(slice, "memory.stat", "\nactive_file ") +
				read_number(slice, "memory.stat", "\ninactive_file "),
		.major_faults = read_number(slice, "memory.stat", "\npgmajfault "),
		.user_us = read_number(slice, "cpu.stat", "\nuser_usec "),
		.cpu_us = read_number(slice, "cpu.stat", "\nusage_usec "),
		.cpu_max_pct =
			(unsigned)(read_number(slice, "cpu.max", "") / CGROUP_SLICE_PERCENT_US),
	};
	DIR *services = fdopendir(openat(slice, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));

	if (!services)
		return sample; /* the site was removed just now */
	for (const struct dirent *entry; (entry = readdir(services));) {
		if (entry->d_type != DT_DIR || entry->d_name[0] == '.')
			continue;
		const int service =
			openat(slice, entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (service < 0)
			continue; /* it is being restarted */
		read_service(service, &sample);
		const uint64_t bytes = read_number(service, "memory.current", "");
		if (bytes > largest->bytes) {
			largest->bytes = bytes;
			snprintf(largest->name, sizeof(largest->name), "%s", entry->d_name);
		}
		close(service);
	}
	closedir(services);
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

static const struct site *find_site(const struct sites *sites, const char *name)
{
	for (size_t i = 0; sites && i < sites->count; i++)
		if (strcmp(sites->site[i].name, name) == 0)
			return &sites->site[i];
	return NULL;
}

static struct usage usage_of(const struct sites *sites, const char *name)
{
	const struct site *site = find_site(sites, name);

	return site ? site->usage : (struct usage){0};
}

/* What each site has read from its file server and written to it. */
static void read_file_traffic(const struct sites *before, struct sites *now)
{
	FILE *mounts = fopen("/proc/self/mountstats", "re");
	char line[1024], name[NAME_BYTES] = "";

	while (mounts && fgets(line, sizeof(line), mounts)) {
		char read[24], written[24];
		if (line[0] == 'd' && sscanf(line, "device %*s mounted on /srv/%31s", name) != 1)
			name[0] = '\0';
		if (strncmp(line, "\tbytes:", 7) != 0 ||
		    sscanf(line + 7, "%*s %*s %*s %*s %23s %23s", read, written) != 2)
			continue;
		const struct site *site = find_site(now, name), *old = find_site(before, name);
		const uint64_t bytes = strtoull(read, NULL, 10) + strtoull(written, NULL, 10);
		if (site)
			now->site[site - now->site].file_bytes = bytes;
		if (site && old && bytes >= old->file_bytes)
			metrics_put_site("file_bytes_per_second", name,
					 (bytes - old->file_bytes) * 1000 / INTERVAL_MS);
	}
	if (mounts)
		fclose(mounts);
}

/* `before`: NULL the first time. */
static void read_sites(DIR *tree, const struct sites *before, struct sites *now)
{
	const long processors = sysconf(_SC_NPROCESSORS_ONLN);
	const size_t prefix = strlen(CGROUP_SLICE);

	FILE *metrics = metrics_begin();
	now->count = 0;
	rewinddir(tree);
	for (const struct dirent *entry; now->count < SITES_MAX && (entry = readdir(tree));) {
		if (strncmp(entry->d_name, CGROUP_SLICE, prefix) != 0)
			continue;
		const int slice =
			openat(dirfd(tree), entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (slice < 0)
			continue; /* the site was removed just now */
		struct largest largest = {0};
		const struct usage_sample sample = read_slice(slice, &largest);
		struct site *site = &now->site[now->count++];
		snprintf(site->name, sizeof(site->name), "%.*s", SERVICE_NAME_BYTES - 1,
			 entry->d_name + prefix);
		/* What happened before this process started may be days old. */
		site->usage =
			before ? usage_of(before, site->name) : (struct usage){.last = sample};
		metrics_put_site("cpu_percent", site->name,
				 usage_cpu_pct(&site->usage.last, &sample));
		usage_update(&site->usage, &sample, processors > 0 ? (unsigned)processors : 1);
		if (usage_is_stuck(&site->usage))
			kill_service(slice, largest.name);
		metrics_put_site("memory_bytes", site->name,
				 read_number(slice, "memory.current", ""));
		metrics_put_site("memory_limit_bytes", site->name, sample.memory_max_bytes);
		fprintf(metrics, "supervisor_site_cpu_seconds_total{site=\"%s\"} %.3f\n",
			site->name, (double)sample.cpu_us / 1e6);
		close(slice);
	}
	read_file_traffic(before, now);
	metrics_publish();
}

int site_limits_worker(int argc, char **argv)
{
	static struct sites before, now;
	/* One byte more than an alarm holds, so that worker_alarm() marks a cut. */
	static char raised[ALARM_BYTES + 1], alarm[ALARM_BYTES + 1];

	(void)argv;
	if (argc != 1) {
		log_warnx("expected no arguments");
		return 2;
	}
	const int fd = cgroup_open_parent();
	DIR *tree = fd < 0 ? NULL : fdopendir(fd);
	if (!tree)
		fatal("open the cgroup of all services");
	for (read_sites(tree, NULL, &now);; poll(NULL, 0, INTERVAL_MS)) {
		before.count = now.count;
		memcpy(before.site, now.site, now.count * sizeof(*now.site));
		read_sites(tree, &before, &now);
		alarm[0] = '\0';
		for (size_t i = 0; i < now.count; i++)
			usage_describe(&now.site[i].usage, now.site[i].name, alarm, sizeof(alarm));
		if (strcmp(alarm, raised) != 0)
			worker_alarm(alarm, false);
		memcpy(raised, alarm, sizeof(raised));
	}
}
