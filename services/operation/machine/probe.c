/*
 * supervisor machine probe SECONDS PORT,PORT ADDRESS,…
 *
 * Before an installation, all machines run this at the same time. It prints as JSON whether small
 * packets and those of the smallest usable MTU pass to each other machine and back, on each UDP port.
 * It responds only to the named addresses, with no more bytes than they sent.
 */
#include "services/operation/machine/probe.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "services/node/network/paths.h"
#include "src/base/clock.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/socket.h"
#include "src/config/cluster.h"
#include "src/syntax/values.h"

#define PORTS	     2
#define LARGE_BYTES  (PATH_MTU_MIN - 28) /* without the headers of IP and UDP */
#define ROUND_US     200000
#define ROUNDS_MIN   5 /* of responses, for the shortest round trip */
#define ROUNDS_AFTER 5 /* in which the others hear that this machine is done */

struct packet {
	uint64_t sent_us;
	uint8_t is_response, is_done; /* done: the sender has all its own results */
	uint8_t padding[LARGE_BYTES];
};
#define SMALL_BYTES offsetof(struct packet, padding)

struct peer {
	struct in_addr address;
	unsigned responses[PORTS][2]; /* small, large */
	uint64_t round_trip_us;
	bool is_done;
};

struct probe {
	int64_t port[PORTS];
	struct pollfd socket[PORTS];
	struct peer peer[CLUSTER_NODES_MAX];
	size_t count;
};

static bool has_results(const struct probe *probe)
{
	for (size_t i = 0; i < probe->count; i++)
		for (size_t k = 0; k < PORTS; k++)
			if (probe->peer[i].responses[k][0] < ROUNDS_MIN ||
			    probe->peer[i].responses[k][1] == 0)
				return false;
	return true;
}

static bool all_are_done(const struct probe *probe)
{
	for (size_t i = 0; i < probe->count; i++)
		if (!probe->peer[i].is_done)
			return false;
	return has_results(probe);
}

static void send_to(const struct probe *probe, const struct peer *peer, size_t k,
		    struct packet *packet, size_t bytes)
{
	const struct sockaddr_in to =
		socket_address(peer->address.s_addr, (uint16_t)probe->port[k]);

	packet->is_done = has_results(probe);
	sendto(probe->socket[k].fd, packet, bytes, 0, (const struct sockaddr *)&to, sizeof(to));
}

static void receive(struct probe *probe, size_t k)
{
	struct sockaddr_in from = {0};
	struct packet packet;
	const ssize_t bytes = recvfrom(probe->socket[k].fd, &packet, LARGE_BYTES, 0,
				       (struct sockaddr *)&from, &(socklen_t){sizeof(from)});
	struct peer *peer = probe->peer;

	while (peer < probe->peer + probe->count && peer->address.s_addr != from.sin_addr.s_addr)
		peer++;
	if (bytes < (ssize_t)SMALL_BYTES || peer == probe->peer + probe->count)
		return;
	peer->is_done |= packet.is_done != 0;
	if (!packet.is_response) {
		packet.is_response = true;
		send_to(probe, peer, k, &packet, (size_t)bytes);
		return;
	}
	const uint64_t took_us = clock_now_us(CLOCK_MONOTONIC) - packet.sent_us;
	peer->responses[k][bytes == LARGE_BYTES]++;
	if (!peer->round_trip_us || took_us < peer->round_trip_us)
		peer->round_trip_us = took_us;
}

static void run_round(struct probe *probe)
{
	const uint64_t end_us = clock_now_us(CLOCK_MONOTONIC) + ROUND_US;

	for (size_t i = 0; i < probe->count; i++)
		for (size_t k = 0; k < PORTS; k++) {
			struct packet packet = {.sent_us = clock_now_us(CLOCK_MONOTONIC)};
			send_to(probe, &probe->peer[i], k, &packet, SMALL_BYTES);
			send_to(probe, &probe->peer[i], k, &packet, LARGE_BYTES);
			/* A response that waits for the other requests would look slow. */
			if (poll(&probe->socket[k], 1, 1) > 0)
				receive(probe, k);
		}
	for (uint64_t at_us = 0; (at_us = clock_now_us(CLOCK_MONOTONIC)) < end_us;) {
		poll(probe->socket, PORTS, (int)((end_us - at_us) / 1000) + 1);
		for (size_t k = 0; k < PORTS; k++)
			if (probe->socket[k].revents)
				receive(probe, k);
	}
}

static void open_socket(struct probe *probe, size_t k)
{
	const struct sockaddr_in own = {.sin_family = AF_INET,
					.sin_port = htons((uint16_t)probe->port[k])};
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0 ||
	    setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &(int){IP_PMTUDISC_PROBE}, sizeof(int)) <
		    0 ||
	    bind(fd, (const struct sockaddr *)&own, sizeof(own)) < 0)
		fatal("UDP port %lld", (long long)probe->port[k]);
	probe->socket[k] = (struct pollfd){.fd = fd, .events = POLLIN};
}

static void print(const struct probe *probe)
{
	static const char *const size[] = {"small", "large"};
	bool first = true;

	json_open(&first, NULL, '[');
	for (const struct peer *peer = probe->peer; peer < probe->peer + probe->count; peer++) {
		json_open(&first, NULL, '{');
		json_string(&first, "address", inet_ntoa(peer->address));
		json_number(&first, "round_trip_us", (int64_t)peer->round_trip_us);
		for (size_t large = 0; large < 2; large++) {
			json_open(&first, size[large], '[');
			for (size_t k = 0; k < PORTS; k++)
				if (peer->responses[k][large])
					json_number(&first, NULL, probe->port[k]);
			json_close(&first, ']');
		}
		json_close(&first, '}');
	}
	json_close(&first, ']');
}

static bool parse(struct probe *probe, const char *ports, const char *addresses)
{
	char text[CLUSTER_NODES_MAX * INET_ADDRSTRLEN], *rest = text;

	snprintf(text, sizeof(text), "%s,%s", ports, addresses);
	for (size_t k = 0; k < PORTS; k++)
		if (!rest || !number_in(strsep(&rest, ","), 1024, UINT16_MAX, &probe->port[k]))
			return false;
	while (rest && probe->count < CLUSTER_NODES_MAX)
		if (inet_pton(AF_INET, strsep(&rest, ","), &probe->peer[probe->count++].address) !=
		    1)
			return false;
	return !rest && probe->count > 0;
}

bool probe_machines(const char *const *argument)
{
	static struct probe probe;
	int64_t seconds = 0;

	if (!number_in(argument[0], 1, 600, &seconds) || !parse(&probe, argument[1], argument[2])) {
		log_warnx("expected 1 to 600 seconds, two UDP ports, and IPv4 addresses");
		return false;
	}
	for (size_t k = 0; k < PORTS; k++)
		open_socket(&probe, k);
	const uint64_t end_us = clock_now_us(CLOCK_MONOTONIC) + (uint64_t)seconds * 1000000;
	for (int after = 0; after < ROUNDS_AFTER && clock_now_us(CLOCK_MONOTONIC) < end_us;
	     after += all_are_done(&probe))
		run_round(&probe);
	print(&probe);
	return true;
}
