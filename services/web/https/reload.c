#include "services/web/https/reload.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/web/certificates/pair.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/kernel/process_stat.h"

#define NOTE	   "%s/.reload" /* lighttpd's pid, and the time of the signal */
#define OVERLAP_MS 1000		/* the copy takes clients while the new lighttpd starts */
#define FORK_MS	   5000 /* without graceful-restart-bg, an operator's lighttpd never forks */
#define POLL_MS	   50
#define COPIES_MAX 5	 /* below pids-max of lighttpd.service; each ends after an hour at most */
#define GRACE_MS   60000 /* for the requests of the oldest, when its place is needed */
#define TICK_MS	   10	 /* USER_HZ */

struct copies {
	size_t count;
	pid_t oldest, youngest; /* 0: there is none */
};

/* By the clock of `start_ms` in process_stat.h, and no more precise. */
static uint64_t now_ms(void)
{
	return loop_now_ms() / TICK_MS * TICK_MS;
}

/* `set` begins a line of proc_pid_status(5). */
static bool has_usr1(pid_t pid, const char *set)
{
	char text[4096];

	small_file_readf(text, sizeof(text), "/proc/%d/status", pid);
	const char *line = strstr(text, set);
	return line && strtoull(line + strlen(set), NULL, 16) >> (SIGUSR1 - 1) & 1;
}

static struct copies copies_of(pid_t server)
{
	char text[1024];
	struct copies copies = {0};
	int length;

	small_file_readf(text, sizeof(text), "/proc/%d/task/%d/children", server, server);
	for (const char *at = text; sscanf(at, "%d%n", &copies.youngest, &length) == 1;
	     at += length)
		if (copies.count++ == 0)
			copies.oldest = copies.youngest;
	return copies;
}

bool reload_finish(const char *place)
{
	char path[PAIR_PATH_BYTES], note[64];
	uint64_t told_ms;
	pid_t server;

	snprintf(path, sizeof(path), NOTE, place);
	small_file_read(AT_FDCWD, path, note, sizeof(note));
	if (sscanf(note, "%d %" SCNu64, &server, &told_ms) != 2)
		return true;
	const uint64_t server_ms = process_stat_read(server).start_ms;
	if (server_ms == 0 || server_ms > told_ms)
		return true; /* it has ended, and another process may have its pid */
	if (has_usr1(server, "\nShdPnd:"))
		return false;
	const pid_t copy = copies_of(server).youngest;
	const uint64_t copy_ms = process_stat_read(copy).start_ms;
	if (copy_ms < told_ms)
		return now_ms() >= told_ms + FORK_MS;
	if (now_ms() < copy_ms + OVERLAP_MS)
		return false;
	if (kill(copy, SIGINT) < 0 && errno != ESRCH) {
		log_warn("stop the previous lighttpd");
		return false;
	}
	unlink(path);
	return true;
}

/* A lighttpd that cannot fork takes no client until all its requests have ended. Any client can
 * keep a copy alive, so an urgent reload does not wait for long. False: there is no room yet. */
static bool make_room(pid_t server, bool urgent)
{
	const struct copies copies = copies_of(server);

	if (copies.count < COPIES_MAX)
		return true;
	kill(server, SIGCHLD); /* it has missed those that ended while it started */
	if (urgent && now_ms() >= process_stat_read(copies.oldest).start_ms + GRACE_MS &&
	    kill(copies.oldest, SIGTERM) == 0)
		log_warnx("cutting off the requests that have outlasted %d reloads of lighttpd",
			  COPIES_MAX);
	return false;
}

bool reload_begin(const char *place, pid_t server, bool urgent)
{
	char path[PAIR_PATH_BYTES], note[64];
	const uint64_t told_ms = now_ms();

	/* While it starts, the signal would kill it. */
	if (!reload_finish(place) || !has_usr1(server, "\nSigCgt:") || !make_room(server, urgent))
		return false;
	snprintf(path, sizeof(path), NOTE, place);
	snprintf(note, sizeof(note), "%d %" PRIu64 "\n", server, told_ms);
	if (pair_write(path, note, strlen(note), 0) < 0)
		return false;
	if (kill(server, SIGUSR1) < 0) {
		log_warn("reload lighttpd");
		return false;
	}
	log_info("new certificates or sites: lighttpd reloads");
	while (!reload_finish(place) && now_ms() < told_ms + FORK_MS)
		poll(NULL, 0, POLL_MS);
	return true;
}
