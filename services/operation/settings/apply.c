/*
 * What an operator applies is taken by all nodes or by none. Each that is there checks it first;
 * then he is asked; then it goes into the store, which is the moment from which it counts. Whoever
 * is off or still starting, or dies after that, gets it when he asks for it.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "services/operation/settings/bundle.h"
#include "services/operation/settings/copy.h"
#include "services/operation/settings/place.h"
#include "services/operation/settings/settings.h"
#include "services/operation/settings/store.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/tar.h"
#include "src/cli/client.h"
#include "src/config/config.h"

#define ANSWER_MS  60000
#define MEET_MS	   3000 /* a node that has just come connects within a second */
#define LOOK_MS	   300	/* at who is there */
#define MEMBERS_MS 3000
#define SILENT_MS  5000 /* after which a caller gives way to the next */
#define TEXT_BYTES 512

static void tell(struct settings_apply *apply, enum settings_message type, bool good,
		 const char *text)
{
	if (apply->caller.fd >= 0 && !settings_tell(&apply->caller, type, good, 0, text))
		channel_close(&apply->caller);
}

__attribute__((format(printf, 2, 3))) static void say(struct settings_apply *apply, const char *fmt,
						      ...)
{
	char text[TEXT_BYTES];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	tell(apply, SETTINGS_LINE, true, text);
}

/* What a node would do, on one line: he who decides may want to know what starts anew. */
static void say_plan(struct settings_apply *apply, const char *node, const char *text)
{
	char line[TEXT_BYTES - NAME_BYTES - 16], plan[TEXT_BYTES];
	size_t used = 0;

	while (strncmp(text, PLACE_WARNING, strlen(PLACE_WARNING)) == 0) {
		say(apply, "%s: %.*s", node, (int)strcspn(text, "\n"), text);
		text += strcspn(text, "\n");
		text += *text == '\n';
	}
	for (; *text && used < sizeof(line) - 3; text++) {
		if (*text != '\n')
			line[used++] = *text;
		else if (text[1]) {
			line[used++] = ',';
			line[used++] = ' ';
		}
	}
	line[used] = '\0';
	snprintf(plan, sizeof(plan), "%s, if applied: %s", node, used > 0 ? line : "nothing to do");
	tell(apply, SETTINGS_PLAN, true, plan);
}

/* A line of it for each of the text's. */
static void say_lines(struct settings_apply *apply, const char *node, const char *text)
{
	while (*text) {
		const size_t length = strcspn(text, "\n");
		say(apply, "%s: %.*s", node, (int)length, text);
		text += length + (text[length] == '\n');
	}
}

static void become_idle(struct settings *settings)
{
	struct settings_apply *apply = &settings->apply;

	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		settings->client[i].asked = false;
	free(apply->archive);
	apply->archive = NULL;
	apply->step = STEP_IDLE;
	apply->turn_ms = loop_now_ms();
}

static void finish(struct settings *settings, bool good, const char *text)
{
	struct settings_apply *apply = &settings->apply;

	if (apply->caller.fd >= 0)
		settings_tell(&apply->caller, SETTINGS_END, good, apply->step == STEP_TAKE, text);
	become_idle(settings);
}

/* The caller has lost its turn, and lines up again. */
static void send_back(struct settings *settings)
{
	tell(&settings->apply, SETTINGS_AGAIN, false, "");
	become_idle(settings);
}

static bool is_answered(const struct settings *settings)
{
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		if (settings->client[i].asked)
			return false;
	return true;
}

/* All that were asked have said what they have to say. */
static void conclude(struct settings *settings)
{
	struct settings_apply *apply = &settings->apply;

	if (!is_answered(settings))
		return;
	if (apply->step == STEP_CHECK && apply->refused) {
		finish(settings, false, "nothing was changed");
	} else if (apply->step == STEP_CHECK) {
		apply->step = STEP_ASK;
		apply->turn_ms = loop_now_ms();
		tell(apply, SETTINGS_ASK, true, "");
	} else if (apply->step == STEP_TAKE) {
		finish(settings, !apply->refused,
		       apply->refused ? "applied, but not everywhere: see above"
				      : "applied: all nodes that ask for settings have them");
	}
}

