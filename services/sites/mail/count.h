/*
 * What is known of a site's mail. It is stored where no site can reach it, so that it survives a
 * restart and a takeover. DIR/.mail-counts/SITE has three lines, with times in seconds since 1970:
 *
 *   START SENT               the site's present hour
 *   TIME REFUSALS RESPONSE   the relay's last response
 *   BOUNCES                  in that hour; they are part of SENT too
 *
 * The empty file SITE~alarm says that the queue has held or refused messages. So the alarm returns
 * at once after a restart or a takeover, even if the site rests.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_COUNT_H
#define SUPERVISOR_SERVICES_MAIL_COUNT_H

#include <stdint.h>
#include <time.h>

#include "services/sites/mail/post.h"

#define COUNT_FOLDER	  ".mail-counts"
#define COUNT_ALARM	  "~alarm"
#define COUNT_BOUNCES_MAX 10 /* in an hour */

struct mail_count {
	time_t start; /* of the hour: when its first message was sent */
	uint32_t sent, bounces;
	time_t responded;  /* 0: never */
	uint32_t refusals; /* in a row */
	char response[POST_RESPONSE_BYTES];
};

/* In the present hour. */
uint32_t count_sent(const struct mail_count *count, time_t now);
/* How many more messages the limit allows now. */
uint32_t count_left(const struct mail_count *count, uint32_t limit, time_t now);
bool count_allows_bounce(const struct mail_count *count, time_t now);
void count_add(struct mail_count *count, uint32_t messages, time_t now);

/* Takes each stored line that is ahead of `count`. `root`: the open DIR. */
void count_load(struct mail_count *count, int root, const char *site, time_t now);
/* 0, or -1 with errno. */
int count_store(const struct mail_count *count, int root, const char *site);
/* Makes or removes SITE~alarm. A failure only delays the alarm, and is logged. */
void count_mark_alarm(int root, const char *site, bool raised);

#endif
