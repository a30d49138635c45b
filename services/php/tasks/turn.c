#include "services/php/tasks/turn.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"

#define NUMBER_BYTES 24

struct path {
	char text[PATH_MAX];
};

static struct path path_of(const struct turn *turn)
{
	struct path path;

	snprintf(path.text, sizeof(path.text), "%s/" TURN_FILE, turn->directory);
	return path;
}

/* The site can delete or rename the file. Another node then locks a new one. */
static bool is_there(const struct turn *turn, int fd)
{
	struct stat opened, named;

	return fstat(fd, &opened) == 0 && S_ISREG(opened.st_mode) && opened.st_nlink > 0 &&
	       lstat(path_of(turn).text, &named) == 0 && named.st_ino == opened.st_ino;
}

static ssize_t read_number(int fd, char text[NUMBER_BYTES])
{
	const ssize_t n = pread(fd, text, NUMBER_BYTES - 1, 0);

	text[n > 0 ? n : 0] = '\0';
	return n;
}

bool turn_take(struct turn *turn)
{
	struct flock all = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	const struct path path = path_of(turn);
	char text[NUMBER_BYTES];

	int fd = open(path.text, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
	if (fd < 0) {
		log_warn("open %s", path.text);
		return false;
	}
	/* It may have been deleted since it was opened. */
	if (fcntl(fd, F_SETLK, &all) < 0 || !is_there(turn, fd) || read_number(fd, text) < 0) {
		close(fd);
		return false;
	}
	turn->fd = fd;
	turn->begun = (time_t)strtoll(text, NULL, 10);
	return true;
}

bool turn_is_ours(const struct turn *turn)
{
	char text[NUMBER_BYTES];

	/* What is not in memory must be read from the server, which refuses whose lock is lost. */
	posix_fadvise(turn->fd, 0, 0, POSIX_FADV_DONTNEED);
	return is_there(turn, turn->fd) && read_number(turn->fd, text) >= 0;
}

static bool write_file(const struct turn *turn, time_t minute, const char *results)
{
	char *text = NULL;
	const int length = asprintf(&text, "%lld%s\n", (long long)minute, results);
	const bool written = length > 0 && is_there(turn, turn->fd) &&
			     pwrite(turn->fd, text, (size_t)length, 0) == length &&
			     ftruncate(turn->fd, length) == 0;

	if (length > 0)
		free(text);
	return written;
}

/* In a new file, unless another node has had the turn meanwhile. So no task that is due is lost. */
static bool take_again(struct turn *turn)
{
	struct turn again = {.directory = turn->directory, .fd = -1};

	if (!turn_take(&again))
		return false;
	close(turn->fd);
	turn->fd = again.fd;
	return again.begun == 0;
}

bool turn_begin(struct turn *turn, time_t minute, const char *results)
{
	if (!is_there(turn, turn->fd) && !take_again(turn))
		return false;
	/* At the site's quota there may be room for the minute alone. Its tasks may free some. */
	for (int alone = 0; alone <= 1; alone++)
		if (write_file(turn, minute, alone ? "" : results) && fsync(turn->fd) == 0) {
			turn->begun = minute;
			return true;
		} else if (errno != EDQUOT && errno != ENOSPC) {
			break;
		}
	log_warn("write %s/" TURN_FILE, turn->directory);
	return false;
}

void turn_note(const struct turn *turn, const char *results)
{
	if (!write_file(turn, turn->begun, results))
		log_warn("write %s/" TURN_FILE, turn->directory);
}
