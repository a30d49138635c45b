#include "services/nfs/nfsd/members.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "src/base/log.h"
#include "src/base/run_directory.h"
#include "src/control/protocol.h"

#define CONNECT_SECONDS 1 /* it may be busy; then nobody is known to be dead */

int members_watch(void)
{
	const struct control_request request = {.magic = CONTROL_MAGIC, .verb = CONTROL_WATCH};
	const struct timeval limit = {.tv_sec = CONNECT_SECONDS};
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	snprintf(address.sun_path, sizeof(address.sun_path), "%s/control", run_directory());
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (fd < 0) {
		log_warn("socket");
		return -1;
	}
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) < 0 ||
	    connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0 ||
	    send(fd, &request, sizeof(request), MSG_NOSIGNAL) < 0) {
		log_warn("ask %s for the members", address.sun_path);
		close(fd);
		return -1;
	}
	return fd;
}

static void take(const struct cluster *cluster, bool *dead, const struct member_view *member)
{
	for (size_t i = 0; i < cluster->node_count; i++)
		if (strncmp(cluster->node[i].name, member->name, sizeof(member->name)) == 0)
			dead[i] = member->said.state == MEMBER_DEAD ||
				  member->said.state == MEMBER_LEFT;
}

int members_read(int fd, const struct cluster *cluster, bool dead[CLUSTER_NODES_MAX])
{
	struct control_record record;

	for (;;) {
		ssize_t got = recv(fd, &record, sizeof(record), MSG_DONTWAIT);
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0 && errno == EAGAIN)
			return 0;
		if (got != (ssize_t)CONTROL_RECORD_BYTES || record.magic != CONTROL_MAGIC ||
		    record.type == CONTROL_END)
			return -1;
		if (record.type == CONTROL_EVENT_RECORD)
			take(cluster, dead, &record.event.member.view);
	}
}
