/*
 * supervisor certificate [show SITE | get SITE | put SITE [FILE…] | remove SITE | renew SITE] [--json], on a data node: lists the
 * sites' certificates; takes one of the operator's own, a key and its chain in PEM, or gives that
 * up; has those replaced that the cluster gets itself. The service certificates then shows it to visitors.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/certificates/feature.h"
#include "services/web/certificates/state.h"
#include "services/web/lighttpd/site.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/worker/worker.h"

/* An authority's clock may be so far ahead of ours: one that it has just made is for today. */
#define CLOCKS_S 3600

struct target {
	const struct cluster *cluster;
	const char *store;
};

/* -1: said. Where another machine's disk is looked at, the environment says where it is. */
static int open_place(struct target *place)
{
	struct worker_context context;
	const char *store = getenv("SUPERVISOR_CERTIFICATES");

	*place = (struct target){.store = store ? store : PAIR_STORE};
	if (access(place->store, W_OK) < 0) {
		log_warn("%s: the certificates lie on the data nodes", place->store);
		return -1;
	}
	worker_load(&context);
	place->cluster = context.cluster;
	return 0;
}

/* Which of its kinds visitors see; PAIR_KINDS: none yet. */
static enum pair_kind shown(const struct target *place, const char *site)
{
	char path[PAIR_PATH_BYTES];
	struct stat now, st;
	enum pair_kind kind = PAIR_OWN;

	snprintf(path, sizeof(path), "%s/%s.pem", place->store, site);
	if (stat(path, &now) < 0)
		return PAIR_KINDS;
	for (; kind < PAIR_KINDS; kind++) {
		pair_path(path, place->store, site, kind);
		if (stat(path, &st) == 0 && st.st_ino == now.st_ino)
			break;
	}
	return kind;
}

static const char *const leads_words[LEADS_COUNT] = {"unknown", "here", "elsewhere"};

/* A site as the command shows it. */
struct row {
	const struct site_state *site;
	const char *kind;
	struct pair pair;
	bool trusted; /* by browsers, as far as is known here */
	char from[16], until[16];
	struct outlook next;
};

static void read_row(struct arena *arena, const struct target *place, const struct site_state *site,
		     struct row *row)
{
	static const struct outlook unknown = {"none", 0, "the service has not seen the site yet",
					       ""};
	const enum pair_kind kind = shown(place, site->share->name);
	char path[PAIR_PATH_BYTES];

	*row = (struct row){.site = site,
			    .kind = kind < PAIR_KINDS ? pair_kinds[kind] : "none",
			    .next = site->outlook.step[0] ? site->outlook : unknown};
	snprintf(path, sizeof(path), "%s/%s.pem", place->store, site->share->name);
	if (kind == PAIR_KINDS || !pair_read_certificate(arena, path, &row->pair))
		return;
	pair_day(row->pair.from, row->from);
	pair_day(row->pair.until, row->until);
	row->trusted = kind < PAIR_SELF_SIGNED && row->pair.until > time(NULL);
}

static bool is_covered(const struct row *row, const struct host *host)
{
	return row->trusted && pair_covers(&row->pair, host->name);
}

static void put_row(bool *first, const struct row *row)
{
	const struct renewal *renewal = &row->site->renewal;

	json_open(first, NULL, '{');
	json_string(first, "site", row->site->share->name);
	json_string(first, "kind", row->kind);
	json_string(first, "from", row->from);
	json_string(first, "until", row->until);
	json_string(first, "issuer", row->pair.issuer);
	json_open(first, "names", '[');
	for (size_t i = 0; i < row->pair.names.count; i++)
		json_string(first, NULL, row->pair.names.word[i]);
	json_close(first, ']');
	json_number(first, "expires", row->pair.until);
	json_open(first, "hosts", '[');
	for (const struct host *host = renewal->host; host < renewal->host + renewal->host_count;
	     host++) {
		json_open(first, NULL, '{');
		json_string(first, "name", host->name);
		json_bool(first, "implied", host->implied);
		json_bool(first, "covered", is_covered(row, host));
		json_string(first, "leads", leads_words[host->reach.leads]);
		json_string(first, "reason", host->reach.reason);
		json_close(first, '}');
	}
	json_close(first, ']');
	json_open(first, "next", '{');
	json_string(first, "step", row->next.step);
	json_number(first, "at", row->next.at);
	json_string(first, "text", row->next.text);
	json_string(first, "problem", row->next.problem);
	json_close(first, '}');
	json_close(first, '}');
}

static void print_details(const struct row *row)
{
	const struct renewal *renewal = &row->site->renewal;
	char at[32] = "";
	struct tm tm;

	printf("\n%-32s %-12s %s\n", "HOST NAME", "COVERED", "LEADS");
	for (const struct host *host = renewal->host; host < renewal->host + renewal->host_count;
	     host++)
		printf("%-32s %-12s %s: %s\n", host->name, is_covered(row, host) ? "yes" : "no",
		       leads_words[host->reach.leads], host->reach.reason);
	if (row->next.at)
		strftime(at, sizeof(at), " (%Y-%m-%d %H:%M UTC)", gmtime_r(&row->next.at, &tm));
	printf("\nnext: %s%s\n", row->next.text, at);
	if (row->next.problem[0])
		printf("problem: %s\n", row->next.problem);
}

