/*
 * The care of the sites' certificates, on one data node at a time:
 *
 *   supervisor worker certificates shared|alone STORE [AUTHORITY [CONTACT]]
 *
 * Of all that a site has in STORE (pair.h) it shows visitors the best that is good: the operator's
 * own one, one of the authority's, or one that is made here and signed by nobody. Says what is
 * missing.
 *
 * The node that serves STORE does it: it has the lease of that service address. `alone`: there is
 * no other node, and no lease.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <fcntl.h>

#include "services/web/certificates/feature.h"
#include "services/web/certificates/order.h"
#include "services/web/certificates/pair.h"
#include "services/web/certificates/renewal.h"
#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/site.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/cli/client.h"
#include "src/service/notify_message.h"
#include "src/site/carry.h"
#include "src/worker/worker.h"
#include "src/worker/metrics.h"
#include "services/web/certificates/pace.h"

#define LOOK_MS		15000
#define LOOK_SOON_MS	500
#define SOON_MS		60000 /* after the start a lease may come at any moment */
#define TEND_MS		(60 * 60 * 1000)
#define RESTING_TEND_MS (UINT64_C(24) * 60 * 60 * 1000)
#define SETTLE_MS	5000
#define PAUSE_MIN_MS \
	(30 * 60 * 1000ull) /* Let's Encrypt takes no more than five failures an hour */
#define SILENCE_MIN_MS (5 * 60 * 1000ull)
#define PAUSE_MAX_MS   (8 * 60 * 60 * 1000ull)
#define ASK_MS	       2000
#define WARN_S	       (14 * 86400) /* before the end of one that nobody renews */
#define TEXT_BYTES     ALARM_BYTES

/* That the authority gave no certificate. */
struct refusal {
	uint64_t pause_ms, until_ms; /* it is not asked again before; 0: it did not refuse */
	time_t at, until;
	enum renewal_stage stage; /* of the site's certificate then; the next one ends the pause */
	char names[PAIR_WHY_BYTES]; /* that it refused, as far as is known and they fit */
};

/* What visitors of a site see. */
struct choice {
	enum pair_kind kind; /* PAIR_KINDS: nothing */
	time_t from, until;
	char problem[PAIR_WHY_BYTES]; /* of the operator's own one */
};

struct keeper {
	const struct cluster *cluster;
	const char *store, *authority, *contact, *binding;
	bool alone;
	uint64_t ours_ms;		     /* since when; 0: another node looks after them */
	uint64_t next_ms;		     /* when they have to be looked at */
	struct timespec changed[PAIR_KINDS]; /* the directories' times, when that was last done */
	struct refusal refusal[CLUSTER_SHARES_MAX], silence; /* of a site; of all */
	time_t looked[CLUSTER_SHARES_MAX];		     /* see struct renewal; 0: not yet */
	/* Each look runs OpenSSL. A site that can rest gets one when it is due, or its files change. */
	struct choice choice[CLUSTER_SHARES_MAX];
	uint64_t due_ms[CLUSTER_SHARES_MAX];
	ino_t files[CLUSTER_SHARES_MAX];
	bool chosen[CLUSTER_SHARES_MAX];
	char missing[TEXT_BYTES], alarm[TEXT_BYTES];
};

/* "a.example since 2026-12-22, b.example …", as much as fits. */
__attribute__((format(printf, 2, 3))) static void add(char text[TEXT_BYTES], const char *fmt, ...)
{
	const size_t used = strlen(text);
	va_list ap;

	if (used > 0)
		snprintf(text + used, TEXT_BYTES - used, ", ");
	va_start(ap, fmt);
	vsnprintf(text + strlen(text), TEXT_BYTES - strlen(text), fmt, ap);
	va_end(ap);
}

/* What a person has to see to; each is in the log as well. */
static void complain(struct keeper *keeper, const char *site, const char *what)
{
	log_warnx("%s: %s", site, what);
	/* The other nodes are told the first word. */
	add(keeper->alarm, "%s%s: %s", keeper->alarm[0] ? "" : "certificates: ", site, what);
}

