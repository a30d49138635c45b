#include "services/web/page-cache/fetch.h"

#include <poll.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/web/page-cache/admit.h"
#include "services/web/page-cache/feature.h"
#include "services/web/page-cache/pages.h"
#include "src/base/buffer.h"
#include "src/base/loop.h"
#include "src/base/socket.h"

#define HEAD_BYTES     (132 * 1024)
#define STALE_AFTER_MS 3000  /* a client waits no longer if there is a stale copy, */
#define SLOW_AFTER_MS  30000 /* unless the page took longer last time */
#define COLLECT_MS     10000
#define GRACE_MIN_S    10 /* after its life, a copy is served while the next is fetched */

#define NO_FILE 421 /* served.lua */

#define USE_STALE   "504 Stale\r\n"
#define ASK_ONCE    "599 Direct\r\n"
#define ASK_A_WHILE "599 Direct\r\nCache-Control: max-age=3\r\n"

struct message {
	int fd;
	size_t used;
	char *body; /* NULL until `text` is a whole head */
	char text[HEAD_BYTES + ADMIT_BODY_BYTES];
};

struct fetch {
	const struct cluster *cluster;
	const struct cluster_share *site;
	uint64_t key;
	uint32_t generation, life_s;
	bool has_stale;
	struct message request, response;
};

enum arrival { SOME_CAME, ENDED, LATE };

/* The process ends if `client` (-1: none) hangs up meanwhile. `until_ms` 0: no limit. */
static enum arrival receive(struct message *m, size_t most, int client, uint64_t until_ms)
{
	struct pollfd wait[] = {{m->fd, POLLIN, 0}, {client, POLLRDHUP, 0}};
	const uint64_t now_ms = loop_now_ms();

	if (m->used >= most ||
	    poll(wait, 2, until_ms ? (int)(MAX(until_ms, now_ms) - now_ms) : -1) == 0)
		return LATE;
	if (wait[1].revents)
		_exit(0);
	const ssize_t n = socket_receive(m->fd, m->text + m->used, most - m->used);
	m->used += n > 0 ? (size_t)n : 0;
	return n > 0 ? SOME_CAME : ENDED;
}

/* Interim responses are dropped. */
static bool receive_head(struct message *m, int client, uint64_t until_ms)
{
	for (;;) {
		char *end = memmem(m->text, m->used, "\r\n\r\n", 4);
		if (end && strncmp(m->text, "HTTP/1.1 1", 10) == 0) {
			m->used -= (size_t)(end + 4 - m->text);
			memmove(m->text, end + 4, m->used);
		} else if (end) {
			end[2] = '\0';
			m->body = end + 4;
			return m->text + strlen(m->text) == end + 2;
		} else if (receive(m, HEAD_BYTES, client, until_ms) != SOME_CAME) {
			return false;
		}
	}
}

static void tell_nginx(const struct fetch *f, const char *what)
{
	dprintf(f->request.fd, "HTTP/1.1 %sContent-Length: 0\r\n\r\n", what);
	shutdown(f->request.fd, SHUT_WR);
}

static int line_length(const char *text)
{
	return (int)strcspn(text, "\r");
}

static uint64_t key_of(const char *request)
{
	const char *const part[] = {request, head_value(request, "Host"),
				    strchrnul(head_value(request, "Site-Cache"), ' ')};
	uint64_t digest[2] = {0};

	for (size_t i = 0; i < sizeof(part) / sizeof(*part); i++)
		crypto_shorthash((uint8_t *)digest, (const uint8_t *)part[i],
				 (unsigned)line_length(part[i]),
				 (const uint8_t *)(uint64_t[2]){digest[0]});
	return digest[0];
}

/* What nginx has cut off the query: "utm_source=x", up to a CR. NULL: nothing. */
static const char *tracking_of(const char *request)
{
	const char *target = head_value(request, "Site-Target");
	const int kept = line_length(request) - (int)strlen("GET  HTTP/1.1");

	return kept > 0 && line_length(target) > kept ? target + kept + 1 : NULL;
}

static bool send_request(const struct fetch *f)
{
	static struct buffer head;
	FILE *to = buffer_begin(&head);

	for (const char *line = f->request.text; *line; line = head_next(line))
		if (!head_line_value(line, "Site-Target") && !head_line_value(line, "Site-Cache"))
			fwrite(line, 1, (size_t)(head_next(line) - line), to);
	fputs("\r\n", to);
	buffer_end(&head);
	return socket_send_all(f->response.fd, head.text, head.size);
}

static void print_header(FILE *to, const char *line, const char *tracking)
{
	const int place = (int)strcspn(line, "#\r");

	if (head_line_value(line, "X-Accel-*") || head_line_value(line, "X-Page-Cache"))
		return;
	if (head_line_value(line, "Cache-Control"))
		fputs("Site-", to);
	if (tracking && head_line_value(line, "Location")) {
		fprintf(to, "%.*s%c%.*s", place, line, memchr(line, '?', (size_t)place) ? '&' : '?',
			line_length(tracking), tracking);
		line += place;
	}
	fprintf(to, "%.*s\r\n", line_length(line), line);
}

