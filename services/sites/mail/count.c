#include "services/sites/mail/count.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/utf8.h"

#define HOUR_S 3600

/* A start in the near future counts too: the other node's clock may be a little ahead. */
static bool is_current(const struct mail_count *count, time_t now)
{
	return count->start > now - HOUR_S && count->start < now + HOUR_S;
}

uint32_t count_sent(const struct mail_count *count, time_t now)
{
	return is_current(count, now) ? count->sent : 0;
}

uint32_t count_left(const struct mail_count *count, uint32_t limit, time_t now)
{
	const uint32_t sent = count_sent(count, now);

	return sent < limit ? limit - sent : 0;
}

bool count_allows_bounce(const struct mail_count *count, time_t now)
{
	return !is_current(count, now) || count->bounces < COUNT_BOUNCES_MAX;
}

void count_add(struct mail_count *count, uint32_t messages, time_t now)
{
	if (!is_current(count, now)) {
		count->start = now;
		count->sent = 0;
		count->bounces = 0;
	}
	count->sent += messages;
}

void count_load(struct mail_count *count, int root, const char *site, time_t now)
{
	char path[PATH_MAX], text[128 + POST_RESPONSE_BYTES], *rest;
	struct mail_count stored;

	snprintf(path, sizeof(path), COUNT_FOLDER "/%s", site);
	small_file_read(root, path, text, sizeof(text));
	stored.start = (time_t)strtoll(text, &rest, 10);
	stored.sent = (uint32_t)strtoul(rest, &rest, 10);
	if (count_sent(&stored, now) > count_sent(count, now)) {
		count->start = stored.start;
		count->sent = stored.sent;
		const char *third = *rest ? strchr(rest + 1, '\n') : NULL;
		count->bounces = third ? (uint32_t)strtoul(third, NULL, 10) : 0;
	}
	stored.responded = (time_t)strtoll(rest, &rest, 10);
	if (stored.responded <= count->responded)
		return;
	count->responded = stored.responded;
	count->refusals = (uint32_t)strtoul(rest, &rest, 10);
	rest += strspn(rest, " ");
	snprintf(count->response, sizeof(count->response), "%.*s", (int)strcspn(rest, "\n"), rest);
	utf8_make_printable(count->response);
}

int count_store(const struct mail_count *count, int root, const char *site)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), COUNT_FOLDER "/%s", site);
	const int fd = openat(root, path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return -1;
	/* Of one length, so that it is overwritten in place, also on a full disk. */
	const bool good =
		dprintf(fd, "%20lld %10u\n%20lld %10u %*s\n%10u\n", (long long)count->start,
			count->sent, (long long)count->responded, count->refusals,
			POST_RESPONSE_BYTES, count->response, count->bounces) > 0 &&
		fdatasync(fd) == 0;
	close(fd);
	return good ? 0 : -1;
}

void count_mark_alarm(int root, const char *site, bool raised)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), COUNT_FOLDER "/%s" COUNT_ALARM, site);
	const int result =
		raised ? openat(root, path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600)
		       : unlinkat(root, path, 0);
	/* Without the folder no service has run yet. It looks at each site after its start. */
	if (result < 0 && errno != ENOENT)
		log_warn("%s %s", raised ? "make" : "remove", path);
	if (result >= 0 && raised)
		close(result);
}
