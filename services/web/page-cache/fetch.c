#include "services/web/page-cache/fetch.h"

#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "services/web/backends/turns.h"
#include "services/web/page-cache/admit.h"
#include "services/web/page-cache/feature.h"
#include "services/web/page-cache/pages.h"
#include "src/base/buffer.h"
#include "src/base/loop.h"
#include "src/base/random.h"
#include "src/base/socket.h"

#define HEAD_BYTES	 (132 * 1024)
#define STALE_AFTER_MS	 3000  /* a client waits no longer if there is a stale copy, */
#define SLOW_AFTER_MS	 30000 /* unless the page took longer last time */
#define COLLECT_MS	 10000 /* of a public page; another one may be showing its progress */
#define FIRST_COLLECT_MS 2000
#define GRACE_MIN_S	 10 /* after its life, a copy is served while the next is fetched */

#define NOT_FOR_CACHE 421 /* served.lua */

#define USE_STALE   "504 Stale\r\n"
#define ASK_ONCE    "599 Direct\r\n"
#define ASK_UNKNOWN "597 Direct\r\n"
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
	enum header_kind kind; /* of the client's request */
	bool has_stale, is_public, is_slow, unchunked, has_ended;
	char token[17];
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

static bool client_has(const struct fetch *f, const char *word)
{
	const char *client = head_value(f->request.text, "Site-Client");

	return memmem(client, (size_t)line_length(client), word, strlen(word));
}

/* Whether nginx has cut utm_* and the like off the query. */
static bool has_tracking(const char *request)
{
	return line_length(head_value(request, "Site-Target")) >
	       line_length(request) - (int)strlen("GET  HTTP/1.1");
}

static bool is_personal(const struct fetch *f)
{
	return f->kind != HEADER_USUAL || has_tracking(f->request.text);
}

static bool is_page(const struct fetch *f)
{
	return *head_value(f->response.text, "Site-Page");
}

static size_t body_bytes(const struct message *m)
{
	return m->used - (size_t)(m->body - m->text);
}

static bool send_request(struct fetch *f)
{
	static struct buffer head;
	const char *request = f->request.text, *target = head_value(request, "Site-Target");
	FILE *to = buffer_begin(&head);
	uint8_t token[sizeof(f->token) / 2] = {0};

	if (f->is_public || !has_tracking(request))
		fprintf(to, "%.*s\r\n", line_length(request), request);
	else
		fprintf(to, "GET %.*s HTTP/1.1\r\n", line_length(target), target);
	for (const char *line = request; *(line = head_next(line));)
		if (!head_line_value(line, "Site-Target") && !head_line_value(line, "Site-Cache") &&
		    (!f->is_public || admit_header(line, request) == HEADER_USUAL))
			fwrite(line, 1, (size_t)(head_next(line) - line), to);
	random_at_once(token, sizeof(token));
	fprintf(to, "Site-Fetch: %s\r\n\r\n",
		sodium_bin2hex(f->token, sizeof(f->token), token, sizeof(token)));
	buffer_end(&head);
	return socket_send_all(f->response.fd, head.text, head.size);
}

static void print_header(FILE *to, const struct fetch *f, const char *line)
{
	if (f->unchunked && head_line_value(line, "Transfer-Encoding"))
		fprintf(to, "Content-Length: %zu\r\n", body_bytes(&f->response));
	else if (!head_line_value(line, "X-Accel-*") && !head_line_value(line, "X-Page-Cache"))
		fprintf(to, "%s%.*s\r\n", head_line_value(line, "Cache-Control") ? "Site-" : "",
			line_length(line), line);
}

/* `reason` NULL: it is to be stored. */
static void send_response(struct fetch *f, const char *reason)
{
	static struct buffer head;
	struct message *m = &f->response;
	FILE *to = buffer_begin(&head);

	if (head_status(m->text) >= 597 && head_status(m->text) <= 599)
		fputs("HTTP/1.1 500 Internal Server Error\r\n", to);
	else
		print_header(to, f, m->text);
	for (const char *line = m->text; *(line = head_next(line));)
		print_header(to, f, line);
	if (reason)
		fprintf(to,
			"X-Page-Cache: pass: %s\r\nX-Accel-Buffering: no\r\n"
			"Cache-Control: no-store\r\n\r\n",
			reason);
	else
		fprintf(to,
			"X-Page-Cache: miss" PAGES_GENERATION "%u, max-age=%u, "
			"stale-while-revalidate=%u\r\n\r\n",
			f->generation, f->life_s, MAX(f->life_s, GRACE_MIN_S));
	buffer_end(&head);
	if (!socket_send_all(f->request.fd, head.text, head.size) ||
	    !socket_send_all(f->request.fd, m->body, body_bytes(m)))
		return;
	do {
		m->used = 0;
		f->has_ended = receive(m, HEAD_BYTES, f->request.fd, 0) == ENDED;
	} while (!f->has_ended && socket_send_all(f->request.fd, m->text, m->used));
}

static bool is_complete(struct fetch *f)
{
	struct message *m = &f->response;
	size_t bytes = body_bytes(m);

	if (*head_value(m->text, "Transfer-Encoding")) {
		f->unchunked = body_unchunk(m->body, &bytes);
		if (!f->unchunked)
			return false;
		m->used = (size_t)(m->body - m->text) + bytes;
	}
	return bytes >= strtoull(head_value(m->text, "Content-Length"), NULL, 10) &&
	       !(is_page(f) && body_is_broken(m->text, m->body, bytes, f->token));
}

