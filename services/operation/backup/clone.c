#include "services/operation/backup/clone.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/backup/clone_wordpress.h"
#include "services/operation/backup/confine.h"
#include "services/operation/backup/site_database.h"
#include "services/operation/backup/task.h"
#include "src/base/buffer.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/base/utf8.h"
#include "src/site/served.h"
#include "src/syntax/lines.h"

#define TAR	    "/usr/bin/tar"
#define TAR_CHANGED 1	      /* a file has changed while it was read */
#define FILE_BYTES  (8 << 20) /* a larger file is not rewritten */
#define PIECE_BYTES (64 << 10)

void clone_copy_files(const char *source, const char *directory)
{
	char *top = task_text(DATA "/%s", source);
#define EXCLUDE(name) ("--exclude=./" name),
	char *const pack[] = {TAR,
			      "-cf-",
			      "--sparse",
			      "--numeric-owner",
			      "--warning=none",
			      "--anchored",
			      SHARE_PRESENT(EXCLUDE) SHARE_PAST(EXCLUDE) "-C",
			      top,
			      ".",
			      NULL};
	char *const unpack[] = {
		TAR, "-xpf-", "--numeric-owner", "--warning=none", "-C", task_text("%s", directory),
		NULL};
	const int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
	pid_t packer = -1;

	const int archive = subprocess_open(
		&(struct subprocess){.argv = pack,
				     .input = null,
				     .prepare = confine,
				     .context = &(struct confinement){.read = {top}}},
		&packer);
	const pid_t unpacker = subprocess_start(&(struct subprocess){
		.argv = unpack,
		.input = archive,
		.prepare = confine,
		.context = &(struct confinement){.write = directory, .parks = true}});
	close(archive);
	const int packed = subprocess_wait(packer);
	if (subprocess_wait(unpacker) != 0 || (packed != 0 && packed != TAR_CHANGED))
		fatalx("cannot copy the files of %s", source);
}

enum { PATH, PASSWORD, NAME, WORDS };

struct replacement {
	const char *from[WORDS], *to[WORDS]; /* without a database, only PATH */
	const struct cluster_share *clone;
};

static bool is_letter(char c)
{
	return c && strchr(ALPHANUMERIC "_.-", c);
}

/* Replaces the first `words` of them. Whole words only: the database's name may be a part of a table's. */
static void print_replaced(FILE *to, const struct replacement *r, size_t words, const char *text,
			   size_t bytes)
{
	for (const char *at = text; at < text + bytes;) {
		size_t i = 0;
		while (i < words && (strncmp(at, r->from[i], strlen(r->from[i])) != 0 ||
				     (i != PASSWORD && ((at > text && is_letter(at[-1])) ||
							is_letter(at[strlen(r->from[i])])))))
			i++;
		if (i < words)
			fputs(r->to[i], to);
		else
			fputc(*at, to);
		at += i < words ? strlen(r->from[i]) : 1;
	}
}

static const char *printable(const char *name)
{
	static char copy[NAME_MAX + 1];

	snprintf(copy, sizeof(copy), "%s", name);
	return utf8_make_printable(copy);
}

/* Other files may store the length of a path, or a checksum. */
static bool is_code_or_settings(const char *name)
{
	static const char *const patterns[] = {"*.php", "*.inc",  "*.ini", "*.conf",   "*.json",
					       "*.yml", "*.yaml", ".env*", ".htaccess"};

	for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
		if (fnmatch(patterns[i], name, 0) == 0)
			return true;
	return false;
}

static bool contains(const char *text, size_t bytes, const char *word)
{
	return word && memmem(text, bytes, word, strlen(word));
}

