/*
 * What the web server needs to speak TLS:
 *
 *   supervisor worker https STORE PLACE
 *
 * Copies each site's certificate from STORE, which web nodes mount from the file server (and whose
 * server may be away), to PLACE, in memory, where lighttpd may read it: SITE.pem, and SITE.conf,
 * which says so to lighttpd. One that lighttpd refuses in a trial is not copied. While a site has none there, or the file server has not answered since
 * this machine's start, it answers with one that is made here. When something has changed, lighttpd
 * is told to begin anew beside itself (docs/sites/https.md); likewise when its configuration is
 * another one: a site was added, changed or removed.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/certificates/pair.h"
#include "services/web/https/feature.h"
#include "services/web/https/pending.h"
#include "services/web/https/reload.h"
#include "services/web/https/trial.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/small_file.h"
#include "src/cli/client.h"
#include "src/worker/alarms.h"
#include "src/worker/metrics.h"
#include "src/worker/worker.h"
#include "services/web/lighttpd/feature.h"

#define LOOK_MS	    3000
#define PATIENCE_MS 5000 /* for the file server, before lighttpd starts without it */
#define RETRY_MS    100
#define TRIAL_MS    10000 /* more time to start, for each certificate that is tried alone */
#define ASK_MS	    2000
#define WEB_GROUP   33 /* www-data, as which lighttpd reads them */
#define WEB_SERVER  "lighttpd"
#define WAIT_MAX_S  7200   /* twice what a reload that is not urgent may wait */
#define OVERDUE_MS  120000 /* more than a reload waits for room */

/* A site's certificate in the store. */
struct candidate {
	uint8_t digest[DIGEST_BYTES];
	enum trial trial;
	ino_t inode; /* of the file that was copied */
	bool here;
};

struct https {
	struct worker_context context;
	const char *store, *place;
	struct pending pending;
	uint64_t reloading_ms; /* since when; 0: it is not */
	bool overdue;
	bool settled;	      /* the web server had time to start after us */
	struct timespec seen; /* the store's own time: when a file in it was last replaced */
	bool complete;	      /* … and all were copied then */
	struct candidate candidate[CLUSTER_SHARES_MAX];
};

/* share@ keeps this file while nobody answers: STORE is a mount then that would make us wait. */
static bool is_away(const struct https *https)
{
	char sign[PAIR_PATH_BYTES];
	const char *name = strrchr(https->store, '/');

	snprintf(sign, sizeof(sign), "%.*s/.%s.away", (int)(name - https->store), https->store,
		 name + 1);
	return access(sign, F_OK) == 0;
}

/* -1 with errno. */
static ssize_t get(const char *path, char text[PAIR_BYTES_MAX])
{
	return small_file_read_bytes(AT_FDCWD, path, text, PAIR_BYTES_MAX);
}

/* 1: a new one waits for its trial; 0: there is no new one; -1: there is none, or an error. */
static int stage(struct https *https, size_t index)
{
	static char text[PAIR_BYTES_MAX], before[PAIR_BYTES_MAX];
	const char *site = https->context.cluster->share[index].name;
	struct candidate *candidate = &https->candidate[index];
	char from[PAIR_PATH_BYTES], path[PAIR_PATH_BYTES], conf[PAIR_PATH_BYTES];
	uint8_t digest[DIGEST_BYTES];

	snprintf(from, sizeof(from), "%s/%s.pem", https->store, site);
	snprintf(path, sizeof(path), "%s/%s.pem", https->place, site);
	snprintf(conf, sizeof(conf), "%s/%s.conf", https->place, site);
	const ssize_t n = get(from, text);
	if (n < 0) {
		if (errno != ENOENT)
			log_warn("read %s", from);
		return -1;
	}
	crypto_generichash(digest, DIGEST_BYTES, (const uint8_t *)text, (size_t)n, NULL, 0);
	if (candidate->trial == TRIAL_REFUSED &&
	    memcmp(digest, candidate->digest, DIGEST_BYTES) == 0)
		return 0;
	candidate->trial = TRIAL_PASSED;
	memcpy(candidate->digest, digest, DIGEST_BYTES);
	if (get(path, before) == n && memcmp(text, before, (size_t)n) == 0 &&
	    access(conf, F_OK) == 0)
		return 0;
	trial_path(path, https->place, site);
	return pair_write(path, text, (size_t)n, WEB_GROUP) < 0 ? -1 : 1;
}

