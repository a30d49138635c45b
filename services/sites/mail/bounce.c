#include "services/sites/mail/bounce.h"

#include <inttypes.h>
#include <string.h>

#include "src/base/utf8.h"

#define US_PER_S 1000000

static void print_failure(const struct failure *failure, FILE *to)
{
	char id[QUEUE_ID_MAX + 1];

	snprintf(id, sizeof(id), "%.*s", failure->entry.id_bytes, failure->entry.name);
	fprintf(to, "\n  To:      %s\n  From:    %s\n  Subject: %s\n  Reason:  %s\n  ID:      %s\n",
		failure->to, failure->from, failure->subject, failure->why,
		utf8_make_printable(id));
}

void bounce_print(const struct cluster_share *site, const struct failure *failure, size_t count,
		  uint64_t now_us, FILE *to)
{
	const char *address = mail_site(site)->from;
	const time_t now = (time_t)(now_us / US_PER_S);
	char date[sizeof("Www, DD Mmm YYYYYYYYYYY HH:MM:SS +0000")];

	strftime(date, sizeof(date), "%a, %d %b %Y %T +0000", gmtime(&now));
	/* Auto-Submitted: no vacation program responds (RFC 3834). */
	fprintf(to,
		"From: Mail Delivery System <%s>\nTo: <%s>\nSubject: Undelivered mail of %s\n"
		"Date: %s\nMessage-ID: <bounce.%" PRIu64 ".%s%s>\nAuto-Submitted: auto-replied\n"
		"MIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\n"
		"Content-Transfer-Encoding: 8bit\n\n"
		"The site %s has written mail that cannot be delivered.\n"
		"It is kept in the site's folder " QUEUE_FOLDER
		". Your hosting provider can send it again.\n",
		address, address, site->host, date, now_us, site->name, strchr(address, '@'),
		site->host);
	for (size_t i = 0; i < count; i++)
		print_failure(&failure[i], to);
}
