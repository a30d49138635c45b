#include "services/web/page-cache/admit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

const char *head_next(const char *line)
{
	line = strchrnul(line, '\n');
	return *line ? line + 1 : line;
}

const char *head_line_value(const char *line, const char *name)
{
	const size_t length = strcspn(name, "* ");
	const char *colon = line + strcspn(line, ":\n");

	if (*colon != ':' || strncasecmp(line, name, length) != 0 ||
	    (name[length] != '*' && line + length + strspn(line + length, " \t") != colon))
		return NULL;
	return colon + 1 + strspn(colon + 1, " \t");
}

const char *head_value(const char *head, const char *name)
{
	const char *value = NULL;

	while (!value && *(head = head_next(head)))
		value = head_line_value(head, name);
	return value ? value : "";
}

int head_status(const char *response)
{
	return (int)strtol(strchrnul(response, ' '), NULL, 10);
}

static bool begins(const char *text, const char *with)
{
	return strncasecmp(text, with, strlen(with)) == 0;
}

/* What browsers, crawlers and nginx.conf.in send. An unusual Accept is in the cache's key. */
static const char usual[] =
	"Host Connection User-Agent Accept Accept-Language Accept-Charset Referer Cache-Control "
	"Pragma Priority Purpose DNT From Sec-* Upgrade-Insecure-Requests "
	"Site-Name Site-Version Site-Client Site-Cache Site-Target ";
/* Harmless cookies, conditions, and what proxies and load balancers say about a client or a request. */
static const char personal[] =
	"Cookie If-None-Match If-Modified-Since "
	"Save-Data Via Forwarded X-Forwarded-For X-Forwarded-Server X-Real-IP X-Client-IP "
	"True-Client-IP CDN-Loop CF-Ray CF-IP* CF-Connecting-* Fastly-Client-IP X-Varnish "
	"X-Request-ID X-Request-Start X-Correlation-ID X-Amzn-Trace-Id X-Amz-Cf-Id X-Azure-* "
	"X-Cloud-Trace-Context X-Envoy-* X-B3-* Traceparent Tracestate ";

/* A blank follows each name. */
static bool is_among(const char *line, const char *names)
{
	for (; *names; names = strchr(names, ' ') + 1)
		if (head_line_value(line, names))
			return true;
	return false;
}

static bool has_value(const char *line, const char *name, const char *expected)
{
	const char *value = head_line_value(line, name);
	const size_t length = strcspn(expected, "\r");

	return value && strncmp(value, expected, length) == 0 && value[length] == '\r';
}

/* Whether the line only repeats what is in the cache's key. */
static bool repeats_key(const char *line, const char *request)
{
	const bool https = begins(strchrnul(head_value(request, "Site-Cache"), ' '), " https");
	const char *host = head_value(request, "Host"), *colon = host + strcspn(host, ":\r");
	const char *scheme = https ? "https" : "http", *usual_port = https ? "443" : "80";

	return has_value(line, "X-Forwarded-Host", host) ||
	       has_value(line, "X-Forwarded-Port", *colon == ':' ? colon + 1 : usual_port) ||
	       has_value(line, "X-Forwarded-Proto", scheme) ||
	       has_value(line, "X-Forwarded-Scheme", scheme) ||
	       has_value(line, "X-Forwarded-Ssl", https ? "on" : "off") ||
	       has_value(line, "CF-Visitor",
			 https ? "{\"scheme\":\"https\"}" : "{\"scheme\":\"http\"}");
}

enum header_kind admit_header(const char *line, const char *request)
{
	if (is_among(line, usual))
		return HEADER_USUAL;
	if (is_among(line, personal))
		return HEADER_PERSONAL;
	return repeats_key(line, request) ? HEADER_USUAL : HEADER_UNKNOWN;
}

enum header_kind admit_request(const char *request)
{
	enum header_kind worst = HEADER_USUAL;

	for (const char *line = request; worst != HEADER_UNKNOWN && *(line = head_next(line));) {
		const enum header_kind kind = admit_header(line, request);
		worst = MAX(worst, kind);
	}
	return worst;
}

