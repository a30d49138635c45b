#include "services/operation/settings/place.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/base/unpack.h"
#include "src/cli/client.h"
#include "src/clusterfile/parse.h"
#include "src/syntax/file.h"

#define RELOAD_MS 60000

/* What settings consist of. The last one says whose turn it is. */
static const char *const parts[] = {"services", "profiles", "cluster.conf"};
#define PARTS (sizeof(parts) / sizeof(parts[0]))

/* What is on its way into place. */
struct candidate {
	const char *directory;
	char path[PATH_MAX / 2];
	bool has[PARTS], swapped[PARTS], was_there[PARTS];
	char *text;
};

__attribute__((format(printf, 2, 3))) static void say(char text[PLACE_TEXT_BYTES], const char *fmt,
						      ...)
{
	const size_t used = strlen(text);
	va_list ap;

	if (used >= PLACE_TEXT_BYTES - 2)
		return;
	va_start(ap, fmt);
	const int length = vsnprintf(text + used, PLACE_TEXT_BYTES - used - 1, fmt, ap);
	va_end(ap);
	if (length >= 0)
		strcat(text, "\n");
}

int64_t place_number(const char *directory)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/cluster.conf", directory);
	return stat(path, &st) < 0 || st.st_mtime < 0 ? 0 : (int64_t)st.st_mtime;
}

/* Which part a file belongs to; PARTS: none. */
static size_t part_of(const char *name)
{
	size_t i = 0;

	for (; i < PARTS; i++) {
		const size_t length = strlen(parts[i]);
		const bool folder = i < PARTS - 1;
		if (strncmp(name, parts[i], length) == 0 && name[length] == (folder ? '/' : '\0'))
			break;
	}
	return i;
}

static int unpack(void *owner, const struct tar_file *file)
{
	struct candidate *candidate = owner;
	const size_t part = part_of(file->name);

	if (part == PARTS || !file->data)
		return 0;
	candidate->has[part] = true;
	if (unpack_file(candidate->path, file) == 0)
		return 0;
	say(candidate->text, "write %s/%s: %s", candidate->path, file->name, strerror(errno));
	return -1;
}

static void remove_candidate(const struct candidate *candidate)
{
	const int fd = open(candidate->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 || tree_remove(fd, PLACE_NEXT) < 0)
		log_warn("remove %s", candidate->path);
	if (fd >= 0)
		close(fd);
}

/* What an archive does not bring is as it is now. */
static bool borrow(const struct candidate *candidate, const char *name)
{
	char here[PATH_MAX], there[PATH_MAX];

	snprintf(here, sizeof(here), "%s/%s", candidate->directory, name);
	snprintf(there, sizeof(there), "%s/%s", candidate->path, name);
	if (access(here, F_OK) < 0 || symlink(here, there) == 0)
		return true;
	say(candidate->text, "link %s: %s", there, strerror(errno));
	return false;
}

static bool prepare(struct candidate *candidate, const char *directory, const char *archive,
		    size_t bytes, char text[PLACE_TEXT_BYTES])
{
	*candidate = (struct candidate){.directory = directory, .text = text};
	snprintf(candidate->path, sizeof(candidate->path), "%s/" PLACE_NEXT, directory);
	text[0] = '\0';
	remove_candidate(candidate);
	if (mkdir(candidate->path, 0700) < 0) {
		say(text, "make %s: %s", candidate->path, strerror(errno));
		return false;
	}
	const char *error = tar_each(archive, bytes, unpack, candidate);
	if (error)
		say(text, "the archive of settings: %s", error);
	else if (!candidate->has[PARTS - 1] && text[0] == '\0')
		say(text, "found no cluster.conf in the archive of settings");
	return text[0] == '\0';
}

struct outcome {
	const struct candidate *candidate;
	int code;
};

