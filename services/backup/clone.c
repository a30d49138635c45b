#include "services/backup/clone.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/backup/confine.h"
#include "services/backup/site_database.h"
#include "services/backup/task.h"
#include "src/base/buffer.h"
#include "src/base/log.h"
#include "src/base/small_file.h"
#include "src/base/tree.h"
#include "src/base/utf8.h"
#include "src/site/served.h"
#include "src/syntax/lines.h"

#define TAR	    "/usr/bin/tar"
#define TAR_CHANGED 1 /* a file has changed while it was read */
#define FILE_BYTES  (1 << 20)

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

enum { PASSWORD, PATH, NAME, WORDS };

struct replacement {
	const char *from[WORDS], *to[WORDS];
};

static bool is_letter(char c)
{
	return c && strchr(ALPHANUMERIC "_.-", c);
}

/* Whole words only: the database's name may be a part of a table's. */
static void print_replaced(FILE *to, const struct replacement *r, const char *text, size_t bytes)
{
	for (const char *at = text; at < text + bytes;) {
		size_t i = 0;
		while (i < WORDS && (strncmp(at, r->from[i], strlen(r->from[i])) != 0 ||
				     (i != PASSWORD && ((at > text && is_letter(at[-1])) ||
							is_letter(at[strlen(r->from[i])])))))
			i++;
		if (i < WORDS)
			fputs(r->to[i], to);
		else
			fputc(*at, to);
		at += i < WORDS ? strlen(r->from[i]) : 1;
	}
}

static int replace_in(void *owner, int directory, const char *name, int depth)
{
	static char text[FILE_BYTES + 1];
	static struct buffer changed;
	const struct replacement *r = owner;
	struct stat st;

	if (fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (S_ISDIR(st.st_mode))
		return tree_walk_below(directory, name, depth, owner, replace_in);
	if (!S_ISREG(st.st_mode) || st.st_size > FILE_BYTES)
		return 0;
	const ssize_t bytes = small_file_read(directory, name, text, sizeof(text));
	if (bytes < 0 || !memmem(text, (size_t)bytes, r->from[PASSWORD], strlen(r->from[PASSWORD])))
		return bytes < 0 ? -1 : 0;
	print_replaced(buffer_begin(&changed), r, text, (size_t)bytes);
	buffer_end(&changed);
	log_info("%s now names the clone's database", utf8_make_printable(task_text("%s", name)));
	const int fd = openat(directory, name, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC);
	return fd < 0 ? -1
		      : tree_close(fd,
				   write(fd, changed.text, changed.size) == (ssize_t)changed.size
					   ? 0
					   : -1);
}

void clone_replace_credentials(const char *source, const char *site, const char *directory)
{
	struct replacement r = {{site_database_password(source), task_text("/srv/%s", source),
				 site_database_name(source)},
				{site_database_password(site), task_text("/srv/%s", site),
				 site_database_name(site)}};

	if (tree_walk(task_open(directory), 0, &r, replace_in) < 0)
		fatal("replace the database password in the copied files");
}
