#include "src/worker/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <poll.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/config/config.h"
#include "src/service/notify_message.h"
#include "src/syntax/file.h"
#include "src/clusterfile/excerpt.h"

#define CONFIG_DIRECTORY "/etc/supervisor"
#define REASON_BYTES	 120

/* What was read from files: now, and before the last worker_reload(). */
static struct arena arena, arena_before;
static const char *only_site; /* NULL: all sites are needed; "": none */

/* A whole configuration file in the arena; NULL with errno. */
static char *read_config(const char *path, size_t *size)
{
	struct file_text file = {0};

	errno = file_read(&arena, path, &file);
	*size = file.size;
	return (char *)file.text;
}

/* -1 with errno; 0 also if there is nobody to tell. */
static int send_notice(const char *message)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un to = {.sun_family = AF_UNIX};

	if (!path || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof(to.sun_path))
		return 0;
	size_t length = strlen(path);
	memcpy(to.sun_path, path, length);
	if (path[0] == '@')
		to.sun_path[0] = '\0';
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -1;
	socklen_t to_length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
	ssize_t sent = 0;
	do
		sent = sendto(fd, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&to,
			      to_length);
	while (sent < 0 && errno == EINTR);
	return fd_close(fd, sent < 0 ? -1 : 0);
}

void worker_notify(const char *message)
{
	if (send_notice(message) < 0)
		log_warn("notify %s", getenv("NOTIFY_SOCKET"));
}

static pid_t explains; /* the worker, and none that it has made; 0: nobody */
static char last_words[REASON_BYTES];

static void remember(const char *text)
{
	snprintf(last_words, sizeof(last_words), "%.*s", (int)strcspn(text, "\n"), text);
}

void worker_explain(void)
{
	char message[sizeof(last_words) + 16];

	if (explains != getpid() || last_words[0] == '\0')
		return;
	snprintf(message, sizeof(message), "BUSERROR=%s", last_words);
	send_notice(message);
}

void worker_explains(bool does)
{
	if (!getenv("NOTIFY_SOCKET"))
		return;
	explains = does ? getpid() : 0;
	log_also(does ? remember : NULL);
	if (does)
		atexit(worker_explain);
}

static void exit_if_wrong(const struct config_report *report)
{
	if (report->count == 0)
		return;
	config_report_log(report);
	exit(1);
}

static const char *directory(void)
{
	const char *set = getenv("SUPERVISOR_CONFIG");

	return set && *set ? set : CONFIG_DIRECTORY;
}

/* As the supervising process has read it: the file itself may be another one already, and a cage
 * that knows files, not names, may keep us from that. By hand, without a supervisor, it is that
 * one. NULL with errno: neither can be read. */
static char *read_cluster(char path[PATH_MAX], size_t *size)
{
	const char *run = getenv("SUPERVISOR_RUN");

	snprintf(path, PATH_MAX, "%s/" CLUSTER_COPY "/cluster.conf", run ? run : "");
	char *text = run && *run ? read_config(path, size) : NULL;
	if (text)
		return text;
	snprintf(path, PATH_MAX, "%s/cluster.conf", directory());
	return read_config(path, size);
}

void worker_load_identity(struct node_identity *identity)
{
	static struct config_report report;
	char path[PATH_MAX];
	size_t size = 0;

	*identity = (struct node_identity){0};
	snprintf(path, sizeof(path), "%s/node.conf", directory());
	char *text = read_config(path, &size);
	if (!text)
		fatal("read %s", path);
	node_identity_parse(identity, path, text, size, &report);
	explicit_bzero(text, size);
	exit_if_wrong(&report);
}

/* False: it is not in there. */
static bool find_self(struct worker_context *context, const char *name)
{
	context->self = cluster_find_node(context->cluster, name);
	context->peer = context->self ? cluster_peer(context->cluster, context->self) : NULL;
	return context->self;
}

static const struct cluster *parse(const char *path, const char *text, size_t size,
				   struct config_report *report)
{
	const struct cluster *cluster =
		only_site ? cluster_parse_excerpt(&arena, text, only_site) : NULL;

	return cluster ? cluster : cluster_parse(&arena, path, text, size, report);
}

static void load(struct worker_context *context)
{
	static struct config_report report;
	static char own_name[NAME_BYTES];
	const char *name = getenv("SUPERVISOR_NODE");
	char path[PATH_MAX];
	size_t size = 0;

	*context = (struct worker_context){0};
	char *text = read_cluster(path, &size);
	if (!text)
		fatal("read %s", path);
	context->cluster = parse(path, text, size, &report);
	exit_if_wrong(&report);
	if (!context->cluster)
		fatalx("read %s: out of memory", path);

	if (!name || *name == '\0') {
		struct node_identity identity;
		worker_load_identity(&identity);
		snprintf(own_name, sizeof(own_name), "%s", identity.name);
		explicit_bzero(&identity, sizeof(identity));
		name = own_name;
	}
	if (!find_self(context, name))
		fatalx("%s has no [node %s], which this node is", path, name);
}

