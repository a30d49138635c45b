#include <arpa/inet.h>
#include <errno.h>
#include <libslirp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "again.h"
#include "datagram.h"
#include "uplink.h"

enum { SLIRP_MTU_MAX = 65521 }; /* what libslirp has room for */

struct uplink {
	Slirp *slirp;
	struct fabric *fabric;
	size_t port;
	struct in_addr host;
	struct in_addr service[FORWARDS_MAX]; /* addresses that lead to Unix sockets */
	size_t service_count;
	struct datagrams datagrams;
	bool has_datagrams;
	struct again again;
	struct pollfd *polls; /* of the round in progress */
	size_t poll_count;
};

static int64_t clock_ns(void *opaque)
{
	(void)opaque;
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static ssize_t from_slirp(const void *bytes, size_t length, void *opaque)
{
	struct uplink *uplink = opaque;
	uint64_t now_ns = (uint64_t)clock_ns(NULL);
	again_sent(&uplink->again, bytes, length, now_ns);
	fabric_input(uplink->fabric, uplink->port, bytes, length, now_ns);
	return (ssize_t)length;
}

/*
 * What a network card takes. The switch floods what is for a machine that has just died, and slirp,
 * which looks at no address, would answer in its place, by a reset: no machine that lost its power
 * does that.
 */
static bool is_for_host(const struct uplink *uplink, const uint8_t *bytes, size_t length)
{
	uint8_t mac[6] = {0x52, 0x55}; /* slirp's own: these, and the address */

	if (length < sizeof(mac))
		return false;
	bool ours = bytes[0] & 1;
	for (size_t i = 0; i <= uplink->service_count && !ours; i++) {
		memcpy(mac + 2, i ? &uplink->service[i - 1] : &uplink->host, 4);
		ours = memcmp(bytes, mac, sizeof(mac)) == 0;
	}
	return ours;
}

static void to_slirp(void *opaque, const uint8_t *bytes, size_t length)
{
	struct uplink *uplink = opaque;
	if (!is_for_host(uplink, bytes, length))
		return;
	again_received(&uplink->again, bytes, length, (uint64_t)clock_ns(NULL));
	if (!uplink->has_datagrams || !datagrams_take(&uplink->datagrams, bytes, length))
		slirp_input(uplink->slirp, bytes, (int)length);
}

static void guest_error(const char *message, void *opaque)
{
	(void)opaque;
	fprintf(stderr, "switch: port host: %s\n", message);
}

/* slirp's timers serve IPv6 router advertisements alone, and IPv6 is off. */
static void *timer_new(SlirpTimerCb callback, void *callback_opaque, void *opaque)
{
	(void)callback;
	(void)callback_opaque;
	return opaque;
}

static void timer_free(void *timer, void *opaque)
{
	(void)timer;
	(void)opaque;
}

static void timer_mod(void *timer, int64_t expire_ms, void *opaque)
{
	(void)timer;
	(void)expire_ms;
	(void)opaque;
}

/* Descriptors are asked for before every poll(2): nothing to remember. */
static void ignore_fd(int fd, void *opaque)
{
	(void)fd;
	(void)opaque;
}

static void notify(void *opaque)
{
	(void)opaque;
}

static const SlirpCb callbacks = {
	.send_packet = from_slirp,
	.guest_error = guest_error,
	.clock_get_ns = clock_ns,
	.timer_new = timer_new,
	.timer_free = timer_free,
	.timer_mod = timer_mod,
	.register_poll_fd = ignore_fd,
	.unregister_poll_fd = ignore_fd,
	.notify = notify,
};

/* "10.77.0.254/24" */
static bool parse_network(const char *text, struct in_addr *address, struct in_addr *mask)
{
	char copy[64];
	char *end;
	const char *slash = strchr(text, '/');
	if (!slash || (size_t)(slash - text) >= sizeof copy)
		return false;
	memcpy(copy, text, (size_t)(slash - text));
	copy[slash - text] = '\0';
	unsigned long bits = strtoul(slash + 1, &end, 10);
	if (end == slash + 1 || *end || bits < 8 || bits > 30 ||
	    inet_pton(AF_INET, copy, address) != 1)
		return false;
	mask->s_addr = htonl(~((UINT32_C(1) << (32 - bits)) - 1));
	return true;
}

struct uplink *uplink_new(struct fabric *fabric, const char *address)
{
	struct in_addr host, mask;
	if (!parse_network(address, &host, &mask)) {
		fprintf(stderr, "switch: --host=%s: expected ADDRESS/BITS such as 10.77.0.254/24\n",
			address);
		return NULL;
	}
	struct uplink *uplink = calloc(1, sizeof *uplink);
	int port = uplink ? fabric_add_port(fabric, "host", NULL, to_slirp, uplink) : -1;
	if (port < 0) {
		fprintf(stderr, "switch: port host: %s\n", strerror(errno));
		free(uplink);
		return NULL;
	}
	uplink->fabric = fabric;
	uplink->port = (size_t)port;
	uplink->again = (struct again){.fabric = fabric, .port = (size_t)port};
	uplink->host = host;
	/* The name server's address is the host's own: slirp answers ARP for no second one. */
	SlirpConfig config = {
		.version = 4,
		.restricted = 1,
		.in_enabled = true,
		.vnetwork.s_addr = host.s_addr & mask.s_addr,
		.vnetmask = mask,
		.vhost = host,
		.vdhcp_start = host,
		.vnameserver = host,
		.if_mtu = SLIRP_MTU_MAX, /* the machines' own is less, and counts */
		.if_mru = SLIRP_MTU_MAX,
		.disable_host_loopback = true,
		.disable_dns = true,
		.disable_dhcp = true,
	};
	uplink->slirp = slirp_new(&config, &callbacks, uplink);
	if (!uplink->slirp) {
		fprintf(stderr, "switch: --host=%s: libslirp refuses\n", address);
		free(uplink);
		return NULL;
	}
	return uplink;
}

/* "127.0.0.1:8080" */
static bool parse_endpoint(const char *text, size_t length, struct in_addr *address, int *port)
{
	char copy[64];
	if (length >= sizeof copy)
		return false;
	memcpy(copy, text, length);
	copy[length] = '\0';
	char *colon = strchr(copy, ':'), *end;
	if (!colon)
		return false;
	*colon = '\0';
	unsigned long number = strtoul(colon + 1, &end, 10);
	if (end == colon + 1 || *end || number == 0 || number > 65535)
		return false;
	*port = (int)number;
	return inet_pton(AF_INET, copy, address) == 1;
}

/* Slirp listens with room for two connections: a third one of the same moment, as browsers make
 * them, would be dropped and ask again after a second. It shows its sockets only to who polls. */
static int make_room(int fd, int events, void *opaque)
{
	int listens = 0;
	socklen_t size = sizeof(listens);

	(void)events;
	(void)opaque;
	if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens)
		listen(fd, SOMAXCONN);
	return -1;
}

