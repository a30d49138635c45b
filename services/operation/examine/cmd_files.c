/* supervisor files list|cat|tar SITE [PATH], on a data node. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/operation/examine/feature.h"
#include "services/operation/examine/site_path.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/percent.h"
#include "src/base/subprocess.h"
#include "src/base/tree.h"
#include "src/cli/answer.h"
#include "src/cli/options.h"
#include "src/cli/verbs.h"
#include "src/process/landlock.h"
#include "src/site/served.h"
#include "src/syntax/moment.h"

struct target {
	struct client_options options;
	char site[NAME_BYTES], path[PATH_MAX];
	time_t since;
	int parent;
	const char *name; /* in `parent` */
};

/* False after a usage error. */
static bool open_target(int argc, char **argv, const char *action, int least, struct target *target)
{
	struct client_options *options = &target->options;
	struct moment since = {0};

	if (!site_path_options(argc, argv, action, least, 1, options, target->site) ||
	    !site_path_parse(options->arguments == 3 ? options->argument[2] : "/", target->path,
			     sizeof(target->path)))
		return false;
	if (options->since && !moment_parse(options->since, time(NULL), &since))
		return !usage_error(argv[0], "found \"%s\", expected " MOMENT_FORMS,
				    options->since);
	target->since = since.first;
	setenv("SUPERVISOR_RUN", options->run_dir, 1); /* for quarantine_has() */
	target->parent = site_path_open(target->site, target->path, &target->name);
	return true;
}

static void print_file(int fd, const char *name, const char *path, const struct stat *st, bool json)
{
	char changed[MOMENT_BYTES], modified[MOMENT_BYTES], mode[8];
	char link[PATH_MAX] = "", leads_to[PERCENT_BYTES(PATH_MAX)];
	char *shown = site_path_show(path);
	bool first = true;

	if (S_ISLNK(st->st_mode) && readlinkat(fd, name, link, sizeof(link) - 1) < 0)
		log_warn("read the link %s", shown);
	percent_encode(link, leads_to, sizeof(leads_to));
	moment_text(st->st_ctime, changed);
	if (!*moment_text(st->st_mtime, modified))
		strcpy(modified, "-");
	snprintf(mode, sizeof(mode), "%04o", st->st_mode & 07777);
	if (json) {
		json_open(&first, NULL, '{');
		json_string(&first, "path", shown);
		json_string(&first, "changed", changed);
		json_string(&first, "modified", modified);
		json_string(&first, "mode", mode);
		json_number(&first, "bytes", st->st_size);
		json_bool(&first, "directory", S_ISDIR(st->st_mode));
		json_string(&first, "link", leads_to);
		json_number(&first, "inode", (int64_t)st->st_ino);
		json_number(&first, "changed_ns", st->st_ctim.tv_nsec);
		json_close(&first, '}');
	} else {
		printf("%s  %-20s  %s %10lld  %s%s%s%s\n", changed, modified, mode,
		       (long long)st->st_size, shown, S_ISDIR(st->st_mode) && *path ? "/" : "",
		       *link ? " -> " : "", leads_to);
	}
	free(shown);
}

struct listing {
	const struct target *target;
	const char *path;
	bool *complete;
};

static tree_each list_entry;

/* A site can set the modification time, but not the time of the inode's last change. */
static void list(int fd, const char *name, int depth, struct listing *listing)
{
	struct stat st;
	bool good = fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0;

	if (good && st.st_ctime >= listing->target->since)
		print_file(fd, name, listing->path, &st, listing->target->options.json);
	if (good && S_ISDIR(st.st_mode))
		good = tree_walk_below(fd, name, depth, listing, list_entry) == 0;
	if (good || errno == ENOENT)
		return;
	const char *why = errno == ELOOP ? "it is nested too deeply" : strerror(errno);
	char *shown = site_path_show(listing->path);
	log_warnx("not listed (%s): %s", why, shown);
	free(shown);
	*listing->complete = false;
}

static int list_entry(void *owner, int fd, const char *name, int depth)
{
	const struct listing *above = owner;

	if (!*above->path && served_is_kept(name))
		return 0;
	char *path = site_path_join(above->path, name);
	list(fd, name, depth, &(struct listing){above->target, path, above->complete});
	free(path);
	return 0;
}

int cmd_files_list(int argc, char **argv)
{
	static struct target target;
	bool complete = true;

	if (!open_target(argc, argv, "list", 0, &target))
		return EXIT_USAGE;
	answer_is_whole();
	list(target.parent, target.name, -1, &(struct listing){&target, target.path, &complete});
	return complete ? EXIT_FINE : EXIT_NO;
}

/* A file could clear the operator's screen, or hide a line of its code behind a carriage return. */
static void print_byte(int byte, int next)
{
	if ((byte >= ' ' && byte <= '~') || byte == '\t' || byte == '\n')
		putchar(byte);
	else if (byte != '\r' || next != '\n')
		printf("\\x%02x", byte);
}

int cmd_files_cat(int argc, char **argv)
{
	static struct target target;
	struct stat st;

	if (!open_target(argc, argv, "cat", 1, &target))
		return EXIT_USAGE;
	if (target.options.json)
		return usage_error(argv[0], "found --json, but the output is a file");
	const int fd = served_open(target.parent, target.name, 0);
	if (fd < 0 && errno != ELOOP)
		fatal("open %s", site_path_show(target.path));
	if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
		fatalx("%s: expected a regular file", site_path_show(target.path));
	FILE *from = fdopen(fd, "r");
	for (int byte = from ? getc(from) : EOF, next = 0; byte != EOF && !ferror(stdout);
	     byte = next)
		print_byte(byte, next = getc(from));
	if (!from || ferror(from))
		fatal("read %s", site_path_show(target.path));
	fclose(from);
	return EXIT_FINE;
}

/* A site that runs can swap a directory for a link while tar reads it. */
static int confine_tar(const void *site)
{
	char top[PATH_MAX];

	snprintf(top, sizeof(top), "/data/%s", (const char *)site);
	const struct landlock_rule rule[] = {
		{.path = top}, {.path = "/usr"}, {.path = "/lib"}, {.path = "/lib64"}};
	return chdir(top) < 0 ? -1 : landlock_restrict(rule, sizeof(rule) / sizeof(*rule));
}

int cmd_files_tar(int argc, char **argv)
{
	static struct target target;

	if (!open_target(argc, argv, "tar", 0, &target))
		return EXIT_USAGE;
	if (target.options.json)
		return usage_error(argv[0], "found --json, but the output is an archive");
	if (target.options.listed && *target.path)
		return usage_error(argv[0], "found a PATH and --listed, expected one of them");
#define TAR \
	"/usr/bin/tar", "--create", "--file=-", "--no-unquote", "--numeric-owner", "--format=posix"
	char *const tree[] = {TAR, "--sparse", "--", *target.path ? target.path : ".", NULL};
	/* Each file is whole by itself: the other name of a hard link may not be listed. */
	char *const listed[] = {TAR,	  "--hard-dereference", "--no-recursion",
				"--null", "--files-from=-",	NULL};
	const int code = subprocess_wait(
		subprocess_start(&(struct subprocess){.argv = target.options.listed ? listed : tree,
						      .flags = SUBPROCESS_TIED,
						      .prepare = confine_tar,
						      .context = target.site}));
	if (code != 0)
		log_warnx("the archive is incomplete, or the site has changed a file meanwhile");
	return code == 0 ? EXIT_FINE : EXIT_NO;
}
