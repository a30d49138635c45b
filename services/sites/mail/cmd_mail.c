/*
 * supervisor mail …, on a data node. Both have all sites' files, so either will do, and no site
 * wakes.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/sites/mail/count.h"
#include "services/sites/mail/feature.h"
#include "services/sites/mail/folder.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/client.h"
#include "src/cli/verbs.h"
#include "src/site/quarantine.h"
#include "src/syntax/moment.h"
#include "src/worker/worker.h"

#define LIST_ROW "%-32s %-10s %7s %7s %7s %9s  %s%s%s\n"

struct mail_command {
	struct client_options options;
	const struct cluster *cluster;
	const struct cluster_share *site; /* NULL: none was named */
	int root;
};

struct site_row {
	const char *state;
	struct queue_summary queue;
	struct mail_count count;
	uint32_t sent;
	time_t oldest_s;
	char responded[MOMENT_BYTES];
};

static const char *state_of(const struct cluster *cluster, const struct cluster_share *site,
			    uint32_t sent)
{
	if (quarantine_has(site->name))
		return "quarantine";
	if (site->suspended)
		return "suspended";
	if (!mail_relay(cluster)->url || mail_site(site)->limit == 0)
		return "off";
	return sent >= mail_site(site)->limit ? "at-limit" : "on";
}

static struct site_row read_row(const struct mail_command *command,
				const struct cluster_share *site)
{
	const time_t now = time(NULL);
	struct site_row row = {0};

	count_load(&row.count, command->root, site->name, now);
	row.sent = count_sent(&row.count, now);
	row.state = state_of(command->cluster, site, row.sent);
	if (folder_summarize(command->root, site->name, &row.queue) < 0 && errno != EBUSY)
		row.state = "unreadable";
	if (row.queue.oldest > 0)
		row.oldest_s = MAX(now - row.queue.oldest, 0);
	if (row.count.responded)
		moment_text(row.count.responded, row.responded);
	return row;
}

static void print_json_row(bool *first, const struct cluster_share *site,
			   const struct site_row *row)
{
	json_open(first, NULL, '{');
	json_string(first, "site", site->name);
	json_string(first, "state", row->state);
	json_number(first, "waiting", row->queue.waiting);
	json_number(first, "oldest_s", row->oldest_s);
	json_number(first, "refused", row->queue.refused);
	json_number(first, "sent", row->sent);
	json_number(first, "limit", mail_site(site)->limit);
	json_string(first, "response", row->count.response);
	json_string(first, "responded", row->responded);
	json_close(first, '}');
}

static void print_row(const struct cluster_share *site, const struct site_row *row)
{
	char waiting[16], age[32] = "-", refused[16], hour[32];

	snprintf(waiting, sizeof(waiting), "%u", row->queue.waiting);
	snprintf(refused, sizeof(refused), "%u", row->queue.refused);
	snprintf(hour, sizeof(hour), "%u/%u", row->sent, mail_site(site)->limit);
	if (row->queue.waiting > 0)
		client_duration((uint64_t)row->oldest_s * 1000, age, sizeof(age));
	printf(LIST_ROW, site->name, row->state, waiting, age, refused, hour, row->responded,
	       row->responded[0] ? " " : "-", row->count.response);
}

static int list(const struct mail_command *command)
{
	const bool json = command->options.json;
	bool first = true;

	if (json)
		json_open(&first, NULL, '[');
	else
		printf(LIST_ROW, "SITE", "MAIL", "WAITING", "OLDEST", "REFUSED", "THIS HOUR",
		       "LAST RESPONSE", "", "");
	for (size_t i = 0; i < command->cluster->share_count; i++) {
		const struct cluster_share *site = &command->cluster->share[i];
		if (command->site && site != command->site)
			continue;
		const struct site_row row = read_row(command, site);
		if (json)
			print_json_row(&first, site, &row);
		else
			print_row(site, &row);
	}
	if (json)
		json_close(&first, ']');
	return EXIT_FINE;
}

/* False after a message. */
static bool find_site(struct mail_command *command)
{
	const char *data = getenv("SUPERVISOR_DATA") ? getenv("SUPERVISOR_DATA") : "/data";
	const char *name = command->options.arguments > 1 ? command->options.argument[1] : NULL;
	struct worker_context context;

	worker_load(&context);
	command->cluster = context.cluster;
	command->site = name ? cluster_find_share(context.cluster, name) : NULL;
	if (name && !command->site) {
		log_warnx("found \"%s\", expected a site of the cluster file", name);
		return false;
	}
	command->root = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (command->root < 0)
		log_warn("the mail is on the data nodes: open %s", data);
	return command->root >= 0;
}

int cmd_mail(int argc, char **argv)
{
	struct mail_command command;

	if (client_options(argc, argv, 0, 2, &command.options) < 0)
		return EXIT_USAGE;
	if (command.options.arguments > 0 && strcmp(command.options.argument[0], "list") != 0)
		return usage_error(argv[0], "found %s, expected list", command.options.argument[0]);
	return find_site(&command) ? list(&command) : EXIT_NO;
}
