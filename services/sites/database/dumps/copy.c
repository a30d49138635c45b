#include "services/sites/database/dumps/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/database/dumps/dump_filter.h"
#include "services/sites/database/dumps/facts.h"
#include "src/base/clock.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/replace.h"
#include "src/base/tree.h"

#define STAMP	  "%Y-%m-%dT%H%M%SZ"
#define ANY_STAMP "??????????T*" /* no name of a site has a capital letter */

/* A package takes its body with it, and MariaDB 10.11 knows packages only in the mode ORACLE. */
#define EMPTY_DATABASE                                                                           \
	"ALTER DATABASE COLLATE %s;\nSET FOREIGN_KEY_CHECKS = 0;\nDELIMITER ;;\n" DUMP_COPY_MARK \
	" AS kind, TABLE_NAME AS name\n"                                                         \
	"FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() UNION ALL\n"             \
	"SELECT ROUTINE_TYPE, ROUTINE_NAME\n"                                                    \
	"FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() UNION ALL\n"         \
	"SELECT 'EVENT', EVENT_NAME\n"                                                           \
	"FROM information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE())\n"                      \
	"DO SET sql_mode = ORACLE; EXECUTE IMMEDIATE\n"                                          \
	"CONCAT('DROP ', o.kind, ' IF EXISTS `', REPLACE(o.name, '`', '``'), '`');\n"            \
	"END FOR; END;;\nDELIMITER ;\nSET sql_mode = DEFAULT;\n"

int copy_write(const struct database *database, int fd)
{
	struct database_facts facts;
	char preamble[sizeof(EMPTY_DATABASE) + sizeof(facts.collation)];

	if (facts_ask(&facts, database) < 0)
		return -1;
	snprintf(preamble, sizeof(preamble), EMPTY_DATABASE, facts.collation);
	return dump_write(database, preamble, fd);
}

int copy_dump(const struct database *database, int fd)
{
	struct database_facts facts;

	if (facts_ask(&facts, database) < 0)
		return -1;
	if (dprintf(fd, EMPTY_DATABASE, facts.collation) < 0) {
		log_warn("write the dump");
		return -1;
	}
	return dump_print(database, fd);
}

int copy_write_readable(const struct database *database, int fd)
{
	struct database damaged = *database;

	if (copy_write(database, fd) == 0)
		return 0;
	damaged.damaged = true;
	return ftruncate(fd, 0) < 0 || lseek(fd, 0, SEEK_SET) < 0 ? -1 : copy_write(&damaged, fd);
}

time_t copy_find(const char *folder, const char *site, const char *suffix, time_t until,
		 char path[PATH_MAX])
{
	time_t last = 0;
	glob_t found;

	snprintf(path, PATH_MAX, "%s/%s." ANY_STAMP "%s", folder, site, suffix);
	if (glob(path, 0, NULL, &found) != 0)
		return 0;
	for (char **each = found.gl_pathv; *each; each++) {
		struct tm utc = {0};
		if (!strptime(*each + strlen(folder) + strlen(site) + 2, STAMP, &utc) ||
		    timegm(&utc) > until)
			continue;
		last = timegm(&utc);
		snprintf(path, PATH_MAX, "%s", *each);
	}
	globfree(&found);
	return last;
}

time_t copy_keep(const struct database *database, const char *folder, const char *site,
		 const char *suffix, char path[PATH_MAX])
{
	const time_t last = copy_find(folder, site, suffix, COPY_LATEST, path);
	const time_t now = time(NULL) > last ? time(NULL) : last + 1;
	char stamp[32], draft[PATH_MAX + 8], parent[PATH_MAX];

	clock_utc(stamp, sizeof(stamp), STAMP, now);
	snprintf(path, PATH_MAX, "%s/%s.%s.%d%s", folder, site, stamp, (int)getpid(), suffix);
	snprintf(draft, sizeof(draft), "%s.new", path);
	snprintf(parent, sizeof(parent), "%s/..", folder); /* the folder may be new */
	const int fd = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0) {
		log_warn("create %s", draft);
	} else if (fd_close(fd, copy_write_readable(database, fd)) == 0) {
		if (rename(draft, path) == 0 && replace_sync_directory(folder) == 0 &&
		    replace_sync_directory(parent) == 0)
			return now;
		log_warn("write %s", path);
	}
	unlink(draft);
	return 0;
}

struct pin {
	char path[PATH_MAX + sizeof(COPY_PIN)];
};

static struct pin pin_of(const char *path)
{
	struct pin pin;

	snprintf(pin.path, sizeof(pin.path), "%s" COPY_PIN, path);
	return pin;
}

int copy_pin(const char *folder, const char *path)
{
	const int fd = open(pin_of(path).path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd >= 0 && flock(fd, LOCK_EX) == 0 && replace_sync_directory(folder) == 0)
		return fd;
	log_warn("create %s" COPY_PIN, path);
	return fd_close(fd, -1);
}

void copy_each_abandoned(const char *folder, const void *owner,
			 void (*each)(const void *owner, const char *site, const char *extra))
{
	char pattern[PATH_MAX];
	glob_t found;

	snprintf(pattern, sizeof(pattern), "%s/*." ANY_STAMP COPY_UNFINISHED, folder);
	if (glob(pattern, 0, NULL, &found) != 0)
		return;
	for (char **path = found.gl_pathv; *path; path++) {
		const int fd = open(*path, O_RDONLY | O_CLOEXEC);
		if (fd < 0 || fd_close(fd, flock(fd, LOCK_SH | LOCK_NB)) < 0)
			continue;
		char *label = *path + strlen(folder) + 1, *site = strpbrk(label, COPY_OF_SITE);
		strrchr(label, 'T')[-(int)strlen(".YYYY-MM-DD")] = '\0';
		if (site)
			*site++ = '\0';
		each(owner, site ? site : label, site ? label : "");
	}
	globfree(&found);
}

int copy_unpin(const char *path)
{
	if ((utimensat(AT_FDCWD, path, NULL, 0) == 0 || errno == ENOENT) &&
	    unlink(pin_of(path).path) == 0)
		return 0;
	log_warn("remove %s" COPY_PIN, path);
	return -1;
}

static bool has_expired(const char *path, time_t until)
{
	struct stat st;

	return strcmp(strrchr(path, '.'), COPY_PIN) != 0 && lstat(pin_of(path).path, &st) < 0 &&
	       lstat(path, &st) == 0 && st.st_mtime <= until;
}

void copy_remove(const char *folder, const char *site, time_t until)
{
	char pattern[PATH_MAX];
	glob_t found;

	snprintf(pattern, sizeof(pattern), "%s/%s." ANY_STAMP, folder, site);
	if (glob(pattern, 0, NULL, &found) != 0)
		return;
	for (char **path = found.gl_pathv; *path; path++)
		if ((until == COPY_LATEST || has_expired(*path, until)) && unlink(*path) < 0)
			log_warn("remove %s", *path);
	globfree(&found);
}
