#include "services/sites/mail/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/mail/count.h"
#include "src/base/descriptor.h"
#include "src/base/each.h"
#include "src/base/tree.h"
#include "src/site/quarantine.h"
#include "src/site/served.h"

static const char *const endings[QUEUE_STATES] = {".mail", ".held", ".refused", ".bounced"};

const char *folder_state_name(enum queue_state state)
{
	return state == QUEUE_WAITING ? "waiting" : endings[state] + 1;
}

static int open_queue(int root, const char *site)
{
	const int top = served_open(root, site, O_DIRECTORY);

	return top < 0 ? -1 : fd_close(top, served_open(top, QUEUE_FOLDER, O_DIRECTORY));
}

static bool is_missing(int error)
{
	return error == ENOENT || error == ENOTDIR || error == ELOOP;
}

int folder_open(int root, const char *site)
{
	if (quarantine_has(site)) {
		errno = EBUSY;
		return -1;
	}
	return open_queue(root, site);
}

bool folder_parse_name(const char *name, struct queue_entry *entry)
{
	const char *end = strrchr(name, '.');

	entry->state = QUEUE_WAITING;
	while (end && entry->state < QUEUE_STATES && strcmp(end, endings[entry->state]) != 0)
		entry->state++;
	if (!end || entry->state == QUEUE_STATES)
		return false;
	const char *tried = strstr(name, QUEUE_TRIED);
	entry->id_bytes = (int)((tried ? tried : end) - name);
	entry->tried_ms = tried ? strtoull(tried + strlen(QUEUE_TRIED), NULL, 10) : 0;
	snprintf(entry->name, sizeof(entry->name), "%s", name);
	return entry->id_bytes > 0 && entry->id_bytes <= QUEUE_ID_MAX;
}

long folder_walk(int folder, void (*visit)(void *owner, const struct queue_entry *entry),
		 void *owner)
{
	DIR *directory = directory_of(served_open(folder, ".", O_DIRECTORY));
	struct queue_entry entry;
	long files = 0;

	if (!directory)
		return -1;
	for (const struct dirent *file; (file = readdir(directory)) && ++files <= QUEUE_FILES_MAX;)
		if ((file->d_type == DT_REG || file->d_type == DT_UNKNOWN) &&
		    folder_parse_name(file->d_name, &entry))
			visit(owner, &entry);
	closedir(directory);
	return files;
}

struct tally {
	struct queue_summary *summary;
	char first[NAME_MAX + 1];
};

static void add_to_tally(void *owner, const struct queue_entry *entry)
{
	struct tally *tally = owner;

	tally->summary->count[entry->state]++;
	if (entry->state == QUEUE_WAITING &&
	    (!tally->first[0] || strcmp(entry->name, tally->first) < 0))
		memcpy(tally->first, entry->name, sizeof(tally->first));
}

int folder_summarize(int root, const char *site, struct queue_summary *summary)
{
	struct tally tally = {.summary = summary};
	const int folder = folder_open(root, site);
	struct stat st;

	*summary = (struct queue_summary){0};
	if (folder < 0)
		return is_missing(errno) ? 0 : -1;
	const long files = folder_walk(folder, add_to_tally, &tally);
	if (tally.first[0] && fstatat(folder, tally.first, &st, AT_SYMLINK_NOFOLLOW) == 0)
		summary->oldest = st.st_mtime;
	close(folder);
	return files < 0 ? -1 : 0;
}

int folder_set_state(int folder, struct queue_entry *entry, enum queue_state state,
		     uint64_t tried_ms)
{
	struct queue_entry next = {
		.id_bytes = entry->id_bytes, .state = state, .tried_ms = tried_ms};
	char tried[32] = "";

	if (tried_ms > 0)
		snprintf(tried, sizeof(tried), QUEUE_TRIED "%llu", (unsigned long long)tried_ms);
	snprintf(next.name, sizeof(next.name), "%.*s%s%s", entry->id_bytes, entry->name, tried,
		 endings[state]);
	if (renameat(folder, entry->name, folder, next.name) < 0)
		return -1;
	*entry = next;
	return 0;
}

int folder_requeue(int folder, const struct queue_entry *entry)
{
	struct queue_entry copy = *entry;

	return folder_set_state(folder, &copy, QUEUE_WAITING, 0);
}

static int hold_entry(void *count, int folder, const struct dirent *file, int)
{
	struct queue_entry entry;

	if (file->d_type == DT_DIR || !folder_parse_name(file->d_name, &entry) ||
	    entry.state != QUEUE_WAITING)
		return 0;
	/* A directory of the new name must neither get the message sent nor stop the restore. */
	if (folder_set_state(folder, &entry, QUEUE_HELD, 0) == 0)
		++*(long *)count;
	else if (errno == EISDIR || errno == EIO)
		return tree_remove(folder, entry.name);
	else if (errno != ENOENT)
		return -1;
	return 0;
}

/* Not by folder_walk(): spam can fill a queue beyond QUEUE_FILES_MAX. */
long folder_hold(int root, const char *site)
{
	const int folder = open_queue(root, site);
	long count = 0;

	if (folder < 0)
		return is_missing(errno) ? 0 : -1;
	/* A directory that changes while it is read may hide entries. */
	for (long before = -1; count > before;) {
		before = count;
		if (tree_walk_entries(folder, 0, &count, hold_entry) < 0)
			return fd_close(folder, -1);
	}
	close(folder);
	if (count > 0)
		count_mark_alarm(root, site, true);
	return count;
}

off_t folder_read_recipient(int file, char to[MAIL_ADDRESS_BYTES], struct stat *st)
{
	/* A second link could be to a file that the site itself may not read. */
	const bool plain = fstat(file, st) == 0 && S_ISREG(st->st_mode) && st->st_nlink == 1;
	const ssize_t n = plain ? pread(file, to, MAIL_ADDRESS_BYTES, 0) : -1;
	char *end = n > 0 ? memchr(to, '\n', (size_t)n) : NULL;

	if (!end)
		return -1;
	*end = '\0';
	const off_t text = mail_address_is_good(to) ? lseek(file, end + 1 - to, SEEK_SET) : -1;
	return text >= 0 && text < st->st_size ? st->st_size - text : -1;
}
