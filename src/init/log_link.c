#include "src/init/log_link.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/tree.h"
#include "src/init/instance.h"
#include "src/log/message.h"

/* linux/mount.h, since 5.2 */
#define SYS_OPEN_TREE 428
#define TREE_CLONE    1

#define LOOK_MS	    100	 /* at the pipes, while nobody reads them … */
#define AGAIN_MS    10	 /* … and one was full */
#define PATIENCE_MS 2000 /* a restart is no alarm */
#define BEGIN_MS    1000 /* a log process may take that long until it reads */

static bool reads;			 /* the present log process, all that it is handed */
static uint64_t begun_ms;		 /* when it was started; 0: it hangs */
static struct watch handle = {.fd = -1}; /* a timer that it holds back */
static int memory = -1;			 /* for its successor */

static void log_link_send(const struct instance *log, enum log_message_type type, const char *name,
			  int fd)
{
	struct log_message message = {.magic = LOG_MESSAGE_MAGIC, .type = type};

	snprintf(message.name, sizeof(message.name), "%s", name);
	if (socket_send_with(log->channel.fd, &message, sizeof(message), fd) >= 0 ||
	    errno == EPIPE) /* EPIPE: its exit follows */
		return;
	/* A stream that it does not have, nobody drains. The next one gets them all anew. */
	log_warn("hand the output of %s to the log process", *name ? name : "all services");
	instance_signal(log, SIGKILL);
}

void log_link_add(struct supervisor *sv, const struct instance *instance)
{
	struct instance *log = sv->log;

	if (log && log->channel.fd >= 0 && instance != log)
		log_link_send(log, LOG_STREAM, instance->def->name, instance->log_read);
}

/* The pipe's end that the service writes to is ours too, but a write to a full one would wait: that
 * end opened anew, so that only we do not. */
void log_link_write(const struct instance *instance, const char *line)
{
	const size_t bytes = strlen(line);
	char path[32];

	snprintf(path, sizeof(path), "/proc/self/fd/%d", instance->log_write);
	int fd = instance->log_write < 0 ? -1 : open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0 || write(fd, line, bytes) != (ssize_t)bytes)
		log_warnx("%s: %.*s", instance->def->name, (int)bytes - 1, line);
	fd_close(fd, 0);
}

static void begin_to_read(struct supervisor *sv, struct instance *log)
{
	char line[96];

	reads = true;
	log->alarm[0] = '\0';
	for (size_t i = 0; i < sv->count; i++) {
		struct instance *instance = sv->instance[i];
		if (instance->lost_lines == 0)
			continue;
		snprintf(line, sizeof(line), "(%llu lines were lost here: no log process ran)\n",
			 (unsigned long long)instance->lost_lines);
		instance->lost_lines = 0;
		log_link_write(instance, line);
	}
}

/* False: that is nothing that it may say. */
static bool take_word(struct instance *log, struct log_message *message)
{
	message->name[sizeof(message->name) - 1] = '\0';
	switch (message->type) {
	case LOG_READS:
		begin_to_read(log->supervisor, log);
		return true;
	case LOG_LOSES:
		snprintf(log->alarm, sizeof(log->alarm), "log: lines of %s are lost: %s",
			 message->name, strerror(message->error));
		log_warnx("%s", log->alarm);
		return true;
	case LOG_KEEPS:
		log->alarm[0] = '\0';
		return true;
	default:
		return false;
	}
}

/* That its end is closed shows in its exit. */
static void log_ready(struct watch *watch, uint32_t events)
{
	struct instance *log = watch->owner;
	struct log_message message;

	(void)events;
	ssize_t n = recv(watch->fd, &message, sizeof(message), MSG_TRUNC);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n == sizeof(message) && message.magic == LOG_MESSAGE_MAGIC && take_word(log, &message))
		return;
	if (n > 0) {
		log_warnx("%s: sent an invalid message of %zd bytes: ended", log->def->name, n);
		instance_signal(log, SIGKILL);
	}
	loop_close(&log->supervisor->loop, watch);
}

/* Its successor goes on where it was; if the kernel keeps it from ending, nobody else waits for it.
 */
static void give_up(struct instance *log, const char *why)
{
	log_warnx("%s: %s: killed", log->def->name, why);
	reads = false;
	begun_ms = 0;
	instance_signal(log, SIGKILL);
}

static void handle_let_go(struct watch *watch, uint32_t events)
{
	struct supervisor *sv = watch->owner;
	uint64_t expired;

	(void)events;
	if (read(watch->fd, &expired, sizeof(expired)) == sizeof(expired) && sv->log &&
	    sv->log->channel.fd >= 0)
		give_up(sv->log, "does not go on");
}

void log_link_look(struct supervisor *sv)
{
	struct instance *log = sv->log;
	siginfo_t info = {0};

	if (log && log->pid > 0 && log->channel.fd >= 0 &&
	    waitid(P_PID, (id_t)log->pid, &info, WSTOPPED | WNOHANG) == 0 && info.si_pid != 0)
		give_up(log, "was stopped by a signal");
}

