/* supervisor handover STEP NAME TOKEN [VALUE...]: the steps of feature.h. Each may be repeated. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "services/operation/move/feature.h"
#include "services/operation/move/identity.h"
#include "services/operation/settings/cmd_apply.h"
#include "services/operation/site/site_edit.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/subprocess.h"
#include "src/cli/answer.h"
#include "src/cli/verbs.h"
#include "src/cli/view.h"
#include "src/clusterfile/current.h"
#include "src/syntax/values.h"

#define PAUSE_MAX_S 86400
#define STOP_MS	    120000
#define LOOK_MS	    100
#define PROBE_S	    10
#define SECRET	    "key=" /* the log and the events omit what follows a = */

enum { STEP, NAME, TOKEN, VALUES }; /* the arguments */

struct edit {
	struct arena *arena;
	const struct client_options *options;
	const char *text;
	const struct cluster_share *site;
	const struct move_site *move;
};

static const char *change(const struct edit *edit, const char *dropped, const char *added)
{
	return site_edit_change(edit->arena, edit->text, edit->site->section, NULL, dropped, added);
}

static const char *refuse(const struct edit *edit, const char *why)
{
	log_warnx("%s %s", edit->site->name, why);
	return NULL;
}

static bool has_key(const struct words *peer, const char *key)
{
	return peer->count > 0 && strcmp(peer->word[0], key) == 0;
}

static bool has_token(const struct cluster_share *site, const char *token)
{
	return move_site(site)->step == MOVE_OUT && strcmp(move_site(site)->token, token) == 0;
}

static bool is_paused(const struct cluster_share *site, const char *token)
{
	return site->suspended == SITE_SUSPENDED && has_token(site, token);
}

/* VALUE: its seconds. It replaces the pause of an earlier attempt. */
static const char *pause_site(const struct edit *edit)
{
	const char *const *argument = edit->options->argument;
	const bool resumes = !edit->site->suspended || edit->move->deadline > 0;
	int64_t seconds = 0;

	if (!number_in(argument[VALUES], 1, PAUSE_MAX_S, &seconds))
		return refuse(edit, "can pause for 1 to 86400 seconds");
	if (edit->move->to.count > 0 || move_is_arriving(edit->site))
		return refuse(edit, "belongs to another cluster");
	if (edit->site->suspended > SITE_SUSPENDED)
		return refuse(edit, "waits for the end of a restore");
	return change(edit, "suspended moving",
		      allocated(arena_printf(edit->arena, "suspended = yes\nmoving = out %s %lld\n",
					     argument[TOKEN],
					     resumes ? (long long)time(NULL) + seconds : 0)));
}

static const char *extend(const struct edit *edit)
{
	return is_paused(edit->site, edit->options->argument[TOKEN])
		       ? pause_site(edit)
		       : refuse(edit, "is no longer paused");
}

static const char *cancel(const struct edit *edit)
{
	const bool resumes = edit->site->suspended == SITE_SUSPENDED && edit->move->deadline > 0;

	return has_token(edit->site, edit->options->argument[TOKEN])
		       ? change(edit, resumes ? "suspended moving" : "moving", "")
		       : edit->text;
}

static const char *expire(const struct edit *edit)
{
	return move_is_overdue(edit->site) ? cancel(edit) : edit->text;
}

/* VALUES: those of `moved-to`. A repetition may change the addresses. */
static const char *leave(const struct edit *edit)
{
	const struct client_options *options = edit->options;
	const bool is_repeated = has_key(&edit->move->to, options->argument[VALUES]) &&
				 !move_is_arriving(edit->site);
	const char *line = "moved-to =";

	if (!is_repeated && !is_paused(edit->site, options->argument[TOKEN]))
		return refuse(edit, "is no longer paused");
	for (int i = VALUES; i < options->arguments; i++)
		line = allocated(arena_printf(edit->arena, "%s %s%s", line, options->argument[i],
					      i + 1 == options->arguments ? "\n" : ""));
	return change(edit, "moving moved-to", line);
}

/* TOKEN: the key of `moved-from`. A site that has come back still has `moved-to`. */
static const char *start(const struct edit *edit)
{
	if (!has_key(&edit->move->from, edit->options->argument[TOKEN]))
		return refuse(edit, "is not the copy of this move");
	if (!move_is_arriving(edit->site))
		return edit->text;
	if (edit->site->suspended != SITE_SUSPENDED)
		return refuse(edit, "waits for the end of a restore");
	return change(edit,
		      edit->move->step == MOVE_IN ? "moving moved-to suspended" : "moving moved-to",
		      "");
}

static const struct step {
	const char *name;
	const char *(*edit)(const struct edit *edit);
	int least, most; /* of its values */
} steps[] = {
	{"pause", pause_site, 1, 1},
	{"extend", extend, 1, 1},
	{"cancel", cancel, 0, 0},
	{"expire", expire, 0, 0},
	{"leave", leave, 2, CLIENT_ARGUMENTS_MAX},
	{"start", start, 0, 0},
	{"flush", NULL, 0, 0},
	{"probe", NULL, 2, CLIENT_ARGUMENTS_MAX},
};

