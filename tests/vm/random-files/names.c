/* Operations on names and attributes. The same system call is made on both sides. */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/vm/random-files/random_files.h"

#define LARGE	      "./large"
#define LARGE_ENTRIES 900 /* the index of such a directory has split its first cluster */
#define LARGE_STEP    150

enum call { MKDIR, RMDIR, UNLINK, RENAME, LINK, SYMLINK, CHMOD, TIMES };

struct request {
	enum call call;
	const char *path, *from;
	int64_t number;
};

static int perform(int top, const struct request *request)
{
	const struct timespec time = {request->number, ODD_TIME_NS}, times[] = {time, time};
	const char *path = request->path;

	switch (request->call) {
	case MKDIR:
		return mkdirat(top, path, 0755);
	case RMDIR:
		return unlinkat(top, path, AT_REMOVEDIR);
	case UNLINK:
		return unlinkat(top, path, 0);
	case RENAME:
		return renameat(top, request->from, top, path);
	case LINK:
		return linkat(top, request->from, top, path, 0);
	case SYMLINK:
		return symlinkat(request->from, top, path);
	case CHMOD:
		return fchmodat(top, path, (mode_t)request->number, 0);
	default:
		return utimensat(top, path, times, AT_SYMLINK_NOFOLLOW);
	}
}

static int error_of(int result)
{
	return result >= 0 ? 0 : errno == ENOTEMPTY ? EEXIST : errno; /* POSIX allows both */
}

static void expect_equal(int real, int model)
{
	if (real != model)
		fault("the result is \"%s\"; the model's is \"%s\"", strerror(real),
		      strerror(model));
}

static bool on_both(struct request request)
{
	static const char *const names[] = {"mkdir", "rmdir",	"unlink", "rename",
					    "link",  "symlink", "chmod",  "times"};

	trace("%s %s %s %lld", names[request.call], shown(request.from ? request.from : ""),
	      shown(request.path), (long long)request.number);
	const int real = error_of(perform(run.top.real, &request));
	if (is_refusal(real) || !has_model())
		return real == 0;
	const int model = error_of(perform(run.top.model, &request));
	const bool removes =
		request.call == RMDIR || request.call == UNLINK || request.call == RENAME;
	if (run.resent && model == 0 && real == (removes ? ENOENT : EEXIST))
		printf("resent: %s\n", names[request.call]); /* comparisons show if it was done */
	else
		expect_equal(real, model);
	return model == 0;
}

bool open_pair(const char *path, int flags, struct pair *file)
{
	trace("open %s %o", shown(path), (unsigned)flags);
	file->model = NO_MODEL;
	file->real = openat(run.top.real, path, flags | O_NOFOLLOW, 0644);
	const int real = error_of(file->real);
	if (is_refusal(real) || !has_model())
		return real == 0;
	file->model = openat(run.top.model, path, flags | O_NOFOLLOW, 0644);
	expect_equal(real, error_of(file->model));
	return real == 0;
}

void close_pair(struct pair file)
{
	if (close(file.real) < 0 && !is_refusal(errno))
		fault("close: %s", strerror(errno));
	if (has_model())
		close(file.model);
}

bool rename_pair(const char *from, const char *to)
{
	return on_both((struct request){RENAME, to, from, 0});
}

bool unlink_pair(const char *path)
{
	return on_both((struct request){UNLINK, path, NULL, 0});
}

static mode_t mode_of(const char *path)
{
	struct stat st;

	return fstatat(guide(run.top), path, &st, AT_SYMLINK_NOFOLLOW) == 0 ? st.st_mode : 0;
}

bool do_mkdir(void)
{
	char path[PATH_MAX];

	choose_name(path);
	return on_both((struct request){MKDIR, path, NULL, 0});
}

bool do_rmdir(void)
{
	char path[PATH_MAX];

	choose_existing(path, DT_DIR);
	return on_both((struct request){RMDIR, path, NULL, 0});
}

bool do_unlink(void)
{
	char path[PATH_MAX];

	choose_existing(path, DT_UNKNOWN);
	return unlink_pair(path);
}

bool do_rename(void)
{
	const int type = one_in(3) ? DT_DIR : DT_UNKNOWN;
	char from[PATH_MAX], to[PATH_MAX];

	choose_existing(from, type);
	if (one_in(3))
		choose_existing(to, type);
	else
		choose_name(to);
	return rename_pair(from, to);
}

bool do_link(void)
{
	char from[PATH_MAX], to[PATH_MAX];

	choose_existing(from, one_in(4) ? DT_UNKNOWN : DT_REG);
	choose_name(to);
	if (S_ISDIR(mode_of(from)) && mode_of(to))
		return false; /* two errors are right */
	return on_both((struct request){LINK, to, from, 0});
}

