/*
 * Worker `@page-warm`. nginx reports a sample of its page hits, as syslog datagrams. This passes them
 * to the other web nodes, which repeat the request at their own nginx. So the more often a page is
 * requested, the sooner they have it, and all rules of admission and purging hold there too.
 */
#include <arpa/inet.h>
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
#define SLOTS	    1024
#define PAUSE_MS    200 /* between two samples of a site */
#define PAUSE_TIMES 10	/* after a request, its site waits so many times as long */
#define PATIENCE_S  10
#define PROXY	    "127.0.0.77" /* nginx believes its X-Forwarded-For */
#define HTTP_PORT   80

/* As log_format hit in nginx.conf.in. */
struct sample {
	char site[32], client[48], scheme[8], encoding[16], host[264], target[900];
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

/* With the client's address: an application may show more to a local one. */
static void request(const struct sample *s)
{
	const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {inet_addr(PROXY)}};
	const struct sockaddr_in to = {.sin_family = AF_INET,
				       .sin_port = htons(HTTP_PORT),
				       .sin_addr = {htonl(INADDR_LOOPBACK)}};
	const struct timeval patience = {.tv_sec = PATIENCE_S};
	const uint64_t until_ms = loop_now_ms() + PATIENCE_S * UINT64_C(1000);
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	static char text[65536];
	const int length = snprintf(text, sizeof(text),
				    "GET %s HTTP/1.1\r\nHost: %s\r\nAccept: text/html\r\n"
				    "Accept-Encoding: %s\r\nUser-Agent: supervisor page-warm\r\n"
				    "X-Forwarded-For: %s\r\nX-Forwarded-Proto: %s\r\n"
				    "Purpose: warm\r\nConnection: close\r\n\r\n",
				    s->target, s->host, s->encoding, s->client, s->scheme);

	if (fd < 0)
		fatal("make a socket");
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	if (bind(fd, (const struct sockaddr *)&from, sizeof(from)) < 0 ||
	    connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0 ||
	    !socket_send_all(fd, text, (size_t)length))
		log_warn("send a request to nginx");
	else
		while (socket_receive(fd, text, sizeof(text)) > 0 && loop_now_ms() < until_ms)
			;
	close(fd);
}

static void tell_others(const struct worker_context *context, const char *text)
{
	for (size_t i = 0; i < context->cluster->node_count; i++) {
		const struct cluster_node *node = &context->cluster->node[i];
		const struct sockaddr_in to = {.sin_family = AF_INET,
					       .sin_port = htons(PURGE_PORT),
					       .sin_addr = node->address.address};
		if (node != context->self && strcmp(node->role, "web") == 0)
			sendto(SAMPLES, text, strlen(text), MSG_DONTWAIT,
			       (const struct sockaddr *)&to, sizeof(to));
	}
}

/* When the site may next have a sample of that kind. Two sites can share a slot. */
static uint64_t *turn_of(const char *site, bool is_own)
{
	static uint64_t turn_ms[SLOTS][2];
	size_t slot = 0;

	for (; *site; site++)
		slot = (slot * 31 + (unsigned char)*site) % SLOTS;
	return &turn_ms[slot][is_own];
}

int page_warm_worker(int argc, char **argv)
{
	struct worker_context context;

	(void)argc;
	(void)argv;
	worker_load_only(&context, NULL);
	for (;;) {
		char text[sizeof(struct sample) + 64] = "";
		struct sockaddr_in from = {0};
		struct sample sample;
		if (recvfrom(SAMPLES, text, sizeof(text) - 1, 0, (struct sockaddr *)&from,
			     &(socklen_t){sizeof(from)}) < 0)
			fatal("receive a sample");
		const bool is_own = from.sin_addr.s_addr == context.self->address.address.s_addr;
		const uint64_t begun_ms = loop_now_ms();
		if (!parse(text, &sample) || begun_ms < *turn_of(sample.site, is_own))
			continue;
		if (is_own)
			tell_others(&context, text);
		else
			request(&sample);
		*turn_of(sample.site, is_own) =
			begun_ms + (is_own ? PAUSE_MS : (loop_now_ms() - begun_ms) * PAUSE_TIMES);
	}
}
