/*
 * The headers of a queued message. The site can change its file at any time, so the relay gets the
 * copy that was checked.
 *
 * mail() puts two headers of its own first, which are not sent: X-Queue-Script has the calling
 * files, and X-Queue-Sender the argument of -f. A site that writes the file itself can forge both.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_HEADERS_H
#define SUPERVISOR_SERVICES_MAIL_HEADERS_H

#include <stdio.h>
#include <sys/types.h>

#include "src/site/site.h"

#define HEADERS_BYTES	    (256 << 10)
#define HEADER_SCRIPT	    "X-Queue-Script"
#define HEADER_SENDER	    "X-Queue-Sender"
#define HEADER_SCRIPT_BYTES 700

struct headers {
	char text[HEADERS_BYTES + 1]; /* the start of the message, after post_clean() */
	size_t end;		      /* of the last header */
	off_t unread;		      /* bytes of the file behind `text` */
};

/* From the offset of `file`, where `length` bytes are left. False: it has become shorter, or has
 * headers or a header line that are too long. */
bool headers_read(struct headers *headers, int file, off_t length);
/* The first header of that name as one printable line, cut to fit; "" if there is none. */
char *headers_get(const struct headers *headers, const char *name, char *value, size_t bytes);
/*
 * Prints `text` for the relay, without the senders that sender_is_allowed() refuses. Such a From
 * becomes Reply-To, and the site's `mail-from` takes its place: the result is then true.
 */
bool headers_print(const struct headers *headers, const struct cluster *cluster,
		   const struct cluster_share *site, FILE *to);

#endif