void apply_answered(struct settings *settings, struct settings_peer *peer, bool good,
		    const char *text)
{
	struct settings_apply *apply = &settings->apply;

	if (!peer->asked)
		return;
	peer->asked = false;
	if (!text)
		say(apply, "%s: %s", peer->name,
		    apply->step == STEP_TAKE ? "does not answer any more: it gets them when it does"
					     : "does not answer any more");
	else if (!good)
		say_lines(apply, peer->name, text);
	else if (apply->step == STEP_CHECK)
		say_plan(apply, peer->name, text);
	apply->refused |= text ? !good : apply->step == STEP_CHECK;
	conclude(settings);
}

static struct settings_peer *find(struct settings *settings, const char *name)
{
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		if (settings->client[i].again_ms == 0 &&
		    strcmp(settings->client[i].name, name) == 0)
			return &settings->client[i];
	return NULL;
}

#define OFF "%s: is off: it gets them when it is back"

static bool is_alive(const struct control_member *member)
{
	const uint8_t state = member->view.said.state;

	return !member->self && !member->view.revoked &&
	       (state == MEMBER_ALIVE || state == MEMBER_SUSPECT);
}

struct missing {
	struct settings *settings;
	bool any;
};

static void look_for_member(void *owner, const struct control_record *record)
{
	struct missing *missing = owner;

	if (record->type == CONTROL_MEMBER_RECORD && is_alive(&record->member))
		missing->any |= !find(missing->settings, record->member.view.name);
}

/* Each node that is alive has to agree. */
static void ask_member(void *owner, const struct control_record *record)
{
	struct settings *settings = owner;
	struct settings_apply *apply = &settings->apply;
	const struct control_member *member = &record->member;

	if (record->type != CONTROL_MEMBER_RECORD || member->self || member->view.revoked)
		return;
	struct settings_peer *peer = find(settings, member->view.name);
	if (!is_alive(member)) {
		say(apply, OFF, member->view.name);
	} else if (peer) {
		const struct channel_message check = {.type = SETTINGS_CHECK,
						      .data = (const uint8_t *)apply->archive,
						      .bytes = apply->bytes};
		peer->asked = true;
		channel_send(&peer->channel, &check);
	} else if (!member->view.said.ready) {
		/* A data node gets its disk in order first, which may take it long. */
		say(apply,
		    "%s: is not ready, and does not ask for settings yet: it gets them when it "
		    "does",
		    member->view.name);
	} else {
		say(apply,
		    "%s: is there, but does not ask for settings: its program is older than this "
		    "one, or its service settings does not run",
		    member->view.name);
		apply->refused = true;
	}
}

/* Who dies over it is not waited for: his connection may seem to be there for long. */
static void excuse_dead(void *owner, const struct control_record *record)
{
	struct settings *settings = owner;
	const struct control_member *member = &record->member;

	if (record->type != CONTROL_MEMBER_RECORD || member->self || is_alive(member))
		return;
	struct settings_peer *peer = find(settings, member->view.name);
	if (!peer || !peer->asked)
		return;
	say(&settings->apply, OFF, member->view.name);
	peer->asked = false;
	conclude(settings);
}

static void ask_all(struct settings *settings)
{
	struct control_request members = {.verb = CONTROL_MEMBERS};

	settings->apply.step = STEP_CHECK;
	settings->apply.until_ms = loop_now_ms() + ANSWER_MS;
	if (!client_ask(getenv("SUPERVISOR_RUN"), &members, ANSWER_MS / 2, ask_member, settings)) {
		say(&settings->apply, "%s: process 1 did not list the nodes in time",
		    settings->context.self->name);
		settings->apply.refused = true;
	}
	conclude(settings);
}

static void meet(struct settings *settings)
{
	struct control_request members = {.verb = CONTROL_MEMBERS};
	struct missing missing = {.settings = settings};

	client_ask(getenv("SUPERVISOR_RUN"), &members, MEMBERS_MS, look_for_member, &missing);
	if (!missing.any || loop_now_ms() >= settings->apply.until_ms)
		ask_all(settings);
}

static void begin(struct settings *settings, const struct channel_message *message)
{
	struct settings_apply *apply = &settings->apply;
	char text[PLACE_TEXT_BYTES];

	apply->refused = false;
	apply->base = store_newest(settings->store, INT64_MAX);
	apply->archive = malloc(message->bytes + 1);
	apply->bytes = message->bytes;
	if (!apply->archive || apply->base < 0) {
		finish(settings, false, strerror(errno));
		return;
	}
	memcpy(apply->archive, message->data, message->bytes);
	if (message->good && message->number != apply->base) {
		send_back(settings);
		return;
	}
	if (settings->listen_fd < 0) {
		finish(settings, false,
		       "cluster.conf does not let this node command others (operators): do it on "
		       "one that may");
		return;
	}
	/* What is wrong here is wrong everywhere, and is said once. */
	if (!place_check(settings->directory, apply->archive, apply->bytes, text)) {
		say_lines(apply, settings->context.self->name, text);
		finish(settings, false, "nothing was changed");
		return;
	}
	say_plan(apply, settings->context.self->name, text);
	apply->step = STEP_MEET;
	apply->until_ms = loop_now_ms() + MEET_MS;
	meet(settings);
}

