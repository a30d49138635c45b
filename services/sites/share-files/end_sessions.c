#include "services/sites/share-files/end_sessions.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "services/sites/share-files/feature.h"
#include "src/base/descriptor.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/base/tree.h"
#include "src/site/quarantine.h"
#include "src/site/sessions.h"
#include "src/worker/worker.h"

static long end_in(const char *directory, const struct cluster_share *site)
{
	const int root = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int top = root < 0 ? -1 : fd_close(root, tree_open(root, site->name));

	if (top < 0)
		return errno == ENOENT ? 0 : -1;
	const long count = sessions_end(top);
	/* They must not return after a power cut. */
	return fd_close(top, count > 0 ? syncfs(top) : 0) < 0 ? -1 : count;
}

int end_sessions_serve(int client, const char *directory)
{
	struct sessions_request request;
	struct sessions_response response = {};
	struct worker_context context;

	if (socket_receive_all(client, &request, sizeof(request)) <= 0 ||
	    !memchr(request.site, '\0', sizeof(request.site))) {
		log_warnx("a client has sent no request");
		return 1;
	}
	worker_load(&context);
	const struct cluster_share *site = cluster_find_share(context.cluster, request.site);
	if (site && quarantine_has(site->name)) {
		response = (struct sessions_response){-1, EBUSY};
	} else if (site && !files_site(site)->brings_sessions) {
		response.count = end_in(directory, site);
		response.error = errno;
	}
	return !socket_send_all(client, &response, sizeof(response));
}