/* `only` NULL: all sites. */
static int list(const struct target *place, const struct cluster_share *only, bool json)
{
	struct state state = {.store = place->store};
	bool first = true;

	state_take(&state, place->cluster);
	if (json)
		json_open(&first, NULL, '[');
	else
		printf("%-32s %-12s %-11s %-11s %s\n", "SITE", "CERTIFICATE", "SINCE", "UNTIL",
		       "BY");
	for (size_t i = 0; i < place->cluster->share_count; i++) {
		struct arena arena = {0};
		struct row row;
		if (only && only != state.site[i].share)
			continue;
		read_row(&arena, place, &state.site[i], &row);
		if (json)
			put_row(&first, &row);
		else
			printf("%-32s %-12s %-11s %-11s %s\n", row.site->share->name, row.kind,
			       row.from, row.until, row.pair.issuer);
		if (only && !json)
			print_details(&row);
		arena_free(&arena);
	}
	if (json)
		json_close(&first, ']');
	state_free(&state);
	return EXIT_FINE;
}

/* Behind what is there. -1: said. */
static int collect(const char *file, char text[PAIR_BYTES_MAX], size_t *used)
{
	const size_t room = PAIR_BYTES_MAX - *used;
	const ssize_t n = file ? small_file_read_bytes(AT_FDCWD, file, text + *used, room)
			       : small_file_fill(STDIN_FILENO, text + *used, room);

	*used += n < 0 ? 0 : (size_t)n;
	if (n < 0)
		log_warn("read %s", file ? file : "standard input");
	else if (*used == PAIR_BYTES_MAX)
		log_warnx("found more than %d bytes, expected a key and its chain", PAIR_BYTES_MAX);
	/* A file may lack the end of its last line. */
	if (n >= 0 && *used > 0 && text[*used - 1] != '\n' && *used < PAIR_BYTES_MAX)
		text[(*used)++] = '\n';
	return n >= 0 && *used < PAIR_BYTES_MAX ? 0 : -1;
}

/* Whether visitors' browsers will take it, today and for the site. */
static bool will_do(const struct cluster_share *share, const char *path)
{
	char why[PAIR_WHY_BYTES], day[16];
	const time_t now = time(NULL);
	struct arena arena = {0};
	struct words names = {0};
	struct pair pair;
	size_t covered = 0;

	bool good = site_names(&arena, share, &names) && pair_read(&arena, path, &pair, why);
	if (!good) {
		log_warnx("%s: %s", share->name, why);
	} else if (pair.until <= now || pair.from > now + CLOCKS_S) {
		log_warnx("%s: found a certificate that %s on %s, expected one for today",
			  share->name, pair.until <= now ? "ended" : "begins",
			  pair_day(pair.until <= now ? pair.until : pair.from, day));
		good = false;
	}
	for (size_t i = 0; good && i < names.count; i++)
		covered += pair_covers(&pair, names.word[i]);
	if (good && covered == 0) {
		log_warnx("%s: found a certificate for %s, expected one for %s", share->name,
			  pair.names.count > 0 ? pair.names.word[0] : "no host", names.word[0]);
		good = false;
	}
	for (size_t i = 0; good && i < names.count; i++)
		if (!pair_covers(&pair, names.word[i]))
			log_warnx("%s: browsers will warn at %s, which it does not name",
				  share->name, names.word[i]);
	arena_free(&arena);
	return good;
}

static int put(const struct target *place, const struct cluster_share *share,
	       const struct client_options *options)
{
	static char text[PAIR_BYTES_MAX];
	char path[PAIR_PATH_BYTES], draft[PAIR_PATH_BYTES];
	const enum pair_kind kind = options->interim ? PAIR_ACME : PAIR_OWN;
	size_t used = 0;

	if (options->interim && !acme_settings(place->cluster)->directory[0]) {
		log_warnx("--interim: found no key `acme`, so nothing would replace this "
			  "certificate");
		return EXIT_NO;
	}
	if (options->arguments == 2 && isatty(0)) {
		log_warnx("no FILE, and standard input is a terminal");
		return EXIT_USAGE;
	}
	for (int i = 2; i < options->arguments || i == 2; i++)
		if (collect(i < options->arguments ? options->argument[i] : NULL, text, &used) < 0)
			return EXIT_NO;
	snprintf(draft, sizeof(draft), "%s/%s", place->store, pair_kinds[kind]);
	if (!tree_make(draft, 0700))
		return EXIT_NO;
	snprintf(draft, sizeof(draft), "%s/%s/.%s", place->store, pair_kinds[kind], share->name);
	pair_path(path, place->store, share->name, kind);
	bool good = pair_write(draft, text, used, 0) == 0 && will_do(share, draft);
	if (good && rename(draft, path) < 0) {
		log_warn("rename %s to %s", draft, path);
		good = false;
	}
	if (!good) {
		unlink(draft);
		return EXIT_NO;
	}
	answer_line("taken; visitors see it within half a minute");
	return EXIT_FINE;
}

