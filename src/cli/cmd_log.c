/* supervisor log SERVICE: prints what the log process keeps (src/log/store.h). */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"
#include "src/cli/commands.h"
#include "src/log/store.h"

#define LINES_DEFAULT 50

struct file {
	char path[512];
	int fd;
};

static bool open_log(struct file *file, const char *run_dir, const char *name, const char *suffix)
{
	snprintf(file->path, sizeof(file->path), "%s/log/%s.log%s", run_dir, name, suffix);
	struct stat st;
	/* The directory is the log process's: nothing that it puts there makes us wait, or leads
	 * elsewhere. */
	file->fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (file->fd < 0)
		return false;
	if (fstat(file->fd, &st) == 0 && S_ISREG(st.st_mode))
		return true;
	close(file->fd);
	errno = EINVAL;
	return false;
}

/* "2026-01-31T12:34:56.789Z text" */
static void print_json(char *line)
{
	bool first = true;
	char *text = line + strcspn(line, " ");

	if (*text)
		*text++ = '\0';
	json_open(&first, NULL, '{');
	json_string(&first, "time", line);
	json_string(&first, "text", text);
	json_close(&first, '}');
}

/* The same bytes as lines, each an object. The end of one may come with the next portion. */
static void convert(const char *bytes, size_t count)
{
	static char line[STORE_LINE_BYTES + 64];
	static size_t used;

	for (size_t i = 0; i < count; i++) {
		if (bytes[i] != '\n' && used < sizeof(line) - 1) {
			line[used++] = bytes[i];
			continue;
		}
		line[used] = '\0';
		used = 0;
		print_json(line);
	}
}

/* Copies from the present place to the end. */
static void copy(int fd, bool json)
{
	char buffer[16384];
	ssize_t n;

	while ((n = read(fd, buffer, sizeof(buffer))) > 0)
		if (json)
			convert(buffer, (size_t)n);
		else
			fwrite(buffer, 1, (size_t)n, stdout);
	fflush(stdout);
}

/* Places fd so that `lines` lines remain; returns how many of them are missing. Files are rotated
 * early: they stay small. */
static long seek_lines(int fd, long lines)
{
	struct stat st;
	char *text = NULL;
	off_t at = 0;

	if (fstat(fd, &st) == 0 && st.st_size > 0)
		text = malloc((size_t)st.st_size);
	if (!text)
		return lines;
	ssize_t n = pread(fd, text, (size_t)st.st_size, 0);
	for (at = n; at > 0; at--)
		if (text[at - 1] == '\n' && at != n && lines-- == 1)
			break;
	/* The first line of the file has no newline before it. */
	long missing = at > 0 ? 0 : lines - 1;
	lseek(fd, at, SEEK_SET);
	free(text);
	return missing < 0 ? 0 : missing;
}

static int follow(struct file *now, const struct client_options *options)
{
	const char *run_dir = options->run_dir, *name = options->argument[0];
	_Alignas(struct inotify_event) char events[4096];
	char directory[512];
	int notify = inotify_init1(IN_CLOEXEC);

	snprintf(directory, sizeof(directory), "%s/log", run_dir);
	if (notify < 0 ||
	    inotify_add_watch(notify, directory, IN_MODIFY | IN_CREATE | IN_MOVED_TO) < 0) {
		log_warn("watch %s", directory);
		return EXIT_NO;
	}
	for (;;) {
		struct stat here, there;
		copy(now->fd, options->json);
		if (stat(now->path, &there) == 0 && fstat(now->fd, &here) == 0 &&
		    here.st_ino != there.st_ino) {
			copy(now->fd,
			     options->json); /* what came between our last look and the rotation */
			close(now->fd);
			if (!open_log(now, run_dir, name, ""))
				return EXIT_NO;
			continue;
		}
		if (read(notify, events, sizeof(events)) < 0 && errno != EINTR)
			return EXIT_NO;
		if (ferror(stdout))
			return EXIT_NO;
	}
}

/* Whether the file was rotated after we had opened it: it has the older one's name now. */
static bool is_same(int one, int other)
{
	struct stat a, b;

	return fstat(one, &a) == 0 && fstat(other, &b) == 0 && a.st_ino == b.st_ino;
}

int cmd_log(int argc, char **argv)
{
	struct client_options options;
	struct file now, before;

	if (client_options(argc, argv, 1, 1, &options) < 0)
		return EXIT_USAGE;
	const char *name = options.argument[0];
	char *rest = NULL;
	long lines = options.lines ? strtol(options.lines, &rest, 10) : LINES_DEFAULT;
	if (rest && (*rest || rest == options.lines || lines < 0))
		return usage_error(argv[0], "found %s, expected a number of lines", options.lines);
	if (strchr(name, '/') || !open_log(&now, options.run_dir, name, "")) {
		log_warnx("nothing is kept in %s/log of a service called \"%s\"", options.run_dir,
			  name);
		return EXIT_NO;
	}
	answer_is_whole();
	long missing = lines ? seek_lines(now.fd, lines) : (lseek(now.fd, 0, SEEK_END), 0);
	if (missing > 0 && open_log(&before, options.run_dir, name, ".1")) {
		if (!is_same(now.fd, before.fd)) {
			seek_lines(before.fd, missing);
			copy(before.fd, options.json);
		}
		close(before.fd);
	}
	if (options.follow)
		return follow(&now, &options);
	copy(now.fd, options.json);
	return EXIT_FINE;
}
