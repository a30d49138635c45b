#include "services/nfs/share/stuck.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "src/base/small_file.h"
#include "src/base/socket.h"
#include "src/clusterfile/ports.h"

#define NFS	   100003
#define ANSWER_S   2
#define STATS_MOST ((size_t)4 << 20) /* a mount has about 3 KiB */

bool stuck_read(const char *mountstats, const char *directory, uint64_t *sent)
{
	char mounted[512];

	/* "device 10.77.0.41:/a.example mounted on /srv/a.example with fstype nfs4 …", and below:
	 * "xprt: tcp PORT BINDS CONNECTS SECONDS IDLE SENT …" */
	snprintf(mounted, sizeof(mounted), " mounted on %s with fstype nfs4 ", directory);
	const char *at = strstr(mountstats, mounted);
	const char *next = at ? strstr(at, "\ndevice ") : NULL;
	const char *transport = at ? strstr(at, "xprt:\ttcp ") : NULL;
	return transport && (!next || transport < next) &&
	       sscanf(transport, "xprt:\ttcp %*u %*u %*u %*u %*u %lu", sent) == 1;
}

static bool read_sent(const char *directory, uint64_t *sent)
{
	char *text = malloc(STATS_MOST);
	const bool known =
		text && small_file_read(AT_FDCWD, "/proc/self/mountstats", text, STATS_MOST) >= 0 &&
		stuck_read(text, directory, sent);

	free(text);
	return known;
}

/* The procedure that does nothing (RFC 7530, 15.1), on a connection of its own. A server whose disk
 * hangs has nobody left who could answer. */
static bool answers_others(struct in_addr server)
{
	const uint32_t call[] = {
		htonl(0x80000000u | 40), htonl(1), 0, htonl(2), htonl(NFS), htonl(4)};
	const struct sockaddr_in to = socket_address(server.s_addr, NFS_PORT);
	const struct timeval most = {.tv_sec = ANSWER_S};
	uint8_t message[44] = {0}, answer[8];
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	memcpy(message, call, sizeof(call));
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &most, sizeof(most));
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof(most));
	const bool answered = connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
			      socket_send_all(fd, message, sizeof(message)) &&
			      socket_receive_all(fd, answer, sizeof(answer)) == 1;
	close(fd);
	return answered;
}

bool stuck_look(struct stuck *stuck, const char *directory, struct in_addr server,
		uint32_t interval_ms, uint32_t lease_ms)
{
	uint64_t sent;

	if (!read_sent(directory, &sent)) {
		stuck->quiet_ms = 0;
		return false;
	}
	stuck->quiet_ms = sent == stuck->sent ? stuck->quiet_ms + interval_ms : 0;
	stuck->sent = sent;
	if (stuck->quiet_ms <= lease_ms)
		return false;
	/* Once a lease: a server that is away is asked for seconds, in which its return is not
	 * heard. */
	stuck->quiet_ms = 0;
	return answers_others(server);
}
