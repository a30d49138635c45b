/*
 * supervisor fill SHARE[/PATH] [FILE|DIRECTORY] [--replace] [--link=NAME], on a data node: puts an
 * archive, or what is in a directory, into a share that may be in use. Without FILE it comes from
 * standard input. The service share-files does the work.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/share-files/feature.h"
#include "services/sites/share-files/share-files.h"
#include "services/sites/share-files/upload.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/cli/client.h"

#define TAR    "/usr/bin/tar"
#define SELDOM 10 /* of the lines, one a second, where each of them stays */

static bool copy_text(char *to, size_t bytes, const char *from)
{
	return (size_t)snprintf(to, bytes, "%s", from) < bytes;
}

/* "a.example/releases/42", perhaps with a slash at its end. */
static bool parse_place(const char *place, struct upload_request *request)
{
	const size_t length = strcspn(place, "/");

	if (length == 0 || length >= sizeof(request->share))
		return false;
	memcpy(request->share, place, length);
	place += length + (place[length] == '/');
	if (!copy_text(request->path, sizeof(request->path), place))
		return false;
	size_t end = strlen(request->path);
	while (end > 0 && request->path[end - 1] == '/')
		request->path[--end] = '\0';
	return end == 0 || upload_path_valid(request->path);
}

/* The whole command line; *source: what is to be read. NULL: standard input. -1: said. */
static int parse(int argc, char **argv, struct upload_request *request, const char **source)
{
	struct client_options options;

	if (client_options(argc, argv, 1, 2, &options) < 0)
		return -1;
	const char *place = options.argument[0], *link = options.link ? options.link : "";
	*source = options.arguments > 1 && strcmp(options.argument[1], "-") != 0
			  ? options.argument[1]
			  : NULL;
	request->replace = options.replace;
	if (!parse_place(place, request))
		usage_error(argv[0], "found \"%s\", expected a share, or a path in it", place);
	else if (*link && (!copy_text(request->link, sizeof(request->link), link) ||
			   !upload_path_valid(request->link)))
		usage_error(argv[0], "found --link=%s, expected a path in the share", link);
	else if (*link && request->path[0] == '\0')
		usage_error(argv[0], "--link needs a PATH in the share that it can lead to");
	else
		return 0;
	return -1;
}

static int enter_directory(const void *fd)
{
	return fchdir(*(const int *)fd);
}

/* What is in a directory, as a stream of tar's. -1 with a message. */
static int open_directory(int directory_fd, pid_t *reader)
{
	char *const argv[] = {"tar", "--create", "--file=-", ".", NULL};
	const struct subprocess tar = {
		.argv = argv, .path = TAR, .prepare = enter_directory, .context = &directory_fd};
	const int archive = subprocess_open(&tar, reader);

	if (archive < 0)
		log_warn("start " TAR);
	return archive;
}

static int open_source(const char *source, pid_t *reader)
{
	struct stat st;

	if (source == NULL) {
		if (!isatty(0))
			return dup(0);
		log_warnx("no FILE, and standard input is a terminal");
		return -1;
	}
	int fd = tree_open_path(source);
	if (fd < 0 && (errno == ELOOP || errno == ENXIO)) {
		log_warnx("%s: found a symbolic link or a special file in another user's "
			  "directory, expected files and directories only",
			  source);
		return -1;
	}
	if (fd < 0 || fstat(fd, &st) < 0) {
		log_warn("%s", source);
		return -1;
	}
	return S_ISDIR(st.st_mode) ? fd_close(fd, open_directory(fd, reader)) : fd;
}

/* Prints what the service says until it has said how it ended. Exit code. */
static int follow(int fd)
{
	const bool terminal = isatty(2);
	unsigned said = 0;
	char line[1024];
	FILE *answers = fdopen(fd, "r");

	while (answers != NULL && fgets(line, sizeof(line), answers) != NULL) {
		const char kind = line[0];
		line[strcspn(line, "\n")] = '\0';
		if (kind == UPLOAD_PROGRESS && (terminal || ++said % SELDOM == 0))
			fprintf(stderr, terminal ? "\r%s" : "%s\n", line + 1);
		else if (terminal)
			fputs("\r\033[K", stderr);
		if (kind == UPLOAD_DONE)
			answer_line(line + 1);
		else if (kind != UPLOAD_PROGRESS)
			log_warnx("%s", line + 1);
		if (kind == UPLOAD_DONE || kind == UPLOAD_FAILED)
			return kind == UPLOAD_DONE ? EXIT_FINE : EXIT_NO;
	}
	log_warnx("the service share-files has ended: nothing of it is in the share, or the rest "
		  "follows when that starts again (supervisor log share-files)");
	return EXIT_NO;
}

int cmd_fill(int argc, char **argv)
{
	struct upload_request request = {.kind = SHARE_FILES_FILL};
	const char *source;
	pid_t reader = 0;

	if (parse(argc, argv, &request, &source) < 0)
		return EXIT_USAGE;
	int archive = open_source(source, &reader);
	if (archive < 0)
		return EXIT_NO;
	int service = share_files_connect();
	if (service < 0) {
		log_warn("ask the service share-files (it runs on data nodes)");
		return EXIT_NO;
	}
	if (socket_send_with(service, &request, sizeof(request), archive) != sizeof(request)) {
		log_warn("ask the service share-files");
		return EXIT_NO;
	}
	close(archive);
	int result = follow(service);
	if (reader > 0 && result == EXIT_FINE && subprocess_wait(reader) > 0) {
		log_warnx("not all of %s could be read", source);
		return EXIT_NO;
	}
	return result;
}
