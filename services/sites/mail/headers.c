#include "services/sites/mail/headers.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/sites/mail/feature.h"
#include "services/sites/mail/post.h"
#include "services/sites/mail/sender.h"
#include "src/base/small_file.h"
#include "src/base/utf8.h"

#define LINE_BYTES_MAX 998 /* RFC 5322. A relay might break a longer line into two headers */

static const char *const senders[] = {"From", "Sender", "Resent-From", "Resent-Sender"};
#define SENDERS (sizeof(senders) / sizeof(senders[0]))

struct field {
	const char *name, *value, *end; /* `end` is behind its last line */
	size_t name_bytes, longest_line;
};

/* False: no header begins there, so the body does. */
static bool parse_field(const char *at, struct field *field)
{
	*field = (struct field){.name = at};
	while (*at > ' ' && *at <= '~' && *at != ':')
		at++;
	field->name_bytes = (size_t)(at - field->name);
	at += strspn(at, " \t");
	if (field->name_bytes == 0 || *at != ':')
		return false;
	field->value = at + 1;
	at = field->name;
	do {
		const size_t line = strcspn(at, "\n");
		field->longest_line = MAX(field->longest_line, line);
		at += line + (at[line] == '\n');
	} while (*at == ' ' || *at == '\t');
	field->end = at;
	return true;
}

static bool is_named(const struct field *field, const char *name)
{
	return strlen(name) == field->name_bytes &&
	       strncasecmp(field->name, name, field->name_bytes) == 0;
}

bool headers_read(struct headers *headers, int file, off_t length)
{
	size_t bytes = (size_t)MIN(length, HEADERS_BYTES);
	const char *at = headers->text;
	bool after_cr = false;

	headers->text[0] = '\0';
	if (small_file_fill(file, headers->text, bytes) != (ssize_t)bytes) {
		headers->text[0] = '\0';
		return false;
	}
	/* CR and LF stay together. */
	if ((off_t)bytes < length && headers->text[bytes - 1] == '\r' &&
	    lseek(file, -1, SEEK_CUR) >= 0)
		bytes--;
	headers->unread = length - (off_t)bytes;
	headers->text[post_clean(headers->text, bytes, &after_cr)] = '\0';
	for (struct field field; parse_field(at, &field); at = field.end)
		if (field.longest_line > LINE_BYTES_MAX)
			return false;
	headers->end = (size_t)(at - headers->text);
	return *at || headers->unread == 0;
}

char *headers_get(const struct headers *headers, const char *name, char *value, size_t bytes)
{
	struct field field;
	size_t used = 0;

	for (const char *at = headers->text; used == 0 && parse_field(at, &field); at = field.end) {
		if (!is_named(&field, name))
			continue;
		for (at = field.value; at < field.end && used < bytes - 1; at++)
			if (*at != '\n' && (used > 0 || (*at != ' ' && *at != '\t')))
				value[used++] = (char)(*at == '\t' ? ' ' : *at);
	}
	value[used] = '\0';
	return utf8_make_printable(value);
}

static size_t sender_index(const struct field *field)
{
	size_t i = 0;

	while (i < SENDERS && !is_named(field, senders[i]))
		i++;
	return i;
}

bool headers_print(const struct headers *headers, const struct cluster *cluster,
		   const struct cluster_share *site, FILE *to)
{
	static char value[HEADERS_BYTES + 1];
	const char *body = headers->text + headers->end;
	bool seen[SENDERS] = {0}, replaced = false;
	struct field field;
	char reply_to[2];

	for (const char *at = headers->text; parse_field(at, &field); at = field.end) {
		const size_t sender = sender_index(&field);
		if (is_named(&field, HEADER_SCRIPT) || is_named(&field, HEADER_SENDER) ||
		    (sender < SENDERS && seen[sender]))
			continue;
		if (sender < SENDERS) {
			seen[sender] = true;
			*stpncpy(value, field.value, (size_t)(field.end - field.value)) = '\0';
		}
		if (sender == SENDERS || sender_is_allowed(cluster, site, value)) {
			fwrite(at, 1, (size_t)(field.end - at), to);
		} else if (is_named(&field, "From")) {
			replaced = true;
			fprintf(to, "From: %s\n", mail_site(site)->from);
			if (strchr(value, '@') &&
			    !*headers_get(headers, "Reply-To", reply_to, sizeof(reply_to)))
				fprintf(to, "Reply-To:%s", value);
		}
	}
	/* A lenient relay would look for more headers behind a line that is none. */
	fprintf(to, "%s%s", *body && *body != '\n' ? "\n" : "", body);
	return replaced;
}