/* NULL: the whole body is here. */
static const char *collect(struct fetch *f)
{
	const uint64_t until_ms = loop_now_ms() + (f->is_public ? COLLECT_MS : FIRST_COLLECT_MS);
	const size_t most = (size_t)(f->response.body - f->response.text) + ADMIT_BODY_BYTES;
	enum arrival arrival = SOME_CAME;

	while (arrival == SOME_CAME)
		arrival = receive(&f->response, most, f->request.fd, until_ms);
	if (arrival == ENDED)
		return is_complete(f) ? NULL : "incomplete";
	return f->response.used == most ? "size" : "stream";
}

static void store(struct fetch *f)
{
	uint64_t share_bytes = cache_bytes(f->cluster, f->site);
	const char *reason = NULL;

	/* A flood of new addresses leaves room to renew the pages that are in use. */
	if (!f->has_stale || !is_page(f))
		share_bytes -= share_bytes / 8;
	if (is_page(f) && is_personal(f) && !f->is_public)
		reason = "tracking";
	else if (!pages_reserve(f->site, f->request.used + f->response.used, share_bytes))
		reason = "full";
	else if (f->generation != pages_generation(f->site))
		reason = "purged";
	if (reason && strcmp(reason, "full") == 0 && !f->has_stale)
		pages_note(f->key, NOTE_PASS);
	else
		pages_note(f->key, f->is_slow ? NOTE_SLOW : NOTE_PUBLIC);
	if (reason)
		pages_release_key(getpid());
	else
		pages_end_fetch(getpid()); /* nginx reads it at once */
	send_response(f, reason);
}

/* Rule 4: too many requests, too long a header, and the like. */
static bool blames_client(int status)
{
	return status / 100 == 4 && status != 401 && status != 403 && status != 404 &&
	       status != 410;
}

static void pass(struct fetch *f, const char *reason)
{
	const int status = head_status(f->response.text);
	const bool is_broken = strcmp(reason, "incomplete") == 0;
	const bool has_failed = is_broken || status >= 500;

	pages_release_key(getpid());
	if (is_broken && f->has_stale) {
		tell_nginx(f, USE_STALE);
		return;
	}
	if (!has_failed && !blames_client(status) &&
	    (f->has_stale || (f->is_public && is_personal(f)))) {
		tell_nginx(f, ASK_A_WHILE);
		return;
	}
	if (status == 304 && !is_page(f))
		pages_note(f->key, NOTE_PUBLIC);
	else if (!f->has_stale && !blames_client(status) && status != 304 &&
		 !has_tracking(f->request.text))
		pages_note(f->key, NOTE_PASS);
	send_response(f, reason);
}

static void judge(struct fetch *f)
{
	const uint64_t begun_ms = loop_now_ms();
	const char *objection = admit_response(f->response.text, &f->life_s);
	const char *reason = objection ? objection : collect(f);

	if (!reason) {
		store(f);
		return;
	}
	pass(f, reason);
	/* It was no stream, only slow. */
	if (!objection && strcmp(reason, "stream") == 0 && f->has_ended &&
	    loop_now_ms() < begun_ms + COLLECT_MS)
		pages_note(f->key, NOTE_PUBLIC);
}

/* With "file", nginx has removed the client's cookie in the hope for a static file. */
static bool is_not_for_cache(const struct fetch *f)
{
	return is_page(f) ? client_has(f, " file") : head_status(f->response.text) == NOT_FOR_CACHE;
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
	f->is_slow = loop_now_ms() >= begun_ms + STALE_AFTER_MS;
	if (!in_time && head_status(f->response.text) < 500)
		pages_note(f->key, NOTE_SLOW);
	if (in_time && strstr(f->response.text, "\nSite Repeat:"))
		tell_nginx(f, f->has_stale ? USE_STALE : ASK_ONCE);
	else if (in_time && is_not_for_cache(f))
		tell_nginx(f, ASK_A_WHILE);
	else if (in_time)
		judge(f);
}

void fetch_serve(int client, const struct cluster *cluster, struct in_addr server, uint16_t port)
{
	static struct fetch f;
	char name[NAME_BYTES] = "";

	f.request.fd = client;
	setsockopt(client, SOL_SOCKET, SO_SNDBUF, &(int){TURN_BYTES}, sizeof(int));
	if (!receive_head(&f.request, -1, 0))
		return;
	sscanf(head_value(f.request.text, "Site-Name"), "%31s", name);
	f.cluster = cluster;
	f.site = cluster_find_share(cluster, name);
	f.key = key_of(f.request.text);
	f.has_stale = strncmp(head_value(f.request.text, "Site-Cache"), "MISS ", 5) != 0;
	f.kind = admit_request(f.request.text);
	if (f.kind == HEADER_UNKNOWN) {
		tell_nginx(&f, client_has(&f, " v2") ? ASK_UNKNOWN : ASK_ONCE);
		return;
	}
	if (!f.site || !cache_is_on(f.site) || strncmp(f.request.text, "GET ", 4) != 0) {
		tell_nginx(&f, ASK_ONCE);
		return;
	}
	if (!pages_begin_fetch(f.site, f.key)) {
		tell_nginx(&f, f.has_stale ? USE_STALE : ASK_A_WHILE);
		return;
	}
	const enum note note = pages_take_note(f.key);
	if (note == NOTE_PASS) {
		tell_nginx(&f, f.has_stale ? USE_STALE : ASK_A_WHILE);
		return;
	}
	f.is_public = f.has_stale || note != NOTE_NONE;
	f.generation = pages_generation(f.site);
	f.life_s = cache_site(f.site)->life_ms / 1000;
	f.response.fd = socket_connect_tcp(server, port, STALE_AFTER_MS / 1000);
	if (f.response.fd < 0)
		tell_nginx(&f, f.has_stale ? USE_STALE : ASK_ONCE);
	else
		ask_server(&f, note == NOTE_SLOW);
}
