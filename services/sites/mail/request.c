#include "services/sites/mail/request.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "services/sites/mail/folder.h"
#include "src/base/arena.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/site/served.h"

struct request {
	bool deletes;
	const char **id; /* sorted */
	size_t count;
	int folder, error;
};

static const char *path_of(const char *site, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, REQUEST_FOLDER "/%s", site);
	return path;
}

int request_store(int root, const char *site, const char *text, size_t bytes)
{
	char path[PATH_MAX], draft[64];
	const struct replace_options options = {.draft = draft, .mode = 0600};

	snprintf(draft, sizeof(draft), REQUEST_FOLDER "/.%d-%lld", getpid(), (long long)time(NULL));
	if ((mkdirat(root, REQUEST_FOLDER, 0700) < 0 && errno != EEXIST) ||
	    replace_write_draft(root, text, bytes, &options) < 0)
		return -1;
	const int result = linkat(root, draft, root, path_of(site, path), 0), error = errno;
	unlinkat(root, draft, 0);
	errno = error;
	return result;
}

bool request_waits(int root, const char *site)
{
	char path[PATH_MAX];
	struct stat st;

	return fstatat(root, path_of(site, path), &st, 0) == 0;
}

int request_open(int root, const char *site)
{
	char path[PATH_MAX];

	return served_open(root, path_of(site, path), 0);
}

void request_remove(int root, const char *site)
{
	char path[PATH_MAX];

	if (unlinkat(root, path_of(site, path), 0) < 0 && errno != ENOENT)
		log_warn("remove %s", path);
}

static int compare_ids(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool load(struct arena *arena, int file, struct request *request)
{
	struct stat st;
	char *text = fstat(file, &st) < 0 ? NULL : arena_alloc(arena, (size_t)st.st_size + 1);

	if (!text || small_file_fill(file, text, (size_t)st.st_size) < 0)
		return false;
	request->deletes = strcmp(text, REQUEST_DELETE) == 0;
	for (const char *id = text; (id += strlen(id) + 1) < text + st.st_size;) {
		request->id = arena_grow(arena, request->id, request->count, sizeof(*request->id));
		if (!request->id)
			return false;
		request->id[request->count++] = id;
	}
	errno = EINVAL;
	if (request->count == 0 || (!request->deletes && strcmp(text, REQUEST_RESEND) != 0))
		return false;
	qsort(request->id, request->count, sizeof(*request->id), compare_ids);
	return true;
}

static void apply(void *owner, const struct queue_entry *entry)
{
	struct request *request = owner;
	char id[QUEUE_ID_MAX + 1];
	const char *key = id;

	snprintf(id, sizeof(id), "%.*s", entry->id_bytes, entry->name);
	if (!bsearch(&key, request->id, request->count, sizeof(key), compare_ids))
		return;
	const int result = request->deletes ? unlinkat(request->folder, entry->name, 0)
					    : folder_requeue(request->folder, entry);
	if (result < 0 && errno != ENOENT)
		request->error = errno;
}

int request_carry_out(int file, int folder)
{
	struct request request = {.folder = folder};
	struct arena arena = {0};

	if (!load(&arena, file, &request) || folder_walk(folder, apply, &request) < 0)
		request.error = errno;
	arena_free(&arena);
	errno = request.error;
	return request.error ? -1 : 0;
}