struct stamped {
	char *archive;
	size_t used;
	int64_t number;
	bool good;
};

static int stamp_one(void *owner, const struct tar_file *file)
{
	struct stamped *stamped = owner;
	struct tar_file copy = *file;
	struct buffer unmarked = {0};

	if (strcmp(copy.name, "cluster.conf") == 0) {
		/* Only now, so that the nodes' findings have the line numbers of the copy. */
		copy_print_unmarked(buffer_begin(&unmarked),
				    (struct span){file->data, file->bytes});
		buffer_end(&unmarked);
		copy.data = unmarked.text;
		copy.bytes = unmarked.size;
		copy.time = stamped->number;
	}
	const size_t used = tar_add(stamped->archive, CHANNEL_DATA_MAX, stamped->used, &copy);
	free(unmarked.text);
	stamped->good = used > 0;
	stamped->used = used;
	return stamped->good ? 0 : -1;
}

/* The number of settings is the time of their cluster.conf. */
static bool stamp(struct settings_apply *apply, int64_t number)
{
	struct stamped stamped = {
		.archive = malloc(CHANNEL_DATA_MAX), .number = number, .good = true};

	if (stamped.archive)
		tar_each(apply->archive, apply->bytes, stamp_one, &stamped);
	if (!stamped.archive || !stamped.good) {
		free(stamped.archive);
		return false;
	}
	free(apply->archive);
	apply->archive = stamped.archive;
	apply->bytes = stamped.used + TAR_END_BYTES;
	return true;
}

/* What was there before anybody applied anything: else the first time could not be taken back.
 * Returns its number; 0 if it was not stored. */
static int64_t keep_first(const struct settings *settings, int64_t before)
{
	const int64_t own = place_number(settings->directory);
	int64_t number = own > 0 && own < before ? own : 1;
	struct bundle *bundle = malloc(sizeof(*bundle));
	char path[PATH_MAX];

	/* Somebody may have written the new ones over the old file. */
	snprintf(path, sizeof(path), "%s/" CLUSTER_COPY "/cluster.conf", getenv("SUPERVISOR_RUN"));
	if (!bundle || bundle_read(bundle, path) < 0 ||
	    store_add(settings->store, 0, number, "first", bundle->archive,
		      bundle->used + TAR_END_BYTES) < 0) {
		if (errno != ESTALE)
			log_warn("keep the settings of before in %s", settings->store);
		number = 0;
	}
	free(bundle);
	return number;
}

/* Newer than what any node has. */
static int64_t next_number(const struct settings *settings)
{
	const int64_t own = place_number(settings->directory);
	int64_t number = (int64_t)time(NULL);

	number = number > settings->apply.base ? number : settings->apply.base + 1;
	number = number > own ? number : own + 1;
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		if (settings->client[i].has >= number)
			number = settings->client[i].has + 1;
	return number;
}

static void commit(struct settings *settings, const struct channel_message *go)
{
	struct settings_apply *apply = &settings->apply;
	const int64_t number = next_number(settings);
	char text[TEXT_BYTES], done[PLACE_TEXT_BYTES], author[STORE_AUTHOR_BYTES];

	snprintf(author, sizeof(author), "%.*s", (int)go->bytes, (const char *)go->data);
	if (apply->base == 0) {
		apply->base = keep_first(settings, number);
	}
	if (!stamp(apply, number)) {
		finish(settings, false, "they are too large");
		return;
	}
	if (store_add(settings->store, apply->base, number, author, apply->archive, apply->bytes) <
	    0) {
		const int error = errno;
		snprintf(text, sizeof(text), "nothing was changed: %s", strerror(error));
		if (error == ESTALE)
			send_back(settings);
		else
			finish(settings, false, text);
		return;
	}
	apply->step = STEP_TAKE;
	apply->until_ms = loop_now_ms() + ANSWER_MS;
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		settings->client[i].asked =
			settings->client[i].name[0] && settings->client[i].again_ms == 0;
	if (!serve_newest(settings, done)) {
		say_lines(apply, settings->context.self->name, done);
		apply->refused = true;
	}
	conclude(settings);
}