/* Visitors see it from now on. A link: there is one moment in which it changes. */
static void show(const struct keeper *keeper, const char *site, const char *path)
{
	char shown[PAIR_PATH_BYTES], draft[PAIR_PATH_BYTES];
	struct stat now, before;

	snprintf(shown, sizeof(shown), "%s/%s.pem", keeper->store, site);
	snprintf(draft, sizeof(draft), "%s/.new", keeper->store);
	if (stat(path, &now) == 0 && stat(shown, &before) == 0 && now.st_ino == before.st_ino)
		return;
	unlink(draft);
	if (link(path, draft) < 0 || rename(draft, shown) < 0)
		log_warn("link %s to %s", shown, path);
	else
		log_info("%s: visitors see %s", site, path);
}

struct wanted {
	const char *lease;
	bool held;
};

static void hear(void *owner, const struct control_record *record)
{
	struct wanted *wanted = owner;

	if (record->type == CONTROL_LEASE_RECORD && strcmp(record->lease.name, wanted->lease) == 0)
		wanted->held = record->lease.held;
}

static bool is_ours(const struct keeper *keeper)
{
	struct control_request request = {.verb = CONTROL_LEASE};
	struct wanted wanted = {.held = keeper->alone};

	if (!keeper->alone && keeper->cluster->certificates->address) {
		wanted.lease = keeper->cluster->certificates->address->name;
		client_ask(getenv("SUPERVISOR_RUN"), &request, ASK_MS, hear, &wanted);
	}
	return wanted.held;
}

/* The one of `names` that nobody has written down, or NULL. */
static const char *implied_name(const struct cluster_share *share, const struct words *names)
{
	const char *host = names->count > 1 ? names->word[1] : "";

	for (size_t i = 0; i < web_site(share)->names.count; i++)
		if (strcmp(web_site(share)->names.word[i], host) == 0)
			return NULL;
	return strncmp(host, "www.", 4) == 0 && strcmp(host + 4, share->host) == 0 ? host : NULL;
}

/* Whether it will do: it is whole, and its time is not over. */
static bool is_good(const char *path, enum pair_kind kind, const struct words *names,
		    struct choice *choice)
{
	char why[PAIR_WHY_BYTES] = "", day[16];
	struct arena arena = {0};
	const time_t now = time(NULL);
	struct pair pair;

	if (access(path, F_OK) < 0)
		return false;
	bool good = pair_read(&arena, path, &pair, why);
	if (good && pair.until < now + WARN_S)
		snprintf(why, sizeof(why), "the certificate %s on %s: put a new one",
			 pair.until <= now ? "ended" : "ends", pair_day(pair.until, day));
	good = good && pair.until > now;
	for (size_t i = 0; good && kind == PAIR_SELF_SIGNED && i < names->count; i++)
		good = pair_covers(&pair, names->word[i]);
	if (kind == PAIR_OWN)
		memcpy(choice->problem, why, sizeof(why));
	if (good)
		choice->from = pair.from;
	choice->until = pair.until;
	arena_free(&arena);
	return good;
}

/* The best that there is, and if there is none, one of our own making. */
static void choose(const struct keeper *keeper, const struct cluster_share *share,
		   const struct words *names, struct choice *choice)
{
	const char *site = share->name;
	char path[PAIR_PATH_BYTES];

	*choice = (struct choice){.kind = PAIR_OWN};
	/* The web nodes' default certificate is as good as a self-signed one. */
	if (site_can_rest(share) && share->id > 1 && !keeper->files[share->id - 1]) {
		choice->kind = PAIR_KINDS;
		return;
	}
	for (; choice->kind < PAIR_KINDS; choice->kind++) {
		pair_path(path, keeper->store, site, choice->kind);
		if (is_good(path, choice->kind, names, choice))
			break;
	}
	if (choice->kind == PAIR_KINDS && pair_make(path, names) == 0 &&
	    is_good(path, PAIR_SELF_SIGNED, names, choice))
		choice->kind = PAIR_SELF_SIGNED;
	if (choice->kind < PAIR_KINDS)
		show(keeper, site, path);
}

/* `share` NULL: no site in particular. */
static void look_again_in(struct keeper *keeper, const struct cluster_share *share, uint64_t ms)
{
	if (share && loop_now_ms() + ms < keeper->due_ms[share->id - 1])
		keeper->due_ms[share->id - 1] = loop_now_ms() + ms;
	if (loop_now_ms() + ms < keeper->next_ms)
		keeper->next_ms = loop_now_ms() + ms;
}

