#include "src/log/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "src/syntax/moment.h"

#define STAMP_BYTES 25

static void file_name(char *path, size_t bytes, const char *name, const char *suffix)
{
	snprintf(path, bytes, "%s.log%s", name, suffix);
}

bool store_name_valid(const char *name)
{
	if (name[0] == '\0' || name[0] == '.')
		return false;
	for (const char *c = name; *c; c++)
		if (*c == '/' || (unsigned char)*c <= ' ' || *c == 0x7f)
			return false;
	return true;
}

int store_open(struct store_stream *stream, int directory_fd, const char *name)
{
	char path[SERVICE_NAME_BYTES + 8];
	struct stat st;

	if (name != stream->name)
		snprintf(stream->name, sizeof(stream->name), "%s", name);
	stream->file_fd = -1;
	file_name(path, sizeof(path), name, "");
	int fd = openat(directory_fd, path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW,
			0644);
	if (fd < 0)
		return -1;
	stream->file_fd = fd;
	stream->file_bytes = fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;
	return 0;
}

/* Goes on in the file that has the stream's name now; if that cannot be opened, in the old one. */
static void reopen(struct store_stream *stream, int directory_fd)
{
	const int old_fd = stream->file_fd;

	if (store_open(stream, directory_fd, stream->name) < 0)
		stream->file_fd = old_fd;
	else if (old_fd >= 0)
		close(old_fd);
}

static void rotate(struct store_stream *stream, int directory_fd)
{
	char now[SERVICE_NAME_BYTES + 8], before[SERVICE_NAME_BYTES + 8];

	file_name(now, sizeof(now), stream->name, "");
	file_name(before, sizeof(before), stream->name, ".1");
	if (renameat(directory_fd, now, directory_fd, before) == 0)
		reopen(stream, directory_fd);
}

void store_stamp(char *text, size_t bytes, const struct timespec *now)
{
	char second[MOMENT_BYTES];

	snprintf(text, bytes, "%-19.19s.%03ldZ ", moment_text(now->tv_sec, second),
		 now->tv_nsec / 1000000);
}

static bool write_whole(struct store_stream *stream, const char *text, size_t bytes,
			const struct timespec *now)
{
	char stamp[64];

	store_stamp(stamp, sizeof(stamp), now);
	struct iovec part[3] = {
		{.iov_base = stamp, .iov_len = STAMP_BYTES},
		{.iov_base = (void *)(uintptr_t)text, .iov_len = bytes},
		{.iov_base = (void *)(uintptr_t) "\n", .iov_len = 1},
	};
	ssize_t n = writev(stream->file_fd, part, 3);
	if (n > 0)
		stream->file_bytes += (size_t)n;
	if (n == (ssize_t)(STAMP_BYTES + bytes + 1))
		return true;
	stream->error = n < 0 ? errno : ENOSPC;
	return false;
}

static bool write_missing(struct store_stream *stream, const struct timespec *now)
{
	char text[128];

	if (stream->lost == 0)
		return true;
	int n = snprintf(text, sizeof(text), "(%llu lines were lost here: %s)",
			 (unsigned long long)stream->lost, strerror(stream->error));
	return write_whole(stream, text, (size_t)n, now);
}

static void write_line(struct store_stream *stream, int directory_fd, const struct timespec *now)
{
	if (stream->file_fd < 0 && store_open(stream, directory_fd, stream->name) < 0)
		stream->error = errno;
	if (stream->file_fd >= 0 && write_missing(stream, now) &&
	    write_whole(stream, stream->line, stream->held, now))
		stream->lost = 0;
	else
		stream->lost++;
	stream->held = 0;
	if (stream->file_bytes > STORE_FILE_BYTES)
		rotate(stream, directory_fd);
}

/*
 * A byte of UTF-8 or of anything else that no terminal takes for a command. C1 controls are C2 80
 * to C2 9F; the same bytes alone are commands to terminals of 8-bit character sets.
 */
static bool is_harmless(unsigned char before, unsigned char c)
{
	if (c < 0x80)
		return (c >= ' ' && c != 0x7f) || c == '\t';
	return c >= 0xA0 || (before >= 0x80 && before != 0xC2);
}

void store_end(struct store_stream *stream, int directory_fd, const struct timespec *now)
{
	if (stream->held == 0)
		return;
	reopen(stream, directory_fd);
	write_line(stream, directory_fd, now);
}

void store_take(struct store_stream *stream, int directory_fd, const char *data, size_t bytes,
		const struct timespec *now)
{
	reopen(stream, directory_fd); /* somebody may have moved, removed or emptied the file */
	for (size_t i = 0; i < bytes; i++, stream->taken++) {
		if (data[i] == '\n') {
			/* Some end their lines as terminals want it: sshd. */
			if (stream->before == '\r' && stream->held > 0)
				stream->held--;
			write_line(stream, directory_fd, now);
			stream->before = '\n';
			continue;
		}
		/* What a terminal would obey, it shall not find in a log. */
		unsigned char c = (unsigned char)data[i];
		bool harmless = is_harmless(stream->before, c);
		stream->line[stream->held++] = harmless ? data[i] : '?';
		stream->before = harmless || c == '\r' ? c : '?';
		if (stream->held == sizeof(stream->line))
			write_line(stream, directory_fd, now);
	}
}
