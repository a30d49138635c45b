#include "src/base/fastcgi_call.h"

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "src/base/fastcgi.h"
#include "src/base/log.h"
#include "src/base/socket.h"

enum { REQUEST_ID = 1, PARAMS_MAX = 8192, CONTENT_MAX = 32768 };

struct params {
	uint8_t bytes[PARAMS_MAX];
	size_t used;
	bool full;
};

struct answer {
	char status[8]; /* what the script's header says after "Status:"; "": nothing, which means
			   200 */
	char line[64];	/* the header's line so far */
	size_t line_used;
	bool in_body;
};

static void put_param(struct params *params, const char *name, const char *value)
{
	if (!fastcgi_put_pair(params->bytes, sizeof(params->bytes), &params->used, name, value))
		params->full = true;
}

static void put_visitor(struct params *params, const char *host)
{
	put_param(params, "HTTP_HOST", host);
	put_param(params, "SERVER_NAME", host);
	put_param(params, "SERVER_PORT", "80");
	put_param(params, "REMOTE_ADDR", "127.0.0.1");
	put_param(params, "HTTP_USER_AGENT", "supervisor");
}

static bool send_record(int fd, uint8_t type, const void *content, size_t bytes)
{
	uint8_t header[FCGI_HEADER_BYTES];

	fastcgi_put_header(header, &(struct fastcgi_record){.type = type,
							    .request = REQUEST_ID,
							    .content_bytes = (uint16_t)bytes});
	return socket_send_all(fd, header, sizeof(header)) && socket_send_all(fd, content, bytes);
}

static bool send_body(int fd, const char *body, size_t bytes)
{
	for (size_t at = 0, part; at < bytes; at += part) {
		part = bytes - at < CONTENT_MAX ? bytes - at : CONTENT_MAX;
		if (!send_record(fd, FCGI_STDIN, body + at, part))
			return false;
	}
	return send_record(fd, FCGI_STDIN, NULL, 0);
}

/* A path "/srv/site/page.php" runs as "/page.php" would: PHP needs no more than the file's own
 * name. */
bool fastcgi_ask(int fd, const struct fastcgi_call *call)
{
	static struct params params;
	const uint8_t begin[FCGI_BODY_BYTES] = {0, FCGI_RESPONDER};
	char uri[PARAMS_MAX / 2], length[24];
	const char *name =
		call->host ? call->script + strlen(call->root) : strrchr(call->script, '/');

	params = (struct params){.used = 0};
	snprintf(uri, sizeof(uri), "%s%s%s", call->host ? call->page : name,
		 *call->query ? "?" : "", call->query);
	snprintf(length, sizeof(length), "%zu", call->body_bytes);
	put_param(&params, "GATEWAY_INTERFACE", "CGI/1.1");
	put_param(&params, "SERVER_PROTOCOL", "HTTP/1.1");
	put_param(&params, "SERVER_SOFTWARE", "supervisor");
	put_param(&params, "REQUEST_METHOD", call->body ? "POST" : "GET");
	put_param(&params, "SCRIPT_FILENAME", call->script);
	put_param(&params, "SCRIPT_NAME", name);
	put_param(&params, "REQUEST_URI", uri);
	put_param(&params, "QUERY_STRING", call->query);
	if (call->root)
		put_param(&params, "DOCUMENT_ROOT", call->root);
	if (call->host)
		put_visitor(&params, call->host);
	if (call->body)
		put_param(&params, "CONTENT_LENGTH", length);
	if (params.full) {
		errno = E2BIG;
		return false;
	}
	return send_record(fd, FCGI_BEGIN_REQUEST, begin, sizeof(begin)) &&
	       send_record(fd, FCGI_PARAMS, params.bytes, params.used) &&
	       send_record(fd, FCGI_PARAMS, NULL, 0) && send_body(fd, call->body, call->body_bytes);
}

/* The status is wanted for the exit code; the bytes themselves are passed on as they are. */
static void note_status(struct answer *answer, const uint8_t *bytes, size_t count)
{
	for (size_t i = 0; i < count && !answer->in_body; i++) {
		if (bytes[i] == '\r')
			continue;
		if (bytes[i] != '\n') {
			if (answer->line_used < sizeof(answer->line) - 1)
				answer->line[answer->line_used++] = (char)bytes[i];
			continue;
		}
		answer->line[answer->line_used] = '\0';
		answer->in_body = answer->line_used == 0;
		answer->line_used = 0;
		if (strncasecmp(answer->line, "Status:", 7) == 0)
			snprintf(answer->status, sizeof(answer->status), "%.3s",
				 answer->line + 7 + strspn(answer->line + 7, " "));
	}
}

int fastcgi_answer(int fd, const char *target, FILE *out, FILE *complaints)
{
	static uint8_t content[FCGI_REST_MAX];
	struct answer answer = {.status = ""};

	for (;;) {
		uint8_t header[FCGI_HEADER_BYTES] = {0};
		struct fastcgi_record record;
		int rc = socket_receive_all(fd, header, sizeof(header));
		if (rc > 0 && !fastcgi_get_header(header, &record)) {
			log_warnx("%s: expected FastCGI version 1, found %u", target, header[0]);
			return 0;
		}
		if (rc > 0)
			rc = socket_receive_all(
				fd, content, (size_t)record.content_bytes + record.padding_bytes);
		if (rc <= 0) {
			log_warnx("%s: %s", target,
				  rc < 0 ? strerror(errno)
					 : "hung up before its answer was complete");
			return 0;
		}
		if (record.type == FCGI_STDOUT)
			note_status(&answer, content, record.content_bytes);
		FILE *to = record.type == FCGI_STDOUT	? out
			   : record.type == FCGI_STDERR ? complaints
							: NULL;
		if (to)
			fwrite(content, 1, record.content_bytes, to);
		if (record.type != FCGI_END_REQUEST)
			continue;
		if (record.content_bytes >= FCGI_BODY_BYTES && content[4] == FCGI_REQUEST_COMPLETE)
			return answer.status[0] ? atoi(answer.status) : 200;
		log_warnx("%s: the request was refused", target);
		return 0;
	}
}