/* What the site has of the authority now. It is looked at again when that begins to age. */
static struct renewal read_renewal(struct keeper *keeper, struct arena *arena,
				   const struct cluster_share *share, const char *implied)
{
	char path[PAIR_PATH_BYTES], why[PAIR_WHY_BYTES];
	time_t *looked = &keeper->looked[share - keeper->cluster->share];
	struct renewal renewal = {.implied = implied, .now = time(NULL)};

	renewal.looked = *looked ? *looked : renewal.now;
	*looked = renewal.now;
	pair_renewal_path(path, keeper->store, share->name);
	renewal.forced = access(path, F_OK) == 0;
	pair_path(path, keeper->store, share->name, PAIR_ACME);
	if (access(path, F_OK) == 0 && !pair_read(arena, path, &renewal.present, why))
		renewal.present = (struct pair){0};
	if (renewal_next_stage(&renewal) > 0)
		look_again_in(keeper, share,
			      (uint64_t)(renewal_next_stage(&renewal) - renewal.now) * 1000);
	return renewal;
}

static void refuse(struct refusal *refusal, uint64_t least_ms)
{
	refusal->pause_ms = refusal->pause_ms == 0	       ? least_ms
			    : refusal->pause_ms < PAUSE_MAX_MS ? refusal->pause_ms * 2
							       : PAUSE_MAX_MS;
	refusal->until_ms = loop_now_ms() + refusal->pause_ms;
	refusal->at = time(NULL);
	refusal->until = refusal->at + (time_t)(refusal->pause_ms / 1000);
}

static bool show_changes(void *owner);

/* With all names first, then without those that it refuses: see renewal.h. */
static enum order_end ask_authority(struct keeper *keeper, const struct cluster_share *share,
				    const struct renewal *renewal, struct words names,
				    struct refusal *refusal)
{
	const struct order order = {.authority = keeper->authority,
				    .contact = keeper->contact,
				    .binding = keeper->binding,
				    .store = keeper->store,
				    .may_go_on = show_changes,
				    .owner = keeper};
	char path[PAIR_PATH_BYTES];
	const char *refused;
	enum order_end end;

	pair_path(path, keeper->store, share->name, PAIR_ACME);
	worker_status("%s: asking %s for a certificate", share->name, keeper->authority);
	log_info("%s: asking %s for a certificate", share->name, keeper->authority);
	refusal->names[0] = '\0';
	while (pace_count(keeper->store, time(NULL)),
	       (end = order_get(&order, &names, path, &refused)) == ORDER_REFUSED) {
		const size_t used = strlen(refusal->names);
		if (refused && renewal_needs(renewal, refused))
			snprintf(refusal->names + used, sizeof(refusal->names) - used, "%s %s",
				 used > 0 ? "," : " for", refused);
		if (!is_ours(keeper) || !renewal_narrow(renewal, &names, refused))
			break;
		log_info("%s: asking without %s", share->name,
			 refused ? refused : "the doubtful names");
	}
	return end;
}

/* How long the authority is not asked for this site yet; 0: it may be. */
static uint64_t pause_left(struct keeper *keeper, const struct cluster_share *share,
			   const struct renewal *renewal, struct refusal *refusal)
{
	const uint64_t now_ms = loop_now_ms();
	/* The other node may need a moment to see that it is not its turn any more. */
	const uint64_t earliest_ms = keeper->alone ? 0 : keeper->ours_ms + SETTLE_MS;
	char path[PAIR_PATH_BYTES];
	struct stat st;

	if (keeper->silence.until_ms > now_ms) {
		*refusal = keeper->silence;
		return refusal->until_ms - now_ms;
	}
	pair_renewal_path(path, keeper->store, share->name);
	const bool newly_forced =
		stat(path, &st) == 0 && st.st_mtime > refusal->at && st.st_mtime <= time(NULL);
	if (refusal->until_ms > now_ms && refusal->stage == renewal_stage(renewal) && !newly_forced)
		return refusal->until_ms - now_ms;
	return earliest_ms > now_ms
		       ? earliest_ms - now_ms
		       : (uint64_t)pace_wait_s(keeper->store, time(NULL),
					       renewal_stage(renewal) != RENEWAL_EXPIRED) *
				 1000;
}

