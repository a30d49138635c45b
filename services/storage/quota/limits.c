#include "services/storage/quota/limits.h"

#include <errno.h>
#include <stddef.h>
#include <sys/quota.h>

/* OCFS2 has a block of 4 KiB for each file, which no quota counts. */
#define INODE_BYTES  4096
#define BYTES_A_FILE 8192
#define KIB	     1024 /* in which the kernel is told the limits */

int limits_turn_on(const char *device)
{
	if (quotactl(QCMD(Q_QUOTAON, USRQUOTA), device, 0, NULL) == 0 || errno == EEXIST)
		return 0;
	if (errno == EINVAL) /* limits without counting */
		errno = ESRCH;
	return -1;
}

/* OCFS2's usage is signed. It is below zero while one node has not yet heard what the other wrote. */
static uint64_t at_least_zero(uint64_t usage)
{
	return usage > INT64_MAX ? 0 : usage;
}

int limits_read(const char *device, uint32_t user, struct usage *usage)
{
	struct dqblk found;

	if (quotactl(QCMD(Q_GETQUOTA, USRQUOTA), device, (int)user, (char *)&found) < 0)
		return -1;
	*usage = (struct usage){at_least_zero(found.dqb_curspace), found.dqb_bhardlimit * KIB,
				at_least_zero(found.dqb_curinodes), found.dqb_ihardlimit};
	return 0;
}

int limits_set(const char *device, uint32_t user, const struct usage *usage)
{
	struct dqblk wanted = {
		.dqb_bhardlimit = usage->bytes_limit / KIB,
		.dqb_ihardlimit = usage->files_limit,
		.dqb_valid = QIF_LIMITS,
	};

	return quotactl(QCMD(Q_SETQUOTA, USRQUOTA), device, (int)user, (char *)&wanted);
}

uint64_t limits_files(uint64_t bytes)
{
	return bytes / BYTES_A_FILE;
}

uint64_t limits_footprint(const struct usage *usage)
{
	return usage->bytes + usage->files * INODE_BYTES;
}
