#include "src/config/compiled.h"

#include <linux/securebits.h>
#include <stdlib.h>

#include "src/config/timers.h"

#define SIGNAL_MAX	64
#define IO_PRIORITY_MAX 0x7fff /* ioprio_set(2): class and level */
#define ANY		INT64_MAX

/* Rows for the members of T. */
#define ROW(m, ...) {#m, offsetof(T, m), sizeof(__typeof__(((T *)0)->m)), .kind = __VA_ARGS__}
#define LOCAL(m)    ROW(m, CODEC_LOCAL)
#define BYTES(m)    ROW(m, CODEC_BYTES)
#define RANGE(m, from, to)	ROW(m, CODEC_NUMBER, .least = (from), .most = (to))
#define UP_TO(m, to)		RANGE(m, 0, to)
#define BOOL(m)			RANGE(m, 0, 1)
#define CHARS(m)		ROW(m, CODEC_CHARS)
#define TEXT(m)			ROW(m, CODEC_TEXT)
#define TEXT_OR_NULL(m)		ROW(m, CODEC_TEXT_OR_NULL)
#define INLINE(m, layout)	ROW(m, CODEC_INLINE, .of = &(layout))
#define WORDS(m)		INLINE(m, words)
#define ARRAY(m, count, layout) ROW(m, CODEC_ARRAY, .of = &(layout), .count_at = offsetof(T, count))
#define VECTOR(m, count, layout, limit) \
	ROW(m, CODEC_VECTOR, .most = (limit), .of = &(layout), .count_at = offsetof(T, count))
#define NAME_OF(type) #type
#define LAYOUT_OF(type, ...)                                              \
	{                                                                 \
		NAME_OF(type), sizeof(type), (const struct codec_field[]) \
		{                                                         \
			__VA_ARGS__{0}                                    \
		}                                                         \
	}
/* Each row ends with a comma. */
#define LAYOUT(...) LAYOUT_OF(T, __VA_ARGS__)
/* Of a list's element that is no struct. */
#define ELEMENT(name, type, ...) LAYOUT_OF(type, {name, 0, sizeof(type), .kind = __VA_ARGS__}, )

/* One field a line, in the struct's order. */
/* clang-format off */
static const struct codec_layout word = ELEMENT("word", char *, CODEC_TEXT);
static const struct codec_layout byte = ELEMENT("byte", uint8_t, CODEC_BYTES);
static const struct codec_layout group = ELEMENT("groups", gid_t, CODEC_BYTES);
static const struct codec_layout ipv4 = ELEMENT("listen_from", struct in_addr, CODEC_BYTES);
static const struct codec_layout service_index = ELEMENT("index", uint16_t, CODEC_BYTES);
static const struct codec_layout finding = ELEMENT("finding", char[CONFIG_FINDING_BYTES], CODEC_CHARS);
static const struct codec_layout follow =
	ELEMENT("reads_cluster", uint8_t, CODEC_NUMBER, .most = CLUSTER_FOLLOWS - 1);

#define T struct words
static const struct codec_layout words = LAYOUT(
	VECTOR(word, count, word, ANY),
);
#undef T

#define T struct command
static const struct codec_layout command = LAYOUT(
	WORDS(argv),
	BOOL(builtin),
);
#undef T

#define T struct listen_def
static const struct codec_layout listener = LAYOUT(
	TEXT(text),
	RANGE(socket_type, SOCK_STREAM, SOCK_DGRAM),
	BYTES(address),
	RANGE(address_length, 1, sizeof(struct sockaddr_storage)),
);
#undef T

#define T struct limit_def
static const struct codec_layout limit = LAYOUT(
	UP_TO(resource, RLIM_NLIMITS - 1),
	BYTES(value),
	TEXT(name),
	BOOL(optional),
);
#undef T

#define T struct environment_file
static const struct codec_layout environment_file = LAYOUT(
	TEXT(path),
	BOOL(optional),
);
#undef T

#define T struct template_def
static const struct codec_layout template = LAYOUT(
	TEXT(name),
	TEXT(path),
	TEXT(text),
	BYTES(size),
	BOOL(live),
);
#undef T

