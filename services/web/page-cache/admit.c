#include "services/web/page-cache/admit.h"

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
	const size_t length = strcspn(name, "*");
	const char *colon = line + strcspn(line, ":\n");

	if (*colon != ':' || strncasecmp(line, name, length) != 0 ||
	    (!name[length] && line + length + strspn(line + length, " \t") != colon))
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

/* What browsers, crawlers, proxies and nginx.conf.in send. */
static bool is_usual(const char *line)
{
	static const char *const usual[] = {"Host",
					    "Connection",
					    "User-Agent",
					    "Accept",
					    "Accept-Language",
					    "Accept-Charset",
					    "Referer",
					    "Cache-Control",
					    "Pragma",
					    "Priority",
					    "Purpose",
					    "DNT",
					    "From",
					    "Sec-*",
					    "Upgrade-Insecure-Requests",
					    "Via",
					    "X-Forwarded-For",
					    "X-Real-IP",
					    "CDN-Loop",
					    "CF-Ray",
					    "CF-Visitor",
					    "CF-IPCountry",
					    "CF-Connecting-IP",
					    "Site-*"};

	for (size_t i = 0; i < sizeof(usual) / sizeof(*usual); i++)
		if (head_line_value(line, usual[i]))
			return true;
	return false;
}

/* Whether the line only repeats what is in the cache's key. */
static bool repeats_key(const char *line, const char *request)
{
	const char *host = head_line_value(line, "X-Forwarded-Host"),
		   *scheme = head_line_value(line, "X-Forwarded-Proto");
	const bool https =
		strncmp(strchrnul(head_value(request, "Site-Cache"), ' '), " https", 6) == 0;

	if (host)
		return strncmp(host, head_value(request, "Host"), strcspn(host, "\n")) == 0;
	return scheme && strncmp(scheme, https ? "https\r" : "http\r\n", 6) == 0;
}

bool admit_request(const char *request)
{
	for (const char *line = request; *(line = head_next(line));)
		if (!is_usual(line) && !repeats_key(line, request))
			return false;
	return true;
}

static bool begins(const char *text, const char *with)
{
	return strncasecmp(text, with, strlen(with)) == 0;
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

	if (head_status(response) != 200 && head_status(response) != 301)
		return "status";
	for (const char *line = response; !reason && *(line = head_next(line));)
		reason = line_objection(line, age);
	if (reason)
		return reason;
	const long allowed = age[age[1] < INT32_MAX];
	if (allowed <= 0 || (allowed == INT32_MAX && *head_value(response, "Expires")))
		return "cache-control";
	if (begins(head_value(response, "Content-Type"), "text/event-stream") ||
	    begins(head_value(response, "X-Accel-Buffering"), "no"))
		return "stream";
	if (strtoull(head_value(response, "Content-Length"), NULL, 10) >= ADMIT_BODY_BYTES)
		return "size";
	*life_s = MIN(*life_s, (uint32_t)allowed);
	if (!*head_value(response, "Site-Page"))
		*life_s = MIN(*life_s, ADMIT_FILE_S);
	return NULL;
}
