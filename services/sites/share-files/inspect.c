#include "services/sites/share-files/inspect.h"

#include <fcntl.h>
#include <limits.h>
#include <regex.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/site/served.h"
#include "src/site/site.h"

#define LEFT_OUT_NAMED 20
#define DENIALS_NAMED  200
#define HTACCESS_BYTES (1 << 15) /* a larger one closes its folder */
#define SHOWN_BYTES    256	 /* of a path in a message */
#define NO_TIME_S      315532800 /* 1980: older files are those of archives that keep no times */

struct walk {
	struct inspection *inspection;
	char path[SHOWN_BYTES]; /* of the current entry */
	char first_private[SHOWN_BYTES];
	unsigned long left_out, denials, private;
};

__attribute__((format(printf, 2, 3))) static void note(const struct walk *walk, const char *fmt,
						       ...)
{
	char text[2 * SHOWN_BYTES];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	walk->inspection->note(walk->inspection->owner, text);
}

/*
 * Whether a link, `depth` directories below the share, leads to a place in it. It may go up only at
 * its beginning: behind another link, ".." would lead who knows where.
 */
static bool stays_inside(const char *target, int depth, const char *share_name)
{
	const size_t length = strlen(share_name);

	if (strncmp(target, "/srv/", 5) == 0 && strncmp(target + 5, share_name, length) == 0 &&
	    (target[5 + length] == '/' || target[5 + length] == '\0')) {
		target += 5 + length;
		depth = 0;
	} else if (target[0] == '/') {
		return false;
	}
	while (strncmp(target, "../", 3) == 0 || strcmp(target, "..") == 0) {
		if (depth-- == 0)
			return false;
		target += target[2] == '/' ? 3 : 2;
	}
	for (const char *up = target; (up = strstr(up, "..")) != NULL; up += 2)
		if ((up == target || up[-1] == '/') && (up[2] == '/' || up[2] == '\0'))
			return false;
	return true;
}

static int leave_out(struct walk *walk, int fd, const char *name, const char *why)
{
	if (walk->left_out++ < LEFT_OUT_NAMED)
		note(walk, "left out: %s %s", walk->path, why);
	return unlinkat(fd, name, 0);
}

/* Errs towards yes. The web node's access-rules.lua decides what the rules close. */
static bool has_access_rules(const char *text)
{
	static const char pattern[] =
		"^[^#a-z]*(require|deny|order|sslrequire|php_[a-z_]+[[:blank:]]+engine"
		"|redirect[a-z]*[[:blank:]]+(4|5|gone)|rewritecond.*(cookie|remote_)"
		"|rewriterule.*[[,] *(f|forbidden|g|gone|r[a-z]*=[45]..) *[],])";
	regex_t rule;

	if (regcomp(&rule, pattern, REG_EXTENDED | REG_ICASE | REG_NEWLINE | REG_NOSUB) != 0)
		return true;
	const bool found = regexec(&rule, text, 0, nullptr, 0) != REG_NOMATCH;
	regfree(&rule);
	return found;
}

/* A link, and a file that is too large or no text, are assumed to have rules. */
static void note_htaccess(struct walk *walk, int fd, const struct stat *st, int depth)
{
	static char text[HTACCESS_BYTES + 1];

	text[served_read(fd, ".htaccess", text, HTACCESS_BYTES)] = '\0';
	if (depth == 0)
		note(walk, ".htaccess needs `htaccess = yes`");
	if (((off_t)strlen(text) != st->st_size || has_access_rules(text)) &&
	    walk->denials++ < DENIALS_NAMED)
		note(walk, "%s has access rules, which may close more here", walk->path);
}

static void note_user_ini(const struct walk *walk, int fd)
{
	char text[4096], home[sizeof("/srv//") + sizeof(((struct cluster_share *)NULL)->name)];

	text[served_read(fd, ".user.ini", text, sizeof(text) - 1)] = '\0';
	const char *path = strstr(text, "auto_prepend_file");
	snprintf(home, sizeof(home), "/srv/%s/", walk->inspection->site);
	path = path ? path + strcspn(path, "/\n") : "";
	if (*path == '/' && strncmp(path, home, strlen(home)) != 0)
		note(walk,
		     ".user.ini: auto_prepend_file leads to another host's %.*s, and without that "
		     "file no page is made: the site lies in %s",
		     (int)strcspn(path, "'\" \t\r\n"), path, home);
}

