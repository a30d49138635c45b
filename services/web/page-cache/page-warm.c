/*
 * Worker `@page-warm`. nginx reports a sample of its page hits, as syslog datagrams. This passes them
 * to the other web nodes, which repeat the request at their own nginx. So the more often a page is
 * requested, the sooner they have it, and all rules of admission and purging hold there too.
 */
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/web/page-cache/feature.h"
#include "src/base/log.h"
#include "src/base/loop.h"
#include "src/base/socket.h"
#include "src/worker/worker.h"

#define SAMPLES	    3 /* the socket */
#define TAG	    " hit: "
#define SLOTS	    512 /* each has one request at a time; two sites can share one */
#define PAUSE_MS    200 /* between two samples of a site */
#define PAUSE_TIMES 10	/* after a request, its site waits so many times as long */
#define PATIENCE_MS 10000
#define LOOK_MS	    1000
#define PROXY	    "127.0.0.77" /* nginx believes its X-Forwarded-For */
#define HTTP_PORT   80

/* As log_format hit in nginx.conf.in. */
struct sample {
	char site[32], client[48], scheme[8], encoding[16], host[264], target[900];
};

struct warmer {
	struct worker_context context;
	struct slot {
		uint64_t next_sample_ms, next_request_ms, begun_ms;
	} slot[SLOTS];
	struct pollfd wait[SLOTS + 1]; /* the last is for the samples */
};

/* nginx writes unusual bytes with a backslash. */
static bool parse(const char *text, struct sample *s)
{
	int end = 0;

	text = strstr(text, TAG);
	return text && !strchr(text, '\\') &&
	       sscanf(text, TAG "%31s%*[ ]%47s%*[ ]%7s%*[ ]%15s%*[ ]%263s%*[ ]%899s%n", s->site,
		      s->client, s->scheme, s->encoding, s->host, s->target, &end) == 6 &&
	       !text[end];
}

/* With the client's address: an application may show more to a local one. The socket, or -1. */
static int request(const struct sample *s)
{
	const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {inet_addr(PROXY)}};
	const struct sockaddr_in to = socket_address(htonl(INADDR_LOOPBACK), HTTP_PORT);
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char text[2 * sizeof(*s)];
	const int length = snprintf(text, sizeof(text),
				    "GET %s HTTP/1.1\r\nHost: %s\r\nAccept: text/html\r\n"
				    "Accept-Encoding: %s\r\nUser-Agent: supervisor page-warm\r\n"
				    "X-Forwarded-For: %s\r\nX-Forwarded-Proto: %s\r\n"
				    "Purpose: warm\r\nConnection: close\r\n\r\n",
				    s->target, s->host, s->encoding, s->client, s->scheme);

	if (fd < 0)
		fatal("make a socket");
	if (bind(fd, (const struct sockaddr *)&from, sizeof(from)) == 0 &&
	    connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
	    socket_send_all(fd, text, (size_t)length))
		return fd;
	log_warn("send a request to nginx");
	close(fd);
	return -1;
}

static void tell_others(const struct worker_context *context, const char *text)
{
	for (size_t i = 0; i < context->cluster->node_count; i++) {
		const struct cluster_node *node = &context->cluster->node[i];
		const struct sockaddr_in to =
			socket_address(node->address.address.s_addr, PURGE_PORT);
		if (node != context->self && strcmp(node->role, "web") == 0)
			sendto(SAMPLES, text, strlen(text), MSG_DONTWAIT,
			       (const struct sockaddr *)&to, sizeof(to));
	}
}

static size_t slot_of(const char *site)
{
	size_t slot = 0;

	for (; *site; site++)
		slot = (slot * 31 + (unsigned char)*site) % SLOTS;
	return slot;
}

static void take_sample(struct warmer *w)
{
	char text[sizeof(struct sample) + 64] = "";
	struct sockaddr_in from = {0};
	struct sample sample;

	if (recvfrom(SAMPLES, text, sizeof(text) - 1, 0, (struct sockaddr *)&from,
		     &(socklen_t){sizeof(from)}) < 0)
		fatal("receive a sample");
	if (!parse(text, &sample))
		return;
	const bool is_own = from.sin_addr.s_addr == w->context.self->address.address.s_addr;
	const uint64_t now_ms = loop_now_ms();
	const size_t i = slot_of(sample.site);
	if (is_own && now_ms >= w->slot[i].next_sample_ms) {
		w->slot[i].next_sample_ms = now_ms + PAUSE_MS;
		tell_others(&w->context, text);
	} else if (!is_own && w->wait[i].fd < 0 && now_ms >= w->slot[i].next_request_ms) {
		w->slot[i].begun_ms = now_ms;
		w->wait[i].fd = request(&sample);
	}
}

/* Drops what has come of the response. Returns whether the request is still open. */
static bool follow_request(struct slot *slot, struct pollfd *wait)
{
	static char text[65536];
	const uint64_t spent_ms = loop_now_ms() - slot->begun_ms;

	if (spent_ms < PATIENCE_MS &&
	    (!wait->revents || socket_receive(wait->fd, text, sizeof(text)) > 0))
		return true;
	close(wait->fd);
	wait->fd = -1;
	slot->next_request_ms = slot->begun_ms + spent_ms * PAUSE_TIMES;
	return false;
}

int page_warm_worker(int argc, char **argv)
{
	static struct warmer w;

	(void)argc;
	(void)argv;
	worker_load_only(&w.context, NULL);
	for (size_t i = 0; i <= SLOTS; i++)
		w.wait[i] = (struct pollfd){.fd = i < SLOTS ? -1 : SAMPLES, .events = POLLIN};
	for (;;) {
		bool any_open = false;
		for (size_t i = 0; i < SLOTS; i++)
			any_open |= w.wait[i].fd >= 0 && follow_request(&w.slot[i], &w.wait[i]);
		if (poll(w.wait, SLOTS + 1, any_open ? LOOK_MS : -1) > 0 && w.wait[SLOTS].revents)
			take_sample(&w);
	}
}
