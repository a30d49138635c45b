/*
 * Worker `@changes`: changes.h.
 *
 *   tell DIR     on a data node
 *   hear DIR     on a php node
 */
#include "services/nfs/changes/changes.h"

#include <fcntl.h>
#include <linux/stat.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "services/nfs/changes/feature.h"
#include "services/web/lighttpd/feature.h"
#include "src/worker/worker.h"

bool changes_count(const struct cluster_share *share)
{
	return strcmp(web_site(share)->balance, "sticky") == 0;
}

struct sockaddr_un changes_forget_address(const char *site)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	snprintf(address.sun_path, sizeof(address.sun_path), CHANGES_HEARD "/%s", site);
	return address;
}

int changes_stamp(int directory, const char *path, char stamp[CHANGES_STAMP_BYTES])
{
	struct statx file;

	stamp[0] = '\0';
	if (syscall(SYS_statx, directory, path,
		    AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH | AT_STATX_DONT_SYNC,
		    STATX_CTIME | STATX_MTIME | STATX_SIZE | STATX_MODE, &file) < 0)
		return -1;
	snprintf(stamp, CHANGES_STAMP_BYTES, "%llx.%x-%llx.%x-%llx-%x",
		 (unsigned long long)file.stx_ctime.tv_sec, file.stx_ctime.tv_nsec,
		 (unsigned long long)file.stx_mtime.tv_sec, file.stx_mtime.tv_nsec,
		 (unsigned long long)file.stx_size, file.stx_mode);
	return 0;
}

int changes_worker(int argc, char **argv)
{
	const char *verb = argc == 3 && argv[2][0] == '/' ? argv[1] : "";

	if (strcmp(verb, "tell") == 0)
		return changes_tell(argv[2]);
	if (strcmp(verb, "hear") == 0)
		return changes_hear(argv[2]);
	return worker_usage("expected tell DIR or hear DIR");
}
