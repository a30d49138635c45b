/*
 * Operations on a file's content. There are many ways to put bytes into the real file. The model
 * gets the same bytes by pwrite(2).
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/vm/random-files/random_files.h"

#define SECTOR	      512
#define DELETED_MAX   3
#define FRAGMENTS     300 /* an inode has room for 243 extents */
#define SURE_SIZE_MAX (((off_t)1 << 44) - 4 * CLUSTER)
#define WRITE_DSYNC   2	     /* RWF_DSYNC */
#define WRITE_SYNC    4	     /* RWF_SYNC */
#define FORCE_SYNC    0x2000 /* AT_STATX_FORCE_SYNC */
#define BASIC_STATS   0x7ff  /* STATX_BASIC_STATS */

enum way { PLAIN, APPEND, SYNC, DIRECT, MAPPED, SENDFILE, COPY_RANGE, ALLOCATE, PUNCH };

/* Afterwards the file has the first `length` of `bytes` at `at`. */
struct change {
	enum way way;
	off_t at;
	size_t length;
	int source; /* of SENDFILE and COPY_RANGE */
	off_t source_at;
};

static alignas(CLUSTER) uint8_t bytes[LENGTH_MAX], found[LENGTH_MAX], modelled[LENGTH_MAX];
static struct pair deleted[DELETED_MAX];
static size_t deleted_count;

static off_t size_of(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? st.st_size : 0;
}

/* Pads with zeros. Returns what the file has. */
static size_t read_range(int fd, uint8_t *to, size_t length, off_t at)
{
	ssize_t got = pread(fd, to, length, at);

	if (got < 0 && !is_refusal(errno))
		fault("read %zu at %lld: %s", length, (long long)at, strerror(errno));
	got = got < 0 ? 0 : got;
	memset(to + got, 0, length - (size_t)got);
	return (size_t)got;
}

/* Without zeros, which look like a hole. */
static void invent_bytes(size_t length)
{
	const uint64_t first = below(UINT64_MAX);

	for (size_t i = 0; i < length; i += sizeof(first)) {
		const uint64_t word = (first + i) * 0x9e3779b97f4a7c15 | 0x0101010101010101;
		memcpy(bytes + i, &word, sizeof(word));
	}
}

/* The kernel copies, so a page that cannot be stored gives EFAULT and not SIGBUS. */
static ssize_t write_mapped(int fd, const uint8_t *from, size_t length, off_t at)
{
	const size_t skip = (size_t)(at % CLUSTER);
	uint8_t *map =
		mmap(NULL, skip + length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, at - (off_t)skip);
	int ends[2];

	if (map == MAP_FAILED || pipe(ends) < 0)
		fault("map: %s", strerror(errno));
	ssize_t done = write(ends[1], from, length < CLUSTER ? length : CLUSTER);
	done = read(ends[0], map + skip, (size_t)done);
	const int error = errno == EFAULT ? ENOSPC : errno;
	munmap(map, skip + length);
	close(ends[0]);
	close(ends[1]);
	errno = error;
	return done;
}

/* One system call, for the rest of the change after `done` bytes. */
static ssize_t write_some(int fd, const struct change *change, size_t done)
{
	const struct iovec rest = {bytes + done, change->length - done};
	off_t at = change->at + (off_t)done, source_at = change->source_at + (off_t)done;
	const int mode = change->way == PUNCH ? FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE : 0;

	switch (change->way) {
	case APPEND:
		return writev(fd, &rest, 1);
	case SYNC:
		return syscall(SYS_pwritev2, fd, &rest, 1, at, 0,
			       at % 2 ? WRITE_SYNC : WRITE_DSYNC);
	case MAPPED:
		return write_mapped(fd, rest.iov_base, rest.iov_len, at);
	case SENDFILE:
		return lseek(fd, at, SEEK_SET) < 0
			       ? (errno = EFBIG, -1)
			       : sendfile(fd, change->source, &source_at, rest.iov_len);
	case COPY_RANGE:
		return copy_file_range(change->source, &source_at, fd, &at, rest.iov_len, 0);
	case ALLOCATE:
	case PUNCH:
		return fallocate(fd, mode, at, (off_t)rest.iov_len) < 0 ? -1
									: (ssize_t)rest.iov_len;
	default:
		return pwrite(fd, rest.iov_base, rest.iov_len, at);
	}
}

/* Returns the error. NFS reports some only when the file is synced or closed. */
static int write_all(int fd, const struct change *change)
{
	const int flags = change->way == APPEND ? O_APPEND : change->way == DIRECT ? O_DIRECT : 0;
	const bool sync = one_in(8), data_only = one_in(2);
	int error = 0;

	if (flags && fcntl(fd, F_SETFL, flags) < 0)
		fault("set the flags %o: %s", (unsigned)flags, strerror(errno));
	for (size_t done = 0; done < change->length && !error;) {
		const ssize_t count = write_some(fd, change, done);
		error = count < 0 ? errno : count == 0 ? ENODATA : 0;
		done += (size_t)count;
	}
	if (flags)
		fcntl(fd, F_SETFL, 0);
	if ((!sync ? close(dup(fd)) : data_only ? fdatasync(fd) : fsync(fd)) < 0 && !error)
		error = errno;
	return error;
}

