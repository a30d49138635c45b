#include "services/sites/database/limits/folder_sizes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/clock.h"
#include "src/base/each.h"
#include "src/base/log.h"

#define INODE_BYTES 4096 /* OCFS2 has a block for each file */
#define CHANGES	    (IN_CREATE | IN_MODIFY | IN_DELETE | IN_MOVE)

struct sized_file {
	const char *name; /* stored behind the struct */
	struct folder_size *folder;
	struct sized_file *next;
	uint64_t bytes, batch; /* of the events that last named it */
	bool queued;
};

static int events = -1;

struct folder_name folder_of_database(const char *name)
{
	struct folder_name folder = {""};

	for (size_t used = 0; *name; name++)
		used += (size_t)snprintf(folder.text + used, sizeof(folder.text) - used,
					 strchr(".-$", *name) ? "@%04x" : "%c", *name);
	return folder;
}

uint64_t folder_file_bytes(int directory, const char *name)
{
	struct stat file;

	if (fstatat(directory, name, &file, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(file.st_mode))
		return 0;
	return (uint64_t)file.st_size + INODE_BYTES;
}

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct sized_file *)a)->name, ((const struct sized_file *)b)->name);
}

static struct sized_file *find_or_add(struct folder_size *folder, const char *name)
{
	struct sized_file **known =
		tfind(&(struct sized_file){.name = name}, &folder->files, by_name);
	const size_t bytes = strlen(name) + 1;

	if (known)
		return *known;
	struct sized_file *file = malloc(sizeof(*file) + bytes);
	if (file)
		*file = (struct sized_file){.name = memcpy(file + 1, name, bytes),
					    .folder = folder};
	if (!file || !tsearch(file, &folder->files, by_name))
		fatal("list %s", folder->path);
	return file;
}

static uint64_t *sum_of(const struct sized_file *file)
{
	/* The copy that ALTER TABLE makes. A # in a table's own name is encoded. */
	if (strncmp(file->name, "#sql", 4) == 0)
		return &file->folder->temporary;
	return strstr(file->name, ".M") ? &file->folder->other_engines : &file->folder->innodb;
}

/* Frees a file that is gone. */
static void measure(struct sized_file *file)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", file->folder->path, file->name);
	*sum_of(file) -= file->bytes;
	file->bytes = folder_file_bytes(AT_FDCWD, path);
	*sum_of(file) += file->bytes;
	if (file->bytes == 0 && !file->queued) {
		tdelete(file, &file->folder->files, by_name);
		free(file);
	}
}

static void enqueue(const void *node, VISIT visit, int depth)
{
	struct sized_file *file = *(struct sized_file *const *)node;
	struct folder_size *folder = file->folder;

	(void)visit;
	(void)depth;
	if (file->queued)
		return;
	file->queued = true;
	file->next = NULL;
	*(folder->first ? &folder->last->next : &folder->first) = file;
	folder->last = file;
}

static void enqueue_all(struct folder_size *folder)
{
	DIR *dir = opendir(folder->path);

	if (!dir && errno != ENOENT)
		fatal("list %s", folder->path);
	FOR_EACH_ENTRY (entry, dir)
		if (entry.type != DT_DIR)
			find_or_add(folder, entry.name);
	twalk(folder->files, enqueue);
}

void folder_size_follow(struct folder_size *folder, const char *path)
{
	if (events < 0 && (events = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) < 0)
		fatal("inotify_init1");
	const int watch = inotify_add_watch(events, path, CHANGES);
	if (watch < 0 && errno != ENOENT)
		fatal("watch %s", path);
	if (watch == folder->watch)
		return;
	tdestroy(folder->files, free);
	free(folder->path);
	*folder = (struct folder_size){.watch = watch};
	if (watch < 0)
		return;
	folder->path = allocated(strdup(path));
	enqueue_all(folder);
	folder->partial = folder->first != NULL;
}

static void apply_event(struct folder_size *folder, const struct inotify_event *event,
			uint64_t batch)
{
	if (event->mask & IN_Q_OVERFLOW && folder->path) {
		enqueue_all(folder);
	} else if (event->wd == folder->watch && event->len > 0) {
		struct sized_file *file = find_or_add(folder, event->name);
		if (file->batch == batch)
			return;
		file->batch = batch;
		measure(file);
	}
}

/* One read, so one stat(2) of a file covers all of its events. */
static void measure_changed(struct folder_size *folder, size_t count)
{
	static alignas(struct inotify_event) char buffer[1 << 20];
	static uint64_t batch;
	const ssize_t length = events < 0 ? 0 : read(events, buffer, sizeof(buffer));

	batch++;
	FOR_EACH_EVENT (event, buffer, length)
		for (size_t i = 0; i < count; i++)
			apply_event(&folder[i], event, batch);
}

static bool measure_next(struct folder_size *folder)
{
	struct sized_file *file = folder->first;

	if (!file)
		return false;
	folder->first = file->next;
	folder->partial &= folder->first != NULL;
	file->queued = false;
	measure(file);
	return true;
}

void folder_sizes_update(struct folder_size *folder, size_t count, uint32_t within_ms)
{
	static size_t turn;

	measure_changed(folder, count);
	uint64_t now_ms = clock_now_ms(CLOCK_MONOTONIC);
	const uint64_t end_ms = now_ms + within_ms;
	for (size_t idle = 0; idle < count && now_ms < end_ms;) {
		idle++;
		if (measure_next(&folder[turn++ % count])) {
			idle = 0;
			now_ms = clock_now_ms(CLOCK_MONOTONIC);
		}
	}
}
