/*
 * Random file operations by a seed. Each is done in the directory under test, and then in the
 * model: a directory on another filesystem, such as tmpfs. Results and contents must be equal.
 */
#ifndef SUPERVISOR_TESTS_VM_RANDOM_FILES_H
#define SUPERVISOR_TESTS_VM_RANDOM_FILES_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define CLUSTER	     4096
#define LENGTH_MAX   ((1 << 20) + 2 * CLUSTER) /* more than one NFS request */
#define NO_MODEL     (-1)
#define ODD_TIME_NS  123456789 /* marks a time that was set. Other times are not compared */

/* Descriptors of one file or directory. */
struct pair {
	int real, model;
};

struct run {
	struct pair top;
	bool limited; /* the quota or the disk may be full */
	bool resent;  /* a server may fail, and the next one repeats a request */
};

extern struct run run;

/* main.c */
void trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Prints the message and the last operations, and exits with 1. */
[[noreturn]] void fault(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Whether this error is a right result although the model would not give it. */
bool is_refusal(int error);
/* Short and printable. Four results are valid at a time. */
const char *shown(const char *path);

static inline bool has_model(void)
{
	return run.top.model != NO_MODEL;
}

/* The side that choices depend on. */
static inline int guide(struct pair pair)
{
	return has_model() ? pair.model : pair.real;
}

/* choose.c */
void choose_seed(uint64_t seed, uint64_t operation);
uint64_t below(uint64_t limit);
bool one_in(unsigned count);
size_t choose_length(void);
off_t choose_offset(off_t file_size);
/* `type`: DT_REG, DT_DIR, or DT_UNKNOWN for any. Without such an entry, as choose_name(). */
void choose_existing(char path[PATH_MAX], int type);
/* The name may be in use. */
void choose_name(char path[PATH_MAX]);

/* describe.c */
struct dirent;
/* Sorted, without the names that NFS gives to deleted files. -1 with errno. */
int list_directory(int top, const char *path, struct dirent ***entries);
void free_list(struct dirent **entries, int count);
void join(char path[PATH_MAX], const char *directory, const char *name);
void compare_file(struct pair file);
/* With all below it. `links`: also the link counts, which an open deleted file raises on NFS. */
void compare_tree(const char *path, bool links);
uint64_t tree_digest(int top, const char *path);

/* names.c */
/* False: it is not open, for a right reason. */
bool open_pair(const char *path, int flags, struct pair *file);
void close_pair(struct pair file);
bool rename_pair(const char *from, const char *to);
bool unlink_pair(const char *path);
bool remove_tree(const char *path);
/* The operations return whether they had an effect. */
bool do_mkdir(void), do_rmdir(void), do_unlink(void), do_rename(void), do_link(void);
bool do_symlink(void), do_chmod(void), do_times(void), do_lock(void), do_remove_tree(void);
bool do_grow_directory(void), do_shrink_directory(void), do_compare(void);

/* content.c */
bool do_write(void), do_append(void), do_write_sync(void), do_write_direct(void);
bool do_write_mapped(void), do_sendfile(void), do_copy_range(void), do_allocate(void);
bool do_punch(void), do_truncate(void), do_replace(void), do_fragment(void), do_read(void);
bool do_delete_open(void);
void close_deleted_files(void);

#endif