/* Filesystems differ in whether a call without an effect sets the time. */
static void touch(struct pair file)
{
	futimens(file.real, NULL);
	futimens(file.model, NULL);
}

static void write_model(struct pair file, const uint8_t *from, size_t length, off_t at)
{
	if (pwrite(file.model, from, length, at) != (ssize_t)length)
		fault("write the model: %s", strerror(errno));
}

/* Any part of a refused change may be stored. Each byte must be the old or the new one. */
static void adopt_refused(struct pair file, const struct change *change)
{
	const off_t old_size = size_of(file.model), end = change->at + (off_t)change->length;
	uint64_t attributes[32];

	fsync(file.real);
	touch(file);
	syscall(SYS_statx, file.real, "", AT_EMPTY_PATH | FORCE_SYNC, BASIC_STATS, attributes);
	posix_fadvise(file.real, 0, 0, POSIX_FADV_DONTNEED);
	const off_t size = size_of(file.real);
	if (size < old_size || (size > old_size && size > end))
		fault("a refused write changed the size from %lld to %lld", (long long)old_size,
		      (long long)size);
	const size_t length = read_range(file.real, found, change->length, change->at);
	read_range(file.model, modelled, length, change->at);
	for (size_t i = 0; i < length; i++)
		if (found[i] != modelled[i] && found[i] != bytes[i])
			fault("a refused write left foreign data at %lld",
			      (long long)change->at + (long long)i);
	if (ftruncate(file.model, size) < 0)
		fault("truncate the model: %s", strerror(errno));
	write_model(file, found, length, change->at);
}

static bool is_closed(enum way way, int error)
{
	return way == COPY_RANGE ? error == ENOSYS : way >= ALLOCATE && error == EOPNOTSUPP;
}

static bool apply(struct pair file, struct change change)
{
	const off_t end = change.at + (off_t)change.length;

	trace("write %zu at %lld of %lld, way %d, from %lld", change.length, (long long)change.at,
	      (long long)size_of(guide(file)), change.way, (long long)change.source_at);
	const int error = write_all(file.real, &change);
	if (is_closed(change.way, error))
		return false;
	if (error && !is_refusal(error) && !(error == EFBIG && end > SURE_SIZE_MAX))
		fault("write: %s", strerror(error));
	if (!has_model())
		return !error;
	if (error)
		adopt_refused(file, &change);
	else
		write_model(file, bytes, change.length, change.at);
	if (change.way >= DIRECT) /* OCFS2 does not store the time of a direct overwrite */
		touch(file);
	return !error;
}

static bool resize(struct pair file, off_t size)
{
	const off_t old_size = size_of(guide(file));

	trace("truncate from %lld to %lld", (long long)old_size, (long long)size);
	const int error = ftruncate(file.real, size) < 0 ? errno : 0;
	if (error && !is_refusal(error) && !(error == EFBIG && size > SURE_SIZE_MAX))
		fault("truncate: %s", strerror(error));
	if (!has_model())
		return !error;
	if (!error && ftruncate(file.model, size) < 0)
		fault("truncate the model: %s", strerror(errno));
	if (error || old_size == size)
		touch(file);
	return !error;
}

/* An old file, a new one, or a deleted one that is still open. */
static bool open_any(struct pair *file)
{
	char path[PATH_MAX];

	if (one_in(10) && deleted_count > 0) {
		const size_t index = below(deleted_count);
		trace("use the deleted file %zu", index);
		*file = (struct pair){dup(deleted[index].real), dup(deleted[index].model)};
		return true;
	}
	if (one_in(4))
		choose_name(path);
	else
		choose_existing(path, DT_REG);
	return open_pair(path, O_RDWR | O_CREAT, file);
}

/* Some files get several changes while they are open. */
static bool with_file(bool (*change)(struct pair, enum way), enum way way)
{
	struct pair file;

	if (!open_any(&file))
		return false;
	if (one_in(6))
		resize(file, choose_offset(size_of(guide(file))));
	bool done = change(file, way);
	while (one_in(3))
		done |= change(file, way);
	if (one_in(3) && has_model())
		compare_file(file);
	close_pair(file);
	return done;
}

static bool is_on_nfs(int fd)
{
	struct statfs filesystem;

	return fstatfs(fd, &filesystem) == 0 && filesystem.f_type == NFS_SUPER_MAGIC;
}

static bool write_new(struct pair file, enum way way)
{
	const off_t size = size_of(guide(file));
	struct change change = {.way = way, .at = way == APPEND ? size : choose_offset(size)};

	change.length = choose_length();
	if (way == DIRECT && (one_in(2) || !is_on_nfs(run.top.real))) {
		change.at -= change.at % SECTOR;
		change.length += -change.length % SECTOR;
	}
	const off_t end = change.at + (off_t)change.length;
	if ((way == MAPPED || way == PUNCH) && end > size && !resize(file, end))
		return false;
	if (way == ALLOCATE)
		read_range(guide(file), bytes, change.length, change.at);
	else if (way == PUNCH)
		memset(bytes, 0, change.length);
	else
		invent_bytes(change.length);
	return apply(file, change);
}

