#include "services/web/certificates/pace.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/web/certificates/pair.h"
#include "src/base/log.h"

#define ORDER_S 60L
#define BURST	100
#define RESERVE 20

/* Until the earlier orders no longer count. */
static time_t debt_s(const char *store, time_t now, char path[PAIR_PATH_BYTES])
{
	struct stat st;

	snprintf(path, PAIR_PATH_BYTES, "%s/.orders", store);
	/* Far in the future: the clock was wrong. */
	if (stat(path, &st) < 0 || st.st_mtime > now + ORDER_S * BURST * 3)
		return 0;
	return MAX(st.st_mtime - now, 0);
}

time_t pace_next(const char *store, time_t now, bool spare)
{
	char path[PAIR_PATH_BYTES];
	const time_t wait_s =
		debt_s(store, now, path) - ORDER_S * (BURST - 1 - (spare ? RESERVE : 0));

	return wait_s > 0 ? now + wait_s : 0;
}

void pace_count(const char *store, time_t now)
{
	char path[PAIR_PATH_BYTES];
	const struct timespec until = {.tv_sec = now + debt_s(store, now, path) + ORDER_S};
	const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0 || futimens(fd, (struct timespec[]){until, until}) < 0)
		log_warn("write %s", path);
	if (fd >= 0)
		close(fd);
}
