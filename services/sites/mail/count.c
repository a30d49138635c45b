#include "services/sites/mail/count.h"

#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "src/base/small_file.h"

#define HOUR_S 3600

/* A start in the near future counts too: the other node's clock may be a little ahead. */
static bool is_current(const struct mail_count *count, time_t now)
{
	return count->start > now - HOUR_S && count->start < now + HOUR_S;
}

uint32_t count_left(const struct mail_count *count, uint32_t limit, time_t now)
{
	const uint32_t sent = is_current(count, now) ? count->sent : 0;

	return sent < limit ? limit - sent : 0;
}

void count_add(struct mail_count *count, uint32_t messages, time_t now)
{
	if (!is_current(count, now))
		*count = (struct mail_count){.start = now};
	count->sent += messages;
}

void count_load(struct mail_count *count, int root, const char *site, time_t now)
{
	char path[PATH_MAX], text[64], *rest;
	struct mail_count stored;

	snprintf(path, sizeof(path), COUNT_FOLDER "/%s", site);
	small_file_read(root, path, text, sizeof(text));
	stored.start = (time_t)strtoll(text, &rest, 10);
	stored.sent = (uint32_t)strtoul(rest, NULL, 10);
	if (is_current(&stored, now) && (!is_current(count, now) || stored.sent > count->sent))
		*count = stored;
}

int count_store(const struct mail_count *count, int root, const char *site)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), COUNT_FOLDER "/%s", site);
	const int fd = openat(root, path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return -1;
	/* Of one length, so that it is overwritten in place, also on a full disk. */
	const bool good = dprintf(fd, "%20lld %10u\n", (long long)count->start, count->sent) > 0 &&
			  fdatasync(fd) == 0;
	close(fd);
	return good ? 0 : -1;
}