/* Whether there is a new one. */
static bool renew(struct keeper *keeper, struct arena *arena, const struct cluster_share *share,
		  const struct words *all)
{
	struct refusal *refusal = &keeper->refusal[share - keeper->cluster->share];
	struct renewal renewal = read_renewal(keeper, arena, share, implied_name(share, all));
	char path[PAIR_PATH_BYTES];
	struct words names;

	if (!order_names(arena, all, &names) || !renewal_is_due(&renewal, &names)) {
		*refusal = (struct refusal){0};
		return false;
	}
	const uint64_t pause_ms = pause_left(keeper, share, &renewal, refusal);
	if (pause_ms > 0) {
		look_again_in(keeper, share, pause_ms);
		return false;
	}
	const enum order_end end = ask_authority(keeper, share, &renewal, names, refusal);
	if (end == ORDER_SILENT) {
		refuse(&keeper->silence, SILENCE_MIN_MS);
		*refusal = keeper->silence;
		look_again_in(keeper, share, refusal->pause_ms);
		return false;
	}
	keeper->silence = (struct refusal){0};
	pair_renewal_path(path, keeper->store, share->name);
	if (end == ORDER_DONE && renewal.forced)
		unlink(path);
	renewal = read_renewal(keeper, arena, share, renewal.implied);
	renewal.looked = renewal.now;
	if (!order_names(arena, all, &names) || !renewal_is_due(&renewal, &names)) {
		*refusal = (struct refusal){0};
	} else {
		refuse(refusal, PAUSE_MIN_MS);
		/* One that is old on arrival is renewed at once. */
		refusal->stage = end == ORDER_DONE ? RENEWAL_FRESH : renewal_stage(&renewal);
		look_again_in(keeper, share,
			      refusal->stage == renewal_stage(&renewal) ? refusal->pause_ms : 0);
	}
	return end == ORDER_DONE;
}

/* What a person has to know of a site. */
static void tell(struct keeper *keeper, const struct cluster_share *share,
		 const struct choice *choice)
{
	const struct refusal *refusal = &keeper->refusal[share - keeper->cluster->share];
	char day[16], text[2 * PAIR_WHY_BYTES];
	struct tm tm;

	if (choice->problem[0])
		complain(keeper, share->name, choice->problem);
	if (refusal->until_ms > 0 && choice->kind != PAIR_OWN) {
		gmtime_r(&refusal->until, &tm);
		snprintf(text, sizeof(text),
			 "the authority gave no certificate%s, the log says why; asked again at "
			 "%02d:%02d UTC",
			 refusal->names, tm.tm_hour, tm.tm_min);
		complain(keeper, share->name, text);
	} else if (choice->kind >= PAIR_SELF_SIGNED && web_site(share)->https_only) {
		complain(keeper, share->name,
			 "browsers warn of the site: it has no certificate yet");
	}
	if (choice->kind == PAIR_SELF_SIGNED)
		add(keeper->missing, "%s since %s", share->name, pair_day(choice->from, day));
	else if (choice->kind == PAIR_KINDS && site_can_rest(share))
		add(keeper->missing, "%s", share->name);
}

/* At first it is only shown what is there: an authority may take its time. */
static void tend(struct keeper *keeper, const struct cluster_share *share, bool ask)
{
	struct words names = {0};
	struct arena arena = {0};
	const size_t i = (size_t)(share - keeper->cluster->share);
	struct choice *choice = &keeper->choice[i];
	const bool last = ask || !keeper->authority;
	const bool due = !site_can_rest(share) || loop_now_ms() >= keeper->due_ms[i];

	if (due && !site_names(&arena, share, &names))
		fatal("%s", share->name);
	if (due && (!keeper->chosen[i] || !site_can_rest(share)))
		choose(keeper, share, &names, choice);
	keeper->chosen[i] = due && !last;
	if (due && last)
		keeper->due_ms[i] = loop_now_ms() + RESTING_TEND_MS;
	if (due && ask && choice->kind != PAIR_OWN && renew(keeper, &arena, share, &names)) {
		keeper->files[i]++;
		choose(keeper, share, &names, choice);
	}
	arena_free(&arena);
	if (last && keeper->due_ms[i] < keeper->next_ms)
		keeper->next_ms = keeper->due_ms[i];
	if (last)
		tell(keeper, share, choice);
}

