#include "src/site/budget.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/tree.h"
#include "src/site/served.h"
#include "src/site/site.h"

/* The budget users are the 30,000 uids below the staging users, and the 30,000 above them. */
#define HALF_OF_USERS 30000
#define LOW_FIRST     70000
#define HIGH_FIRST    170000

#define DISK_DIVISOR 50
#define FREE_DIVISOR 10
#define BYTES_MIN    (UINT64_C(16) << 20)
#define BLOCK_BYTES  512  /* of st_blocks */
#define NAMES_MAX    2000 /* that are looked at in a folder */

#define DATE "2[0-9][0-9][0-9]-[01][0-9]-[0-3][0-9]"

static const struct {
	const char *name, *pattern;
} folders[] = {{LOGS, "access-" DATE ".log*"}, {DUMPS, DATE "*.sql.gz"}};

#define FOLDERS (sizeof(folders) / sizeof(*folders))

uid_t budget_user(uid_t user)
{
	if (user > SITE_USER_MAX)
		return user; /* of a removed site, which has no quota */
	return (user < HALF_OF_USERS ? LOW_FIRST : HIGH_FIRST) + user % HALF_OF_USERS;
}

bool budget_is_user(uid_t uid)
{
	return uid - LOW_FIRST < HALF_OF_USERS || uid - HIGH_FIRST < HALF_OF_USERS;
}

bool budget_has(const struct stat *file, uid_t user)
{
	return S_ISREG(file->st_mode) && file->st_uid == budget_user(user);
}

uint64_t budget_bytes(uint64_t disk_bytes, uint64_t free_bytes)
{
	return MAX(MIN(disk_bytes / DISK_DIVISOR, free_bytes / FREE_DIVISOR), BYTES_MIN);
}

uint64_t budget_of(int folder)
{
	struct statvfs disk;

	if (fstatvfs(folder, &disk) < 0)
		return UINT64_MAX;
	return budget_bytes(disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize);
}

struct file {
	char name[NAME_MAX + 1];
	time_t written;
	uint64_t bytes, room_bytes;
	bool spared;
};

struct listing {
	uid_t user;
	size_t names, count;
	struct file file[NAMES_MAX];
};

static int add_file(void *owner, int folder, const char *name, int depth)
{
	struct listing *listing = owner;
	struct stat st;

	(void)depth;
	if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    budget_has(&st, listing->user)) {
		struct file *file = &listing->file[listing->count++];
		*file = (struct file){.written = st.st_mtime,
				      .bytes = (uint64_t)st.st_size,
				      .room_bytes = (uint64_t)st.st_blocks * BLOCK_BYTES};
		snprintf(file->name, sizeof(file->name), "%s", name);
	}
	return ++listing->names == NAMES_MAX;
}

/* The result is valid until the next call. */
static struct listing *list(int folder, uid_t user)
{
	static struct listing listing;

	listing.user = user;
	listing.names = listing.count = 0;
	tree_walk(folder, 0, &listing, add_file);
	return &listing;
}

static int newest_first(const void *one, const void *other)
{
	const struct file *a = one, *b = other;

	return (a->written < b->written) - (a->written > b->written);
}

uint64_t budget_trim(int folder, uid_t user, uint64_t most_bytes, budget_spares *spares,
		     void *context)
{
	struct listing *listing = list(folder, user);
	uint64_t bytes = 0;

	qsort(listing->file, listing->count, sizeof(*listing->file), newest_first);
	for (size_t i = 0; i < listing->count; i++) {
		listing->file[i].spared = spares(context, listing->file[i].name);
		bytes += listing->file[i].bytes;
	}
	for (size_t i = listing->count; bytes > most_bytes && i-- > 0;)
		if (!listing->file[i].spared && unlinkat(folder, listing->file[i].name, 0) == 0)
			bytes -= listing->file[i].bytes;
	return bytes;
}

uint64_t budget_measure(int site, uid_t user)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < FOLDERS; i++) {
		const int folder = tree_open(site, folders[i].name);
		if (folder < 0)
			continue;
		const struct listing *listing = list(folder, user);
		for (size_t k = 0; k < listing->count; k++)
			bytes += listing->file[k].room_bytes;
		close(folder);
	}
	return bytes;
}

struct adoption {
	uid_t user;
	time_t before;
	const char *pattern;
	unsigned names, done;
};

/* The site can swap names at any time, so the file is checked and changed through one descriptor. */
static int adopt(void *owner, int folder, const struct dirent *entry, int depth)
{
	struct adoption *a = owner;
	const int fd = entry->d_type == DT_REG && fnmatch(a->pattern, entry->d_name, 0) == 0
			       ? served_open(folder, entry->d_name, 0)
			       : -1;
	struct stat st;

	(void)depth;
	if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid == a->user &&
	    st.st_nlink == 1 && st.st_ctime < a->before) {
		/* The owner first: until then the site can change the mode back. */
		if (fchown(fd, budget_user(a->user), a->user) == 0 && fchmod(fd, BUDGET_MODE) == 0)
			a->done++;
		else
			log_warn("take a log or dump of user %u out of its quota", a->user);
	}
	fd_close(fd, 0);
	return ++a->names == NAMES_MAX;
}

unsigned budget_adopt(int site, uid_t user, time_t before)
{
	unsigned done = 0;

	for (size_t i = 0; i < FOLDERS; i++) {
		struct adoption adoption = {user, before, folders[i].pattern, 0, 0};
		const int folder = tree_open(site, folders[i].name);
		if (folder >= 0)
			fd_close(folder, tree_walk_entries(folder, 0, &adoption, adopt));
		done += adoption.done;
	}
	return done;
}