#define T struct condition
static const struct codec_layout condition = LAYOUT(
	UP_TO(kind, CONDITION_UNDRAINED),
	TEXT_OR_NULL(argument),
	BOOL(unwaited),
	UP_TO(comparison, MORE),
	UP_TO(number, CLUSTER_NODES_MAX),
	TEXT_OR_NULL(besides),
	TEXT(text),
);
#undef T

#define T struct process_share
static const struct codec_layout process_share = LAYOUT(
	UP_TO(scheduling, SCHED_IDLE),
	UP_TO(scheduling_priority, 99),
	BOOL(scheduling_optional),
	BYTES(cpu_affinity),
	UP_TO(io_priority, IO_PRIORITY_MAX),
	BYTES(memory_high_bytes),
	BYTES(cpu_quota_us),
	BYTES(cpu_period_us),
	UP_TO(cpu_weight, 10000),
	UP_TO(io_weight, 10000),
);
#undef T

#define T struct slice
static const struct codec_layout slice = LAYOUT(
	TEXT_OR_NULL(name),
	BYTES(memory_max_bytes),
	BYTES(cpu_max_percent),
	BYTES(freezer),
);
#undef T

#define T struct cage
static const struct codec_layout cage = LAYOUT(
	BYTES(on),
	BYTES(optional),
	WORDS(writable),
	WORDS(read_only),
	TEXT_OR_NULL(protect_proc),
	WORDS(paths),
	WORDS(bind_ports),
	WORDS(connect_ports),
	WORDS(denied_ports),
	UP_TO(counted_port, UINT16_MAX),
	UP_TO(connections_max, UINT16_MAX),
	UP_TO(from_address, UINT32_MAX),
	UP_TO(from_port, UINT16_MAX),
	UP_TO(to_address, UINT32_MAX),
	UP_TO(to_port, UINT16_MAX),
	ARRAY(family, family_count, byte),
	BYTES(namespaces),
	WORDS(devices),
);
#undef T

#define T struct service_def
static const struct codec_layout service = LAYOUT(
	CHARS(name),
	TEXT(instance),
	TEXT(file),
	TEXT(description),
	UP_TO(kind, SERVICE_POOL),
	INLINE(start, command),
	INLINE(stop, command),
	INLINE(reload, command),
	INLINE(verify, command),
	TEXT_OR_NULL(prefork),
	UP_TO(prefork_count, POOL_MEMBERS_MAX),
	UP_TO(reload_signal, SIGNAL_MAX),
	TEXT_OR_NULL(refused),
	BOOL(of_site),
	BOOL(on_request),
	INLINE(reads_cluster, follow),
	BYTES(digest),
	BYTES(live),
	VECTOR(requires, requires_count, service_index, SERVICES_MAX),
	VECTOR(wants, wants_count, service_index, SERVICES_MAX),
	VECTOR(after, after_count, service_index, SERVICES_MAX),
	VECTOR(conflicts, conflicts_count, service_index, SERVICES_MAX),
	BOOL(lost_keep),
	RANGE(pool, -1, SERVICES_MAX - 1),
	VECTOR(condition, condition_count, condition, ANY),
	BYTES(linger_ms),
	UP_TO(ready, READY_PROBE),
	UP_TO(ready_fd, READY_FD_MAX),
	TEXT_OR_NULL(ready_path),
	INLINE(ready_probe, command),
	TEXT_OR_NULL(ready_text),
	BYTES(start_timeout_ms),
	BYTES(stop_timeout_ms),
	UP_TO(stop_signal, SIGNAL_MAX),
	UP_TO(restart, RESTART_NEVER),
	BYTES(restart_delay_ms),
	BYTES(restart_delay_max_ms),
	BYTES(healthy_after_ms),
	UP_TO(limit_restarts, RESTART_LIMIT_MAX),
	BYTES(limit_window_ms),
	UP_TO(on_limit, LIMIT_REBOOT),
	INLINE(limit_command, command),
	ARRAY(success_exit, success_exit_count, byte),
	INLINE(check, command),
	TEXT_OR_NULL(check_text),
	BYTES(check_interval_ms),
	BYTES(check_timeout_ms),
	BYTES(check_start_period_ms),
	BYTES(check_retries),
	BYTES(watchdog_ms),
	BOOL(standby),
	BOOL(ignore_on_drain),
	BOOL(on_demand),
	BYTES(idle_stop_ms),
	BOOL(first),
	BOOL(unwaited),
	BOOL(channel),
	VECTOR(listen, listen_count, listener, ANY),
	VECTOR(listen_from, listen_from_count, ipv4, LISTEN_FROM_MAX),
	BOOL(listen_from_root),
	BYTES(defer_accept_ms),
	BYTES(listen_gid),
	VECTOR(template, template_count, template, ANY),
	UP_TO(control, RIGHT_ALL),
	BOOL(notify_from_main),
	INLINE(slice, slice),
	BOOL(has_user),
	BOOL(has_groups),
	UP_TO(uid, UINT32_MAX - 1), /* setresuid(2) takes -1 for "stay root" */
	UP_TO(gid, UINT32_MAX - 1),
	ARRAY(groups, group_count, group),
	UP_TO(umask, 07777),
	RANGE(nice, -20, 19),
	RANGE(oom_score_adj, -1000, 1000),
	VECTOR(limit, limit_count, limit, RLIM_NLIMITS),
	TEXT_OR_NULL(directory),
	WORDS(account),
	WORDS(environment),
	VECTOR(environment_file, environment_file_count, environment_file, ANY),
	WORDS(pass_environment),
	WORDS(runtime_directories),
	BYTES(capabilities),
	BOOL(all_capabilities),
	WORDS(seccomp),
	BOOL(no_new_privileges),
	BOOL(private_tmp),
	BOOL(private_network),
	TEXT_OR_NULL(root),
	WORDS(hidden),
	WORDS(links),
	WORDS(binds),
	INLINE(cage, cage),
	UP_TO(securebits, SECURE_ALL_BITS | SECURE_ALL_LOCKS),
	BYTES(memory_max_bytes),
	BYTES(pids_max),
	INLINE(share, process_share),
	BYTES(optional),
);
#undef T