/* A self-signed one is of no use elsewhere. Readers of PEM skip the first line. */
static int get(const struct target *place, const struct cluster_share *share)
{
	static char text[PAIR_BYTES_MAX];
	char path[PAIR_PATH_BYTES];
	size_t used = 0;

	for (enum pair_kind kind = PAIR_OWN; kind < PAIR_SELF_SIGNED; kind++) {
		pair_path(path, place->store, share->name, kind);
		if (access(path, F_OK) < 0 && errno == ENOENT)
			continue;
		if (collect(path, text, &used) < 0)
			return EXIT_NO;
		printf("kind: %s\n%.*s", pair_kinds[kind], (int)used, text);
		return EXIT_FINE;
	}
	puts("kind: none");
	return EXIT_FINE;
}

static int remove_own(const struct target *place, const struct cluster_share *share)
{
	char path[PAIR_PATH_BYTES];

	pair_path(path, place->store, share->name, PAIR_OWN);
	if (unlink(path) == 0) {
		answer_line("removed");
		return EXIT_FINE;
	}
	if (errno == ENOENT)
		log_warnx("%s has no certificate of your own", share->name);
	else
		log_warn("remove %s", path);
	return EXIT_NO;
}

/* Says so if the site uses a wildcard of its interim certificate: no order can have that. */
static bool needs_wildcard(const struct target *place, const struct cluster_share *share)
{
	char path[PAIR_PATH_BYTES];
	struct arena arena = {0};
	struct words names = {0};
	struct pair pair;
	bool needs = false;

	pair_path(path, place->store, share->name, PAIR_ACME);
	if (site_names(&arena, share, &names) && pair_read_certificate(&arena, path, &pair))
		for (size_t i = 0; !needs && i < names.count; i++) {
			needs = !renewal_can_order(names.word[i]) &&
				pair_covers(&pair, names.word[i]);
			if (needs)
				log_warnx("%s would lose %s: put a new certificate, or remove that "
					  "name",
					  share->name, names.word[i]);
		}
	arena_free(&arena);
	return needs;
}

/* After a key has leaked: both kinds that the service gets itself come with a new key. */
static int renew(const struct target *place, const struct cluster_share *share)
{
	char path[PAIR_PATH_BYTES];

	if (shown(place, share->name) == PAIR_ACME && needs_wildcard(place, share))
		return EXIT_NO;
	pair_renewal_path(path, place->store, share->name);
	if (acme_settings(place->cluster)->directory[0] && pair_write(path, "", 0, 0) < 0)
		return EXIT_NO;
	pair_path(path, place->store, share->name, PAIR_SELF_SIGNED);
	if (unlink(path) < 0 && errno != ENOENT) {
		log_warn("remove %s", path);
		return EXIT_NO;
	}
	if (shown(place, share->name) == PAIR_OWN) {
		log_warnx("%s shows a certificate of your own: put a new one", share->name);
		return EXIT_NO;
	}
	answer_line("it gets a new key and certificate; `supervisor why` tells if that fails");
	return EXIT_FINE;
}

int cmd_certificate(int argc, char **argv)
{
	struct client_options options;
	struct target place;

	if (client_options(argc, argv, 0, 6, &options) < 0)
		return EXIT_USAGE;
	const char *verb = options.arguments > 0 ? options.argument[0] : "";
	const bool puts_one = options.arguments >= 2 && strcmp(verb, "put") == 0;
	const bool renews = strcmp(verb, "renew") == 0, shows = strcmp(verb, "show") == 0;
	const bool gets = strcmp(verb, "get") == 0;
	if (gets && options.json)
		return usage_error(argv[0], "found --json, but the output is a file");
	if (*verb && !puts_one &&
	    (options.arguments != 2 || (!renews && !shows && !gets && strcmp(verb, "remove") != 0)))
		return usage_error(argv[0],
				   "found %s, expected show, get, put, remove or renew, and a site",
				   verb);
	if (open_place(&place) < 0)
		return EXIT_NO;
	if (!*verb)
		return list(&place, NULL, options.json);
	const struct cluster_share *share = cluster_find_share(place.cluster, options.argument[1]);
	if (!share) {
		log_warnx("found \"%s\", expected a [site …] of the cluster file",
			  options.argument[1]);
		return EXIT_NO;
	}
	if (shows)
		return list(&place, share, options.json);
	if (gets)
		return get(&place, share);
	if (renews)
		return renew(&place, share);
	return puts_one ? put(&place, share, &options) : remove_own(&place, share);
}
