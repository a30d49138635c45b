#include "services/operation/notify/message.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "services/operation/monitor/digest.h"
#include "services/sites/mail/post.h"
#include "services/operation/notify/feature.h"
#include "src/base/buffer.h"
#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/subprocess.h"

#define SHOWN_MAX  100
#define CHAT_BYTES 2000 /* Discord refuses more */

struct message {
	const struct worker_context *context;
	char subject[2 * PROBLEM_TITLE_BYTES];
	const struct digest_line *problem[SHOWN_MAX];
	size_t count, open; /* the first `open` of them are not resolved */
};

/* Lines of printable text, as a string of JSON or of curl's configuration. */
static void print_quoted(FILE *to, const char *before, const char *text)
{
	fprintf(to, "%s\"", before);
	for (; *text; text++)
		if (*text == '\n')
			fputs("\\n", to);
		else
			fprintf(to, *text == '"' || *text == '\\' ? "\\%c" : "%c", *text);
	fputc('"', to);
}

bool message_request(const char *url, const char *json)
{
	static struct buffer settings; /* a command line would show the URL's token */
	FILE *to = buffer_begin(&settings);
	char status[8] = "";

	print_quoted(to,
		     "silent\nshow-error\ngloboff\nmax-time = 20\noutput = /dev/null\nwrite-out = "
		     "%{response_code}\nurl = ",
		     url);
	if (json)
		print_quoted(to, "\njson = ", json);
	buffer_end(&settings);
	const struct subprocess curl = {.argv = (char *[]){MESSAGE_CURL, "-q", "-K", "-", NULL},
					.input = subprocess_input(settings.text, settings.size),
					.flags = SUBPROCESS_TIED | SUBPROCESS_UNBLOCK};
	const int code = subprocess_capture(&curl, status, sizeof(status));
	close(curl.input);
	if (code == 0 && status[0] != '2')
		log_warnx("found the HTTP status %s, expected 2xx", status);
	return code == 0 && status[0] == '2';
}

/* The subject, and the other titles that fit. Chats show it as markup, so it has no text of a site. */
static void write_chat_text(const struct message *message, const char *newline,
			    char text[CHAT_BYTES])
{
	int used = snprintf(text, CHAT_BYTES, "%s", message->subject);

	for (size_t i = 1; i < message->count; i++) {
		char *end = text + used;
		used += snprintf(end, (size_t)(CHAT_BYTES - used), "%s%s: %s", newline,
				 i < message->open ? "PROBLEM" : "RESOLVED",
				 message->problem[i]->title);
		if (used >= CHAT_BYTES) {
			*end = '\0';
			return;
		}
	}
}

static void print_teams_card(FILE *to, const struct message *message)
{
	char text[CHAT_BYTES];

	write_chat_text(message, "\n\n", text);
	print_quoted(to,
		     ",\"type\":\"message\",\"attachments\":[{"
		     "\"contentType\":\"application/vnd.microsoft.card.adaptive\","
		     "\"content\":{\"type\":\"AdaptiveCard\",\"version\":\"1.2\","
		     "\"body\":[{\"type\":\"TextBlock\",\"wrap\":true,\"text\":",
		     text);
	fputs("}]}}]", to);
}

static void print_details(FILE *to, const struct message *message)
{
	print_quoted(to, ",\"cluster\":", message->context->cluster->name);
	print_quoted(to, ",\"node\":", message->context->self->name);
	for (size_t i = 0; i < message->count; i++) {
		const struct words *titles = &message->problem[i]->titles;
		print_quoted(to, i ? ",{\"title\":" : ",\"problems\":[{\"title\":",
			     message->problem[i]->title);
		print_quoted(to,
			     ",\"detail\":", i < message->open ? message->problem[i]->text : "");
		for (size_t k = 0; k < titles->count; k++)
			print_quoted(to, k ? "," : ",\"titles\":[", titles->word[k]);
		fprintf(to, "%s,\"resolved\":%s}", titles->count ? "]" : "",
			i < message->open ? "false" : "true");
	}
	fputc(']', to);
}

