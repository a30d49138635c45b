#include "services/operation/settings/writer.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "services/operation/settings/compare.h"
#include "services/operation/settings/settings.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/tar.h"
#include "src/cli/answer.h"
#include "src/cli/confirm.h"
#include "src/cli/verbs.h"
#include "src/clusterfile/parse.h"
#include "src/compile/overrides.h"
#include "src/config/config.h"

#define TRIES 100 /* each one is lost only to another command */

/* What the operator has seen, over all tries. */
struct shown {
	struct buffer differences;
	bool confirmed;
};

static bool open_service(struct writer *writer)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" SETTINGS_SOCKET, writer->options->run_dir);
	const int fd = socket_connect(path);
	if (fd < 0) {
		log_warn("ask the service settings-store, which runs on data nodes that have their "
			 "storage");
		return false;
	}
	channel_open(&writer->channel, fd, NULL);
	return true;
}

/* Waits for the next message. False after a message, or if the turn is lost. */
static bool receive(struct writer *writer, struct channel_message *message)
{
	struct channel *channel = &writer->channel;
	struct pollfd fd = {.fd = channel->fd};
	enum channel_event event;

	while ((event = channel_next(channel, message)) == CHANNEL_NOTHING) {
		fd.events = (short)(POLLIN | (channel_is_full(channel) ? POLLOUT : 0));
		if (poll(&fd, 1, -1) < 0 && errno != EINTR)
			break;
		channel_flush(channel); /* if the service has hung up, it may have said why */
	}
	if (event != CHANNEL_MESSAGE) {
		log_warnx("the service settings-store has hung up");
		return false;
	}
	writer->overtaken = message->type == SETTINGS_AGAIN;
	return !writer->overtaken;
}

bool writer_read(struct writer *writer, int64_t before, struct version *version)
{
	struct channel_message message;

	settings_tell(&writer->channel, SETTINGS_HAVE, true, before, "");
	if (!receive(writer, &message))
		return false;
	version->number = message.number;
	bundle_empty(&version->bundle);
	if (message.type != SETTINGS_AUTHOR)
		return true;
	snprintf(version->author, sizeof(version->author), "%.*s", (int)message.bytes,
		 (const char *)message.data);
	return receive(writer, &message) &&
	       bundle_add_all(&version->bundle, (const char *)message.data, message.bytes) == 0;
}

/* Before the first apply, the present settings are this node's. */
static bool read_present(struct writer *writer, struct version *present)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY "/cluster.conf", writer->options->run_dir);
	return writer_read(writer, INT64_MAX, present) &&
	       (present->number > 0 || bundle_read(&present->bundle, path) == 0);
}

/*
 * A removed site keeps its data under its short name, and its directory is the last to be purged.
 * --force does not count: scripts give it for other reasons.
 */
static const char *find_old_data(struct writer *writer, const struct cluster *old,
				 const struct cluster *new)
{
	static char why[2 * NAME_BYTES + 160];
	char path[sizeof("/data/") + NAME_BYTES];

	if (writer->options->old_data || writer->options->back)
		return NULL;
	for (size_t i = 0; i < new->share_count; i++) {
		const char *name = new->share[i].name;
		snprintf(path, sizeof(path), "/data/%s", name);
		if (cluster_find_share(old, name) || (access(path, F_OK) < 0 && errno == ENOENT))
			continue;
		snprintf(why, sizeof(why),
			 "a removed site with the short name %s still has its data. `site purge "
			 "%s` deletes it; --old-data gives it to the new site",
			 name, name);
		return why;
	}
	return NULL;
}

/* Why a feature refuses the change. NULL: none does, and they have logged their warnings. */
static const char *ask_features(struct writer *writer, const struct bundle *bundle, bool warn)
{
	static struct config_report ignored; /* the nodes report errors */
	const struct span old = bundle_cluster_file(&writer->present->bundle),
			  new = bundle_cluster_file(bundle);
	const struct cluster *a =
		old.text ? cluster_parse(&writer->arena, "", old.text, old.size, &ignored) : NULL;
	const struct cluster *b = new.text ? cluster_parse(&writer->arena, "cluster.conf", new.text,
							   new.size, &ignored)
					   : NULL;
	const char *why = a && b ? find_old_data(writer, a, b) : NULL;

	for (size_t i = 0; b && !why && features[i]; i++)
		if (features[i]->refuse_change)
			why = features[i]->refuse_change(a, b, writer->options->force);
	for (size_t i = 0; warn && a && b && !why && features[i]; i++)
		if (features[i]->warn_of_change)
			features[i]->warn_of_change(a, b);
	return why;
}