/* A finding names the file as whoever has written it knows it. */
static void hear(void *owner, const struct control_record *record)
{
	struct outcome *outcome = owner;
	const struct candidate *candidate = outcome->candidate;
	const struct control_change *change = &record->change;
	const size_t length = strlen(candidate->path);

	if (record->type == CONTROL_END)
		outcome->code = record->end.code;
	else if (record->type != CONTROL_CHANGE_RECORD || strcmp(change->what, "kept") == 0)
		;
	else if (strcmp(change->what, "refused") != 0)
		say(candidate->text, "%s %s", change->what, change->text);
	else if (strncmp(change->text, candidate->path, length) == 0)
		say(candidate->text, "%s", change->text + length + 1);
	else
		say(candidate->text, "%s", change->text);
}

/* The supervising process loads it, or says what that would do. */
static bool load(const struct candidate *candidate, bool only_check)
{
	struct control_request request = {.verb = CONTROL_RELOAD,
					  .flags = only_check ? CONTROL_CHECK : CONTROL_NO_WAIT};
	struct outcome outcome = {.candidate = candidate, .code = -1};

	if (only_check)
		snprintf(request.name, sizeof(request.name), PLACE_NEXT);
	client_ask(getenv("SUPERVISOR_RUN"), &request, RELOAD_MS, hear, &outcome);
	if (outcome.code == -1)
		say(candidate->text, "the supervising process does not answer");
	return outcome.code == 0;
}

/* Only a node itself knows its memory. */
static void warn_of_size(const struct candidate *candidate)
{
	static struct config_report ignored;
	struct arena arena = {0};
	struct file_text file;
	const char *path = arena_printf(&arena, "%s/cluster.conf", candidate->path),
		   *name = getenv("SUPERVISOR_NODE");
	const struct cluster *cluster =
		path && name && file_read(&arena, path, &file) == 0
			? cluster_parse(&arena, path, file.text, file.size, &ignored)
			: NULL;
	const struct cluster_node *self = cluster ? cluster_find_node(cluster, name) : NULL;

	for (size_t i = 0; self && features[i]; i++) {
		const struct feature *feature = features[i];
		const char *text =
			feature->warn_of_machine ? feature->warn_of_machine(cluster, self) : NULL;
		if (text)
			say(candidate->text, PLACE_WARNING "%s", text);
	}
	arena_free(&arena);
}

bool place_check(const char *directory, const char *archive, size_t bytes,
		 char text[PLACE_TEXT_BYTES])
{
	struct candidate candidate;
	bool good = prepare(&candidate, directory, archive, bytes, text) &&
		    borrow(&candidate, "node.conf");

	for (size_t i = 0; i < PARTS && good; i++)
		good = candidate.has[i] || borrow(&candidate, parts[i]);
	if (good)
		warn_of_size(&candidate);
	good = good && load(&candidate, true);
	remove_candidate(&candidate);
	return good;
}

/* There is no moment in which a file is missing. Twice: as before. */
static bool swap(struct candidate *candidate, size_t part)
{
	char here[PATH_MAX], next[PATH_MAX];

	snprintf(here, sizeof(here), "%s/%s", candidate->directory, parts[part]);
	snprintf(next, sizeof(next), "%s/%s", candidate->path, parts[part]);
	if (!candidate->swapped[part])
		candidate->was_there[part] = access(here, F_OK) == 0;
	const bool away = candidate->swapped[part] && !candidate->was_there[part];
	/* The C library has no such call. */
	if (syscall(SYS_renameat2, AT_FDCWD, away ? here : next, AT_FDCWD, away ? next : here,
		    candidate->was_there[part] ? RENAME_EXCHANGE : RENAME_NOREPLACE) < 0) {
		say(candidate->text, "exchange %s: %s", here, strerror(errno));
		return false;
	}
	candidate->swapped[part] = !candidate->swapped[part];
	return true;
}

bool place_take(const char *directory, const char *archive, size_t bytes,
		char text[PLACE_TEXT_BYTES])
{
	struct candidate candidate;
	bool good = prepare(&candidate, directory, archive, bytes, text);

	for (size_t i = 0; i < PARTS && good; i++)
		good = !candidate.has[i] || swap(&candidate, i);
	good = good && load(&candidate, false);
	for (size_t i = 0; i < PARTS && !good; i++)
		if (candidate.swapped[i])
			swap(&candidate, i);
	remove_candidate(&candidate);
	return good;
}
