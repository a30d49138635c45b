#include "services/operation/settings/settings.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "services/operation/settings/feature.h"
#include "services/operation/settings/place.h"
#include "services/operation/settings/store.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/x25519.h"
#include "src/compile/overrides.h"
#include "src/worker/alarms.h"

#define PATIENCE_MS 1000 /* for the first answer, before the node goes on with what it has */

void settings_wait_for(struct settings_wait *wait, const struct channel *channel)
{
	if (channel->fd >= 0 && wait->count < SETTINGS_POLL_MAX)
		wait->fd[wait->count++] = (struct pollfd){
			.fd = channel->fd,
			.events = (short)(POLLIN | (channel_is_full(channel) ? POLLOUT : 0))};
}

void settings_wait_until(struct settings_wait *wait, uint64_t ms)
{
	if (ms < wait->until_ms)
		wait->until_ms = ms;
}

bool settings_tell(struct channel *channel, enum settings_message type, bool good, int64_t number,
		   const char *text)
{
	const struct channel_message message = {.type = (uint8_t)type,
						.good = good,
						.number = number,
						.data = (const uint8_t *)text,
						.bytes = strlen(text)};

	return channel_send(channel, &message);
}

bool settings_hear(struct settings *settings, struct settings_peer *peer,
		   bool (*greet)(struct settings *settings, struct settings_peer *peer),
		   bool (*take)(struct settings *settings, struct settings_peer *peer,
				const struct channel_message *message))
{
	struct channel_message message;
	bool good = channel_flush(&peer->channel);

	while (good) {
		switch (channel_next(&peer->channel, &message)) {
		case CHANNEL_NOTHING:
			return true;
		case CHANNEL_GREETED:
			good = greet(settings, peer);
			break;
		case CHANNEL_MESSAGE:
			good = take(settings, peer, &message);
			break;
		case CHANNEL_BROKEN:
			good = false;
			break;
		}
	}
	return false;
}

/* `refused`: the newest settings were. */
static void raise_alarms(const struct settings *settings, bool refused)
{
	static struct config_report stale;

	stale.count = 0;
	overrides_check(&stale, settings->directory);
	config_report_log(&stale);
	if (refused)
		alarm_add("settings", nullptr, "the newest are refused here, the log says why");
	if (stale.count > 0)
		alarm_add("override", nullptr, "%s", stale.finding[0]);
	alarms_raise(false);
}

bool settings_take(struct settings *settings, int64_t number, const char *archive, size_t bytes,
		   char *text)
{
	char day[STORE_DAY_BYTES];

	text[0] = '\0';
	if (number <= place_number(settings->directory))
		return true;
	store_day(number, day);
	const bool good = place_take(settings->directory, archive, bytes, text);
	if (good)
		log_info("settings of %s UTC are in place", day);
	else
		log_warnx("settings of %s UTC are refused, this node keeps its own: %s", day, text);
	raise_alarms(settings, !good);
	return good;
}

/* What status shows. */
static void tell_status(const struct settings *settings)
{
	static char told[128];
	char text[sizeof(told)], day[STORE_DAY_BYTES];
	const int64_t number = place_number(settings->directory);

	snprintf(text, sizeof(text), "settings of %s UTC%s", store_day(number, day),
		 settings->store && number > settings->newest && settings->newest > 0
			 ? ", newer here than what was applied"
			 : "");
	if (strcmp(text, told) != 0)
		worker_status("%s", text);
	memcpy(told, text, sizeof(told));
}

/* False: this process is to end. */
static bool follow_order(struct settings *settings, int signals)
{
	const enum worker_order order = worker_order(signals);

	if (order == WORKER_RELOAD && worker_reload(&settings->context)) {
		follow_renew(settings);
		serve_renew(settings);
	}
	return order != WORKER_STOP;
}

static void turn(struct settings *settings, int signals)
{
	static struct settings_wait wait;
	const uint64_t now_ms = loop_now_ms();

	wait.count = 0;
	wait.until_ms = UINT64_MAX;
	wait.fd[wait.count++] = (struct pollfd){.fd = signals, .events = POLLIN};
	if (!settings->ready)
		settings_wait_until(&wait, settings->ready_by_ms);
	follow_wait(settings, &wait);
	serve_wait(settings, &wait);
	apply_wait(settings, &wait);
	const int ms = wait.until_ms == UINT64_MAX ? -1
		       : wait.until_ms <= now_ms   ? 0
						   : (int)(wait.until_ms - now_ms);
	if (poll(wait.fd, (nfds_t)wait.count, ms) < 0 && errno != EINTR)
		fatal("poll");
	follow_step(settings);
	serve_step(settings);
	apply_step(settings);
	tell_status(settings);
	if (!settings->ready && loop_now_ms() >= settings->ready_by_ms) {
		settings->ready = true;
		worker_ready();
	}
}

int settings_worker(int argc, char **argv)
{
	static struct settings settings;
	struct node_identity identity;
	const char *directory = getenv("SUPERVISOR_CONFIG");

	if (argc > 2 || (argc == 2 && argv[1][0] != '/'))
		return worker_usage("expected the directory of the store, or nothing");
	const int signals = worker_signals();
	if (signals < 0 || sodium_init() < 0)
		fatal("begin");
	worker_load_only(&settings.context, NULL);
	worker_load_identity(&identity);
	memcpy(settings.secret_key, identity.secret_key, KEY_BYTES);
	explicit_bzero(&identity, sizeof(identity));
	if (x25519_public(settings.public_key, settings.secret_key) != 0)
		fatalx("node.conf: secret-key is none");
	settings.directory = directory && *directory ? directory : "/etc/supervisor";
	settings.store = argc == 2 ? argv[1] : NULL;
	settings.ready_by_ms = loop_now_ms() + PATIENCE_MS;
	settings.apply.caller.fd = -1;
	raise_alarms(&settings, false);
	follow_renew(&settings);
	if (serve_open(&settings) < 0)
		return 1;
	while (follow_order(&settings, signals))
		turn(&settings, signals);
	return 0;
}
