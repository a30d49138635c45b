#include "services/sites/mail/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/mail/count.h"
#include "src/base/utf8.h"
#include "src/syntax/moment.h"

#define FILE_BYTES (4 << 20)
#define LINE_BYTES 2048

static const char *path_of(const char *site, const char *ending, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, COUNT_FOLDER "/%s%s", site, ending);
	return path;
}

int journal_open(int root, const char *site)
{
	char path[PATH_MAX], old[PATH_MAX];
	struct stat st;

	if (fstatat(root, path_of(site, JOURNAL_NEW, path), &st, 0) == 0 &&
	    st.st_size >= FILE_BYTES &&
	    renameat(root, path, root, path_of(site, JOURNAL_OLD, old)) < 0)
		return -1;
	return openat(root, path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
}

int journal_add(int journal, const char *format, ...)
{
	char line[LINE_BYTES - MOMENT_BYTES - 2], now[MOMENT_BYTES];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(line, sizeof(line), format, arguments);
	va_end(arguments);
	utf8_make_printable(line);
	return dprintf(journal, "%s %s\n", moment_text(time(NULL), now), line) < 0 ? -1 : 0;
}

static int read_file(int root, const char *path, void (*visit)(void *owner, const char *line),
		     void *owner)
{
	const int fd = openat(root, path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
	char line[LINE_BYTES];

	if (!file && fd >= 0)
		close(fd);
	if (!file)
		return errno == ENOENT ? 0 : -1;
	while (fgets(line, sizeof(line), file)) {
		line[strcspn(line, "\n")] = '\0';
		visit(owner, utf8_make_printable(line));
	}
	const bool failed = ferror(file);
	fclose(file);
	return failed ? -1 : 0;
}

int journal_read(int root, const char *site, void (*visit)(void *owner, const char *line),
		 void *owner)
{
	char path[PATH_MAX];

	if (read_file(root, path_of(site, JOURNAL_OLD, path), visit, owner) < 0)
		return -1;
	return read_file(root, path_of(site, JOURNAL_NEW, path), visit, owner);
}