/* Whether the old one will do meanwhile. A self-signed one ends later than any that replaces it. */
static bool is_renewal(const char *old_path, const char *new_path)
{
	struct arena arena = {0};
	struct pair old, new;

	bool renews = pair_read_certificate(&arena, old_path, &old) &&
		      pair_read_certificate(&arena, new_path, &new) &&
		      old.until > time(NULL) + WAIT_MAX_S && new.until >= old.until;
	for (size_t i = 0; renews && i < new.names.count; i++)
		renews = pair_covers(&old, new.names.word[i]);
	arena_free(&arena);
	return renews;
}

/* Puts a staged one into place if it has passed. Whether it has been. */
static bool install(struct https *https, const char *site, enum trial trial)
{
	char staged[PAIR_PATH_BYTES], path[PAIR_PATH_BYTES], conf[PAIR_PATH_BYTES];
	char line[PAIR_PATH_BYTES + 32];

	trial_path(staged, https->place, site);
	snprintf(path, sizeof(path), "%s/%s.pem", https->place, site);
	snprintf(conf, sizeof(conf), "%s/%s.conf", https->place, site);
	snprintf(line, sizeof(line), "ssl.pemfile = \"%s\"\n", path);
	/* nginx reads a certificate when it needs it. */
	if (trial == TRIAL_PASSED && !web_settings(https->context.cluster)->front)
		pending_add_certificate(&https->pending,
					pending_has(&https->pending, PENDING_NEEDED) ||
						!is_renewal(path, staged));
	if (trial == TRIAL_PASSED && rename(staged, path) == 0 &&
	    pair_write(conf, line, strlen(line), WEB_GROUP) == 0)
		return true;
	log_warnx("%s: its new certificate is not put into place", site);
	unlink(staged);
	https->complete &= trial == TRIAL_REFUSED; /* else it is tried again */
	return false;
}

static void raise_alarm(const struct https *https)
{
	if (https->overdue)
		alarm_add("https", NULL,
			  WEB_SERVER
			  " does not reload: check the file server, then restart " WEB_SERVER);
	for (size_t i = 0; i < https->context.cluster->share_count; i++) {
		const char *site = https->context.cluster->share[i].name;
		const enum trial trial = https->candidate[i].trial;
		if (trial != TRIAL_PASSED)
			alarm_add("https", site,
				  "%s: " WEB_SERVER " %s its new certificate, the log says why",
				  site, trial == TRIAL_REFUSED ? "refuses" : "could not try");
	}
	alarms_raise(false);
}

/* Whether any is new. */
static bool copy_all(struct https *https)
{
	const char *site[CLUSTER_SHARES_MAX];
	ino_t inode[CLUSTER_SHARES_MAX];
	size_t index[CLUSTER_SHARES_MAX], count = 0;
	struct stat st;
	bool changed = false;

	if (is_away(https) || stat(https->store, &st) < 0 ||
	    (https->complete && memcmp(&st.st_mtim, &https->seen, sizeof(https->seen)) == 0))
		return false;
	https->seen = st.st_mtim;
	https->complete =
		sites_listed(https->context.cluster, AT_FDCWD, https->store, ".pem", inode) == 0;
	for (size_t i = 0; i < https->context.cluster->share_count; i++) {
		/* A site that can rest need not have one. A new one is made while the old one exists. */
		if (site_can_rest(&https->context.cluster->share[i]) &&
		    (!inode[i] || inode[i] == https->candidate[i].inode))
			continue;
		const int staged = stage(https, i);
		https->candidate[i].inode = staged < 0 ? 0 : inode[i];
		if (staged > 0 && count % 64 == 63)
			worker_extend(TRIAL_MS * 6);
		https->complete &= staged >= 0;
		index[count] = i;
		site[count] = https->context.cluster->share[i].name;
		count += staged > 0;
	}
	/* All at once first: at a node's start they are many. */
	const enum trial all = count > 0 ? trial_run(https->place, site, count) : TRIAL_PASSED;
	for (size_t i = 0; i < count; i++) {
		const bool alone = all == TRIAL_REFUSED && count > 1;
		if (alone)
			worker_extend(TRIAL_MS);
		const enum trial trial = alone ? trial_run(https->place, &site[i], 1) : all;
		https->candidate[index[i]].trial = trial;
		if (install(https, site[i], trial))
			changed = https->candidate[index[i]].here = true;
		else
			https->candidate[index[i]].inode = 0;
	}
	raise_alarm(https);
	return changed;
}

