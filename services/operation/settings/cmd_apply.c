/*
 * supervisor apply FILE|DIR|- [--yes] [--force]; supervisor apply --back [--yes], on a data node:
 * gives all nodes of the cluster another cluster.conf, or that with services and profiles. What is
 * different is shown first. The service settings-store does the work (services/operation/settings).
 */
#include "services/operation/settings/cmd_apply.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/operation/settings/bundle.h"
#include "services/operation/settings/copy.h"
#include "services/operation/settings/feature.h"
#include "services/operation/settings/settings.h"
#include "services/operation/settings/store.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/tar.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"
#include "src/clusterfile/parse.h"
#include "src/config/config.h"
#include "src/syntax/difference.h"

/* Settings that the cluster has. */
struct present {
	int64_t number; /* 0: nobody has applied any yet */
	struct bundle bundle;
};

static bool open_service(const struct client_options *options, struct channel *channel)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" SETTINGS_SOCKET, options->run_dir);
	const int fd = socket_connect(path);
	if (fd < 0) {
		log_warn("ask the service settings-store, which runs on data nodes that have their "
			 "storage");
		return false;
	}
	channel_open(channel, fd, NULL);
	return true;
}

/* The next message, waited for. */
static bool receive(struct channel *channel, struct channel_message *message)
{
	struct pollfd fd = {.fd = channel->fd};
	enum channel_event event;

	while ((event = channel_next(channel, message)) == CHANNEL_NOTHING) {
		fd.events = (short)(POLLIN | (channel_is_full(channel) ? POLLOUT : 0));
		if ((poll(&fd, 1, -1) < 0 && errno != EINTR) || !channel_flush(channel))
			return false;
	}
	return event == CHANNEL_MESSAGE;
}

static bool hung_up(void)
{
	log_warnx("the service settings-store has hung up");
	return false;
}

/* The newest before `before`. */
static bool ask_for(struct channel *channel, int64_t before, struct present *present)
{
	struct channel_message message;

	/* Who does not listen may have said why before. */
	settings_tell(channel, SETTINGS_HAVE, true, before, "");
	if (!receive(channel, &message))
		return hung_up();
	if (message.type == SETTINGS_END) { /* somebody else is at it */
		log_warnx("%.*s", (int)message.bytes, (const char *)message.data);
		return false;
	}
	present->number = message.number;
	present->bundle.used = 0;
	if (message.type != SETTINGS_TAKE)
		return true;
	return bundle_add_all(&present->bundle, (const char *)message.data, message.bytes) == 0;
}

/* ---- what is different */

struct side {
	const char *name;
	struct difference_text found;
};

static int look(void *owner, const struct tar_file *file)
{
	struct side *side = owner;

	if (strcmp(file->name, side->name) != 0)
		return 0;
	side->found = (struct difference_text){file->data, file->bytes};
	return 1;
}

static struct difference_text find(const struct bundle *bundle, const char *name)
{
	struct side side = {.name = name};

	tar_each(bundle->archive, bundle->used, look, &side);
	return side.found;
}

struct comparing {
	const struct bundle *old, *new;
	const char *name; /* of the file at hand, until it was said */
	size_t count;
};

static void show(void *owner, char sign, const char *line)
{
	struct comparing *comparing = owner;
	char text[1024];

	if (comparing->name)
		answer_line(comparing->name);
	comparing->name = NULL;
	snprintf(text, sizeof(text), "%c %s", sign, line);
	answer_line(text);
}

/* A template is in another program's language: any byte counts. */
static void compare_texts(struct comparing *comparing, const char *name,
			  const struct difference_text *old, const struct difference_text *new)
{
	const char *ending = strrchr(name, '.');

	comparing->name = name;
	if (!ending || strcmp(ending, ".in") != 0) {
		comparing->count += difference(old, new, show, comparing);
	} else if (!old->text || !new->text || old->size != new->size ||
		   memcmp(old->text, new->text, old->size) != 0) {
		show(comparing, new->text ? '+' : '-',
		     old->text && new->text ? "(changed)" : "(the whole file)");
		comparing->count++;
	}
}

