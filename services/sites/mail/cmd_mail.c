/*
 * supervisor mail …, on a data node. Both have all sites' files, so either will do, and no site
 * wakes.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/node/outgoing/feature.h"
#include "services/sites/mail/count.h"
#include "services/sites/mail/feature.h"
#include "services/sites/mail/folder.h"
#include "services/sites/mail/headers.h"
#include "services/sites/mail/journal.h"
#include "services/sites/mail/request.h"
#include "src/base/buffer.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/utf8.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/confirm.h"
#include "src/cli/line_filter.h"
#include "src/cli/verbs.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"
#include "src/syntax/moment.h"
#include "src/worker/worker.h"

#define LIST_ROW   "%-32s %-10s %7s %7s %7s %7s %9s  %s%s%s\n"
#define REQUEST_MS 120000
#define LOOK_MS	   200

struct mail_command {
	struct client_options options;
	const struct cluster *cluster;
	const struct cluster_share *site; /* NULL: none was named */
	struct line_filter filter;
	int root, folder;
	struct arena arena;
	const char **found; /* lines of the log, or names of files in the queue */
	size_t count;
};

static void add_found(struct mail_command *command, const char *text)
{
	command->found = arena_grow(&command->arena, command->found, command->count, sizeof(text));
	if (!command->found || !(text = arena_strndup(&command->arena, text, strlen(text))))
		fatal("list the mail");
	command->found[command->count++] = text;
}

/* For --lines. */
static size_t first_shown(const struct mail_command *command)
{
	return command->count - MIN(command->count, (size_t)command->filter.lines);
}

/* ---- list */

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
	if (site_is_arriving(site))
		return "arriving";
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

static uint32_t refused_of(const struct site_row *row)
{
	return row->queue.count[QUEUE_REFUSED] + row->queue.count[QUEUE_BOUNCED];
}

static void print_json_row(bool *first, const struct cluster_share *site,
			   const struct site_row *row)
{
	json_open(first, NULL, '{');
	json_string(first, "site", site->name);
	json_string(first, "state", row->state);
	json_number(first, "waiting", row->queue.count[QUEUE_WAITING]);
	json_number(first, "oldest_s", row->oldest_s);
	json_number(first, "held", row->queue.count[QUEUE_HELD]);
	json_number(first, "refused", refused_of(row));
	json_number(first, "sent", row->sent);
	json_number(first, "limit", mail_site(site)->limit);
	json_string(first, "response", row->count.response);
	json_string(first, "responded", row->responded);
	json_close(first, '}');
}

static void print_row(const struct cluster_share *site, const struct site_row *row)
{
	char waiting[16], age[32] = "-", held[16], refused[16], hour[32];

	snprintf(waiting, sizeof(waiting), "%u", row->queue.count[QUEUE_WAITING]);
	snprintf(held, sizeof(held), "%u", row->queue.count[QUEUE_HELD]);
	snprintf(refused, sizeof(refused), "%u", refused_of(row));
	snprintf(hour, sizeof(hour), "%u/%u", row->sent, mail_site(site)->limit);
	if (row->queue.count[QUEUE_WAITING] > 0)
		client_duration((uint64_t)row->oldest_s * 1000, age, sizeof(age));
	printf(LIST_ROW, site->name, row->state, waiting, age, held, refused, hour, row->responded,
	       row->responded[0] ? " " : "-", row->count.response);
}

