#include "services/sites/mail/folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/site/quarantine.h"
#include "src/site/served.h"

int folder_open(int root, const char *site)
{
	if (quarantine_has(site)) {
		errno = EBUSY;
		return -1;
	}
	const int top = served_open(root, site, O_DIRECTORY);
	if (top < 0)
		return -1;
	const int folder = served_open(top, QUEUE_FOLDER, O_DIRECTORY), error = errno;
	close(top);
	errno = error;
	return folder;
}

bool folder_parse_name(const char *name, struct queue_entry *entry)
{
	const char *end = strrchr(name, '.');

	entry->refused = end && strcmp(end, QUEUE_REFUSED) == 0;
	if (!end || (!entry->refused && strcmp(end, QUEUE_WAITING) != 0))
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
	const int own = served_open(folder, ".", O_DIRECTORY);
	DIR *directory = own < 0 ? NULL : fdopendir(own);
	struct queue_entry entry;
	long files = 0;

	if (!directory && own >= 0)
		close(own);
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

	if (entry->refused)
		tally->summary->refused++;
	else if (tally->summary->waiting++ == 0 || strcmp(entry->name, tally->first) < 0)
		memcpy(tally->first, entry->name, sizeof(tally->first));
}

int folder_summarize(int root, const char *site, struct queue_summary *summary)
{
	struct tally tally = {.summary = summary};
	const int folder = folder_open(root, site);
	struct stat st;

	*summary = (struct queue_summary){0};
	if (folder < 0)
		return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? 0 : -1;
	const long files = folder_walk(folder, add_to_tally, &tally);
	if (summary->waiting > 0 && fstatat(folder, tally.first, &st, AT_SYMLINK_NOFOLLOW) == 0)
		summary->oldest = st.st_mtime;
	close(folder);
	return files < 0 ? -1 : 0;
}

int folder_requeue(int folder, const struct queue_entry *entry)
{
	char name[NAME_MAX + 1];

	snprintf(name, sizeof(name), "%.*s" QUEUE_WAITING, entry->id_bytes, entry->name);
	return renameat(folder, entry->name, folder, name);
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
