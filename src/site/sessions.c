#include "src/site/sessions.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/descriptor.h"
#include "src/base/socket.h"
#include "src/base/tree.h"
#include "src/site/files_socket.h"
#include "src/site/served.h"

#define BUSY_TRIES 60 /* one a second: the service drops a client for which it has no place */

/* Frameworks have their own names. So it is all but the list of prefetch@, the deleted files that
 * an NFS client has open, and uploads in progress. */
static bool is_session(const char *name)
{
	return strcmp(name, "included-files") != 0 && strncmp(name, ".nfs", strlen(".nfs")) != 0 &&
	       (strncmp(name, "php", strlen("php")) != 0 || strlen(name) != strlen("phpXXXXXX"));
}

/* Folders stay: PHP does not make those of a session.save_path with a depth. */
static int end_one(void *count, int fd, const char *name, int depth)
{
	if (!is_session(name))
		return 0;
	if (unlinkat(fd, name, 0) == 0)
		++*(long *)count;
	else if (errno == EISDIR && depth + 1 >= TREE_DEPTH_MAX)
		return tree_remove(fd, name);
	else if (errno != EISDIR || tree_walk_below(fd, name, depth, count, end_one) < 0)
		return errno == ENOENT || errno == EIO ? 0 : -1; /* PHP cannot read it either */
	return 0;
}

long sessions_end(int top)
{
	const int folder = tree_open(top, SESSIONS);
	long count = 0;

	if (folder < 0)
		return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? 0 : -1;
	return fd_close(folder, tree_walk(folder, 0, &count, end_one)) < 0 ? -1 : count;
}

long sessions_ask_end(const char *site)
{
	struct sessions_request request = {.kind = SHARE_FILES_END_SESSIONS};
	struct sessions_response response;

	snprintf(request.site, sizeof(request.site), "%s", site);
	for (int i = 0; i < BUSY_TRIES; i++, sleep(1)) {
		const int fd = socket_connect(SHARE_FILES_SOCKET);
		if (fd < 0)
			return errno == ENOENT ? 0 : -1; /* this node has no site's files */
		const bool responded = socket_send_all(fd, &request, sizeof(request)) &&
				       socket_receive_all(fd, &response, sizeof(response)) > 0;
		close(fd);
		if (responded) {
			errno = response.error;
			return response.count;
		}
	}
	errno = EBUSY;
	return -1;
}
