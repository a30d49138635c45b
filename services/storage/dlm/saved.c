#include "services/storage/dlm/saved.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/each.h"
#include "src/base/replace.h"
#include "src/base/tree.h"

#define PATH_BYTES (sizeof(SAVED_DIRECTORY) + 2 + WIRE_LOCKSPACE_BYTES)
#define NEW_PATH   SAVED_DIRECTORY "/.new"

int saved_write(const struct wire_message *message)
{
	char path[PATH_BYTES];
	uint8_t bytes[WIRE_BYTES];

	snprintf(path, sizeof(path), SAVED_DIRECTORY "/%s", message->lockspace);
	wire_encode(bytes, message);
	if (!tree_make(SAVED_DIRECTORY, 0700))
		return -1;
	return replace_or_warn(path, bytes, sizeof(bytes),
			       &(struct replace_options){.draft = NEW_PATH, .mode = 0600})
		       ? 0
		       : -1;
}

bool saved_read(struct wire_message *message, const char *lockspace)
{
	char path[PATH_BYTES];
	uint8_t bytes[WIRE_BYTES];

	snprintf(path, sizeof(path), SAVED_DIRECTORY "/%s", lockspace);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0)
		return false;
	const ssize_t n = read(fd, bytes, sizeof(bytes));
	close(fd);
	return n == (ssize_t)sizeof(bytes) && wire_decode(message, bytes) &&
	       message->kind == WIRE_VIEW && strcmp(message->lockspace, lockspace) == 0;
}

void saved_each(void (*each)(const struct wire_message *, void *), void *argument)
{
	struct wire_message message;
	FOR_EACH_ENTRY (entry, opendir(SAVED_DIRECTORY))
		if (wire_lockspace_is_valid(entry.name) && saved_read(&message, entry.name))
			each(&message, argument);
}
