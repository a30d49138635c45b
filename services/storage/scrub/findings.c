#include "services/storage/scrub/findings.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"

#define COUNT_BYTES 24
#define BEGUN_MAX   3 /* a reboot or a power cut ends a walk too */

void damage_add(struct damage *damage, const char *path)
{
	const size_t bytes = strlen(path) + 1;

	damage->count++;
	if (bytes > sizeof(damage->paths) - damage->bytes)
		return;
	memcpy(damage->paths + damage->bytes, path, bytes);
	damage->bytes += bytes;
}

const char *damage_next(const struct damage *damage, const char *previous)
{
	const char *next = previous ? previous + strlen(previous) + 1 : damage->paths;

	return next < damage->paths + damage->bytes ? next : NULL;
}

const char *findings_path(const char *folder, const char *name)
{
	static char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	return path;
}

bool findings_read(const char *name, struct damage *damage)
{
	static char text[COUNT_BYTES + sizeof(damage->paths) + 1];
	const ssize_t got =
		small_file_read(AT_FDCWD, findings_path(SCRUB_DAMAGED, name), text, sizeof(text));

	damage->count = damage->bytes = 0;
	if (got < 0 && errno == ENOENT)
		return false;
	for (const char *at = text + strlen(text) + 1; at < text + got; at += strlen(at) + 1)
		damage_add(damage, at);
	if (damage->bytes == 0)
		damage_add(damage, SCRUB_UNKNOWN);
	const unsigned long count = strtoul(text, NULL, 10);
	damage->count = count > damage->count ? count : damage->count;
	return true;
}

time_t findings_checked(const char *name)
{
	struct stat st;

	return stat(findings_path(SCRUB_CHECKED, name), &st) == 0 ? st.st_mtime : 0;
}

static bool make_folders(void)
{
	static const char *const folders[] = {SCRUB_FOLDER, SCRUB_CHECKED, SCRUB_BEGUN,
					      SCRUB_DAMAGED, SCRUB_REQUESTS};

	for (size_t i = 0; i < sizeof(folders) / sizeof(*folders); i++)
		if (!tree_make(folders[i], 0700))
			return false;
	return true;
}

bool findings_begin(const char *name)
{
	const int fd = make_folders() ? open(findings_path(SCRUB_BEGUN, name),
					     O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)
				      : -1;
	const bool may = lseek(fd, 0, SEEK_END) < BEGUN_MAX;

	if (may && (write(fd, "", 1) != 1 || fsync(fd) < 0))
		log_warn("note the walk of %s", name);
	if (fd >= 0)
		close(fd);
	return may;
}

void findings_end(const char *name)
{
	unlink(findings_path(SCRUB_BEGUN, name));
}

/* The draft is outside the folder, whose names are all taken for records. */
static bool store(const char *folder, const char *name, const void *data, size_t bytes)
{
	char draft[PATH_MAX];

	snprintf(draft, sizeof(draft), "%s-%s.new", folder, name);
	const char *path = findings_path(folder, name);
	return replace_or_warn(path, data, bytes,
			       &(struct replace_options){.draft = draft, .mode = 0600});
}

bool findings_write(const char *name, const struct damage *damage)
{
	static char text[COUNT_BYTES + sizeof(damage->paths)];
	const size_t length = (size_t)snprintf(text, COUNT_BYTES, "%lu", damage->count) + 1;

	memcpy(text + length, damage->paths, damage->bytes);
	if (damage->count == 0)
		unlink(findings_path(SCRUB_DAMAGED, name));
	return make_folders() &&
	       (damage->count == 0 || store(SCRUB_DAMAGED, name, text, length + damage->bytes)) &&
	       store(SCRUB_CHECKED, name, "", 0);
}

bool findings_request(const char *name, const char *request)
{
	findings_end(name);
	return make_folders() && store(SCRUB_REQUESTS, name, request, strlen(request));
}