static void find_state(void *owner, const struct control_record *record)
{
	if (record->type == CONTROL_SERVICE_RECORD)
		*(struct control_service *)owner = record->service;
}

/* False: not now. One that starts after us reads the new files anyway; later, one that starts may
 * have read the old ones. */
static bool tell_web_server(const struct https *https)
{
	struct control_request request = {.verb = CONTROL_STATUS, .name = WEB_SERVER};
	struct control_service server = {0};

	if (!client_ask(getenv("SUPERVISOR_RUN"), &request, ASK_MS, find_state, &server))
		return false;
	const pid_t pid = server.pid;
	if (pid == 0 || strcmp(server.state, "ready") != 0)
		return pid == 0 || !https->settled;
	/* Renewals come unattended, and can wait. */
	return reload_begin(https->place, pid,
			    pending_has(&https->pending, PENDING_SETTINGS | PENDING_NEEDED));
}

/* For a site that has none here, and for who names no site at all: that of the first site, who gets
 * the requests of all hosts that nobody knows; before there is any, and with
 * `unknown-hosts = refuse`, one that is made here. */
static int make_default(const struct https *https)
{
	static char text[PAIR_BYTES_MAX];
	char from[PAIR_PATH_BYTES], path[PAIR_PATH_BYTES], name[NAME_BYTES], *word = name;
	const struct words names = {.word = &word, .count = 1};

	snprintf(path, sizeof(path), "%s/.default.pem", https->place);
	snprintf(from, sizeof(from), "%s/%s.pem", https->place,
		 https->context.cluster->share[0].name);
	const bool neutral = web_settings(https->context.cluster)->unknown_hosts == UNKNOWN_REFUSE;
	ssize_t n = neutral ? -1 : get(from, text);
	if (n <= 0 && !neutral && access(path, F_OK) == 0)
		return 0;
	if (n <= 0) {
		memcpy(name, https->context.cluster->name, sizeof(name));
		snprintf(from, sizeof(from), "%s/.made", https->place);
		n = get(from, text);
		if (n <= 0 && pair_make(from, &names) == 0)
			n = get(from, text);
	}
	return n > 0 ? pair_write(path, text, (size_t)n, WEB_GROUP) : -1;
}

static void say(const struct https *https, bool reloading)
{
	size_t count = 0;

	for (size_t i = 0; i < https->context.cluster->share_count; i++)
		count += https->candidate[i].here;
	worker_status("%zu of %zu sites have a certificate here%s%s", count,
		      https->context.cluster->share_count,
		      is_away(https) ? "; the file server does not answer" : "",
		      reloading ? "; " WEB_SERVER " has not reloaded yet" : "");
}

/* Once the copy with the earlier settings takes no more clients. A restore waits for this. */
static void publish_suspended(const struct cluster *cluster)
{
	FILE *to = metrics_begin();

	for (size_t i = 0; i < cluster->share_count; i++)
		if (cluster->share[i].suspended)
			fprintf(to, "# suspended %s\n", cluster->share[i].name);
	metrics_publish();
}

/* Until then the web server may refuse a resumed site, or not know a new one. */
static void publish_reloading(void)
{
	fputs("# reloading\n", metrics_begin());
	metrics_publish();
}