static int adapt_small_file(const struct replacement *r, int fd, const char *name)
{
	static char *text; /* a static array would count against limit-memlock of gossip */
	static struct buffer changed;

	text = text ? text : malloc(FILE_BYTES + 1);
	if (!text)
		return -1;
	const ssize_t got = small_file_fill(fd, text, FILE_BYTES);
	const size_t bytes = (size_t)got;

	if (got < 0)
		return -1;
	text[bytes] = '\0';
	const bool password = contains(text, bytes, r->from[PASSWORD]),
		   is_text = strlen(text) == bytes,
		   wordpress = is_text && strcmp(name, WORDPRESS_CONFIG) == 0;
	if (!password && !wordpress &&
	    !(is_text && is_code_or_settings(name) && contains(text, bytes, r->from[PATH])))
		return 0;
	print_replaced(buffer_begin(&changed), r, password ? WORDS : PATH + 1, text, bytes);
	buffer_end(&changed);
	if (password)
		log_info("%s now names the clone's database", printable(name));
	if (wordpress) {
		FILE *to = buffer_begin(&changed);
		clone_print_wordpress_config(to, changed.text, r->clone);
		buffer_end(&changed);
	}
	if (wordpress && !r->from[PASSWORD])
		log_warnx("warning: the clone has no database of its own: " WORDPRESS_CONFIG
			  " may name the live one");
	return pwrite(fd, changed.text, changed.size, 0) == (ssize_t)changed.size
		       ? ftruncate(fd, (off_t)changed.size)
		       : -1;
}

/* In place, because all passwords have the same length. The holes of a sparse file are not read. */
static int adapt_large_file(const struct replacement *r, int fd, const char *name)
{
	static char piece[PIECE_BYTES];
	const size_t length = strlen(r->from[PASSWORD]);
	bool found = false;

	for (off_t start = 0; (start = lseek(fd, start, SEEK_DATA)) >= 0;
	     start += PIECE_BYTES - (off_t)length) {
		const ssize_t got = small_file_fill(fd, piece, sizeof(piece));
		if (got < 0)
			return -1;
		for (const char *at = piece;
		     (at = memmem(at, (size_t)(piece + got - at), r->from[PASSWORD], length));
		     at += length) {
			if (pwrite(fd, r->to[PASSWORD], length, start + (at - piece)) !=
			    (ssize_t)length)
				return -1;
			found = true;
		}
	}
	if (errno != ENXIO)
		return -1;
	if (found)
		log_warnx("warning: %s is larger than %d MiB: it has the clone's password now, but "
			  "not the name of its database",
			  printable(name), FILE_BYTES >> 20);
	return 0;
}

static int adapt_link(const struct replacement *r, int directory, const char *name,
		      const struct stat *st)
{
	const size_t length = strlen(r->from[PATH]);
	char old[PATH_MAX] = "", new[PATH_MAX];

	if (readlinkat(directory, name, old, sizeof(old) - 1) < 0)
		return -1;
	if (strncmp(old, r->from[PATH], length) != 0 || (old[length] && old[length] != '/'))
		return 0;
	if (snprintf(new, sizeof(new), "%s%s", r->to[PATH], old + length) >= PATH_MAX) {
		log_warnx("warning: the link %s is too long to be changed", printable(name));
		return 0;
	}
	if (unlinkat(directory, name, 0) < 0 || symlinkat(new, directory, name) < 0)
		return -1;
	return fchownat(directory, name, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW);
}

static int adapt_entry(void *owner, int directory, const char *name, int depth)
{
	const struct replacement *r = owner;
	struct stat st;

	if (fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (S_ISDIR(st.st_mode))
		return tree_walk_below(directory, name, depth, owner, adapt_entry);
	if (S_ISLNK(st.st_mode))
		return adapt_link(r, directory, name, &st);
	const bool large = st.st_size > FILE_BYTES;
	if (!S_ISREG(st.st_mode) || (!r->from[PASSWORD] && (large || !is_code_or_settings(name))))
		return 0;
	const int fd = openat(directory, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return -1;
	return fd_close(fd, large ? adapt_large_file(r, fd, name) : adapt_small_file(r, fd, name));
}

void clone_adapt(const char *source, const struct cluster_share *clone, bool database,
		 const char *directory)
{
	struct replacement r = {.from[PATH] = task_text("/srv/%s", source),
				.to[PATH] = task_text("/srv/%s", clone->name),
				.clone = clone};

	if (database) {
		r.from[PASSWORD] = site_database_password(source);
		r.to[PASSWORD] = site_database_password(clone->name);
		r.from[NAME] = site_database_name(source);
		r.to[NAME] = site_database_name(clone->name);
	}
	if (tree_walk(task_open(directory), 0, &r, adapt_entry) < 0)
		fatal("adapt the copied files to %s", clone->host);
}
