#include "services/operation/backup/exclude.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/backup/task.h"
#include "src/worker/text.h"
#include "src/base/log.h"
#include "src/base/tree.h"

#define PATTERN_BYTES (2 * (PATH_MAX + NAME_MAX + 1))

char *exclude_pattern(const char *path, bool stars)
{
	char *pattern = allocated(calloc(2, strlen(path) + 1)), *at = pattern;

	for (; *path; path++) {
		if (strchr(stars ? "?[\\" : "*?[\\", *path))
			*at++ = '\\';
		*at++ = (char)(*path == '\n' ? '?' : *path);
	}
	return pattern;
}

/* Copies the text up to the next separator. False at the end. */
static bool take(const char **text, const char *separator, char part[PATTERN_BYTES])
{
	*text += strspn(*text, separator);
	const size_t length = strcspn(*text, separator);
	snprintf(part, PATTERN_BYTES, "%.*s", (int)length, *text);
	*text += length;
	return length > 0;
}

bool exclude_matches(const char *list, const char *path)
{
	char pattern[PATTERN_BYTES];

	while (take(&list, "\n", pattern))
		if (fnmatch(pattern, path, FNM_PATHNAME) == 0)
			return true;
	return false;
}

const char *exclude_below(const char *list, const char *directory)
{
	char pattern[PATTERN_BYTES], part[PATTERN_BYTES], name[PATTERN_BYTES];
	const char *below = "";

	while (take(&list, "\n", pattern)) {
		const char *rest = pattern;
		bool matches = true;
		for (const char *path = directory; matches && take(&path, "/", name);)
			matches = take(&rest, "/", part) && fnmatch(part, name, 0) == 0;
		if (matches && *rest)
			below = task_text("%s%s\n", below, rest + (*rest == '/'));
	}
	return below;
}

struct tally {
	unsigned long moved, failed;
};

struct move {
	const char *pattern;
	int to; /* -1: the restored files have something else in this directory's place */
	struct tally *tally;
};

static int move_entry(void *owner, int fd, const char *name, int depth)
{
	const struct move *move = owner;
	const char *rest = move->pattern;
	char part[PATTERN_BYTES];
	struct stat st;

	if (!take(&rest, "/", part) || fnmatch(part, name, 0) != 0)
		return 0;
	if (!*rest) {
		const bool moved =
			!tree_has(move->to, name) && renameat(fd, name, move->to, name) == 0;
		move->tally->moved += moved;
		move->tally->failed += !moved;
		return 0;
	}
	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (!S_ISDIR(st.st_mode))
		return 0;
	const bool made = mkdirat(move->to, name, 0700) == 0;
	struct move below = {rest, tree_open(move->to, name), move->tally};
	if ((made && (fchown(below.to, st.st_uid, st.st_gid) < 0 ||
		      fchmod(below.to, st.st_mode & 07777) < 0)) ||
	    tree_walk_below(fd, name, depth, &below, move_entry) < 0)
		move->tally->failed++;
	if (below.to >= 0)
		close(below.to);
	if (made)
		unlinkat(move->to, name, AT_REMOVEDIR); /* if it is still empty */
	return 0;
}

void exclude_keep(const char *list, int from, int to)
{
	char pattern[PATTERN_BYTES], shown[200];

	while (take(&list, "\n", pattern)) {
		struct tally tally = {0};
		/* A directory that changes while it is read may hide entries. */
		for (unsigned long before = ULONG_MAX; tally.moved != before;) {
			before = tally.moved;
			tally.failed = 0;
			if (tree_walk(from, 0, &(struct move){pattern, to, &tally}, move_entry) < 0)
				tally.failed++;
		}
		text_format(shown, sizeof(shown), "/%s", pattern);
		if (tally.failed)
			log_warnx("%s is not in the backup, and not all of it fits among the "
				  "restored "
				  "files; `restore --back` brings it back",
				  shown);
		else if (tally.moved)
			log_info("%s is not in the backup, and stays as it was", shown);
	}
}
