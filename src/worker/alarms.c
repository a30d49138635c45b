#include "src/worker/alarms.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/buffer.h"
#include "src/service/notify_message.h"
#include "src/worker/text.h"
#include "src/worker/worker.h"

#define ITEM_BYTES 1000
#define KINDS_MAX  32 /* in a summary */
#define MORE_BYTES 24 /* "; and 1234 more" */

/* Items of the form "KIND SITE TEXT". In `added` each follows a NUL, which no text can contain. */
static struct buffer added;
/* As they were sent, each with a tab at its end. */
static struct buffer raised;
static struct buffer summary;
static bool adding, raised_degraded;

static void send_summary(const char *text, bool degraded)
{
	static const char cut[] = " [cut]";
	char alarm[ALARM_BYTES], message[NOTIFY_MESSAGE_BYTES];

	if ((size_t)snprintf(alarm, sizeof(alarm), "%s", text) >= sizeof(alarm))
		memcpy(alarm + sizeof(alarm) - sizeof(cut), cut, sizeof(cut));
	/* The text may quote a site or a remote server: a new line would be a new statement. */
	for (char *at = alarm; (at = strchr(at, '\n'));)
		*at = ' ';
	snprintf(message, sizeof(message), "DEGRADED=%d\nALARM=%s", degraded, alarm);
	worker_notify(message);
}

void worker_alarm(const char *text, bool degraded)
{
	free(raised.text);
	raised.text = NULL;
	send_summary(text, degraded);
}

FILE *alarm_begin(const char *kind, const char *site)
{
	if (!adding)
		buffer_begin(&added);
	adding = true;
	fprintf(added.stream, "%c%s %s ", '\0', kind, site ? site : "-");
	return added.stream;
}

void alarm_add(const char *kind, const char *site, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vfprintf(alarm_begin(kind, site), format, arguments);
	va_end(arguments);
}

static const char *next_item(const char *item)
{
	return strchr(item, '\t') + 1;
}

static bool same_kind(const char *one, const char *other)
{
	return strncmp(one, other, strcspn(one, " ") + 1) == 0;
}

/* The items of the kind of `first`, as many as fit into `room`, and at least a part of one. */
static void print_kind(FILE *to, const char *first, int room)
{
	size_t left_out = 0;

	for (const char *item = first; *item; item = next_item(item)) {
		if (!same_kind(first, item))
			continue;
		const char *text = strchr(strchr(item, ' ') + 1, ' ') + 1;
		const int length = (int)strcspn(text, "\t");
		if (item == first)
			room -= fprintf(to, "%.*s", length < room ? length : room, text);
		else if (left_out == 0 && length + 2 <= room)
			room -= fprintf(to, "; %.*s", length, text);
		else
			left_out++;
	}
	if (left_out > 0)
		fprintf(to, "; and %zu more", left_out);
}

/* Each kind gets an equal part of the room that the earlier ones have left. */
static void print_summary(FILE *to, const char *items)
{
	const char *first[KINDS_MAX];
	int kinds = 0;

	for (const char *item = items; *item && kinds < KINDS_MAX; item = next_item(item)) {
		int i = 0;
		while (i < kinds && !same_kind(first[i], item))
			i++;
		if (i == kinds)
			first[kinds++] = item;
	}
	for (int i = 0; i < kinds; i++) {
		const size_t word = strcspn(first[i], "/ ");
		fputs(i > 0 ? "; " : "", to);
		if (i == 0 || word != strcspn(first[i - 1], "/ ") ||
		    strncmp(first[i], first[i - 1], word) != 0)
			fprintf(to, "%.*s: ", (int)word, first[i]);
		print_kind(to, first[i], (ALARM_BYTES - (int)ftell(to)) / (kinds - i) - MORE_BYTES);
	}
}

static void send_items(const char *items)
{
	char message[NOTIFY_MESSAGE_BYTES];

	while (*items) {
		const char *end = memrchr(items, '\t', strnlen(items, ALARM_BYTES - 1));
		snprintf(message, sizeof(message), "ALARM_ITEMS=%.*s", (int)(end + 1 - items),
			 items);
		worker_notify(message);
		items = end + 1;
	}
}

const char *alarms_summary(void)
{
	return summary.text ? summary.text : "";
}

bool alarms_raise(bool degraded)
{
	FILE *to = buffer_begin(&raised);
	char item[ITEM_BYTES];

	if (adding) {
		buffer_end(&added);
		for (size_t at = 1; at < added.size; at += strlen(added.text + at) + 1) {
			text_format(item, sizeof(item), "%s", added.text + at);
			fprintf(to, "%s\t", item);
		}
	}
	adding = false;
	if (buffer_end(&raised) || degraded != raised_degraded) {
		print_summary(buffer_begin(&summary), raised.text);
		buffer_end(&summary);
		send_items(raised.text);
		send_summary(summary.text, degraded);
	}
	raised_degraded = degraded;
	return raised.size > 0;
}
