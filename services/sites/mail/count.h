/*
 * How many messages a site has sent in its present hour. The count is stored where no site can
 * reach it, so that it survives a restart and a takeover: DIR/.mail-counts/SITE holds the start of
 * the hour in seconds since 1970, and the number.
 */
#ifndef SUPERVISOR_SERVICES_MAIL_COUNT_H
#define SUPERVISOR_SERVICES_MAIL_COUNT_H

#include <stdint.h>
#include <time.h>

#define COUNT_FOLDER ".mail-counts"

struct mail_count {
	time_t start; /* of the hour: when its first message was sent */
	uint32_t sent;
};

/* How many more messages the limit allows now. */
uint32_t count_left(const struct mail_count *count, uint32_t limit, time_t now);
void count_add(struct mail_count *count, uint32_t messages, time_t now);

/* Takes the stored count if it is ahead of this one. `root`: the open DIR. */
void count_load(struct mail_count *count, int root, const char *site, time_t now);
/* 0, or -1 with errno. */
int count_store(const struct mail_count *count, int root, const char *site);

#endif
