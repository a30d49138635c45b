#include "src/site/owners.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "src/site/budget.h"
#include "src/site/served.h"
#include "src/site/site.h"

#define FIRST_USER 1000 /* users below belong to the system */

static uid_t site_user(uid_t uid)
{
	return uid == SHARE_USER_DEFAULT || (uid >= FIRST_USER && !budget_is_user(uid)) ? uid : 0;
}

int owners_read(int site_fd, struct owners *owners)
{
	struct stat st;

	if (fstat(site_fd, &st) < 0)
		return -1;
	*owners = (struct owners){.top = site_user(st.st_uid)};
	if (fstatat(site_fd, SESSIONS, &st, AT_SYMLINK_NOFOLLOW) == 0)
		owners->sessions = site_user(st.st_uid);
	return 0;
}

bool owners_pending(const struct owners *owners, uid_t user)
{
	return (owners->top != 0 && owners->top != user) ||
	       (owners->sessions != 0 && owners->sessions != user);
}
