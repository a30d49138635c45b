/* Worker `@outgoing`. Interface: linux/netfilter/nfnetlink_log.h. */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_log.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/node/outgoing/table.h"
#include "src/base/buffer.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/replace.h"
#include "src/base/tree.h"
#include "src/kernel/netlink.h"
#include "src/syntax/moment.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"

#define GROUP	      1	 /* outgoing.nft.in */
#define HEADER_BYTES  64 /* of a packet: up to its ports */
#define QUEUE_BYTES   (8 << 20)
#define STORE_MS      10000
#define DISK_FILES    (30 * 24)
#define DISK_PART     16 /* the records take at most a sixteenth of the cache disk */
#define MEMORY_FILES  (3 * 24)
#define MEMORY_BYTES  (16 << 20)
#define FILE_ROWS_MAX 20000

struct recorder {
	struct worker_context context;
	struct table table;
	uint64_t sent[SITE_USER_MAX + 1]; /* by user, since the start */
	struct timespec begun;		  /* the table's first record */
	bool changed;			  /* since it was stored */
};

static int subscribe(void)
{
	const struct nfgenmsg header = {.res_id = htons(GROUP)};
	const struct nfulnl_msg_config_cmd bind = {NFULNL_CFG_CMD_BIND};
	const struct nfulnl_msg_config_mode mode = {.copy_range = htonl(HEADER_BYTES),
						    .copy_mode = NFULNL_COPY_PACKET};
	struct netlink netlink = {
		.fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER)};

	struct nlmsghdr *request = netlink_request(NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_CONFIG,
						   NLM_F_REQUEST | NLM_F_ACK, &header);
	mnl_attr_put(request, NFULA_CFG_CMD, sizeof(bind), &bind);
	mnl_attr_put(request, NFULA_CFG_MODE, sizeof(mode), &mode);
	if (netlink.fd < 0 ||
	    setsockopt(netlink.fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){QUEUE_BYTES}, sizeof(int)) <
		    0 ||
	    netlink_send(&netlink, request) < 0)
		fatal("subscribe to the firewall's log");
	return netlink.fd;
}

/* By their number, so that a wrong clock deletes nothing. */
static void delete_oldest(int directory, const char *path, int kept)
{
	struct dirent **files = NULL;
	const int count = outgoing_list(path, &files);

	for (int i = 0; i < count; i++) {
		if (i < count - kept)
			unlinkat(directory, files[i]->d_name, 0);
		free(files[i]);
	}
	free(files);
}

/* False with errno. */
static bool write_table(const struct recorder *r, const char *path, const char *name, int files,
			uint64_t bytes)
{
	static struct buffer text;
	const struct replace_options options = {.draft = ".new", .mode = 0600, .sync = true};

	table_print(&r->table, MIN(bytes / (unsigned)files / ROW_BYTES_MAX, FILE_ROWS_MAX),
		    buffer_begin(&text));
	buffer_end(&text);
	if (mkdir(path, 0700) < 0 && errno != EEXIST)
		return false;
	const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0)
		return false;
	if (faccessat(directory, name, F_OK, 0) < 0)
		delete_oldest(directory, path, files - 1);
	return fd_close(directory, replace_file(directory, name, text.text, text.size, &options) < 0
					   ? -1
					   : fsync(directory)) == 0;
}

static void publish_metrics(const struct recorder *r)
{
	const struct cluster *cluster = r->context.cluster;

	metrics_begin();
	for (const struct cluster_share *site = cluster->share;
	     site < cluster->share + cluster->share_count; site++)
		if (r->sent[site->user])
			metrics_put_site("outgoing_connections_total", site->name,
					 r->sent[site->user]);
	metrics_publish();
}

/* It keeps nothing open on the cache disk, which may be remounted. A filesystem in memory has no device. */
static void store(struct recorder *r)
{
	char time[MOMENT_BYTES], in_memory[sizeof(RECORDS_IN_MEMORY) + MOMENT_BYTES + 24];
	const char *name = in_memory + sizeof(RECORDS_IN_MEMORY);
	struct statvfs disk;
	struct stat st;

	if (!r->changed)
		return;
	snprintf(in_memory, sizeof(in_memory), RECORDS_IN_MEMORY "/%s-%09ld",
		 moment_text(r->begun.tv_sec, time), r->begun.tv_nsec);
	const bool has_disk = stat(CACHE_DISK, &st) == 0 && major(st.st_dev) != 0 &&
			      statvfs(CACHE_DISK, &disk) == 0;
	const bool on_disk = has_disk && write_table(r, RECORDS_ON_DISK, name, DISK_FILES,
						     disk.f_blocks * disk.f_frsize / DISK_PART);
	if (has_disk && !on_disk)
		alarm_add("cache-disk", NULL,
			  "cannot write " RECORDS_ON_DISK
			  ": %s. A reboot loses the new records of outgoing connections",
			  strerror(errno));
	if (on_disk)
		unlink(in_memory);
	else if (!write_table(r, RECORDS_IN_MEMORY, name, MEMORY_FILES, MEMORY_BYTES))
		log_warn("write %s", in_memory);
	alarms_raise(false);
	publish_metrics(r);
	r->changed = false;
}

