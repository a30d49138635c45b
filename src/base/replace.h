/*
 * Replaces a file so that a reader sees either the old file or the whole new one: the data goes to
 * a draft, which is then renamed.
 *
 * Relative paths start at `directory` (openat(2)). A symbolic link at the draft's or the file's
 * name is replaced, never followed. Functions of type int return 0, or -1 with errno.
 *
 * For seccomp filters: they call unlinkat, openat, write, close and renameat, and fchown, fchmod
 * and fsync only where an option asks for it.
 */
#ifndef SUPERVISOR_BASE_REPLACE_H
#define SUPERVISOR_BASE_REPLACE_H

#include <sys/types.h>

struct replace_options {
	const char *draft; /* on the file's filesystem, with one writer at a time; NULL: PATH.new */
	mode_t mode;
	bool ignore_umask;
	gid_t group; /* 0: the default group */
	/* fsync(2) before the rename: a power cut then leaves no partial file. For the new name to
	 * survive a power cut, also call replace_sync_directory(). */
	bool sync;
};

/* After a failure the old file is unchanged and the draft is removed. */
[[nodiscard]] int replace_file(int directory, const char *path, const void *data, size_t size,
			       const struct replace_options *options);
/* The same from the working directory. False with a message. */
bool replace_or_warn(const char *path, const void *data, size_t size,
		     const struct replace_options *options);
/* Writes only options->draft, for a caller that checks something before it renames the draft. */
[[nodiscard]] int replace_write_draft(int directory, const void *data, size_t size,
				      const struct replace_options *options);
[[nodiscard]] int replace_sync_directory(const char *path);

#endif
