#include "services/nfs/nfsd/finish.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/nfs/nfsd/netns.h"
#include "src/base/each.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/kernel/ingress_filter.h"
#include "src/kernel/netlink.h"

#define LOOK_MS	     5
#define REPEATED_MAX 2

#define ESTABLISHED 1 /* include/net/tcp_states.h */
#define CLOSE_WAIT  8
#define LISTEN	    10

struct row {
	unsigned local_port, state, unacknowledged, unread, repeated;
};

/* net/ipv4/tcp_ipv4.c, get_tcp4_sock() */
static bool read_row(const char *line, uint16_t port, struct row *row)
{
	return sscanf(line, " %*u: %*8X:%4X %*8X:%*4X %2X %8X:%8X %*2X:%*8X %8X", &row->local_port,
		      &row->state, &row->unacknowledged, &row->unread, &row->repeated) == 5 &&
	       row->local_port == port;
}

bool finish_unread(const char *line, uint16_t port)
{
	struct row row;

	return read_row(line, port, &row) && row.unread > 0 &&
	       (row.state == ESTABLISHED || row.state == CLOSE_WAIT || row.state == LISTEN);
}

bool finish_untaken(const char *line, uint16_t port)
{
	struct row row;

	return read_row(line, port, &row) && row.unacknowledged > 0 &&
	       row.repeated < REPEATED_MAX && (row.state == ESTABLISHED || row.state == CLOSE_WAIT);
}

/* No connection to `port` is so. */
static bool none(bool (*is_so)(const char *line, uint16_t port), uint16_t port)
{
	FILE *table = fopen("/proc/self/net/tcp", "re");

	if (table == NULL)
		log_warn("look at the connections");
	FOR_EACH_LINE (line, table)
		if (is_so(line.text, port))
			return false;
	return true;
}

static bool wait_for_none(bool (*is_so)(const char *line, uint16_t port), uint16_t port,
			  uint64_t end_ms)
{
	while (!none(is_so, port)) {
		if (loop_now_ms() >= end_ms)
			return false;
		poll(NULL, 0, LOOK_MS);
	}
	return true;
}

void finish_hear_acknowledgements(void)
{
	struct bpf_insn insn[DOOR_INSNS_MAX];
	struct netlink netlink;
	struct netlink_link link;

	if (netns_find(&netlink, &link) < 0)
		return;
	if (door_shut(link.index, insn, door_without_requests(insn)) < 0 ||
	    netlink_macvlan_hear(&netlink, link.index, true) < 0)
		log_warn("let acknowledgements in: an answer may get lost");
	netlink_close(&netlink);
}

bool finish_reading(uint16_t port, uint64_t end_ms)
{
	return wait_for_none(finish_unread, port, end_ms);
}

bool finish_arriving(uint16_t port, uint64_t end_ms)
{
	return wait_for_none(finish_untaken, port, end_ms);
}

static bool ask(int fd, const struct sockaddr_in *server, uint64_t end_ms)
{
	/* RFC 5531: the last fragment, 40 bytes; CALL, RPC 2, NFS 4, NULL; no credentials. */
	const uint32_t call[] = {htonl(0x80000000 | 40), htonl(1), 0, htonl(2),
				 htonl(100003),		 htonl(4)};
	uint8_t packet[44] = {0}, answer[64];
	const uint64_t now_ms = loop_now_ms();
	struct pollfd wait = {.fd = fd, .events = POLLIN};

	memcpy(packet, call, sizeof(call));
	/* Over the loopback the kernel has connected it when connect(2) returns. */
	return connect(fd, (const struct sockaddr *)server, sizeof(*server)) == 0 &&
	       send(fd, packet, sizeof(packet), MSG_NOSIGNAL) == (ssize_t)sizeof(packet) &&
	       poll(&wait, 1, end_ms > now_ms ? (int)(end_ms - now_ms) : 0) == 1 &&
	       recv(fd, answer, sizeof(answer), 0) > 0;
}

bool finish_last(struct in_addr address, uint16_t port, uint64_t end_ms)
{
	const struct sockaddr_in server = {
		.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = address};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool answered = fd >= 0 && ask(fd, &server, end_ms);

	if (fd >= 0)
		close(fd);
	return answered;
}
