#include "services/operation/backup/purged.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "services/operation/backup/task.h"
#include "src/base/descriptor.h"
#include "src/worker/text.h"
#include "src/base/log.h"
#include "src/base/tree.h"

#define LINE_BYTES (NAME_BYTES + 32)

/* NULL: it does not exist. */
static FILE *open_list(const char *path)
{
	const int fd = tree_open_path(path);
	FILE *list = fd < 0 ? NULL : fdopen(fd, "r");

	if (!list && errno != ENOENT)
		fatal("open %s", path);
	return list;
}

/* At the end it closes the list, and returns false. */
static bool read_line(FILE *list, char name[LINE_BYTES], time_t *when)
{
	if (fgets(name, LINE_BYTES, list)) {
		*when = strtoll(text_split(name), NULL, 10);
		return true;
	}
	if (ferror(list))
		fatal("read the list of purged sites");
	fclose(list);
	return false;
}

time_t purged_time(const char *site)
{
	char name[LINE_BYTES];
	time_t last = 0, when = 0;

	for (FILE *list = open_list(PURGED_FILE); list && read_line(list, name, &when);)
		if (strcmp(name, site) == 0)
			last = MAX(last, when);
	return last;
}

void purged_add(const char *site, time_t when)
{
	task_make(BACKUP_FOLDER, 0700, 0);
	const int fd = open(PURGED_FILE, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	/* The newline comes first: a full disk may have cut the last line. */
	if (fd < 0 || dprintf(fd, "\n%s %ld", site, when) < 0 || fd_close(fd, fsync(fd)) < 0)
		fatal("write " PURGED_FILE);
}

void purged_install(const char *directory)
{
	const char *path = task_text("%s%s", directory, &PURGED_FILE[strlen(DATA)]);
	char name[LINE_BYTES];
	time_t when = 0;

	for (FILE *list = open_list(path); list && read_line(list, name, &when);)
		if (when > purged_time(name))
			purged_add(name, when);
}