static int compare_file(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;
	const struct difference_text old = find(comparing->old, file->name),
				     new = {file->data, file->bytes};

	compare_texts(comparing, file->name, &old, &new);
	return 0;
}

static int compare_lost(void *owner, const struct tar_file *file)
{
	struct comparing *comparing = owner;
	const struct difference_text old = {file->data, file->bytes};
	struct difference_text new = find(comparing->new, file->name);

	if (!new.text)
		compare_texts(comparing, file->name, &old, &new);
	return 0;
}

/* How many lines. */
static size_t compare(const struct bundle *old, const struct bundle *new)
{
	struct comparing comparing = {.old = old, .new = new};

	tar_each(new->archive, new->used, compare_file, &comparing);
	tar_each(old->archive, old->used, compare_lost, &comparing);
	return comparing.count;
}

/* ---- what is to be applied */

static bool is_recent(const struct client_options *options, const struct bundle *bundle,
		      int64_t present)
{
	char changed[STORE_DAY_BYTES], applied[STORE_DAY_BYTES];

	if (bundle->time == 0 || bundle->time >= present)
		return true;
	log_warnx("%s was last changed on %s UTC, before the present settings were applied, on %s "
		  "UTC: it may undo what is new in those. Begin with `supervisor config`; "
		  "or --force applies it as it is",
		  options->argument[0], store_day(bundle->time, changed),
		  store_day(present, applied));
	return false;
}

/* A file that is based on older settings would undo what others have applied since. */
static bool is_fresh(const struct client_options *options, const struct bundle *new,
		     const struct present *present)
{
	const struct difference_text old = find(&present->bundle, "cluster.conf"),
				     copy = find(new, "cluster.conf");
	const enum copy_state state = copy_state(copy, old);
	struct comparing comparing = {0};

	if (state == COPY_REDACTED) {
		log_warnx("not applied: this copy lacks the secret keys. Run `supervisor config` "
			  "with the role admin");
		return false;
	}
	/* The version says nothing about services and profiles. */
	if (options->force || (state == COPY_CURRENT && !new->folders))
		return true;
	if (state == COPY_OUTDATED)
		compare_texts(&comparing, "cluster.conf", &old, &copy);
	if (comparing.count == 0)
		return is_recent(options, new, present->number);
	fflush(stdout);
	log_warnx("not applied: the cluster file has changed since this copy was fetched, and the "
		  "copy may undo that. Repeat your edit in a new `supervisor config`; or --force "
		  "applies all differences above");
	return false;
}

/* What is applied first is compared with what this node goes by. */
static bool read_present(const struct client_options *options, struct channel *channel,
			 struct present *present)
{
	char path[PATH_MAX];

	if (!ask_for(channel, INT64_MAX, present))
		return false;
	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY "/cluster.conf", options->run_dir);
	return present->number > 0 || bundle_read(&present->bundle, path) == 0;
}

static bool read_new(const struct client_options *options, struct channel *channel,
		     const struct present *present, struct present *new)
{
	const char *path = options->arguments > 0 ? options->argument[0] : NULL;

	if (options->back) {
		if (present->number > 0 && !ask_for(channel, present->number, new))
			return false;
		if (present->number == 0 || new->number == 0) {
			log_warnx("there are no settings before the present ones");
			return false;
		}
		if (present->bundle.folders && !new->bundle.folders)
			log_warnx("warning: the applied services and profiles stay, because the "
				  "earlier settings have none; `apply DIR` replaces them");
	} else if (bundle_read(&new->bundle, path && strcmp(path, "-") != 0 ? path : NULL) < 0 ||
		   !is_fresh(options, &new->bundle, present)) {
		return false;
	}
	return new->bundle.folders || present->number == 0 ||
	       bundle_add_folders(&new->bundle, present->bundle.archive, present->bundle.used) == 0;
}

/* ---- */

