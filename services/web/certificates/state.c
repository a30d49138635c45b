#include "services/web/certificates/state.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "services/node/outgoing/feature.h"
#include "services/web/certificates/feature.h"
#include "services/web/lighttpd/feature.h"
#include "services/web/lighttpd/site.h"
#include "src/base/log.h"
#include "src/site/carry.h"
#include "src/worker/text.h"

#define FOLDER		"%s/state"
#define STATE_BYTES_MAX (64 << 20)

struct site_state *state_find_site(const struct state *state, const char *name)
{
	const struct cluster_share *share = cluster_find_share(state->cluster, name);

	return share ? &state->site[share - state->cluster->share] : NULL;
}

struct host *state_find_host(const struct site_state *site, const char *name)
{
	for (size_t i = 0; i < site->renewal.host_count; i++)
		if (strcmp(site->renewal.host[i].name, name) == 0)
			return &site->renewal.host[i];
	return NULL;
}

static void make_site(struct site_state *site, const struct cluster_share *share)
{
	struct renewal *renewal = &site->renewal;
	struct arena arena = {0};
	struct words names = {0};

	if (!site_names(&arena, share, &names))
		fatal("%s", share->name);
	*site = (struct site_state){.share = share, .kind = PAIR_KINDS};
	renewal->host = allocated(calloc(names.count, sizeof(struct host)));
	for (size_t i = 0; i < names.count; i++) {
		struct host *listed = state_find_host(site, names.word[i]);
		if (listed)
			listed->implied = false;
		else
			renewal->host[renewal->host_count++] =
				(struct host){.name = allocated(strdup(names.word[i])),
					      .implied = i == 1 && !web_site(share)->www_taken,
					      .reach.reason = "not checked yet"};
	}
	arena_free(&arena);
}

/* The next word of a line, as a number. */
static uint64_t take_number(char **line)
{
	const char *word = *line;

	*line = text_split(*line);
	return strtoull(word, NULL, 10);
}

static time_t take_time(char **line)
{
	return (time_t)(take_number(line) & UINT32_MAX);
}

/* Returns it if its cause is `least` or later. */
static struct pause take_pause(char **line, enum pause_cause least)
{
	const uint64_t cause = take_number(line);
	struct pause pause = {.cause = (enum pause_cause)cause};

	pause.first = take_time(line);
	pause.last = take_time(line);
	pause.length = take_time(line);
	pause.until = take_time(line);
	return cause >= least && cause < PAUSE_COUNT ? pause : (struct pause){0};
}

struct reader {
	struct state *state;
	struct site_state *site; /* NULL: its lines are skipped */
	bool same_authority;
	enum pause_cause least; /* of the site's pauses that still count */
};

static void read_site(struct reader *reader, char *line)
{
	char *rest = text_split(line);
	struct site_state *site = state_find_site(reader->state, line);

	reader->site = site && !site->was_known ? site : NULL;
	if (!reader->site)
		return;
	// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a cluster without sites finds none
	const bool unchanged = take_number(&rest) == site->share->digest;
	const time_t requested = take_time(&rest);
	reader->least = !reader->same_authority ? PAUSE_COUNT
			: unchanged		? PAUSE_NONE
						: PAUSE_LIMIT;
	site->renewal.requested = unchanged ? requested : 0;
	site->renewal.ordered = take_time(&rest);
	site->renewal.pause = take_pause(&rest, reader->least);
}

static void read_host(const struct reader *reader, char *line)
{
	char *rest = text_split(line);
	struct host *host = state_find_host(reader->site, line);

	if (!host)
		return;
	host->reach.leads = (enum leads)(take_number(&rest) % LEADS_COUNT);
	host->reach.addresses = (uint32_t)take_number(&rest);
	host->since = take_time(&rest);
	host->pause = take_pause(&rest, reader->least);
	text_format(host->reach.reason, sizeof(host->reach.reason), "%s", rest);
}

static void read_arrival(const struct reader *reader, char *line)
{
	char *rest = text_split(line);
	struct host *host = state_find_host(reader->site, line);

	if (!host)
		return;
	host->reach.any_here = take_number(&rest);
	host->led_away = take_number(&rest);
}