/*
 * Google Chat refuses unknown fields. A workflow of Teams shows only `attachments`, which mean
 * something else to Slack and Discord. Both are known by their paths: Teams has many host names.
 */
static bool send_webhook(const struct message *message, const char *url)
{
	static struct buffer json;
	FILE *to = buffer_begin(&json);
	char text[CHAT_BYTES];

	write_chat_text(message, "\n", text);
	print_quoted(to, "{\"text\":", text);
	if (fnmatch("*/v1/spaces/*/messages[?]*", url, 0) != 0) {
		print_quoted(to, ",\"content\":", text);
		print_details(to, message);
	}
	if (strstr(url, "/triggers/manual/paths/invoke"))
		print_teams_card(to, message);
	fputc('}', to);
	buffer_end(&json);
	return message_request(url, json.text);
}

static bool send_mail(const struct message *message, const char *address, const char *password)
{
	static struct buffer text;
	const struct cluster *cluster = message->context->cluster;
	const char *from = notify_settings(cluster)->from, *node = message->context->self->name;
	struct post post = {mail_relay(cluster),   password, node,
			    from ? from : address, address,  NULL};
	FILE *to = buffer_begin(&text);
	char date[40];

	strftime(date, sizeof(date), "%a, %d %b %Y %T +0000", gmtime(&(time_t){time(NULL)}));
	fprintf(to,
		"From: supervisor <%s>\nTo: <%s>\nSubject: %s\nDate: %s\nMessage-ID: <%" PRIu64
		".%s.%s>\n"
		"Auto-Submitted: auto-generated\nMIME-Version: 1.0\nContent-Type: text/plain; "
		"charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n",
		post.from, address, message->subject, date, clock_now_us(CLOCK_REALTIME), node,
		post.from);
	for (size_t i = 0; i < message->count; i++)
		if (i < message->open)
			fprintf(to, "PROBLEM: %s\n    %s\n\n", message->problem[i]->title,
				message->problem[i]->text);
		else
			fprintf(to, "RESOLVED: %s\n\n", message->problem[i]->title);
	fprintf(to,
		"As seen by %s. For more, run:\n    supervisor -H %s status\n    supervisor -H %s "
		"events\n",
		node, cluster->name, cluster->name);
	buffer_end(&text);
	post.start = text.text;
	char response[POST_RESPONSE_BYTES];
	const bool sent = post_send(&post, -1, 0, response) == POSTED;
	if (!sent)
		log_warnx("to %s: %s", post.to, response);
	return sent;
}

/* Returns how many lines there are. */
static size_t gather(struct message *message, struct digest *digest, const struct ledger *ledger,
		     size_t target, enum news news)
{
	for (size_t i = 0; i < ledger->count; i++)
		if (ledger_news(ledger, i, target) == news)
			digest_add(digest, &ledger->entry[i].problem);
	digest_end(digest);
	for (size_t i = 0; i < digest->lines && message->count < SHOWN_MAX; i++)
		message->problem[message->count++] = &digest->line[i];
	return digest->lines;
}

bool message_send(const struct worker_context *context, const struct ledger *ledger, size_t target,
		  const char *password)
{
	const char *to = notify_settings(context->cluster)->targets.word[target];
	struct message message = {.context = context};
	struct digest open = {0}, resolved = {0};
	char more[40] = "";
	bool sent = true;

	message.open = gather(&message, &open, ledger, target, NEWS_PROBLEM);
	const size_t all =
		message.open + gather(&message, &resolved, ledger, target, NEWS_RESOLVED);
	if (all > 1)
		snprintf(more, sizeof(more), " (and %zu more)", all - 1);
	if (all > 0) {
		snprintf(message.subject, sizeof(message.subject), "[%s] %s: %s%s",
			 context->cluster->name, message.open ? "PROBLEM" : "RESOLVED",
			 message.problem[0]->title, more);
		sent = notify_is_url(to) ? send_webhook(&message, to)
					 : send_mail(&message, to, password);
		log_info("%s recipient %zu: %s", sent ? "sent to" : "cannot send to", target + 1,
			 message.subject);
	}
	arena_free(&open.arena);
	arena_free(&resolved.arena);
	return sent;
}