#define T struct cluster_node
static const struct codec_layout node = LAYOUT(
	CHARS(name),
	CHARS(role),
	BYTES(address.address),
	UP_TO(address.length, 32),
	BYTES(endpoint),
	BYTES(key),
	CHARS(tags),
	UP_TO(key_count, KEYS_MAX),
	TEXT_OR_NULL(disk),
	TEXT_OR_NULL(cache),
	BOOL(voter),
	BOOL(operates),
	BYTES(id),
);
#undef T

#define T struct cluster_address
static const struct codec_layout address = LAYOUT(
	CHARS(name),
	CHARS(role),
	BYTES(address.address),
	UP_TO(address.length, 32),
	BYTES(address6.address),
	UP_TO(address6.length, 128),
	LOCAL(prefer), /* write_nodes() */
	BYTES(failback_ms),
	BYTES(hold_ms),
	BOOL(database),
	BOOL(has_sites),
	BYTES(id),
);
#undef T

#define T struct cluster
static const struct codec_layout cluster = LAYOUT(
	CHARS(name),
	BYTES(gossip_port),
	BYTES(gateway),
	RANGE(timers.lease, TIMERS_LEASE_MIN_MS, TIMERS_LEASE_MAX_MS),
	BYTES(timers.drbd_timeout),
	BYTES(timers.nfs_lease),
	BYTES(timers.nfs_grace),
	BOOL(strict_reads),
	BYTES(voter_count),
	ARRAY(node, node_count, node),
	ARRAY(address, address_count, address),
	BYTES(part),
	BYTES(resting_ports),
	/* Process 1 knows no sites. */
	LOCAL(share),
	LOCAL(certificates),
	LOCAL(ssh),
	LOCAL(share_count),
	LOCAL(index),
	LOCAL(idle_stop_ms),
	LOCAL(ports_by_user),
	LOCAL(settings),
);
#undef T

#define T struct sysctl_def
static const struct codec_layout sysctl = LAYOUT(
	TEXT(name),
	TEXT(value),
);
#undef T