/* Why a feature refuses the change. NULL: none does, and they have logged their warnings. */
static const char *ask_features(struct difference_text old, struct difference_text new, bool force)
{
	static struct config_report ignored; /* the nodes report errors */
	struct arena arena = {0};
	const struct cluster *a =
		old.text ? cluster_parse(&arena, "", old.text, old.size, &ignored) : NULL;
	const struct cluster *b =
		new.text ? cluster_parse(&arena, "cluster.conf", new.text, new.size, &ignored)
			 : NULL;
	const char *why = NULL;

	for (size_t i = 0; b && !why && features[i]; i++)
		if (features[i]->refuse_change)
			why = features[i]->refuse_change(a, b, force);
	for (size_t i = 0; a && b && !why && features[i]; i++)
		if (features[i]->warn_of_change)
			features[i]->warn_of_change(a, b);
	arena_free(&arena);
	return why;
}

static int follow(const struct client_options *options, struct channel *channel)
{
	struct channel_message message;
	char text[1024];

	while (receive(channel, &message)) {
		snprintf(text, sizeof(text), "%.*s", (int)message.bytes,
			 (const char *)message.data);
		if (message.type == SETTINGS_LINE ||
		    (message.type == SETTINGS_PLAN && !options->brief)) {
			fprintf(stderr, "%s\n", text);
		} else if (message.type == SETTINGS_ASK) {
			if (!options->yes && !confirm("All nodes would take this. Apply it?",
						      "not applied", "--yes applies it"))
				return EXIT_NO;
			settings_tell(channel, SETTINGS_GO, true, 0, "");
		} else if (message.type == SETTINGS_END) {
			if (message.good)
				answer_line(text);
			else
				log_warnx("%s", text);
			return message.good ? EXIT_FINE : EXIT_NO;
		}
	}
	hung_up();
	return EXIT_NO;
}

static int propose(const struct client_options *options, struct channel *channel,
		   const struct present *present, const struct bundle *new)
{
	const struct channel_message message = {.type = SETTINGS_PROPOSE,
						.good = true,
						.number = present->number,
						.data = (const uint8_t *)new->archive,
						.bytes = new->used};

	if (compare(&present->bundle, new) == 0 && present->number > 0) {
		answer_line("nothing is different");
		return EXIT_FINE;
	}
	fflush(stdout);
	const char *why = ask_features(find(&present->bundle, "cluster.conf"),
				       find(new, "cluster.conf"), options->force);
	if (why) {
		log_warnx("not applied: %s", why);
		return EXIT_NO;
	}
	channel_send(channel, &message); /* if the service has hung up, follow() says why */
	return follow(options, channel);
}

int apply_edit(const struct client_options *options, cluster_editor *edit)
{
	static struct present present;
	static struct bundle new;
	static struct arena arena;
	struct channel channel;

	if (!open_service(options, &channel) || !read_present(options, &channel, &present))
		return EXIT_NO;
	const struct difference_text old = find(&present.bundle, "cluster.conf");
	const char *text = arena_strndup(&arena, old.text ? old.text : "", old.size);
	if (!text)
		fatal("edit the cluster file");
	text = edit(&arena, options, text);
	if (!text || bundle_add_cluster_file(&new, text) < 0 ||
	    bundle_add_folders(&new, present.bundle.archive, present.bundle.used) < 0)
		return EXIT_NO;
	const int code = propose(options, &channel, &present, &new);
	channel_close(&channel); /* the service takes one caller at a time */
	return code;
}

int cmd_apply(int argc, char **argv)
{
	static struct present present, new;
	struct client_options options;
	struct channel channel;

	if (client_options(argc, argv, 0, 1, &options) < 0)
		return EXIT_USAGE;
	if (options.back == (options.arguments > 0))
		return usage_error(argv[0],
				   "expected FILE, DIR or - for standard input, or --back");
	if (!open_service(&options, &channel) || !read_present(&options, &channel, &present) ||
	    !read_new(&options, &channel, &present, &new))
		return EXIT_NO;
	return propose(&options, &channel, &present, &new.bundle);
}