static int list(struct mail_command *command)
{
	const bool json = command->options.json;
	bool first = true;

	if (json)
		json_open(&first, NULL, '[');
	else
		printf(LIST_ROW, "SITE", "MAIL", "WAITING", "OLDEST", "HELD", "REFUSED",
		       "THIS HOUR", "LAST RESPONSE", "", "");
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

/* ---- log */

static void add_line(void *owner, const char *line)
{
	struct mail_command *command = owner;

	if (line_filter_passes(&command->filter, line))
		add_found(command, line);
}

static int show_log(struct mail_command *command)
{
	bool first = true;

	if (journal_read(command->root, command->site->name, add_line, command) < 0) {
		log_warn("%s: read its mail log", command->site->name);
		return EXIT_NO;
	}
	if (command->options.json)
		json_open(&first, NULL, '[');
	for (size_t i = first_shown(command); i < command->count; i++)
		if (command->options.json)
			json_string(&first, NULL, command->found[i]);
		else
			puts(command->found[i]);
	if (command->options.json)
		json_close(&first, ']');
	return EXIT_FINE;
}

/* ---- queue, resend and delete */

/* All is printable. What cannot be read is "". */
struct message_row {
	const char *state;
	char written[MOMENT_BYTES], id[QUEUE_ID_MAX + 1], to[MAIL_ADDRESS_BYTES];
	char from[128], subject[128], script[HEADER_SCRIPT_BYTES];
	char line[2048];
};

static void read_message(int folder, const struct queue_entry *entry, struct message_row *row)
{
	static struct headers headers;
	const int file = served_open(folder, entry->name, 0);
	struct stat st = {0};
	const off_t length = file < 0 ? -1 : folder_read_recipient(file, row->to, &st);

	headers.text[0] = '\0';
	if (length < 0)
		row->to[0] = '\0';
	else
		headers_read(&headers, file, length);
	if (file >= 0)
		close(file);
	row->state = folder_state_name(entry->state);
	moment_text(st.st_mtime, row->written);
	snprintf(row->id, sizeof(row->id), "%.*s", entry->id_bytes, entry->name);
	headers_get(&headers, "From", row->from, sizeof(row->from));
	headers_get(&headers, "Subject", row->subject, sizeof(row->subject));
	headers_get(&headers, HEADER_SCRIPT, row->script, sizeof(row->script));
	snprintf(row->line, sizeof(row->line), "%s %s %s to %s; script: %s; From: %s; Subject: %s",
		 row->written, row->state, utf8_make_printable(row->id), row->to,
		 row->script[0] ? row->script : "none", row->from, row->subject);
}

static bool has_id(const struct queue_entry *entry, const char *id)
{
	return strlen(id) == (size_t)entry->id_bytes && strncmp(entry->name, id, strlen(id)) == 0;
}

static void add_message(void *owner, const struct queue_entry *entry)
{
	struct mail_command *command = owner;
	const struct client_options *options = &command->options;
	bool selected = options->arguments == 2;
	struct message_row row;

	for (int i = 2; i < options->arguments; i++)
		selected |= has_id(entry, options->argument[i]);
	if (selected && (options->grep || options->since)) {
		read_message(command->folder, entry, &row);
		selected = line_filter_passes(&command->filter, row.line);
	}
	if (selected)
		add_found(command, entry->name);
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Oldest first. False after a message. */
static bool select_messages(struct mail_command *command)
{
	const char *site = command->site->name;

	command->folder = folder_open(command->root, site);
	const long files =
		command->folder < 0 ? -1 : folder_walk(command->folder, add_message, command);
	if (files < 0 && errno == EBUSY) {
		log_warnx("%s is in quarantine: reading its files could crash this node", site);
		return false;
	}
	if (files < 0 && errno != ENOENT) {
		log_warn("%s: read " QUEUE_FOLDER, site);
		return false;
	}
	if (files > QUEUE_FILES_MAX)
		log_warnx("%s: only the first %d files in " QUEUE_FOLDER " are read", site,
			  QUEUE_FILES_MAX);
	if (command->count > 0)
		qsort(command->found, command->count, sizeof(*command->found), compare_names);
	return true;
}

static void print_json_message(bool *first, const struct message_row *row)
{
	json_open(first, NULL, '{');
	json_string(first, "id", row->id);
	json_string(first, "state", row->state);
	json_string(first, "written", row->written);
	json_string(first, "to", row->to);
	json_string(first, "from", row->from);
	json_string(first, "subject", row->subject);
	json_string(first, "script", row->script);
	json_close(first, '}');
}

static int show_queue(struct mail_command *command)
{
	struct queue_entry entry;
	struct message_row row;
	bool first = true;

	if (!select_messages(command))
		return EXIT_NO;
	if (first_shown(command) > 0)
		log_warnx("the last %ld of %zu messages; --lines shows more", command->filter.lines,
			  command->count);
	if (command->options.json)
		json_open(&first, NULL, '[');
	for (size_t i = first_shown(command); i < command->count; i++) {
		folder_parse_name(command->found[i], &entry);
		read_message(command->folder, &entry, &row);
		if (command->options.json)
			print_json_message(&first, &row);
		else
			puts(row.line);
	}
	if (command->options.json)
		json_close(&first, ']');
	return EXIT_FINE;
}

/* Has the service do that with the selected messages, and waits for it. False after a message. */
static bool ask_service(const struct mail_command *command, const char *action)
{
	static struct buffer request;
	const char *site = command->site->name;
	FILE *to = buffer_begin(&request);
	struct queue_entry entry;

	fprintf(to, "%s%c", action, '\0');
	for (size_t i = 0; i < command->count; i++)
		if (folder_parse_name(command->found[i], &entry))
			fprintf(to, "%.*s%c", entry.id_bytes, entry.name, '\0');
	buffer_end(&request);
	if (request_store(command->root, site, request.text, request.size) < 0) {
		if (errno == EEXIST)
			log_warnx("%s: an earlier resend or delete is not done yet", site);
		else
			log_warn("write " REQUEST_FOLDER "/%s", site);
		return false;
	}
	for (int ms = 0; ms < REQUEST_MS; ms += LOOK_MS) {
		if (!request_waits(command->root, site))
			return true;
		poll(NULL, 0, LOOK_MS);
	}
	log_warnx("%s: not done yet; the service mail of the node that serves the site will do it",
		  site);
	return false;
}

/* A selection that finds nothing is probably mistyped. */
static int found_none(const struct mail_command *command)
{
	const struct client_options *options = &command->options;

	if (options->arguments == 2 && !options->grep) {
		answer_line("no messages");
		return EXIT_FINE;
	}
	log_warnx("found no such message; `supervisor mail queue %s` lists them",
		  command->site->name);
	return EXIT_NO;
}

static int resend(struct mail_command *command)
{
	char text[128];

	if (!select_messages(command))
		return EXIT_NO;
	if (command->count == 0)
		return found_none(command);
	if (!ask_service(command, REQUEST_RESEND))
		return EXIT_NO;
	snprintf(text, sizeof(text), "%zu queued again%s", command->count,
		 command->site->suspended ? "; they wait until the site is resumed" : "");
	answer_line(text);
	return EXIT_FINE;
}

static int delete_messages(struct mail_command *command)
{
	char text[128 + NAME_BYTES];
	size_t left = 0;
	struct stat st;

	if (!select_messages(command))
		return EXIT_NO;
	if (command->count == 0)
		return found_none(command);
	snprintf(text, sizeof(text), "Delete %zu of the messages of %s?", command->count,
		 command->site->name);
	if ((!command->options.yes && !confirm(text, "not deleted", "--yes deletes them")) ||
	    !ask_service(command, REQUEST_DELETE))
		return EXIT_NO;
	for (size_t i = 0; i < command->count; i++)
		left += fstatat(command->folder, command->found[i], &st, AT_SYMLINK_NOFOLLOW) == 0;
	if (left > 0) {
		log_warnx("%zu of %zu are not deleted: see `supervisor log mail`", left,
			  command->count);
		return EXIT_NO;
	}
	snprintf(text, sizeof(text), "%zu deleted", command->count);
	answer_line(text);
	return EXIT_FINE;
}

/* ---- */

static int open_data(void)
{
	const char *data = getenv("SUPERVISOR_DATA");

	return open(data ? data : "/data", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void mail_warn_of_resume(const struct cluster *before, const struct cluster *after)
{
	for (size_t i = 0; i < before->share_count; i++) {
		const struct cluster_share *site = cluster_find_share(after, before->share[i].name);
		const bool resumes =
			before->share[i].suspended == SITE_SUSPENDED && site && !site->suspended;
		const int root = resumes ? open_data() : -1;
		struct queue_summary queue;
		if (root < 0)
			continue;
		if (folder_summarize(root, site->name, &queue) == 0 &&
		    queue.count[QUEUE_WAITING] > 0)
			log_warnx(
				"warning: %s will send its waiting mail (%u). Look for spam first: "
				"`supervisor mail queue %s`",
				site->name, queue.count[QUEUE_WAITING], site->name);
		close(root);
	}
}

/* False after a message. */
static bool find_site(struct mail_command *command)
{
	const bool named = command->options.arguments > 1;
	const char *name = command->options.argument[1];
	struct worker_context context;

	setenv("SUPERVISOR_RUN", command->options.run_dir, 1); /* for quarantine_has() */
	worker_load(&context);
	command->cluster = context.cluster;
	command->site = named ? cluster_find_share(context.cluster, name) : NULL;
	if (named && !command->site) {
		log_warnx("found \"%s\", expected a site of the cluster file", name);
		return false;
	}
	command->root = open_data();
	if (command->root < 0)
		log_warn("the mail is on the data nodes: open /data");
	return command->root >= 0;
}

int cmd_mail(int argc, char **argv)
{
	static const struct {
		const char *name;
		int (*run)(struct mail_command *command);
		int least, most; /* arguments, with the action */
	} actions[] = {{"list", list, 0, 2},
		       {"log", show_log, 2, 2},
		       {"queue", show_queue, 2, 2},
		       {REQUEST_RESEND, resend, 2, CLIENT_ARGUMENTS_MAX},
		       {REQUEST_DELETE, delete_messages, 2, CLIENT_ARGUMENTS_MAX}};
	static struct mail_command command;
	const struct client_options *options = &command.options;

	if (client_options(argc, argv, 0, CLIENT_ARGUMENTS_MAX, &command.options) < 0 ||
	    !line_filter_init(&command.filter, argv[0], options))
		return EXIT_USAGE;
	const char *action = options->arguments > 0 ? options->argument[0] : "list";
	for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
		if (strcmp(action, actions[i].name) != 0)
			continue;
		if (options->arguments < actions[i].least || options->arguments > actions[i].most)
			return usage_error(argv[0], "%s: expected one site", action);
		/* Ignored, it would seem to limit what is deleted. */
		if (options->lines && actions[i].most > 2)
			return usage_error(argv[0], "%s: found --lines, which it does not take",
					   action);
		return find_site(&command) ? actions[i].run(&command) : EXIT_NO;
	}
	return usage_error(argv[0], "found %s, expected list, log, queue, resend or delete",
			   action);
}