static const struct step *find_step(const struct client_options *options)
{
	const int values = options->arguments - VALUES;

	for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)
		if (strcmp(steps[i].name, options->argument[STEP]) == 0 &&
		    values >= steps[i].least && values <= steps[i].most)
			return &steps[i];
	return NULL;
}

static const char *edit_site(struct arena *arena, const struct client_options *options,
			     const char *text)
{
	const struct cluster *cluster = current_parse(arena, "cluster.conf", text);
	const struct cluster_share *site =
		cluster ? cluster_find_share(cluster, options->argument[NAME]) : NULL;
	const struct step *step = find_step(options);

	if (cluster && !site)
		log_warnx("there is no site %s", options->argument[NAME]);
	return site && step && step->edit
		       ? step->edit(&(struct edit){arena, options, text, site, move_site(site)})
		       : NULL;
}

static bool knows_pause(const struct client_options *options)
{
	struct arena arena = {0};
	const struct cluster *cluster = current_cluster(&arena, options->run_dir);
	const struct cluster_share *site =
		cluster ? cluster_find_share(cluster, options->argument[NAME]) : NULL;
	const bool known = site && is_paused(site, options->argument[TOKEN]);

	arena_free(&arena);
	return known;
}

static bool has_stopped(const struct client_options *options)
{
	static const char *const users[] = {"share", "php-cgi", "apache",
					    "cron",  "command", "transfer"};
	static struct view view;

	if (!view_load(&view, options->run_dir, VIEW_SERVICES))
		return false;
	for (size_t i = 0; i < sizeof(users) / sizeof(*users); i++) {
		const struct view_service *service =
			view_service(&view, users[i], options->argument[NAME]);
		if (service && service->running)
			return false;
	}
	return true;
}

/*
 * On a php node. Neither the end of a killed process nor a lazy unmount waits for the file server.
 * sync(2) does, also for a filesystem that has no mount point any more.
 */
static int flush(const struct client_options *options)
{
	bool known = false;

	for (int waited_ms = 0; waited_ms < STOP_MS; waited_ms += LOOK_MS) {
		known = known || knows_pause(options);
		if (known && has_stopped(options)) {
			sync();
			answer_line("stopped and flushed");
			return EXIT_FINE;
		}
		poll(NULL, 0, LOOK_MS);
	}
	log_warnx("this node has not stopped %s in %d s", options->argument[NAME], STOP_MS / 1000);
	return EXIT_NO;
}

/*
 * On a web node of the source. TOKEN: the key of `moved-from`. VALUES: the seconds to wait, and the
 * target's addresses. One of them is enough, because a spare may be off.
 */
static int probe(const struct client_options *options)
{
	char why[CLIENT_ARGUMENTS_MAX][32];
	int64_t seconds = 0;

	if (!number_in(options->argument[VALUES], 1, PAUSE_MAX_S, &seconds))
		return usage_error("handover", "expected 1 to %d seconds", PAUSE_MAX_S);
	const uint64_t end_ms = loop_now_ms() + (uint64_t)seconds * 1000;
	do {
		for (int i = VALUES + 1; i < options->arguments; i++)
			if (move_finds_peer(options->argument[i], options->argument[TOKEN],
					    MOVE_TARGET, PROBE_S, why[i], sizeof(why[i])))
				return EXIT_FINE;
		sleep(1);
	} while (loop_now_ms() < end_ms);
	for (int i = VALUES + 1; i < options->arguments; i++)
		log_warnx("%s, port 443: %s", options->argument[i], why[i]);
	return EXIT_NO;
}

static int apply_step(const void *context)
{
	struct client_options options = *(const struct client_options *)context;

	options.yes = options.brief = true;
	options.force = find_step(&options)->edit == start;
	const int code = apply_edit(&options, edit_site);
	fflush(stdout);
	return code;
}

bool handover_apply(const char *step, const char *site, const char *token)
{
	const struct client_options options = {.run_dir = getenv("SUPERVISOR_RUN"),
					       .arguments = VALUES,
					       .argument = {step, site, token}};

	return subprocess_wait(subprocess_call(apply_step, &options)) == 0;
}

int cmd_handover(int argc, char **argv)
{
	struct client_options options;

	if (client_options(argc, argv, VALUES, CLIENT_ARGUMENTS_MAX, &options) < 0)
		return EXIT_USAGE;
	const struct step *step = find_step(&options);
	if (!step)
		return usage_error(argv[0], "expected probe, pause, extend, flush, cancel, expire, "
					    "leave or start, with its values");
	for (int i = TOKEN; i < options.arguments; i++) {
		if (strncmp(options.argument[i], SECRET, strlen(SECRET)) == 0)
			options.argument[i] += strlen(SECRET);
		if (options.argument[i][strspn(options.argument[i], ALPHANUMERIC ".")])
			return usage_error(argv[0],
					   "found \"%s\", expected letters, digits and dots",
					   options.argument[i]);
	}
	if (step->edit)
		return apply_step(&options);
	return strcmp(step->name, "flush") == 0 ? flush(&options) : probe(&options);
}