void worker_load(struct worker_context *context)
{
	only_site = NULL;
	load(context);
}

void worker_load_only(struct worker_context *context, const char *site)
{
	only_site = site ? site : "";
	load(context);
}

bool worker_reload(struct worker_context *context)
{
	static struct config_report report;
	struct worker_context now = {0};
	char path[PATH_MAX], name[NAME_BYTES];
	size_t size = 0;

	memcpy(name, context->self->name, sizeof(name));
	report = (struct config_report){0};
	arena_free(&arena_before);
	arena_before = arena;
	arena = (struct arena){0};
	char *text = read_cluster(path, &size);
	if (text)
		now.cluster = parse(path, text, size, &report);
	if (now.cluster && find_self(&now, name)) {
		*context = now;
		return true;
	}
	log_warnx("read %s again: %s", path,
		  report.count ? report.finding[0]
			       : "it cannot be read, or this node is not in it");
	arena_free(&arena);
	arena = arena_before;
	arena_before = (struct arena){0};
	return false;
}

int worker_gate(void)
{
	const char *number = getenv("SUPERVISOR_GATE");

	return number ? atoi(number) : -1;
}

int worker_await_word(int gate)
{
	char word = WORKER_START;
	ssize_t n;

	if (gate < 0)
		return word;
	do
		n = read(gate, &word, 1);
	while (n < 0 && errno == EINTR);
	if (n < 0)
		fatal("wait for the start");
	close(gate);
	return n > 0 ? word : 0;
}

int worker_await_start(void)
{
	const int word = worker_await_word(worker_gate());

	if (word == 0)
		exit(0);
	return word;
}

void worker_ready(void)
{
	worker_notify("READY=1");
}

void worker_alive(void)
{
	worker_notify("WATCHDOG=1");
}

void worker_extend(uint32_t ms)
{
	char message[64];

	snprintf(message, sizeof(message), "EXTEND_TIMEOUT_USEC=%llu", ms * 1000ULL);
	worker_notify(message);
}

void worker_status(const char *fmt, ...)
{
	char message[256] = "STATUS=";
	const size_t prefix = strlen(message);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(message + prefix, sizeof(message) - prefix, fmt, ap);
	va_end(ap);
	worker_notify(message);
}

const struct cluster_address *worker_address(const struct worker_context *context, const char *name)
{
	const struct cluster_address *address = cluster_find_address(context->cluster, name);

	if (!address)
		log_warnx("found \"%s\", expected an [address …] of the cluster file", name);
	return address;
}

static void hear_end(int number)
{
	(void)number;
}

void worker_hear_ends(void)
{
	const struct sigaction action = {.sa_handler = hear_end};

	sigaction(SIGCHLD, &action, NULL);
}

static int wait_for_signals(const int *number, size_t count)
{
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < count; i++)
		sigaddset(&set, number[i]);
	if (sigprocmask(SIG_BLOCK, &set, NULL) == 0) {
		int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
		if (fd >= 0)
			return fd;
	}
	log_warn("signalfd");
	return -1;
}

int worker_stop_signals(void)
{
	return wait_for_signals((const int[]){SIGTERM, SIGINT}, 2);
}

int worker_signals(void)
{
	return wait_for_signals((const int[]){SIGTERM, SIGINT, SIGHUP}, 3);
}

enum worker_order worker_order(int signals)
{
	enum worker_order order = WORKER_NO_ORDER;
	struct signalfd_siginfo info;

	while (read(signals, &info, sizeof(info)) == sizeof(info))
		if (order != WORKER_STOP)
			order = info.ssi_signo == SIGHUP ? WORKER_RELOAD : WORKER_STOP;
	return order;
}

enum worker_order worker_wait(struct worker_context *context, int signals, int ms)
{
	poll(&(struct pollfd){.fd = signals, .events = POLLIN}, 1, ms);
	const enum worker_order order = worker_order(signals);

	if (order == WORKER_RELOAD && !worker_reload(context))
		exit(1);
	return order;
}

int worker_reload_signal(void)
{
	const int fd = wait_for_signals((const int[]){SIGHUP}, 1);

	if (fd < 0)
		exit(1);
	return fd;
}

const struct cluster *worker_pause(struct worker_context *context, int reload_signal, int ms)
{
	const struct cluster *before = context->cluster;

	worker_wait(context, reload_signal, ms);
	return context->cluster == before ? NULL : before;
}

bool worker_reload_is_due(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && sigismember(&pending, SIGHUP) == 1;
}
