#include "services/web/access-log/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "src/base/buffer.h"
#include "src/base/descriptor.h"
#include "src/base/tree.h"
#include "src/syntax/moment.h"

#define FILE_DIVISOR   2000 /* of the disk: 1.6% for a site that is flooded each day */
#define FILE_BYTES_MIN (UINT64_C(1) << 20)
/* As for the alarm `nearly-full`. */
#define FREE_DIVISOR   10
#define FREE_BYTES_MAX (UINT64_C(20) << 30)

const char *archive_day(time_t time, char text[ARCHIVE_DAY_BYTES])
{
	strftime(text, ARCHIVE_DAY_BYTES, "%F", gmtime(&time));
	return text;
}

static int make_folder(int parent, const char *name)
{
	const int fd = tree_open(parent, name);

	if (fd >= 0 || (mkdirat(parent, name, 0700) < 0 && errno != EEXIST))
		return fd;
	return tree_open(parent, name);
}

static int open_file(int data, const char *site, time_t now)
{
	char day[ARCHIVE_DAY_BYTES];
	const int top = make_folder(data, ARCHIVE);
	const int folder = top < 0 ? -1 : fd_close(top, make_folder(top, archive_day(now, day)));

	return folder < 0
		       ? -1
		       : fd_close(folder, openat(folder, site,
						 O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
}

/* With one call, because both web nodes may send lines at once. */
static int write_lines(int fd, const char *lines, size_t bytes, time_t now, uint64_t room)
{
	struct buffer stamped = {0};
	FILE *to = buffer_begin(&stamped);
	char time[MOMENT_BYTES];

	moment_text(now, time);
	for (const char *end = NULL; (end = memchr(lines, '\n', bytes)); lines = end + 1) {
		fprintf(to, "%s %.*s\n", time, (int)(end - lines), lines);
		bytes -= (size_t)(end + 1 - lines);
	}
	if ((uint64_t)ftell(to) >= room)
		fprintf(to, "%s%c\n", time, ARCHIVE_CUT);
	buffer_end(&stamped);
	errno = ENOSPC; /* a short write sets none */
	const bool whole = write(fd, stamped.text, stamped.size) == (ssize_t)stamped.size;
	free(stamped.text);
	return whole ? 0 : -1;
}

int archive_append(int data, const char *site, const char *lines, size_t bytes)
{
	const time_t now = time(NULL);
	struct statvfs disk;
	struct stat st;

	if (fstatvfs(data, &disk) < 0)
		return -1;
	if (disk.f_bavail < MIN(disk.f_blocks / FREE_DIVISOR, FREE_BYTES_MAX / disk.f_frsize)) {
		errno = ENOSPC;
		return -1;
	}
	const uint64_t most = MAX(disk.f_blocks * disk.f_frsize / FILE_DIVISOR, FILE_BYTES_MIN);
	const int fd = open_file(data, site, now);
	if (fd < 0 || fstat(fd, &st) < 0)
		return fd < 0 ? -1 : fd_close(fd, -1);
	errno = EFBIG;
	if ((uint64_t)st.st_size >= most ||
	    write_lines(fd, lines, bytes, now, most - (uint64_t)st.st_size) < 0)
		return fd_close(fd, -1);
	return fd;
}

static int delete_if_before(void *oldest, int top, const char *day, int depth)
{
	(void)depth;
	if (strcmp(day, oldest) < 0)
		tree_remove(top, day); /* the next call goes on after a failure */
	return 0;
}

void archive_delete_old(int data)
{
	char oldest[ARCHIVE_DAY_BYTES];

	archive_day(time(NULL) - ARCHIVE_DAYS * DAY_S, oldest);
	tree_walk_below(data, ARCHIVE, 0, oldest, delete_if_before);
}

static int delete_file(void *site, int top, const char *day, int depth)
{
	const int folder = tree_open(top, day);

	(void)depth;
	return folder < 0 ? -1 : fd_close(folder, tree_remove(folder, *(const char **)site));
}

int archive_delete_site(int data, const char *site)
{
	return tree_has(data, ARCHIVE) ? tree_walk_below(data, ARCHIVE, 0, &site, delete_file) : 0;
}
