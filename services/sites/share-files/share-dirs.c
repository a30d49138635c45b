/*
 * Worker `@share-dirs DIR GROUP`: makes DIR/NAME for each share of the cluster file that this
 * node serves first (the share's address prefers it), so that exactly one node makes each. What
 * exists is left alone. A `seed` of a few files is copied into a new share at once, any other one
 * by share-files, beside everything else.
 *
 * A share belongs to its user, and to GROUP (a number), the web server's. Beside these two nobody
 * gets into the share's directory, whatever the modes of the files in it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "services/sites/share-files/feature.h"
#include "services/sites/share-files/host_key.h"
#include "services/sites/share-files/make.h"
#include "services/sites/share-files/seed.h"
#include "services/sites/share-files/share-files.h"
#include "src/base/log.h"
#include "src/syntax/values.h"
#include "src/worker/worker.h"

/* Whether a seed is due is told in *due. */
static int make_shares(const struct worker_context *context, int root_fd, gid_t group, bool *due)
{
	int result = 0;

	*due = false;
	for (size_t i = 0; i < context->cluster->share_count; i++) {
		const struct cluster_share *share = &context->cluster->share[i];
		/* share-owners asks for those that can rest, while the others are served. */
		if (share->address->prefer != context->self || site_can_rest(share))
			continue;
		if (make_share(root_fd, share, group) < 0) {
			/* With a full disk or a damaged directory, the other sites are served. */
			if (errno != ENOSPC && errno != EDQUOT && errno != EIO)
				result = 1;
			log_warn("make share %s", share->name);
		}
		if (seed_is_due(root_fd, share->name) &&
		    (!seed_is_small(share) || seed_fill(root_fd, share, group) < 0))
			*due = true;
	}
	if (syncfs(root_fd) < 0) {
		log_warn("write the shares' directories to the disk");
		result = 1;
	}
	return result;
}

int share_dirs_worker(int argc, char **argv)
{
	struct worker_context context;
	int64_t group;
	bool due;

	if (argc != 3 || argv[1][0] != '/' || !number_in(argv[2], 0, INT32_MAX, &group))
		return worker_usage("expected DIRECTORY GROUP-ID");
	worker_load(&context);
	umask(0);
	int root_fd = open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (root_fd < 0) {
		log_warn("open %s", argv[1]);
		return 1;
	}
	int result = make_shares(&context, root_fd, (gid_t)group, &due);
	/* Where all sites' certificates lie, which the file server shows to web nodes. */
	if (mkdirat(root_fd, CERTIFICATES, 0755) < 0 && errno != EEXIST)
		log_warn("make " CERTIFICATES);
	host_key_make(argv[1]);
	close(root_fd);
	/* A service file of before there was share-files does not bring that along. */
	if (due && share_files_wake() < 0 && share_files_seed(argv[1], (gid_t)group) != 0)
		result = 1;
	return result;
}