/*
 * By a mount of its own that hangs nowhere: the directory is the top of all that its descriptor
 * leads to. Of one that was only opened, ".." leads out of the log process's empty root.
 */
static int open_apart(const char *path)
{
	int fd = (int)syscall(SYS_OPEN_TREE, AT_FDCWD, path, TREE_CLONE | O_CLOEXEC);

	/* Without the right to mount we have none that the log process could be kept from. */
	return fd >= 0 ? fd : open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

static void make_directory(const struct instance *log, char *path, size_t path_bytes)
{
	snprintf(path, path_bytes, "%s/log", log->supervisor->run_dir);
	tree_make(path, 0755);
	/* Who cannot give it away cannot change its user either. */
	if (log->def->has_user && chown(path, log->def->uid, log->def->gid) < 0 &&
	    !(errno == EPERM && log->def->optional >> OPTIONAL_USER & 1))
		log_warn("give %s to the log process", path);
}

void log_link_prepare(const struct supervisor *sv)
{
	char path[256];

	if (sv->log)
		make_directory(sv->log, path, sizeof(path));
}

static void hand_over_handle(struct supervisor *sv, const struct instance *log)
{
	loop_close(&sv->loop, &handle);
	handle = (struct watch){.ready = handle_let_go, .owner = sv};
	handle.fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
	if (handle.fd < 0 || loop_add(&sv->loop, &handle, EPOLLIN) < 0)
		log_warn("timer for the log process");
	else
		log_link_send(log, LOG_HANDLE, "", handle.fd);
}

static void hand_over_memory(const struct instance *log)
{
	if (memory < 0)
		memory = memfd_create("log", MFD_CLOEXEC);
	if (memory < 0 || ftruncate(memory, LOG_MEMORY_BYTES) < 0)
		log_warn("memory for the log process");
	else
		log_link_send(log, LOG_MEMORY, "", memory);
}

void log_link_opened(struct supervisor *sv, struct instance *log)
{
	char path[256];

	reads = false;
	begun_ms = loop_now_ms();

	/* A start hands over every stream there is, at once: room for all of them. */
	int room = 1 << 20;
	if (setsockopt(log->channel.fd, SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room)) < 0)
		setsockopt(log->channel.fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof(room));
	log->channel.ready = log_ready;
	if (loop_add(&sv->loop, &log->channel, EPOLLIN) < 0)
		log_warn("watch the log process");
	make_directory(log, path, sizeof(path));
	int directory = open_apart(path);
	if (directory < 0) {
		log_warn("open %s", path);
		return;
	}
	hand_over_handle(sv, log);
	hand_over_memory(log);
	log_link_send(log, LOG_DIRECTORY, "", directory);
	close(directory);
	for (size_t i = 0; i < sv->count; i++)
		if (sv->instance[i]->log_read >= 0)
			log_link_add(sv, sv->instance[i]);
}

/* --- while nobody reads */

static bool is_full(const struct instance *instance)
{
	struct pollfd end = {.fd = instance->log_write, .events = POLLOUT};

	return instance->log_write >= 0 && poll(&end, 1, 0) == 0;
}

static void throw_away(struct instance *instance)
{
	static char text[65536];
	ssize_t n = read(instance->log_read, text, sizeof(text));

	for (ssize_t i = 0; i < n; i++)
		instance->lost_lines += text[i] == '\n';
	/* What the next log process would go on with is no more. */
	fd_drop(&memory);
}

static uint64_t keep_free(struct supervisor *sv, uint64_t *lost)
{
	uint64_t pause_ms = LOOK_MS;

	for (size_t i = 0; i < sv->count; i++) {
		if (is_full(sv->instance[i])) {
			throw_away(sv->instance[i]);
			pause_ms = AGAIN_MS;
		}
		*lost += sv->instance[i]->lost_lines;
	}
	return pause_ms;
}

bool log_link_begins(const struct supervisor *sv)
{
	return sv->log && sv->log->channel.fd >= 0 && !reads && loop_now_ms() < begun_ms + BEGIN_MS;
}

uint64_t log_link_next_ms(struct supervisor *sv)
{
	static uint64_t since_ms, next_ms;
	const uint64_t now_ms = loop_now_ms();
	struct instance *log = sv->log;
	uint64_t lost = 0;

	if (!log || sv->head_start_ms || (reads && log->channel.fd >= 0)) {
		since_ms = 0;
		return 0;
	}
	if (log_link_begins(sv))
		return begun_ms + BEGIN_MS;
	if (since_ms == 0)
		since_ms = next_ms = now_ms;
	if (now_ms < next_ms)
		return next_ms;
	next_ms = now_ms + keep_free(sv, &lost);
	if (now_ms - since_ms >= PATIENCE_MS && sv->goal == GOAL_RUN)
		snprintf(log->alarm, sizeof(log->alarm),
			 "log: nobody reads what services write; lost so far: %llu lines",
			 (unsigned long long)lost);
	return next_ms;
}
