#include "src/site/sessions.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "src/base/affix.h"
#include "src/base/descriptor.h"
#include "src/base/socket.h"
#include "src/base/str.h"
#include "src/base/tree.h"
#include "src/site/files_socket.h"
#include "src/site/served.h"
#include "src/syntax/lines.h"

#define BUSY_TRIES   60 /* one a second: the service drops a client for which it has no place */
#define SEARCH_DEPTH 6
#define ID_MIN	     22 /* of session.sid_length */
#define LARAVEL_ID   40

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

struct search {
	long *count;
	const char *folder, *parent; /* their names */
};

/* The names of PHP's own handler, of CodeIgniter, and in its folder of Laravel. An ID may have
 * dashes, but so has a person's file: those count only in a folder for sessions. */
static bool is_applications(const char *name, const struct search *at)
{
	const size_t prefix = starts_with(name, "sess_")	? strlen("sess_")
			      : starts_with(name, "ci_session") ? strlen("ci_session")
								: 0;
	const size_t id =
		strspn(name + prefix,
		       starts_with(at->folder, "session") ? ALPHANUMERIC ",-" : ALPHANUMERIC);
	const bool in_laravel =
		strcmp(at->folder, "sessions") == 0 && strcmp(at->parent, "framework") == 0;

	return !name[prefix + id] && (prefix ? id >= ID_MIN : in_laravel && id == LARAVEL_ID);
}

/* What cannot be read here, PHP cannot read either. */
static int end_applications(void *owner, int fd, const struct dirent *entry, int depth)
{
	static const char *const libraries[] = {"vendor", "node_modules", ".git", SESSIONS};
	const struct search *at = owner;
	const char *name = entry->d_name;

	if (entry->d_type == DT_DIR && depth < SEARCH_DEPTH && !STR_IS_IN(name, libraries)) {
		const int below = tree_open(fd, name);
		struct search next = {at->count, name, at->folder};
		fd_close(below, tree_walk_entries(below, depth + 1, &next, end_applications));
	}
	if (entry->d_type == DT_REG && is_applications(name, at))
		*at->count += unlinkat(fd, name, 0) == 0;
	return 0;
}

long sessions_end(int top)
{
	const int folder = tree_open(top, SESSIONS);
	long count = 0;

	if (folder < 0 ? errno != ENOENT && errno != ENOTDIR && errno != ELOOP
		       : fd_close(folder, tree_walk(folder, 0, &count, end_one)) < 0)
		return -1;
	tree_walk_entries(top, 0, &(struct search){&count, "", ""}, end_applications);
	return count;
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
