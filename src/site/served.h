/*
 * What the nodes keep at the top of a share, beside the site's files, whose pages may change it: no
 * service goes by .served-by, which tells pages and people which data node serves the share (nfsd@).
 */
#ifndef SUPERVISOR_SITE_SERVED_H
#define SUPERVISOR_SITE_SERVED_H

#include <stddef.h>
#include <sys/stat.h>

#define SERVED_BY ".served-by"
#define LOGS	  ".logs"
#define DUMPS	  ".database"
#define SESSIONS  ".sessions"

/* What is so at one moment: in a backup it is of no use, and brought back it does harm. */
#define SHARE_PRESENT(EACH) \
	EACH(SESSIONS) EACH(".partial") EACH(".mail") EACH(".cron") EACH(SERVED_BY)
/* What was. */
#define SHARE_PAST(EACH) EACH(LOGS) EACH(DUMPS)

/* Whether it is one of both. */
bool served_is_kept(const char *name);

/*
 * Opens for reading what lies in an open directory of a share; `flags`: O_DIRECTORY, or 0. The
 * site's pages may have put anything there: nothing is followed, and nothing can make us wait. -1
 * with errno.
 */
int served_open(int fd, const char *name, int flags);
/*
 * Up to `bytes` of a plain file in an open directory of a share; what there is none of is empty.
 */
size_t served_read(int fd, const char *name, char *text, size_t bytes);
/* Renames what the site has put in the way to NAME.moved-INODE. -1 with errno. */
int served_set_aside(int fd, const char *name, const struct stat *found);

#endif
