#include "services/sites/database/dumps/dump_nightly.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <sys/param.h>

#include "services/sites/database/client.h"
#include "services/sites/database/dumps/dump_folder.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/worker/alarms.h"
#include "src/worker/worker.h"

#define HOUR_MS ((uint64_t)3600 * 1000)

/* Dumps run one at a time, but each has the server to itself only for HEAD_START_MS. */
#define HEAD_START_MS 5000
#define RUNNING_MAX   4
#define LONGEST_HOURS 6
#define CHECK_MS      10000 /* whether a site's dump is due */
#define COLLECT_MS    100
/* Then one an hour: a site that deletes each dump must not keep the server busy. */
#define QUICK_TRIES 3
#define DESCRIPTORS 1024

/* Of many sites, one is looked at in two seconds. */
static uint64_t turn_ms(size_t sites)
{
	return sites > SITES_STANDING_MAX ? (sites - SITES_STANDING_MAX) * UINT64_C(2000) : 0;
}

void nightly_add(struct nightly *nightly, const char *site, const char *database)
{
	if (nightly->count < CLUSTER_SHARES_MAX) {
		nightly->site[nightly->count] = (struct nightly_site){
			.name = site,
			.database = database,
			.next_ms = turn_ms(nightly->count) ? loop_now_ms() + turn_ms(nightly->count)
							   : 0};
		nightly->count++;
	}
}

[[noreturn]] static void dump(const struct nightly *nightly, const struct nightly_site *site,
			      int messages)
{
	setpgid(0, 0);
	dup2(messages, 2);
	/* The caller's client ends only when nobody holds its input open. */
	for (int fd = 3; fd < DESCRIPTORS; fd++)
		close(fd);
	log_also(NULL);
	_exit(dump_folder_add(nightly->data, site->name, site->database, nightly->socket,
			      time(NULL)) < 0);
}

static void start(const struct nightly *nightly, struct nightly_site *site, uint64_t now_ms)
{
	int messages[2];

	site->tries = now_ms - site->started_ms < HOUR_MS ? site->tries + 1 : 1;
	site->started_ms = now_ms;
	const bool piped = pipe2(messages, O_CLOEXEC | O_NONBLOCK) == 0;
	const pid_t pid = piped ? fork() : -1;
	if (pid == 0)
		dump(nightly, site, messages[1]);
	if (pid < 0) {
		log_warn("%s: start its dump", site->name);
		snprintf(site->reason, sizeof(site->reason), "its process cannot be started");
	}
	if (piped)
		close(messages[1]);
	if (pid > 0) {
		setpgid(pid, pid);
		site->pid = pid;
		site->messages = messages[0];
	} else if (piped) {
		close(messages[0]);
	}
}

static void collect(struct nightly_site *site, uint64_t now_ms)
{
	const bool too_long = now_ms - site->started_ms > LONGEST_HOURS * HOUR_MS;
	char said[1000];
	int status = -1;

	if (too_long)
		kill(-site->pid, SIGKILL);
	if (waitpid(site->pid, &status, WNOHANG) == 0)
		return;
	client_read_messages(site->messages, said, sizeof(said));
	close(site->messages);
	site->pid = 0;
	site->reason[0] = '\0';
	site->next_ms = site->tries < QUICK_TRIES ? now_ms + CHECK_MS : now_ms + HOUR_MS;
	if (status == 0) {
		log_info("%s: dumped%s%s", site->name, *said ? "; " : "", said);
		return;
	}
	if (too_long)
		snprintf(said, sizeof(said), "it took more than %d hours", LONGEST_HOURS);
	else if (!*said)
		snprintf(said, sizeof(said), "its process was killed");
	log_warnx("%s: no dump: %s", site->name, said);
	snprintf(site->reason, sizeof(site->reason), "%.*s", NIGHTLY_REASON_BYTES - 1,
		 said + strspn(said, " "));
}

/* Returns whether a dump runs. */
static bool step(struct nightly *nightly)
{
	const uint64_t now_ms = loop_now_ms();
	const time_t now = time(NULL);
	size_t running = 0;
	/* A machine that does not know the day would write over another day's. */
	bool may_start = now >= CLOCK_SET_S;

	for (size_t i = 0; i < nightly->count; i++) {
		struct nightly_site *site = &nightly->site[i];
		if (site->pid > 0)
			collect(site, now_ms);
		running += site->pid > 0;
		may_start &= site->pid == 0 || now_ms - site->started_ms >= HEAD_START_MS;
	}
	/* The site that has waited longest goes first: no retry overtakes a first try. */
	while (may_start && running < RUNNING_MAX) {
		struct nightly_site *next = NULL;
		for (struct nightly_site *site = nightly->site;
		     site < nightly->site + nightly->count; site++)
			if (site->pid == 0 && site->next_ms <= now_ms &&
			    (!next || site->next_ms < next->next_ms))
				next = site;
		if (!next)
			break;
		next->next_ms = now_ms + MAX(CHECK_MS, turn_ms(nightly->count));
		if (next->reason[0] || dump_folder_is_due(nightly->data, next->name, now)) {
			start(nightly, next, now_ms);
			return true;
		}
		if (turn_ms(nightly->count)) /* most of them rest */
			next->next_ms = now_ms + (uint64_t)dump_folder_until_night(now) * 1000 +
					turn_ms((size_t)(next - nightly->site));
	}
	return running > 0;
}

bool nightly_run(struct nightly *nightly, int stop, int ms)
{
	struct pollfd wait = {.fd = stop, .events = POLLIN};
	const uint64_t end_ms = loop_now_ms() + (uint64_t)ms;

	for (;;) {
		const bool running = step(nightly);
		const uint64_t now_ms = loop_now_ms();
		const int left_ms = now_ms < end_ms ? (int)(end_ms - now_ms) : 0;
		if (poll(&wait, 1, running && left_ms > COLLECT_MS ? COLLECT_MS : left_ms) > 0)
			return true;
		if (loop_now_ms() >= end_ms)
			return false;
	}
}

void nightly_stop(struct nightly *nightly)
{
	for (size_t i = 0; i < nightly->count; i++) {
		struct nightly_site *site = &nightly->site[i];
		if (site->pid == 0)
			continue;
		kill(-site->pid, SIGKILL);
		client_ended_well(site->pid);
		close(site->messages);
		site->pid = 0;
	}
}

void nightly_add_alarms(const struct nightly *nightly)
{
	for (const struct nightly_site *site = nightly->site; site < nightly->site + nightly->count;
	     site++)
		if (site->reason[0])
			alarm_add("database/dump", site->name, "no nightly dump of %s (%s)",
				  site->name, site->reason);
}