struct stale {
	const struct bundle *present;
	struct config_report report;
	bool is_new; /* one of the reported files differs from the present one */
};

static int check_override(void *owner, const struct tar_file *file)
{
	struct stale *stale = owner;
	const size_t before = stale->report.seen;

	if (file->data)
		override_check(&stale->report, file->name, file->name, file->data, file->bytes);
	stale->is_new |= stale->report.seen > before && !bundle_has(stale->present, file);
	return 0;
}

/* One that is in effect already has its alarm, and must not block the suspension of a site. */
static const char *find_stale(const struct writer *writer, const struct bundle *new, bool warn)
{
	struct stale stale = {.present = &writer->present->bundle};

	tar_each(new->archive, new->used, check_override, &stale);
	if (warn)
		config_report_log(&stale.report);
	return stale.is_new && !writer->options->force
		       ? "an override is stale. --force applies it, and raises an alarm"
		       : nullptr;
}

static bool go(struct writer *writer, struct shown *shown)
{
	if (!writer->options->yes && !shown->confirmed &&
	    !confirm("All nodes would take this. Apply it?", "not applied", "--yes applies it"))
		return false;
	shown->confirmed = true;
	answer_result("unknown");
	settings_tell(&writer->channel, SETTINGS_GO, true, 0, writer->author);
	return true;
}

static bool follow(struct writer *writer, struct shown *shown)
{
	struct channel_message message;
	char text[1024];

	while (receive(writer, &message)) {
		snprintf(text, sizeof(text), "%.*s", (int)message.bytes,
			 (const char *)message.data);
		if (message.type == SETTINGS_ASK && !go(writer, shown))
			return false;
		if (message.type == SETTINGS_LINE ||
		    (message.type == SETTINGS_PLAN && !writer->options->brief))
			fprintf(stderr, "%s\n", text);
		if (message.type != SETTINGS_END)
			continue;
		answer_result(message.good ? "applied" : message.number ? "partial" : "refused");
		if (message.good)
			answer_line(text);
		else
			log_warnx("%s", text);
		return message.good;
	}
	return false;
}

static bool propose(struct writer *writer, const struct bundle *new, struct shown *shown)
{
	const struct channel_message message = {.type = SETTINGS_PROPOSE,
						.good = true,
						.number = writer->present->number,
						.data = (const uint8_t *)new->archive,
						.bytes = new->used};
	const size_t count =
		compare_bundles(buffer_begin(&shown->differences), &writer->present->bundle, new);
	const bool is_news = buffer_end(&shown->differences);

	if (count == 0 && writer->present->number > 0) {
		answer_result("unchanged");
		answer_line("nothing is different");
		return true;
	}
	if (is_news) {
		shown->confirmed = false;
		compare_show(shown->differences.text);
	}
	const char *why = find_stale(writer, new, is_news);
	if (!why)
		why = ask_features(writer, new, is_news);
	if (why) {
		log_warnx("not applied: %s", why);
		return false;
	}
	channel_send(&writer->channel,
		     &message); /* if the service has hung up, follow() says why */
	return follow(writer, shown);
}

int writer_run(struct writer *writer)
{
	static struct version present;
	static struct bundle new;
	struct shown shown = {0};
	bool good = false;
	int tries = 0;

	writer->present = &present;
	do {
		writer->overtaken = false;
		answer_result("refused");
		if (!open_service(writer))
			break;
		bundle_empty(&new);
		good = read_present(writer, &present) && writer->make(writer, &new) &&
		       propose(writer, &new, &shown);
		channel_close(&writer->channel);
		arena_free(&writer->arena);
	} while (writer->overtaken && ++tries < TRIES);
	if (writer->overtaken) {
		answer_result("refused");
		log_warnx("nothing was changed: other commands went first %d times", TRIES);
	}
	free(shown.differences.text);
	return good ? EXIT_FINE : EXIT_NO;
}