static void end_file(struct recorder *r)
{
	store(r);
	table_clear(&r->table);
}

static void name_user(const struct cluster *cluster, uint32_t user, char name[NAME_BYTES])
{
	const struct cluster_share *site = outgoing_site_of(cluster, user);

	if (site)
		memcpy(name, site->name, NAME_BYTES);
	else
		snprintf(name, NAME_BYTES, "user=%u", user);
}

/* Earlier records stay with the site that had the user then. */
static void follow_users(struct recorder *r)
{
	char name[NAME_BYTES];
	bool same = true;

	for (const struct site_rows *rows = r->table.first; same && rows; rows = rows->next) {
		name_user(r->context.cluster, rows->user, name);
		same = strcmp(name, rows->site) == 0;
	}
	if (!same)
		end_file(r);
}

static void take_report(struct recorder *r, const struct nlmsghdr *report)
{
	const char *prefix = "";
	struct destination to;
	struct timespec now;
	uint32_t user = UINT32_MAX;
	bool known = false;

	netlink_for_each_attribute (attribute, report, sizeof(struct nfgenmsg)) {
		const uint16_t type = mnl_attr_get_type(attribute);

		if (type == NFULA_UID && mnl_attr_validate(attribute, MNL_TYPE_U32) == 0)
			user = mnl_attr_get_u32(attribute);
		else if (type == NFULA_PREFIX &&
			 mnl_attr_validate(attribute, MNL_TYPE_NUL_STRING) == 0)
			prefix = mnl_attr_get_str(attribute);
		else if (type == NFULA_PAYLOAD)
			known = destination_read(mnl_attr_get_payload(attribute),
						 mnl_attr_get_payload_len(attribute), &to);
	}
	user = ntohl(user);
	if (user > SITE_USER_MAX)
		return;
	clock_gettime(CLOCK_REALTIME, &now);
	if (now.tv_sec / HOUR_S != r->begun.tv_sec / HOUR_S)
		end_file(r);
	if (!r->table.first)
		r->begun = now;
	struct site_rows *rows = table_rows(&r->table, user, strcmp(prefix, "refused") == 0);
	if (!*rows->site)
		name_user(r->context.cluster, user, rows->site);
	table_count(rows, known && strcmp(prefix, "more") != 0 ? &to : NULL, now.tv_sec);
	r->sent[user] += !rows->refused;
	r->changed = true;
}

/* Only the kernel and CAP_NET_ADMIN can send to this socket. */
static void receive(struct recorder *r, int fd)
{
	static struct nlmsghdr batch[(1 << 16) / sizeof(struct nlmsghdr)];
	int left = (int)recv(fd, batch, sizeof(batch), MSG_DONTWAIT);

	if (left < 0 && errno == ENOBUFS)
		log_warnx("the kernel has dropped records");
	for (const struct nlmsghdr *report = batch; mnl_nlmsg_ok(report, left);
	     report = mnl_nlmsg_next(report, &left))
		if (report->nlmsg_type == (NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_PACKET))
			take_report(r, report);
}

int outgoing_worker(int argc, char **argv)
{
	static struct recorder r;
	const int signals = worker_signals(), reports = subscribe();
	uint64_t due_ms = 0;

	(void)argc;
	(void)argv;
	if (signals < 0)
		return 1;
	worker_load(&r.context);
	worker_ready();
	for (enum worker_order order;
	     (order = worker_wait(&r.context, signals, 0)) != WORKER_STOP;) {
		if (order == WORKER_RELOAD)
			follow_users(&r);
		receive(&r, reports);
		if (r.changed && loop_now_ms() >= due_ms) {
			store(&r);
			due_ms = loop_now_ms() + STORE_MS;
		}
		poll((struct pollfd[]){{signals, POLLIN, 0}, {reports, POLLIN, 0}}, 2,
		     r.changed ? STORE_MS / 10 : -1);
	}
	store(&r);
	return 0;
}