#define T struct config
const struct codec_layout compiled_config_layout = LAYOUT(
	LOCAL(arena),
	TEXT_OR_NULL(profile),
	WORDS(boot_modules),
	TEXT_OR_NULL(watchdog.device),
	BYTES(watchdog.timeout_ms),
	BYTES(shutdown_timeout_ms),
	BOOL(lock_down),
	BYTES(capabilities),
	TEXT_OR_NULL(ends_with),
	VECTOR(sysctl, sysctl_count, sysctl, ANY),
	TEXT_OR_NULL(node),
	ROW(cluster, CODEC_POINTER, .of = &cluster),
	TEXT_OR_NULL(cluster_text),
	BYTES(cluster_size),
	LOCAL(self), /* write_nodes() */
	BOOL(has_identity),
	BYTES(secret_key),
	VECTOR(service, service_count, service, SERVICES_MAX),
	BYTES(sources),
	BYTES(cluster_digest),
	BYTES(cluster_part),
	LOCAL(older),
);
#undef T

#define T struct config_report
const struct codec_layout compiled_report_layout = LAYOUT(
	UP_TO(count, INT32_MAX),
	UP_TO(seen, INT32_MAX),
	INLINE(finding, finding),
	CHARS(latest),
);
#undef T
/* clang-format on */

/* A pointer to a node is sent as the node's id, 0 for NULL. */
static void write_nodes(struct codec_writer *writer, const struct config *config)
{
	codec_write_count(writer, config->self ? config->self->id : 0);
	for (size_t i = 0; i < config->cluster->address_count; i++)
		codec_write_count(writer, config->cluster->address[i].prefer->id);
}

static bool read_node(struct codec_reader *reader, const char *name, const struct cluster *of,
		      const struct cluster_node **pointer)
{
	size_t id;

	if (!codec_read_count(reader, name, of->node_count, &id))
		return false;
	*pointer = id ? &of->node[id - 1] : NULL;
	return true;
}

static bool read_nodes(struct codec_reader *reader, struct config *config)
{
	bool good = read_node(reader, "self", config->cluster, &config->self);

	for (size_t i = 0; good && i < config->cluster->address_count; i++)
		good = read_node(reader, "prefer", config->cluster,
				 &config->cluster->address[i].prefer);
	return good;
}

size_t compiled_encode(const struct config *config, const struct config_report *report,
		       uint8_t *bytes)
{
	struct codec_writer writer = {.bytes = bytes};

	codec_write(&writer, &compiled_report_layout, report);
	codec_write_count(&writer, config != NULL);
	if (config)
		codec_write(&writer, &compiled_config_layout, config);
	if (config && config->cluster)
		write_nodes(&writer, config);
	return writer.used;
}

static const char *read_result(struct codec_reader *reader, struct config **config,
			       struct config_report *report)
{
	size_t accepted;

	if (!codec_read(reader, &compiled_report_layout, report) ||
	    !codec_read_count(reader, "accepted", 1, &accepted))
		return reader->problem;
	if (!accepted)
		return report->count > 0 ? NULL : "refused without a finding";
	*config = calloc(1, sizeof(**config));
	if (!*config)
		return CODEC_NO_MEMORY;
	reader->arena = &(*config)->arena;
	if (!codec_read(reader, &compiled_config_layout, *config) ||
	    ((*config)->cluster && !read_nodes(reader, *config)))
		return reader->problem;
	return compiled_broken_rule(*config);
}

const char *compiled_decode(const uint8_t *bytes, size_t size, struct config **config,
			    struct config_report *report)
{
	struct codec_reader reader = {.bytes = bytes, .left = size};
	struct config_report *found = calloc(1, sizeof(*found));

	*config = NULL;
	if (!found)
		return CODEC_NO_MEMORY;
	const char *problem = read_result(&reader, config, found);
	if (!problem && reader.left > 0)
		problem = "bytes after the end";
	if (!problem) {
		*report = *found;
	} else if (*config) {
		arena_wipe(&(*config)->arena);
		config_free(*config);
		*config = NULL;
	}
	free(found);
	return problem;
}