static bool is_same_file(int one, int other)
{
	struct stat first, second;

	return fstat(one, &first) == 0 && fstat(other, &second) == 0 &&
	       first.st_ino == second.st_ino;
}

/* Often a whole file, as programs do it, and often more than once. */
static bool write_copy(struct pair file, enum way way)
{
	char path[PATH_MAX];
	struct pair source;
	bool done = false;

	choose_existing(path, DT_REG);
	if (!open_pair(path, O_RDWR, &source))
		return false;
	for (bool again = !is_same_file(guide(file), guide(source)); again; again = one_in(2)) {
		const off_t size = size_of(guide(file));
		const bool whole = !one_in(3);
		struct change change = {.way = way, .source = source.real};
		change.at = !whole ? choose_offset(size) : one_in(2) ? 0 : size;
		change.source_at = whole ? 0 : choose_offset(size_of(guide(source)));
		change.length =
			read_range(guide(source), bytes, whole ? 32 * CLUSTER : choose_length(),
				   change.source_at);
		done |= change.length > 0 && apply(file, change);
	}
	close_pair(source);
	return done;
}

static bool truncate_file(struct pair file, enum way way)
{
	(void)way;
	return resize(file, choose_offset(size_of(guide(file))));
}

static bool read_file(struct pair file, enum way way)
{
	off_t at = choose_offset(size_of(guide(file)));
	size_t length = choose_length();

	if (way == DIRECT) {
		at -= at % SECTOR;
		length += -length % SECTOR;
	}
	trace("read %zu at %lld, way %d", length, (long long)at, way);
	fcntl(file.real, F_SETFL, way == DIRECT ? O_DIRECT : 0);
	const size_t got = read_range(file.real, found, length, at);
	fcntl(file.real, F_SETFL, 0);
	if (has_model() && (read_range(file.model, modelled, length, at) != got ||
			    memcmp(found, modelled, got) != 0))
		fault("the %zu bytes that were read differ from the model", got);
	return true;
}

bool do_write(void)
{
	return with_file(write_new, PLAIN);
}

bool do_append(void)
{
	return with_file(write_new, APPEND);
}

bool do_write_sync(void)
{
	return with_file(write_new, SYNC);
}

bool do_write_direct(void)
{
	return with_file(write_new, DIRECT);
}

bool do_write_mapped(void)
{
	return with_file(write_new, MAPPED);
}

bool do_allocate(void)
{
	return with_file(write_new, ALLOCATE);
}

bool do_punch(void)
{
	return with_file(write_new, PUNCH);
}

bool do_sendfile(void)
{
	return with_file(write_copy, SENDFILE);
}

bool do_copy_range(void)
{
	return with_file(write_copy, COPY_RANGE);
}

bool do_truncate(void)
{
	return with_file(truncate_file, PLAIN);
}

bool do_read(void)
{
	return with_file(read_file, one_in(2) ? DIRECT : PLAIN);
}

/* As file_put_contents() does it. */
bool do_replace(void)
{
	const size_t length = choose_length();
	char path[PATH_MAX];
	struct pair file;

	choose_name(path);
	if (!open_pair(path, O_RDWR | O_CREAT | O_TRUNC, &file))
		return false;
	invent_bytes(length);
	const bool done = apply(file, (struct change){.way = PLAIN, .length = length});
	close_pair(file);
	return done;
}

/* So many extents that they need a tree. */
bool do_fragment(void)
{
	const bool backwards = one_in(2);
	const off_t first = (off_t)below(4 * CLUSTER);
	struct pair file;
	bool done = true;

	if (!open_any(&file))
		return false;
	invent_bytes(CLUSTER);
	for (off_t i = 0; i < FRAGMENTS && done; i++) {
		const off_t at = first + (backwards ? FRAGMENTS - i : i) * 2 * CLUSTER;
		done = apply(file, (struct change){.way = PLAIN, .at = at, .length = 1});
	}
	close_pair(file);
	return done;
}

/* NFS keeps such a file under another name. That is in the top directory, so rmdir still works. */
bool do_delete_open(void)
{
	char path[PATH_MAX];
	struct pair file;

	if (deleted_count == DELETED_MAX)
		close_deleted_files();
	choose_existing(path, DT_REG);
	if (!rename_pair(path, "./open") || !open_pair("./open", O_RDWR, &file))
		return false;
	choose_existing(path, DT_REG);
	if (one_in(2))
		rename_pair(path, "./open");
	if (!unlink_pair("./open")) {
		close_pair(file);
		return false;
	}
	deleted[deleted_count++] = file;
	return true;
}

void close_deleted_files(void)
{
	while (deleted_count > 0) {
		const struct pair file = deleted[--deleted_count];
		trace("close the deleted file %zu", deleted_count);
		if (has_model())
			compare_file(file);
		close_pair(file);
	}
}