/* nginx needs a file for each site. `before` NULL: nothing is known yet. */
static void take_sites(struct https *https, const struct cluster *before)
{
	static struct candidate old[CLUSTER_SHARES_MAX];
	const struct cluster *cluster = https->context.cluster;
	char path[PAIR_PATH_BYTES];

	memcpy(old, https->candidate, sizeof(old));
	https->complete = false;
	for (size_t i = 0; i < cluster->share_count; i++) {
		const char *name = cluster->share[i].name;
		const struct cluster_share *was = before ? cluster_find_share(before, name) : NULL;
		if (was) {
			https->candidate[i] = old[was - before->share];
			continue;
		}
		snprintf(path, sizeof(path), "%s/%s.conf", https->place, name);
		https->candidate[i] = (struct candidate){.here = access(path, F_OK) == 0};
	}
	for (size_t i = 0; web_settings(cluster)->front && i < cluster->share_count; i++) {
		snprintf(path, sizeof(path), "%s/%s.pem", https->place, cluster->share[i].name);
		if (!https->candidate[i].here && symlink(".default.pem", path) < 0 &&
		    errno != EEXIST)
			log_warn("link %s", path);
	}
}

static void watch_delay(struct https *https, bool reloading)
{
	const uint64_t now_ms = loop_now_ms();
	const bool was_overdue = https->overdue;

	if (!reloading)
		https->reloading_ms = 0;
	else if (https->reloading_ms == 0)
		https->reloading_ms = now_ms;
	https->overdue = reloading && now_ms >= https->reloading_ms + OVERDUE_MS;
	if (https->overdue != was_overdue)
		raise_alarm(https);
}

/* A certificate that waits for its reload holds up no restore, and needs no person. */
static void update_web_server(struct https *https)
{
	struct pending *pending = &https->pending;

	if (pending_has(pending, PENDING_SETTINGS))
		publish_reloading();
	if (pending_has(pending, PENDING_SETTINGS | PENDING_CERTIFICATES) && tell_web_server(https))
		pending_clear(pending);
	const bool reloading =
		!reload_finish(https->place) || pending_has(pending, PENDING_SETTINGS);
	if (reloading)
		publish_reloading();
	else
		publish_suspended(https->context.cluster);
	watch_delay(https, reloading);
	say(https, reloading || pending_has(pending, PENDING_CERTIFICATES));
}

/* Returns when told to stop. */
static void follow(struct https *https, int signals)
{
	struct pollfd wait = {.fd = signals, .events = POLLIN};
	enum worker_order order = WORKER_NO_ORDER;

	do {
		const struct cluster *before = https->context.cluster;
		if (order == WORKER_RELOAD && worker_reload(&https->context)) {
			take_sites(https, before);
			make_default(https);
		}
		if (copy_all(https))
			make_default(https);
		pending_check_settings(&https->pending, order == WORKER_RELOAD);
		update_web_server(https);
		https->settled = true;
		poll(&wait, 1, LOOK_MS);
		order = worker_order(signals);
	} while (order != WORKER_STOP);
}

/* Who visits first after a start is to see the right ones. */
static void wait_for_store(struct https *https, int signals)
{
	const uint64_t end_ms = loop_now_ms() + PATIENCE_MS;
	struct pollfd wait = {.fd = signals, .events = POLLIN};

	do
		copy_all(https);
	while (!https->complete && loop_now_ms() < end_ms && poll(&wait, 1, RETRY_MS) == 0);
}

int https_worker(int argc, char **argv)
{
	static struct https https;
	char draft[PAIR_PATH_BYTES], conf[PAIR_PATH_BYTES];

	if (argc != 3 || argv[1][0] != '/' || argv[2][0] != '/' ||
	    strlen(argv[1]) + strlen(argv[2]) > PAIR_PATH_BYTES / 2)
		return worker_usage("expected STORE PLACE, two directories");
	https = (struct https){.store = argv[1], .place = argv[2]};
	worker_load(&https.context);
	const int signals = worker_signals();
	if (signals < 0)
		return 1;
	take_sites(&https, NULL);
	https.settled = pending_load(&https.pending, https.place);
	wait_for_store(&https, signals);
	if (make_default(&https) < 0)
		return 1;
	snprintf(draft, sizeof(draft), "%s/.draft", https.place);
	snprintf(conf, sizeof(conf), "%s/.server.conf", https.place);
	if (rename(draft, conf) < 0) {
		log_warn("rename %s to %s", draft, conf);
		return 1;
	}
	worker_ready();
	follow(&https, signals);
	return 0;
}