static bool has_type(const char *response, const char *type)
{
	return begins(head_value(response, "Content-Type"), type) ||
	       begins(head_value(response, "Site-Type"), type);
}

/* Lowers age[0] by max-age and age[1] by s-maxage. False: it forbids a shared cache. */
static bool read_cache_control(const char *value, long age[2])
{
	for (; *value && *value != '\n'; value++) {
		if (begins(value, "private") || begins(value, "no-store") ||
		    begins(value, "no-cache"))
			return false;
		const bool shared = begins(value, "s-maxage=");
		if (shared || begins(value, "max-age="))
			age[shared] = MIN(age[shared],
					  strtol(value + strlen("max-age=") + shared, NULL, 10));
	}
	return true;
}

static const char *line_objection(const char *line, long age[2])
{
	const char *control = head_line_value(line, "Cache-Control"),
		   *vary = head_line_value(line, "Vary");

	control = control ? control : head_line_value(line, "Pragma");
	if (head_line_value(line, "Set-Cookie*"))
		return "set-cookie";
	if (control && !read_cache_control(control, age))
		return "cache-control";
	if (vary && !begins(vary, "Accept-Encoding\r"))
		return "vary";
	return head_line_value(line, "X-Page-Cache") ? "x-page-cache" : NULL;
}

const char *admit_response(const char *response, uint32_t *life_s)
{
	long age[2] = {INT32_MAX, INT32_MAX};
	const char *reason = NULL;

	/* No redirect: its target may repeat the part of the query that is not in the key. */
	if (head_status(response) != 200)
		return "status";
	for (const char *line = response; !reason && *(line = head_next(line));)
		reason = line_objection(line, age);
	if (reason)
		return reason;
	const long allowed = age[age[1] < INT32_MAX];
	if (allowed <= 0 || (allowed == INT32_MAX && *head_value(response, "Expires")))
		return "cache-control";
	if (has_type(response, "text/event-stream") ||
	    begins(head_value(response, "X-Accel-Buffering"), "no"))
		return "stream";
	if (strtoull(head_value(response, "Content-Length"), NULL, 10) >= ADMIT_BODY_BYTES)
		return "size";
	*life_s = MIN(*life_s, (uint32_t)allowed);
	if (!*head_value(response, "Site-Page"))
		*life_s = MIN(*life_s, ADMIT_FILE_S);
	return NULL;
}

/* Returns the decoded length, or -1. `to` NULL: only checks. */
static ptrdiff_t copy_chunks(char *to, const char *at, const char *end)
{
	for (size_t used = 0;;) {
		const char *line_end = memchr(at, '\n', (size_t)(end - at));
		if (!line_end || strspn(at, "0123456789abcdefABCDEF") == 0)
			return -1;
		const size_t length = strtoul(at, NULL, 16);
		at = line_end + 1;
		if (end - at < 2 || length > (size_t)(end - at) - 2)
			return -1;
		if (length == 0)
			return (ptrdiff_t)used;
		if (to)
			memmove(to + used, at, length);
		used += length;
		at += length + 2;
	}
}

bool body_unchunk(char *body, size_t *bytes)
{
	if (copy_chunks(NULL, body, body + *bytes) < 0)
		return false;
	*bytes = (size_t)copy_chunks(body, body, body + *bytes);
	return true;
}

static bool contains(const char *body, size_t bytes, const char *text)
{
	return memmem(body, bytes, text, strlen(text));
}

/* The second test also finds die(), a killed worker, and a site that has replaced release.php. */
bool body_is_broken(const char *response, const char *body, size_t bytes, const char *token)
{
	char mark[64];

	snprintf(mark, sizeof(mark), "<!-- fatal error %s -->", token);
	return contains(body, bytes, mark) ||
	       (has_type(response, "text/html") && contains(body, MIN(bytes, 1024), "<html") &&
		!contains(body, bytes, "</html") && !contains(body, bytes, "</HTML"));
}
