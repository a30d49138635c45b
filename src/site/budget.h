/*
 * The logs and dumps that the cluster writes into a site's directory.
 *
 * 1. They belong to the site's budget user, so they count against no quota. The site's group can
 *    read them. The site cannot change them.
 * 2. Their folders belong to the site, which can therefore delete and rename them.
 * 3. Each folder has a budget. Beyond it, the oldest files are deleted.
 * 4. What the site moves out of a folder counts against its quota (services/storage/quota).
 *
 * `user` is always the site's. No function follows a link.
 */
#ifndef SUPERVISOR_SITE_BUDGET_H
#define SUPERVISOR_SITE_BUDGET_H

#include <stdint.h>
#include <sys/stat.h>
#include <time.h>

#define BUDGET_MODE 0640

/* It is below PARKED_USER, so a backup that has such a file can be restored. */
uid_t budget_user(uid_t user);
bool budget_is_user(uid_t uid);
/* Whether it is a file of rule 1. */
bool budget_has(const struct stat *file, uid_t user);

/* Of one folder. It shrinks when the disk runs low. Pure. */
uint64_t budget_bytes(uint64_t disk_bytes, uint64_t free_bytes);
/* The same for an open folder. UINT64_MAX if its disk cannot be measured. */
uint64_t budget_of(int folder);

/* Is called for each file, the newest first. */
typedef bool budget_spares(void *context, const char *name);
/* Rule 3. A file that is spared stays, and counts. Returns the bytes that are left. */
uint64_t budget_trim(int folder, uid_t user, uint64_t most_bytes, budget_spares *spares,
		     void *context);
/* The room that the files in both folders of an open site take. */
uint64_t budget_measure(int site, uid_t user);

/*
 * Releases up to 1.12.0 wrote logs and dumps as the site's user. This gives those that have not
 * changed since `before` to the budget user. Returns their number.
 */
unsigned budget_adopt(int site, uid_t user, time_t before);

#endif
