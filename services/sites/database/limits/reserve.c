#include "services/sites/database/limits/reserve.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "src/base/log.h"

#define RESERVE_LEAST (16 * MIB)
#define RESERVE_MOST  (2048 * MIB)
#define START_BYTES   (8 * MIB) /* InnoDB's temporary file, and Aria's recovery */

struct room {
	char path[PATH_MAX];
	bool exists;
	uint64_t free, reserved;
	uint64_t wanted; /* in the reserve; with less than as much again, the disk is low */
};

static bool measure(const char *directory, struct room *room)
{
	struct statvfs disk;
	struct stat file;

	if (statvfs(directory, &disk) < 0) {
		log_warn("measure the free space of %s", directory);
		return false;
	}
	snprintf(room->path, sizeof(room->path), "%s/reserve", directory);
	room->free = (uint64_t)disk.f_bavail * disk.f_frsize;
	room->wanted = (uint64_t)disk.f_blocks * disk.f_frsize / 16;
	room->wanted = MIN(MAX(room->wanted, RESERVE_LEAST), RESERVE_MOST) / MIB * MIB;
	room->exists = stat(room->path, &file) == 0;
	room->reserved = room->exists ? (uint64_t)file.st_size : 0;
	return true;
}

bool reserve_is_near(const char *directory)
{
	struct room room;

	return !measure(directory, &room) || room.free < room.wanted + room.wanted / 2;
}

static void spend(struct room *room, uint64_t bytes)
{
	bytes = MIN(bytes, room->reserved);
	if (bytes == 0)
		return;
	const int fd = open(room->path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
	/* OCFS2 frees the blocks only when its truncate log is flushed. */
	if (fd < 0 || ftruncate(fd, (off_t)(room->reserved - bytes)) < 0 || syncfs(fd) < 0) {
		log_warn("shorten %s", room->path);
	} else {
		room->reserved -= bytes;
		room->free += bytes;
		log_warnx("the disk is full: released %llu MiB of the reserve, %llu MiB are left",
			  (unsigned long long)(bytes / MIB),
			  (unsigned long long)(room->reserved / MIB));
	}
	if (fd >= 0)
		close(fd);
}

/* The server's user must be able to shorten it. */
static void fill(const char *directory, struct room *room, uint64_t bytes)
{
	static bool failed;
	struct stat owner;
	const int fd = open(room->path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	const bool filled = fd >= 0 && stat(directory, &owner) == 0 &&
			    fchown(fd, owner.st_uid, owner.st_gid) == 0 &&
			    fallocate(fd, 0, 0, (off_t)bytes) == 0;

	if (filled) {
		room->free -= bytes - room->reserved;
		room->reserved = bytes;
	} else if (!failed) {
		log_warn("reserve space in %s", room->path);
	}
	failed = !filled;
	if (fd >= 0)
		close(fd);
}

void reserve_open_for_start(const char *directory)
{
	struct room room;

	if (measure(directory, &room) && room.free < MAX(room.wanted / 4, START_BYTES))
		spend(&room, MAX(room.reserved / 2, START_BYTES));
}

void reserve_keep(const char *directory, struct server_view *view)
{
	const enum disk_state before = view->disk;
	struct room room;

	if (!measure(directory, &room))
		return;
	const uint64_t step = room.wanted / 4, for_starts = room.wanted / 2;
	bool full = before == DISK_FULL;
	if (room.free < step / 2) {
		/* The last step is the room to take the sites' privileges away. */
		full = room.reserved <= for_starts + step;
		if (room.reserved > for_starts)
			spend(&room, MIN(step, room.reserved - for_starts));
	} else if (room.reserved < room.wanted && room.free + room.reserved >= 2 * room.wanted) {
		fill(directory, &room, room.wanted);
	} else if (!room.exists) { /* the disk was low before there was a reserve */
		fill(directory, &room, room.free / 2);
	}
	view->free_bytes = room.free;
	view->growth_when_low = step / 2;
	/* The margin keeps a disk near the line from changing its state at each look. */
	if (room.free + MIN(room.reserved, room.wanted) >=
	    2 * room.wanted + (before == DISK_WELL ? 0 : step))
		view->disk = DISK_WELL;
	else
		view->disk = full && room.free < room.wanted ? DISK_FULL : DISK_LOW;
}
