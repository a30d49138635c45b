#include "services/sites/share-files/make.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <sys/file.h>
#include <time.h>

#include "services/sites/share-files/seed.h"
#include "services/sites/share-files/share-files.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/socket.h"

#define FEW_SITES 32
#define TURN_S	  10 /* by the wall clock: if the clocks differ, the work is only slower */

void make_wait_turn(const struct worker_context *context, size_t left)
{
	const time_t now = time(NULL);

	if (left > FEW_SITES && context->peer &&
	    now / TURN_S % 2 != (context->self->id > context->peer->id))
		sleep((unsigned)(TURN_S - now % TURN_S));
}

int make_share(int root_fd, const struct cluster_share *share, gid_t group)
{
	struct stat st;

	if (fstatat(root_fd, share->name, &st, AT_SYMLINK_NOFOLLOW) == 0)
		return 0;
	if (errno != ENOENT ||
	    seed_make_share(root_fd, share, &(struct tree_owner){share->user, group}) < 0)
		return -1;
	log_info("made share %s", share->name);
	return 0;
}

/* Those that are missing, of the address of that name; NULL: those that this node makes. */
static int make_missing(const struct worker_context *context, int root_fd, gid_t group,
			const char *address)
{
	static ino_t exists[CLUSTER_SHARES_MAX];
	static const struct cluster_share *missing[CLUSTER_SHARES_MAX];
	size_t count = 0;
	int result = 0;

	sites_listed(context->cluster, root_fd, ".", "", exists);
	for (size_t i = 0; i < context->cluster->share_count; i++) {
		const struct cluster_share *share = &context->cluster->share[i];
		const bool ours = address ? strcmp(share->address->name, address) == 0
					  : share->address->prefer == context->self;
		if (ours && !exists[i])
			missing[count++] = share;
	}
	for (size_t i = 0; i < count; i++) {
		make_wait_turn(context, count - i);
		if (make_share(root_fd, missing[i], group) == 0)
			continue;
		log_warn("make share %s", missing[i]->name);
		result = 1;
	}
	return result;
}

int make_new(const char *directory, gid_t group, const char *address)
{
	struct worker_context context;
	int root_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (root_fd < 0) {
		log_warn("open %s", directory);
		return 1;
	}
	/* A thousand new sites take minutes. The requests that are repeated meanwhile are dropped. */
	if (flock(root_fd, address ? LOCK_EX | LOCK_NB : LOCK_EX) < 0 && errno == EWOULDBLOCK)
		return fd_close(root_fd, 0);
	worker_load(&context);
	int result = make_missing(&context, root_fd, group, address);
	if (syncfs(root_fd) < 0)
		result = 1;
	close(root_fd);
	return result;
}

int make_serve(int client, const char *directory, gid_t group)
{
	struct make_request request;

	if (socket_receive_all(client, &request, sizeof(request)) <= 0 ||
	    !memchr(request.address, '\0', NAME_BYTES)) {
		log_warnx("a client has sent no request");
		return 1;
	}
	return make_new(directory, group, request.address);
}

void make_ask(const char *address)
{
	struct make_request request = {.kind = SHARE_FILES_MAKE};
	int fd = share_files_connect();

	snprintf(request.address, sizeof(request.address), "%s", address);
	if (fd < 0 || !socket_send_all(fd, &request, sizeof(request)))
		log_warn("ask share-files for a share's directory");
	fd_close(fd, 0);
}