static void find_changed_sites(struct keeper *keeper)
{
	static ino_t inode[CLUSTER_SHARES_MAX];
	ino_t all[CLUSTER_SHARES_MAX] = {0};
	char path[PAIR_PATH_BYTES];

	/* After the kinds: the requests for a renewal, and what is shown. */
	for (int kind = 0; kind < PAIR_KINDS + 2; kind++) {
		snprintf(path, sizeof(path), "%s/%s", keeper->store,
			 kind > PAIR_KINDS ? ""
					   : pair_kinds[kind == PAIR_KINDS ? PAIR_ACME : kind]);
		sites_listed(keeper->cluster, AT_FDCWD, path,
			     kind == PAIR_KINDS ? ".renew" : ".pem", inode);
		for (size_t i = 0; i < keeper->cluster->share_count; i++)
			all[i] = all[i] * 65599 + inode[i];
	}
	for (size_t i = 0; i < keeper->cluster->share_count; i++)
		if (all[i] != keeper->files[i]) {
			keeper->files[i] = all[i];
			keeper->due_ms[i] = 0;
			keeper->chosen[i] = false;
		}
}

/* Somebody has put or taken one since this was last asked. */
static bool has_changed(struct keeper *keeper)
{
	char path[PAIR_PATH_BYTES];
	struct stat st = {0};
	bool due = false;

	for (int kind = 0; kind < PAIR_KINDS; kind++) {
		snprintf(path, sizeof(path), "%s/%s", keeper->store, pair_kinds[kind]);
		if (stat(path, &st) < 0 && mkdir(path, 0700) < 0)
			log_warn("make %s", path);
		due |= memcmp(&st.st_mtim, &keeper->changed[kind], sizeof(st.st_mtim)) != 0;
		keeper->changed[kind] = st.st_mtim;
	}
	if (due)
		find_changed_sites(keeper);
	return due;
}

/* While an authority is asked, which may take minutes. Whether this node may go on with that. */
static bool show_changes(void *owner)
{
	struct keeper *keeper = owner;
	const struct cluster *cluster = keeper->cluster;

	if (has_changed(keeper)) {
		for (size_t i = 0; i < cluster->share_count; i++)
			tend(keeper, &cluster->share[i], false);
		look_again_in(keeper, NULL, 0); /* to say what there is to say of them */
	}
	return is_ours(keeper);
}

static void tend_all(struct keeper *keeper)
{
	const struct cluster *cluster = keeper->cluster;

	keeper->next_ms = loop_now_ms() + TEND_MS;
	keeper->missing[0] = keeper->alarm[0] = '\0';
	for (size_t i = 0; i < cluster->share_count; i++)
		tend(keeper, &cluster->share[i], false);
	for (size_t i = 0; keeper->authority && i < cluster->share_count; i++)
		if (!site_can_rest(&cluster->share[i]) && !worker_reload_is_due())
			tend(keeper, &cluster->share[i], true);
	/* The newest first: its owner is waiting. */
	for (size_t i = cluster->share_count; keeper->authority && i-- > 0;)
		if (site_can_rest(&cluster->share[i]) && !worker_reload_is_due())
			tend(keeper, &cluster->share[i], true);
	if (worker_reload_is_due()) {
		keeper->next_ms = 0;
		return;
	}
	if (keeper->missing[0])
		worker_status("self-signed, so that browsers warn: %s", keeper->missing);
	else
		worker_status("all sites have a certificate");
	worker_alarm(keeper->alarm, false);
}

static void publish(const struct keeper *keeper)
{
	metrics_begin();
	for (size_t i = 0; keeper->ours_ms && i < keeper->cluster->share_count; i++)
		if (keeper->choice[i].kind < PAIR_KINDS && keeper->choice[i].until)
			metrics_put_site("certificate_expiry_timestamp_seconds",
					 keeper->cluster->share[i].name,
					 (uint64_t)keeper->choice[i].until);
	metrics_publish();
}