bool uplink_forward(struct uplink *uplink, const char *text)
{
	struct in_addr here, there;
	int here_port, there_port;
	const char *equals = strchr(text, '=');
	if (!equals || !parse_endpoint(text, (size_t)(equals - text), &here, &here_port) ||
	    !parse_endpoint(equals + 1, strlen(equals + 1), &there, &there_port)) {
		fprintf(stderr, "switch: --forward=%s: expected ADDRESS:PORT=ADDRESS:PORT\n", text);
		return false;
	}
	if ((ntohl(here.s_addr) >> 24) != 127) {
		fprintf(stderr,
			"switch: --forward=%s: the host's side must be a loopback address "
			"(127.…)\n",
			text);
		return false;
	}
	if (slirp_add_hostfwd(uplink->slirp, 0, here, here_port, there, there_port) < 0) {
		fprintf(stderr, "switch: --forward=%s: cannot listen there: %s\n", text,
			strerror(errno));
		return false;
	}
	slirp_pollfds_fill(uplink->slirp, &(uint32_t){0}, make_room, NULL);
	return true;
}

bool uplink_service(struct uplink *uplink, const char *text)
{
	const char *equals = strchr(text, '=');
	struct in_addr there;
	int port;

	if (!equals || !equals[1] ||
	    !parse_endpoint(text, (size_t)(equals - text), &there, &port)) {
		fprintf(stderr, "switch: --service=%s: expected ADDRESS:PORT=SOCKET\n", text);
		return false;
	}
	if (uplink->service_count == FORWARDS_MAX ||
	    slirp_add_unix(uplink->slirp, equals + 1, &there, port) < 0) {
		fprintf(stderr,
			"switch: --service=%s: the address must be a free one of the host's "
			"network\n",
			text);
		return false;
	}
	uplink->service[uplink->service_count++] = there;
	return true;
}

bool uplink_datagrams(struct uplink *uplink, const char *text)
{
	uplink->has_datagrams = datagrams_open(&uplink->datagrams, uplink->fabric, uplink->port,
					       uplink->host, text);
	return uplink->has_datagrams;
}

static short to_poll(int events)
{
	return (short)((events & SLIRP_POLL_IN ? POLLIN : 0) |
		       (events & SLIRP_POLL_OUT ? POLLOUT : 0) |
		       (events & SLIRP_POLL_PRI ? POLLPRI : 0));
}

static int add_poll(int fd, int events, void *opaque)
{
	struct uplink *uplink = opaque;
	if (uplink->poll_count == UPLINK_POLLS_MAX)
		return -1;
	uplink->polls[uplink->poll_count] = (struct pollfd){.fd = fd, .events = to_poll(events)};
	return (int)uplink->poll_count++;
}

static int poll_result(int index, void *opaque)
{
	struct uplink *uplink = opaque;
	if (index < 0)
		return 0;
	short events = uplink->polls[index].revents;
	return (events & POLLIN ? SLIRP_POLL_IN : 0) | (events & POLLOUT ? SLIRP_POLL_OUT : 0) |
	       (events & POLLPRI ? SLIRP_POLL_PRI : 0) | (events & POLLERR ? SLIRP_POLL_ERR : 0) |
	       (events & POLLHUP ? SLIRP_POLL_HUP : 0);
}

size_t uplink_poll_fill(struct uplink *uplink, struct pollfd *polls, uint32_t *timeout_ms)
{
	uplink->polls = polls;
	uplink->poll_count = 0;
	if (uplink->has_datagrams)
		uplink->poll_count = datagrams_poll_fill(&uplink->datagrams, polls);
	slirp_pollfds_fill(uplink->slirp, timeout_ms, add_poll, uplink);
	uint32_t again_ms = again_wait_ms(&uplink->again, (uint64_t)clock_ns(NULL));
	if (again_ms < *timeout_ms)
		*timeout_ms = again_ms;
	return uplink->poll_count;
}

void uplink_poll_done(struct uplink *uplink, bool poll_failed)
{
	if (uplink->has_datagrams && !poll_failed)
		datagrams_poll_done(&uplink->datagrams, uplink->polls, (uint64_t)clock_ns(NULL));
	slirp_pollfds_poll(uplink->slirp, poll_failed, poll_result, uplink);
	again_send(&uplink->again, (uint64_t)clock_ns(NULL));
}

void uplink_free(struct uplink *uplink)
{
	if (!uplink)
		return;
	slirp_cleanup(uplink->slirp);
	free(uplink);
}
