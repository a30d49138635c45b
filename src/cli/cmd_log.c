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
#include "src/cli/line_filter.h"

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

struct reader {
	struct line_filter filter;
	bool json;
	long passed, skipped; /* the first `skipped` lines that pass are not printed */
};

/* From the present place to the last whole line. */
static void copy(int fd, struct reader *reader)
{
	char text[16384];

	for (ssize_t n; (n = read(fd, text, sizeof(text))) > 0;) {
		char *line = text;
		for (char *end; (end = memchr(line, '\n', (size_t)(text + n - line)));
		     line = end + 1) {
			*end = '\0';
			if (!line_filter_passes(&reader->filter, line) ||
			    reader->passed++ < reader->skipped)
				continue;
			if (reader->json)
				print_json(line);
			else
				puts(line);
		}
		if (line > text || n < (ssize_t)sizeof(text))
			lseek(fd, line - (text + n), SEEK_CUR);
		if (n < (ssize_t)sizeof(text))
			break;
	}
	fflush(stdout);
}

/* `before` may be -1. Files are rotated early: they stay small enough to be read twice. */
static void print_last_lines(int before, int now, struct reader *reader)
{
	reader->skipped = LONG_MAX;
	copy(before, reader);
	copy(now, reader);
	reader->skipped = reader->passed - reader->filter.lines;
	reader->passed = 0;
	lseek(before, 0, SEEK_SET);
	lseek(now, 0, SEEK_SET);
	copy(before, reader);
	copy(now, reader);
}

static int follow(struct file *now, const struct client_options *options, struct reader *reader)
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
		copy(now->fd, reader);
		if (stat(now->path, &there) == 0 && fstat(now->fd, &here) == 0 &&
		    here.st_ino != there.st_ino) {
			copy(now->fd,
			     reader); /* what came between our last look and the rotation */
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
	struct reader reader = {.json = options.json};
	if (!line_filter_init(&reader.filter, argv[0], &options))
		return EXIT_USAGE;
	if (strchr(name, '/') || !open_log(&now, options.run_dir, name, "")) {
		log_warnx("nothing is kept in %s/log of a service called \"%s\"", options.run_dir,
			  name);
		return EXIT_NO;
	}
	answer_is_whole();
	const bool older = open_log(&before, options.run_dir, name, ".1");
	print_last_lines(older && !is_same(now.fd, before.fd) ? before.fd : -1, now.fd, &reader);
	if (older)
		close(before.fd);
	return options.follow ? follow(&now, &options, &reader) : EXIT_FINE;
}
