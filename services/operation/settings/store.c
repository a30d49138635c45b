#include "services/operation/settings/store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/syntax/file.h"

#define SUFFIX	".tar"
#define AUTHOR	".by"
#define LOCK_S	10
#define LOOK_US 20000

/* 0: it is none of ours. */
static int64_t number_of(const char *name)
{
	char *end;
	const long long number = strtoll(name, &end, 10);

	return name[0] >= '1' && name[0] <= '9' && strcmp(end, SUFFIX) == 0 ? number : 0;
}

int64_t store_newest(const char *directory, int64_t before)
{
	DIR *dir = opendir(directory);
	const struct dirent *entry;
	int64_t newest = 0;

	if (!dir)
		return -1;
	while ((errno = 0, entry = readdir(dir))) {
		const int64_t number = number_of(entry->d_name);
		if (number > newest && number < before)
			newest = number;
	}
	const int saved = errno;
	closedir(dir);
	errno = saved;
	return saved ? -1 : newest;
}

static void path_of(char path[PATH_MAX], const char *directory, int64_t number, const char *suffix)
{
	snprintf(path, PATH_MAX, "%s/%lld%s", directory, (long long)number, suffix);
}

void store_author(const char *directory, int64_t number, char author[STORE_AUTHOR_BYTES])
{
	char path[PATH_MAX];

	path_of(path, directory, number, AUTHOR);
	small_file_read(AT_FDCWD, path, author, STORE_AUTHOR_BYTES);
}

char *store_read(const char *directory, int64_t number, size_t *bytes)
{
	struct file_text file = {0};
	struct arena arena = {0};
	char path[PATH_MAX], *copy = NULL;

	path_of(path, directory, number, SUFFIX);
	int error = file_read(&arena, path, &file);
	if (!error) {
		copy = malloc(file.size + 1);
		error = copy ? 0 : ENOMEM;
	}
	if (copy)
		memcpy(copy, file.text, file.size);
	*bytes = file.size;
	arena_free(&arena);
	errno = error;
	return copy;
}

static void forget_old(const char *directory)
{
	int64_t number = INT64_MAX;
	char path[PATH_MAX];

	for (int kept = 0; kept < STORE_KEPT && number > 0; kept++)
		number = store_newest(directory, number);
	while (number > 0 && (number = store_newest(directory, number)) > 0) {
		path_of(path, directory, number, SUFFIX);
		unlink(path);
		path_of(path, directory, number, AUTHOR);
		unlink(path);
	}
}

/* Held for a moment. Locks of this filesystem are each node's own: a directory can be made once. */
static int lock(const char *path)
{
	const time_t begin = time(NULL);
	struct stat st;

	while (mkdir(path, 0700) < 0) {
		if (errno != EEXIST)
			return -1;
		/* Its node has died over it. */
		if (time(NULL) - begin > LOCK_S && stat(path, &st) == 0 && st.st_ctime < begin)
			rmdir(path);
		usleep(LOOK_US);
	}
	return 0;
}

int store_add(const char *directory, int64_t newest, int64_t number, const char *author,
	      const char *archive, size_t bytes)
{
	char draft[PATH_MAX], path[PATH_MAX], held[PATH_MAX], by[PATH_MAX];
	const struct replace_options options = {.draft = draft, .mode = 0600, .sync = true};

	snprintf(draft, sizeof(draft), "%s/.new", directory);
	snprintf(held, sizeof(held), "%s/.lock", directory);
	path_of(path, directory, number, SUFFIX);
	path_of(by, directory, number, AUTHOR);
	if (lock(held) < 0)
		return -1;
	int result = -1;
	const int64_t found = store_newest(directory, INT64_MAX);
	if (found == newest)
		result = replace_file(AT_FDCWD, by, author, strlen(author), &options);
	else if (found >= 0)
		errno = ESTALE;
	if (result == 0)
		result = replace_write_draft(AT_FDCWD, archive, bytes, &options);
	/* Again: after a stall of the disk, the other node may have broken the lock. */
	if (result == 0 && store_newest(directory, INT64_MAX) != newest) {
		errno = ESTALE;
		result = -1;
	}
	result = result < 0 ? -1 : rename(draft, path);
	const int saved = errno;
	if (result == 0) {
		forget_old(directory);
		if (replace_sync_directory(directory) < 0)
			log_warn("sync %s", directory);
	} else {
		unlink(draft);
	}
	rmdir(held);
	errno = saved;
	return result;
}

const char *store_day(int64_t number, char text[STORE_DAY_BYTES])
{
	return clock_utc(text, STORE_DAY_BYTES, "%F %T", (time_t)number);
}