/* An operator on this node sees at once what comes of it; what the other node did is seen later. */
static void wait_for_change(int changes, int reload, int ms)
{
	struct pollfd wait[] = {{.fd = changes, .events = POLLIN},
				{.fd = reload, .events = POLLIN}};
	char events[4096];

	if (poll(wait, 2, ms) > 0 && wait[0].revents && read(changes, events, sizeof(events)) < 0)
		log_warn("inotify");
}

/* A site that was refused keeps its pause: each new customer would else repeat all failed orders. */
static void take_sites(struct keeper *keeper, const struct cluster *cluster)
{
	SITES_CARRY(keeper->cluster, cluster, keeper->refusal);
	SITES_CARRY(keeper->cluster, cluster, keeper->looked);
	SITES_CARRY(keeper->cluster, cluster, keeper->choice);
	SITES_CARRY(keeper->cluster, cluster, keeper->due_ms);
	SITES_CARRY(keeper->cluster, cluster, keeper->files);
	SITES_CARRY(keeper->cluster, cluster, keeper->chosen);
	keeper->cluster = cluster;
	/* Another site may be the first now, which has the default certificate. */
	keeper->due_ms[0] = 0;
	keeper->chosen[0] = false;
	keeper->silence = (struct refusal){0};
	memset(keeper->changed, 0, sizeof(keeper->changed));
	/* The web nodes need a moment to learn the new names. */
	if (keeper->ours_ms > 0)
		keeper->ours_ms = loop_now_ms();
}

int certificates_worker(int argc, char **argv)
{
	static struct keeper keeper;
	struct worker_context context;
	char own[PAIR_PATH_BYTES];
	const char *binding = getenv("ACME_EAB");
	const bool alone = argc > 1 && strcmp(argv[1], "alone") == 0;

	if (argc < 3 || argc > 5 || argv[2][0] != '/' || strlen(argv[2]) > PAIR_PATH_BYTES / 2 ||
	    (!alone && strcmp(argv[1], "shared") != 0)) {
		log_warnx("expected shared or alone, STORE [AUTHORITY [CONTACT]]");
		return 2;
	}
	const int reload = worker_reload_signal();
	worker_ready();
	worker_load(&context);
	keeper.cluster = context.cluster;
	keeper.alone = alone;
	keeper.store = argv[2];
	keeper.authority = argc > 3 ? argv[3] : NULL;
	keeper.contact = argc > 4 ? argv[4] : NULL;
	keeper.binding = binding ? strdup(binding) : NULL;
	/* No program that is started inherits the secret, or a capability. */
	unsetenv("ACME_EAB");
	prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
	const uint64_t start_ms = loop_now_ms();
	const int changes = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	snprintf(own, sizeof(own), "%s/%s", keeper.store, pair_kinds[PAIR_OWN]);
	for (;;) {
		if (!is_ours(&keeper)) {
			if (keeper.ours_ms > 0) {
				worker_alarm("", false);
				memset(keeper.refusal, 0, sizeof(keeper.refusal));
				memset(keeper.due_ms, 0, sizeof(keeper.due_ms));
			}
			keeper.ours_ms = keeper.next_ms = 0;
			keeper.silence = (struct refusal){0};
			worker_status("the node that serves them looks after them");
		} else if (has_changed(&keeper) || loop_now_ms() >= keeper.next_ms) {
			keeper.ours_ms = keeper.ours_ms ? keeper.ours_ms : loop_now_ms();
			inotify_add_watch(changes, own, IN_MOVED_TO | IN_DELETE);
			tend_all(&keeper);
		}
		publish(&keeper);
		const uint64_t now_ms = loop_now_ms();
		const bool soon = keeper.ours_ms == 0 && now_ms - start_ms < SOON_MS;
		uint64_t ms = soon ? LOOK_SOON_MS : LOOK_MS;
		if (keeper.ours_ms > 0 && keeper.next_ms < now_ms + ms)
			ms = keeper.next_ms > now_ms ? keeper.next_ms - now_ms : 0;
		wait_for_change(changes, reload, (int)ms);
		if (worker_pause(&context, reload, 0))
			take_sites(&keeper, context.cluster);
	}
}