/* Only the user writes, and nothing is set-user-id. The web server's group reads what is not private. */
static int set_mode(struct walk *walk, int fd, const char *name, const struct stat *st)
{
	const mode_t read_bits = S_ISDIR(st->st_mode) ? 0555 : 0444;
	const bool private = (st->st_mode & read_bits & 0077) == 0;
	const mode_t mode = (st->st_mode & 0755) | 0200 | (read_bits & (private ? 0700 : 0770));

	if (private && walk->private++ == 0)
		memcpy(walk->first_private, walk->path, sizeof(walk->path));
	return (st->st_mode & 07777) == mode ? 0 : fchmodat(fd, name, mode, 0);
}

static int inspect_link(struct walk *walk, int fd, const char *name, int depth)
{
	char target[PATH_MAX];
	const ssize_t n = readlinkat(fd, name, target, sizeof(target) - 1);

	target[n < 0 ? 0 : n] = '\0';
	if (n < 0 || !stays_inside(target, depth, walk->inspection->site))
		return leave_out(walk, fd, name, "is a link that leads out of the share");
	walk->inspection->found.files++;
	return 0;
}

/* `site move` brings sessions and waiting mail. */
static bool is_named(const struct walk *walk, const char *name)
{
	return strcmp(name, walk->inspection->filled) == 0 &&
	       (strcmp(name, SESSIONS) == 0 || strcmp(name, ".mail") == 0);
}

static tree_each inspect_one;

static int inspect_entry(struct walk *walk, int fd, const char *name, int depth)
{
	struct stat st;

	/* Of a backup: the present ones stay. */
	if (depth == 0 && served_is_kept(name) && !is_named(walk, name))
		return tree_remove(fd, name);
	if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -1;
	if (strcmp(name, ".htaccess") == 0 && !S_ISDIR(st.st_mode) && !walk->inspection->has_apache)
		note_htaccess(walk, fd, &st, depth);
	if (depth == 0 && strcmp(name, ".user.ini") == 0)
		note_user_ini(walk, fd);
	if (S_ISLNK(st.st_mode))
		return inspect_link(walk, fd, name, depth);
	if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return leave_out(walk, fd, name, "is neither a file, a directory nor a link");
	if (set_mode(walk, fd, name, &st) < 0)
		return -1;
	if (S_ISDIR(st.st_mode))
		return tree_walk_below(fd, name, depth, walk, inspect_one);
	walk->inspection->found.files++;
	walk->inspection->found.bytes += (uint64_t)st.st_size;
	/* A browser would keep a file of 1970 for years. */
	return st.st_mtime < NO_TIME_S ? utimensat(fd, name, NULL, 0) : 0;
}

static int inspect_one(void *owner, int fd, const char *name, int depth)
{
	struct walk *walk = owner;
	const size_t length = strlen(walk->path);

	snprintf(walk->path + length, sizeof(walk->path) - length, "%s%s", depth > 0 ? "/" : "",
		 name);
	const int result = inspect_entry(walk, fd, name, depth);
	walk->path[length] = '\0';
	return result;
}

int inspect_tree(int fd, struct inspection *inspection)
{
	struct walk walk = {.inspection = inspection};

	if (tree_walk(fd, 0, &walk, inspect_one) < 0)
		return -1;
	if (walk.left_out > LEFT_OUT_NAMED)
		note(&walk, "%lu more were left out", walk.left_out - LEFT_OUT_NAMED);
	if (walk.denials > 0)
		note(&walk,
		     "%lu .htaccess files have access rules: their folders may be closed until "
		     "the site has `htaccess = yes`",
		     walk.denials);
	if (walk.private > 0)
		note(&walk,
		     "%lu files and directories are private by their mode, such as %s: PHP reads "
		     "them, the web server does not",
		     walk.private, walk.first_private);
	return 0;
}
