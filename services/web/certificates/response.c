#include "services/web/certificates/response.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "src/syntax/lines.h"

#define RETRY_MIN_S	10
#define RETRY_DEFAULT_S 3600
#define RETRY_MAX_S	(8 * 86400L) /* Let's Encrypt counts by the week */
#define RETRY_ALL_MAX_S (3 * 3600L)  /* a longer limit holds up only the site that met it */

/* What follows the prefix; NULL: the text does not begin with it. */
static const char *after(const char *text, const char *prefix)
{
	return strncasecmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static void begin_message(struct response *response, const char *message)
{
	static const char *const chatter[] = {"running ", "hook returned ", "version ", "loading "};
	const char *http = after(message, "acme_get: "), *code;

	http = http ? http : after(message, "acme_post: ");
	response->message = RESPONSE_KEPT;
	if (http && after(http, "HTTP headers")) {
		response->message = RESPONSE_HEADERS;
		response->text[0] = response->retry_after[0] = '\0';
	} else if (http && (code = after(http, "return code "))) {
		response->message = RESPONSE_DROPPED;
		response->status = strtol(code, NULL, 10);
	} else if (http && (after(http, "url=") || after(http, "HTTP body"))) {
		response->message = RESPONSE_DROPPED;
	}
	for (size_t i = 0; i < sizeof(chatter) / sizeof(*chatter); i++)
		if (after(message, chatter[i]))
			response->message = RESPONSE_DROPPED;
}

static void take_line(struct response *response, const char *line)
{
	const char *message = after(line, "uacme: "), *retry = after(line, "Retry-After:");
	const size_t used = strlen(response->text);

	if (message)
		begin_message(response, message);
	if (response->message == RESPONSE_HEADERS && retry)
		snprintf(response->retry_after, sizeof(response->retry_after), "%.39s",
			 retry + strspn(retry, " \t"));
	else if (response->message == RESPONSE_KEPT)
		snprintf(response->text + used, sizeof(response->text) - used, "%s\n", line);
}

void response_add(struct response *response, const char *bytes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (bytes[i] == '\n') {
			response->line[response->line_length] = '\0';
			response->line_length = 0;
			take_line(response, response->line);
		} else if (response->line_length < sizeof(response->line) - 1) {
			response->line[response->line_length++] = bytes[i];
		}
}

/* RFC 9110, 10.2.3: seconds, or a date. */
static time_t retry_time(const char *header, time_t now)
{
	time_t seconds = RETRY_DEFAULT_S;
	struct tm tm = {0};

	if (isdigit((unsigned char)header[0]))
		seconds = strtol(header, NULL, 10);
	else if (strptime(header, "%a, %d %b %Y %H:%M:%S", &tm))
		seconds = timegm(&tm) - now;
	return now + MAX(RETRY_MIN_S, MIN(seconds, RETRY_MAX_S));
}

static bool mentions(const char *text, const char *host)
{
	for (const char *at = text; (at = strcasestr(at, host)); at++) {
		const char *end = at + strlen(host);
		if ((at == text || !strchr(ALPHANUMERIC "-./", at[-1])) && *end != '-' &&
		    !isalnum((unsigned char)end[*end == '.']))
			return true;
	}
	return false;
}

/* The first of the names that the text mentions; with `or_domain`, also a domain above one. */
static const char *mentioned(const char *text, const struct words *names, bool or_domain)
{
	for (size_t i = 0; i < names->count; i++)
		if (mentions(text, names->word[i]))
			return names->word[i];
	for (size_t i = 0; or_domain && i < names->count; i++)
		for (const char *dot = names->word[i];
		     (dot = strchr(dot + 1, '.')) && strchr(dot + 1, '.');)
			if (mentions(text, dot + 1))
				return dot + 1;
	return NULL;
}

/* The words are those of Let's Encrypt. */
static struct refusal rate_limit(const char *problem, const struct words *names, time_t retry,
				 time_t now)
{
	struct refusal refusal = {.name = mentioned(problem, names, true), .retry = retry};

	if (strstr(problem, "exact set"))
		refusal.scope = REFUSAL_ORDER;
	else if (refusal.name)
		refusal.scope = strstr(problem, "certificates") ? REFUSAL_DOMAIN : REFUSAL_NAME;
	else
		refusal.scope = retry - now <= RETRY_ALL_MAX_S ? REFUSAL_ALL : REFUSAL_ORDER;
	return refusal;
}

struct refusal response_refusal(const struct response *response, const struct words *names,
				time_t now)
{
	/* A line of the problem document itself: no quoted text can begin one. */
	static const char type_line[] = "\n    \"type\": \"urn:ietf:params:acme:error:";
	static const char too_many[] = "more than ";
	const char *problem = strstr(response->text, "error:\n{\n");
	const char *type = problem ? strstr(problem, type_line) : NULL;

	problem = problem ? problem : "";
	type = type ? type + strlen(type_line) : "";
	if (after(type, "rateLimited") || response->status == 429 || response->status == 503)
		return rate_limit(problem, names, retry_time(response->retry_after, now), now);
	const char *name = mentioned(problem, names, false), *size = strstr(problem, too_many);
	if (name && (after(type, "rejectedIdentifier") || after(type, "caa") ||
		     strstr(problem, "\"subproblems\"")))
		return (struct refusal){.scope = REFUSAL_NAME, .name = name};
	const size_t most = size ? strtoul(size + strlen(too_many), NULL, 10) : 0;
	if (after(type, "malformed") && most > 0 && most < names->count)
		return (struct refusal){.scope = REFUSAL_SIZE, .names_max = most};
	return (struct refusal){.scope = REFUSAL_ORDER};
}

/* RFC 3339, behind the label. 0: there is none. */
static time_t time_after(const char *text, const char *label)
{
	const char *at = strstr(text, label);
	struct tm tm = {0}, zone = {0};

	if (!at || !(at = strptime(at + strlen(label), "%Y-%m-%dT%H:%M:%S", &tm)))
		return 0;
	at += strspn(at, ".0123456789");
	if ((*at == '+' || *at == '-') && !strptime(at + 1, "%H:%M", &zone))
		return 0;
	return timegm(&tm) + (*at == '-' ? 60L : -60L) * (zone.tm_hour * 60 + zone.tm_min);
}

bool response_window(const struct response *response, time_t *start, time_t *end)
{
	const char *line = strstr(response->text, "certificate renewal window:");

	*start = line ? time_after(line, " start=") : 0;
	*end = line ? time_after(line, " end=") : 0;
	return *start > 0 && *end > *start;
}