/* The target does not exist: without a model, another process may put a link into a path. */
bool do_symlink(void)
{
	char path[PATH_MAX], target[PATH_MAX] = "";
	const size_t length = one_in(3) ? PATH_MAX - 1 - below(200) : choose_length();

	memset(target, 'k' + (int)below(10), length < PATH_MAX ? length : PATH_MAX - 1);
	choose_name(path);
	return on_both((struct request){SYMLINK, path, target, 0});
}

/* Any mode, and then one with which the owner can go on. */
bool do_chmod(void)
{
	const int64_t mode = (int64_t)below(010000);
	char path[PATH_MAX];

	choose_existing(path, one_in(3) ? DT_DIR : DT_REG);
	if (S_ISLNK(mode_of(path)))
		return false;
	if (has_model())
		on_both((struct request){CHMOD, path, NULL, mode});
	return on_both((struct request){CHMOD, path, NULL, (mode & 01777) | 0700});
}

bool do_times(void)
{
	static const int64_t seconds[] = {-(1LL << 31), -1, 1, 1LL << 31, 1LL << 32, 1LL << 33};
	char path[PATH_MAX];

	choose_existing(path, DT_UNKNOWN);
	return on_both((struct request){TIMES, path, NULL, seconds[below(COUNT(seconds))]});
}

static int lock(int fd, bool whole, struct flock range)
{
	const int kind = range.l_type == F_WRLCK ? LOCK_EX : LOCK_SH;

	return error_of(whole ? flock(fd, kind | LOCK_NB) : fcntl(fd, F_OFD_SETLK, &range));
}

/* Two owners ask for one lock each. */
bool do_lock(void)
{
	const bool whole = one_in(2);
	char path[PATH_MAX];
	struct pair owners[2];
	size_t count = 0;

	choose_existing(path, DT_REG);
	for (; count < COUNT(owners) && open_pair(path, O_RDWR, &owners[count]); count++) {
		struct flock range = {.l_type = one_in(2) ? F_WRLCK : F_RDLCK};
		range.l_start = choose_offset(0);
		range.l_len = choose_offset(0);
		trace("lock %d %d %lld+%lld", whole, range.l_type, (long long)range.l_start,
		      (long long)range.l_len);
		const int real = lock(owners[count].real, whole, range);
		if (!is_refusal(real) && has_model())
			expect_equal(real, lock(owners[count].model, whole, range));
	}
	for (size_t i = 0; i < count; i++)
		close_pair(owners[i]);
	return count > 0;
}

bool remove_tree(const char *path)
{
	char inner[PATH_MAX];
	struct dirent **entries;
	const int count = list_directory(guide(run.top), path, &entries);

	for (int i = 0; i < count; i++) {
		join(inner, path, entries[i]->d_name);
		if (entries[i]->d_type == DT_DIR)
			remove_tree(inner);
		else
			unlink_pair(inner);
	}
	free_list(entries, count);
	return on_both((struct request){RMDIR, path, NULL, 0});
}

bool do_remove_tree(void)
{
	char path[PATH_MAX];

	choose_existing(path, DT_DIR);
	return remove_tree(path);
}

static void name_in_large(char path[PATH_MAX], uint64_t number)
{
	number %= LARGE_ENTRIES;
	snprintf(path, PATH_MAX, LARGE "/\xfc%0*u", (int)(number % 5 ? 1 : number % NAME_MAX),
		 (unsigned)number);
}

/* Most entries are hard links, which take the least time. */
bool do_grow_directory(void)
{
	const uint64_t first = below(LARGE_ENTRIES), count = 1 + below(2 * LARGE_STEP);
	char from[PATH_MAX], path[PATH_MAX];
	bool grown = false;

	on_both((struct request){MKDIR, LARGE, NULL, 0});
	choose_existing(from, DT_REG);
	for (uint64_t i = first; i < first + count; i++) {
		name_in_large(path, i);
		if (!mode_of(path))
			grown |= on_both((struct request){i % 16 ? LINK : MKDIR, path, from, 0});
	}
	return grown;
}

bool do_shrink_directory(void)
{
	struct dirent **entries;
	const int count = list_directory(guide(run.top), LARGE, &entries);
	const int first = count > 0 ? (int)below((uint64_t)count) : 0;
	char path[PATH_MAX];
	bool shrunk = false;

	for (int i = first; i < count && i < first + LARGE_STEP; i++) {
		join(path, LARGE, entries[i]->d_name);
		shrunk |= entries[i]->d_type == DT_DIR ? remove_tree(path) : unlink_pair(path);
	}
	free_list(entries, count);
	return shrunk;
}

bool do_compare(void)
{
	char path[PATH_MAX];

	choose_existing(path, DT_UNKNOWN);
	trace("compare %s", shown(path));
	if (has_model() && strcmp(path, LARGE) != 0)
		compare_tree(path, false);
	return true;
}