/* `reason` NULL: it is to be stored. */
static void send_response(struct fetch *f, const char *reason)
{
	static struct buffer head;
	struct message *m = &f->response;
	FILE *to = buffer_begin(&head);

	if (head_status(m->text) == 599)
		fputs("HTTP/1.1 500 Internal Server Error\r\n", to);
	else
		print_header(to, m->text, NULL);
	for (const char *line = m->text; *(line = head_next(line));)
		print_header(to, line, tracking_of(f->request.text));
	if (reason)
		fprintf(to, "X-Page-Cache: pass: %s\r\nX-Accel-Buffering: no\r\n\r\n", reason);
	else
		fprintf(to,
			"X-Page-Cache: miss\r\nCache-Control: max-age=%u, "
			"stale-while-revalidate=%u\r\n\r\n",
			f->life_s, MAX(f->life_s, GRACE_MIN_S));
	buffer_end(&head);
	if (!socket_send_all(f->request.fd, head.text, head.size) ||
	    !socket_send_all(f->request.fd, m->body, m->used - (size_t)(m->body - m->text)))
		return;
	do
		m->used = 0;
	while (receive(m, HEAD_BYTES, f->request.fd, 0) == SOME_CAME &&
	       socket_send_all(f->request.fd, m->text, m->used));
}

/* NULL: the whole body is here. */
static const char *collect(struct fetch *f)
{
	const uint64_t until_ms = loop_now_ms() + COLLECT_MS;
	const size_t most = (size_t)(f->response.body - f->response.text) + ADMIT_BODY_BYTES;
	enum arrival arrival = SOME_CAME;

	while (arrival == SOME_CAME)
		arrival = receive(&f->response, most, f->request.fd, until_ms);
	return arrival == ENDED ? NULL : f->response.used == most ? "size" : "stream";
}

/* What speaks against this one response, but not against the page. */
static const char *passing_objection(const struct fetch *f)
{
	if (!admit_request(f->request.text))
		return "request-header";
	if (*head_value(f->response.text, "Location") && tracking_of(f->request.text))
		return "tracking";
	return head_status(f->response.text) >= 500 || head_status(f->response.text) == 429
		       ? "status"
		       : NULL;
}

/* nginx has removed the client's cookie, in the hope for a static file. */
static bool needs_cookie(const struct fetch *f)
{
	const char *cache = head_value(f->request.text, "Site-Cache");

	return memmem(cache, (size_t)line_length(cache), " file", 5) &&
	       (head_status(f->response.text) == NO_FILE ||
		*head_value(f->response.text, "Site-Page"));
}

static void judge(struct fetch *f)
{
	const char *passing = passing_objection(f);
	const char *reason = passing ? passing : admit_response(f->response.text, &f->life_s);
	const bool is_large_file = reason && strcmp(reason, "size") == 0 &&
				   !*head_value(f->response.text, "Site-Page");

	reason = reason ? reason : collect(f);
	/* These requests can be repeated without harm. */
	if (is_large_file || (reason && !passing && f->has_stale)) {
		tell_nginx(f, ASK_A_WHILE);
		return;
	}
	if (!reason && !pages_reserve(f->site, f->request.used + f->response.used,
				      cache_bytes(f->cluster, f->site)))
		reason = "full";
	if (reason && !f->has_stale)
		pages_note(f->key, NOTE_PASS);
	if (!reason && f->generation != pages_generation(f->site))
		reason = "purged";
	if (!reason)
		pages_end_fetch(getpid()); /* nginx reads it at once */
	send_response(f, reason);
}

static void ask_server(struct fetch *f, bool was_slow)
{
	const uint64_t begun_ms = loop_now_ms();
	const uint64_t until_ms =
		!f->has_stale ? 0 : begun_ms + (was_slow ? SLOW_AFTER_MS : STALE_AFTER_MS);
	const bool in_time = send_request(f) && receive_head(&f->response, f->request.fd, until_ms);

	if (!in_time)
		tell_nginx(f, f->has_stale ? USE_STALE
					   : "503 Service Unavailable\r\nRetry-After: 10\r\n");
	if (!in_time &&
	    (f->response.body || !receive_head(&f->response, -1, begun_ms + SLOW_AFTER_MS)))
		return;
	if (loop_now_ms() >= begun_ms + STALE_AFTER_MS && head_status(f->response.text) < 500)
		pages_note(f->key, NOTE_SLOW);
	if (in_time && needs_cookie(f))
		tell_nginx(f, ASK_A_WHILE);
	else if (in_time)
		judge(f);
}

void fetch_serve(int client, const struct cluster *cluster, struct in_addr server, uint16_t port)
{
	static struct fetch f;
	char name[NAME_BYTES] = "";

	f.request.fd = client;
	if (!receive_head(&f.request, -1, 0))
		return;
	sscanf(head_value(f.request.text, "Site-Name"), "%31s", name);
	f.cluster = cluster;
	f.site = cluster_find_share(cluster, name);
	f.key = key_of(f.request.text);
	f.has_stale = strncmp(head_value(f.request.text, "Site-Cache"), "MISS ", 5) != 0;
	if (!f.site || !cache_is_on(f.site)) {
		tell_nginx(&f, ASK_ONCE);
		return;
	}
	const enum note note = pages_take_note(f.key);
	if (note == NOTE_PASS || !pages_begin_fetch(f.site, f.key)) {
		tell_nginx(&f, f.has_stale ? USE_STALE : ASK_A_WHILE);
		return;
	}
	f.generation = pages_generation(f.site);
	f.life_s = cache_site(f.site)->life_ms / 1000;
	f.response.fd = socket_connect_tcp(server, port, STALE_AFTER_MS / 1000);
	if (f.response.fd < 0)
		tell_nginx(&f, f.has_stale ? USE_STALE : ASK_ONCE);
	else
		ask_server(&f, note == NOTE_SLOW);
}