/*
 * When the next command may begin. An open question or a lost connection must not block a restore.
 * The nodes' answers are always awaited: they would be taken for answers to the next command.
 */
static uint64_t next_turn_ms(const struct settings_apply *apply)
{
	if (apply->step != STEP_IDLE && apply->step != STEP_ASK)
		return UINT64_MAX;
	return apply->caller.fd < 0 ? 0 : apply->turn_ms + SILENT_MS;
}

/* One at a time. The others wait in the socket's backlog, in the order of their arrival. */
static void accept_operator(struct settings *settings)
{
	struct settings_apply *apply = &settings->apply;

	if (loop_now_ms() < next_turn_ms(apply))
		return;
	const int fd = accept4(settings->socket_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd < 0)
		return;
	send_back(settings);
	channel_close(&apply->caller);
	channel_open(&apply->caller, fd, NULL);
}

/* The newest before that number, to be looked at. */
static void show(struct settings *settings, int64_t before)
{
	struct settings_apply *apply = &settings->apply;
	char author[STORE_AUTHOR_BYTES];
	const int64_t number = store_newest(settings->store, before);
	struct channel_message take = {.type = SETTINGS_TAKE, .number = number};
	char *archive = number > 0 ? store_read(settings->store, number, &take.bytes) : NULL;

	take.data = (const uint8_t *)archive;
	if (archive) {
		store_author(settings->store, number, author);
		settings_tell(&apply->caller, SETTINGS_AUTHOR, true, number, author);
		channel_send(&apply->caller, &take);
	} else {
		settings_tell(&apply->caller, SETTINGS_NEWEST, true, 0, "");
	}
	free(archive);
	apply->turn_ms = loop_now_ms();
}

static bool obey(struct settings *settings, const struct channel_message *message)
{
	if (message->type == SETTINGS_HAVE)
		show(settings, message->number);
	else if (message->type == SETTINGS_PROPOSE && settings->apply.step == STEP_IDLE)
		begin(settings, message);
	else if (message->type == SETTINGS_GO && settings->apply.step == STEP_ASK)
		commit(settings, message);
	else
		return false;
	return true;
}

static void hear(struct settings *settings)
{
	struct settings_apply *apply = &settings->apply;
	struct channel_message message;
	enum channel_event event = CHANNEL_NOTHING;

	channel_flush(&apply->caller);
	while (apply->caller.fd >= 0 &&
	       (event = channel_next(&apply->caller, &message)) == CHANNEL_MESSAGE)
		if (!obey(settings, &message))
			break;
	if (event != CHANNEL_NOTHING)
		channel_close(&apply->caller);
}

/* Those that are asked. */
static void look_after(struct settings *settings)
{
	struct control_request members = {.verb = CONTROL_MEMBERS};
	struct settings_apply *apply = &settings->apply;

	client_ask(getenv("SUPERVISOR_RUN"), &members, MEMBERS_MS, excuse_dead, settings);
	if (apply->step == STEP_IDLE || loop_now_ms() < apply->until_ms)
		return;
	for (size_t i = 0; i < CLUSTER_NODES_MAX; i++)
		if (settings->client[i].asked)
			apply_answered(settings, &settings->client[i], false,
				       apply->step == STEP_TAKE
					       ? "has not said in time whether it has them"
					       : "has not said in time whether it would take them");
}

void apply_wait(struct settings *settings, struct settings_wait *wait)
{
	const uint64_t next_ms = next_turn_ms(&settings->apply);

	settings_wait_for(wait, &settings->apply.caller);
	if (settings->store && next_ms <= loop_now_ms())
		wait->fd[wait->count++] =
			(struct pollfd){.fd = settings->socket_fd, .events = POLLIN};
	else if (settings->store)
		settings_wait_until(wait, next_ms);
	if (settings->apply.step != STEP_IDLE && settings->apply.step != STEP_ASK)
		settings_wait_until(wait, loop_now_ms() + LOOK_MS);
}

void apply_step(struct settings *settings)
{
	const struct settings_apply *apply = &settings->apply;

	if (!settings->store)
		return;
	/* One who has hung up is not in the way of the next. */
	if (apply->caller.fd >= 0)
		hear(settings);
	accept_operator(settings);
	if (apply->step == STEP_MEET)
		meet(settings);
	else if (apply->step == STEP_CHECK || apply->step == STEP_TAKE)
		look_after(settings);
}
