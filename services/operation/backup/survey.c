#include "services/operation/backup/survey.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "services/operation/backup/exclude.h"
#include "services/operation/backup/task.h"
#include "services/storage/scrub/extents.h"
#include "src/base/descriptor.h"
#include "src/worker/text.h"
#include "src/base/log.h"
#include "src/base/tree.h"

#define DIRECTORIES_MAX 4000000	    /* 32 MB, of which only the used part takes memory */
#define TREE_BYTES	(512 << 10) /* a smaller file has all its extents in its inode */

/* The directory that is being read. */
struct level {
	struct survey *survey;
	size_t length; /* of its path, with the slash */
	bool is_new, is_changed;
};

/* Sets the path to that entry's. False: it is excluded. */
static bool enter(const struct level *level, const char *name)
{
	struct survey *s = level->survey;

	if (level->length)
		s->path[level->length - 1] = '/';
	snprintf(s->path + level->length, sizeof(s->path) - level->length, "%s", name);
	return !exclude_matches(s->excluded, s->path);
}

static bool is_too_long(const struct survey *s, int depth)
{
	return strlen(s->top) + 1 + strlen(s->path) >= PATH_MAX || depth >= TREE_DEPTH_MAX;
}

/* The site may have removed or replaced the entry. */
static int unless_gone(void)
{
	return errno == ENOENT || errno == ENOTDIR || errno == ELOOP || errno == ESTALE ? 0 : -1;
}

static int walk(int fd, const char *name, int depth, void *owner, tree_each_entry *each)
{
	const int below = tree_open(fd, name);

	return below < 0 ? unless_gone()
			 : fd_close(below, tree_walk_entries(below, depth, owner, each));
}

static uint64_t hash_of(const char *path, ino_t inode)
{
	const uint64_t key[2] = {inode};
	uint64_t hash = 0;

	crypto_shorthash((uint8_t *)&hash, (const uint8_t *)path, strlen(path),
			 (const uint8_t *)key);
	return hash;
}

static int compare_hashes(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uint64_t));
}

/* With more of them, restic tries the rest, and the job fails by its limits. */
static int leave_out(struct survey *s, const char *reason)
{
	const size_t used = strlen(s->note);

	if (s->left_out == SURVEY_LEFT_OUT_MAX)
		return 0;
	s->left_out++;
	s->excluded = task_text("%s%s\n", s->excluded, exclude_pattern(s->path, false));
	text_format(s->note + used, sizeof(s->note) - used, "%s/%.80s (%s)", used ? ", " : "",
		    s->path, reason);
	return 0;
}

struct count {
	struct level level;
	size_t entries;
};

static int count_entry(void *owner, int fd, const struct dirent *entry, int depth)
{
	struct count *count = owner;

	(void)fd;
	(void)depth;
	count->entries += enter(&count->level, entry->d_name);
	return count->entries > count->level.survey->entries_max;
}

static bool is_crowded(const struct level *level, int fd, const char *name)
{
	const bool crowded = level->survey->entries_max &&
			     walk(fd, name, 0, &(struct count){*level, 0}, count_entry) > 0;

	level->survey->path[level->length - 1] = '\0';
	return crowded;
}

/* A damaged file has a name that can be looked up. Otherwise its directory is damaged. */
static int leave_out_unreadable(struct survey *s, int fd, const char *name)
{
	if (errno != EIO)
		return unless_gone();
	const int entry = openat(fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	return entry < 0 ? -1 : fd_close(entry, leave_out(s, "damaged"));
}

static int look_before(void *owner, int fd, const struct dirent *entry, int depth)
{
	const struct level *level = owner;
	struct survey *s = level->survey;
	struct stat st;

	if (!enter(level, entry->d_name))
		return 0;
	if (is_too_long(s, depth))
		return leave_out(s, "path too long");
	if (fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return leave_out_unreadable(s, fd, entry->d_name);
	if (S_ISREG(st.st_mode) && st.st_size > TREE_BYTES &&
	    extents_check(fd, entry->d_name, &st) == EXTENTS_DAMAGED)
		return leave_out(s, "damaged");
	if (S_ISREG(st.st_mode) && st.st_size - st.st_blocks * DEV_BSIZE > (off_t)s->holes_max)
		return leave_out(s, "sparse file");
	if (!S_ISDIR(st.st_mode))
		return 0;
	struct level below = {.survey = s, .length = strlen(s->path) + 1};
	if (is_crowded(&below, fd, entry->d_name))
		return leave_out(s, "too many entries for backup-memory");
	if (s->directories == DIRECTORIES_MAX)
		fatalx("found more than %d directories: use `backup-exclude`", DIRECTORIES_MAX);
	const size_t directories = s->directories;
	s->directory[s->directories++] = hash_of(s->path, st.st_ino);
	if (walk(fd, entry->d_name, depth + 1, &below, look_before) == 0)
		return 0;
	if (errno != EIO)
		return -1;
	s->directories = directories;
	s->path[below.length - 1] = '\0';
	return leave_out(s, "damaged");
}

void survey_begin(struct survey *s)
{
	s->begun = time(NULL);
	s->directory = allocated(calloc(DIRECTORIES_MAX, sizeof(*s->directory)));
	if (walk(AT_FDCWD, s->top, 0, &(struct level){.survey = s}, look_before) < 0)
		fatal("read the files in %s", s->top);
	qsort(s->directory, s->directories, sizeof(*s->directory), compare_hashes);
}

/* A rename sets the ctime of what is renamed, but not its mtime, nor any time of what is below. */
static int look_after(void *owner, int fd, const struct dirent *entry, int depth)
{
	const struct level *level = owner;
	struct survey *s = level->survey;
	struct stat st;

	if ((entry->d_type == DT_REG && !level->is_new && !level->is_changed) ||
	    !enter(level, entry->d_name) || is_too_long(s, depth))
		return 0;
	if (fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return unless_gone();
	if (level->is_new && st.st_ctime < s->begun) {
		text_format(s->moved, sizeof(s->moved), "/%.*s", (int)level->length - 1, s->path);
		s->change = SURVEY_MOVED;
		return 1;
	}
	if (level->is_changed && st.st_ctime >= s->begun && st.st_mtime < s->begun)
		s->change = SURVEY_CHANGED;
	if (!S_ISDIR(st.st_mode))
		return 0;
	const uint64_t hash = hash_of(s->path, st.st_ino);
	struct level below = {
		s, strlen(s->path) + 1,
		!bsearch(&hash, s->directory, s->directories, sizeof(hash), compare_hashes),
		st.st_ctime >= s->begun};
	s->found_again += !below.is_new;
	return walk(fd, entry->d_name, depth + 1, &below, look_after);
}

enum survey_change survey_end(struct survey *s)
{
	if (walk(AT_FDCWD, s->top, 0, &(struct level){.survey = s, .is_changed = true},
		 look_after) < 0)
		fatal("read the files in %s", s->top);
	free(s->directory);
	return MAX(s->change, s->found_again < s->directories ? SURVEY_CHANGED : SURVEY_SAME);
}