static void read_line(struct reader *reader, char *line)
{
	struct outlook *outlook = reader->site ? &reader->site->outlook : NULL;
	char *rest = text_split(line);

	if (strcmp(line, "authority") == 0) {
		reader->same_authority =
			strcmp(rest, acme_settings(reader->state->cluster)->directory) == 0;
	} else if (strcmp(line, "limit") == 0 && reader->same_authority) {
		reader->state->pause = take_pause(&rest, PAUSE_LIMIT);
	} else if (strcmp(line, "site") == 0) {
		read_site(reader, rest);
	} else if (outlook && strcmp(line, "host") == 0) {
		read_host(reader, rest);
	} else if (outlook && strcmp(line, "arrival") == 0) {
		read_arrival(reader, rest);
	} else if (outlook && strcmp(line, "problem") == 0) {
		text_format(outlook->problem, sizeof(outlook->problem), "%s", rest);
	} else if (outlook && strcmp(line, "next") == 0) {
		char *text = text_split(rest);
		text_format(outlook->step, sizeof(outlook->step), "%s", rest);
		outlook->at = take_time(&text);
		text_format(outlook->text, sizeof(outlook->text), "%s", text);
	}
}

static void free_sites(struct state *state)
{
	for (size_t i = 0; state->site && i < state->cluster->share_count; i++) {
		const struct renewal *renewal = &state->site[i].renewal;
		for (size_t k = 0; k < renewal->host_count; k++)
			free(renewal->host[k].name);
		free(renewal->host);
	}
	free(state->site);
}

void state_take(struct state *state, const struct cluster *cluster)
{
	struct site_state *site = allocated(calloc(cluster->share_count + 1, sizeof(*site)));
	struct reader reader = {.state = state};
	char line[TEXT_LINE_BYTES];
	struct arena arena = {0};

	for (size_t i = 0; i < cluster->share_count; i++) {
		const struct cluster_share *share = &cluster->share[i];
		const struct cluster_share *was =
			state->site ? site_unchanged_in(state->cluster, share) : NULL;
		if (!was || web_site(was)->www_taken != web_site(share)->www_taken) {
			make_site(&site[i], share);
			continue;
		}
		struct site_state *old = &state->site[was - state->cluster->share];
		site[i] = *old;
		site[i].share = share;
		site[i].was_known = true;
		old->renewal = (struct renewal){0};
	}
	free_sites(state);
	state->site = site;
	state->cluster = cluster;
	const char *text = text_read(&arena, STATE_BYTES_MAX, NULL, FOLDER "/sites", state->store);
	while (text_next(&text, "", line))
		read_line(&reader, line);
	arena_free(&arena);
}

static void print_pause(FILE *to, const struct pause *pause)
{
	fprintf(to, " %d %ld %ld %ld %ld", (int)pause->cause, pause->first, pause->last,
		pause->length, pause->until);
}

static void print_site(FILE *to, const struct site_state *site)
{
	const struct renewal *renewal = &site->renewal;

	fprintf(to, "site %s %" PRIu64 " %ld %ld", site->share->name, site->share->digest,
		renewal->requested, renewal->ordered);
	print_pause(to, &renewal->pause);
	fprintf(to, "\nnext %s %ld %s\n", site->outlook.step, site->outlook.at, site->outlook.text);
	if (site->outlook.problem[0])
		fprintf(to, "problem %s\n", site->outlook.problem);
	for (size_t i = 0; i < renewal->host_count; i++) {
		const struct host *host = &renewal->host[i];
		fprintf(to, "host %s %d %" PRIu32 " %ld", host->name, (int)host->reach.leads,
			host->reach.addresses, host->since);
		print_pause(to, &host->pause);
		fprintf(to, " %s\n", host->reach.reason);
		if (site_is_arriving(site->share))
			fprintf(to, "arrival %s %d %d\n", host->name, host->reach.any_here,
				host->led_away);
	}
}

void state_save(struct state *state)
{
	FILE *to = buffer_begin(&state->saved);
	char path[PAIR_PATH_BYTES];

	fprintf(to, "authority %s\nlimit", acme_settings(state->cluster)->directory);
	print_pause(to, &state->pause);
	fputc('\n', to);
	for (size_t i = 0; i < state->cluster->share_count; i++)
		print_site(to, &state->site[i]);
	if (!buffer_end(&state->saved))
		return;
	/* In a folder: the web nodes list the store whenever it changes. */
	snprintf(path, sizeof(path), FOLDER, state->store);
	mkdir(path, 0700);
	snprintf(path, sizeof(path), FOLDER "/sites", state->store);
	pair_write(path, state->saved.text, state->saved.size, 0);
}

void state_free(struct state *state)
{
	free_sites(state);
	free(state->saved.text);
	*state = (struct state){.store = state->store};
}
