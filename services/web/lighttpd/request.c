#include "services/web/lighttpd/request.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "src/syntax/values.h"

/* The value of that header, if `line` is it. */
static char *value_of(char *line, const char *name)
{
	const size_t length = strlen(name);

	if (strncasecmp(line, name, length) != 0 || line[length] != ':')
		return NULL;
	line[strcspn(line, "\r\n")] = '\0';
	return line + length + 1 + strspn(line + length + 1, " ");
}

/* "NAME PORT [STORE]" */
static bool read_site(struct request *request, char *value)
{
	const size_t length = strspn(value, ALPHANUMERIC ".-");
	char *store = strstr(value, " .");
	int64_t port;

	if (store) {
		*store++ = '\0';
		snprintf(request->store, sizeof(request->store), "%s", store);
	}
	if (length == 0 || length >= NAME_BYTES || value[0] == '.' || value[length] != ' ' ||
	    !number_in(value + length + 1, 1, UINT16_MAX, &port))
		return false;
	snprintf(request->site, sizeof(request->site), "%.*s", (int)length, value);
	request->port = (uint16_t)port;
	return true;
}

bool request_read_head(struct request *request, FILE *in)
{
	memset(request, 0, sizeof(*request));
	request->in = in;
	for (;;) {
		char *line = request->head + request->head_bytes, *value;

		if (!fgets(line, (int)(sizeof(request->head) - request->head_bytes), in) ||
		    !strchr(line, '\n'))
			return false;
		if (strcmp(line, "\r\n") == 0)
			break;
		if ((value = value_of(line, "Site-Spool"))) {
			if (!read_site(request, value))
				return false;
		} else if ((value = value_of(line, "Content-Length"))) {
			request->left = strtoull(value, NULL, 10);
		} else if (value_of(line, "Transfer-Encoding")) {
			request->chunked = true;
		} else if (!value_of(line, "Expect")) {
			request->head_bytes += strlen(line);
		}
	}
	if (request->chunked)
		request->left = 0;
	return request->port != 0;
}

/* lighttpd writes the chunks itself, without extensions and trailers. */
static bool next_chunk(struct request *request)
{
	char line[32], *end;

	if (!fgets(line, sizeof(line), request->in) ||
	    (strcmp(line, "\r\n") == 0 && !fgets(line, sizeof(line), request->in)))
		return false;
	request->left = strtoull(line, &end, 16);
	return strspn(line, "0123456789abcdefABCDEF") > 0 && strcmp(end, "\r\n") == 0;
}

ssize_t request_read_body(struct request *request, char *buffer, size_t bytes)
{
	size_t used = 0;

	while (used < bytes && !request->ended) {
		if (request->left == 0 && request->chunked && !next_chunk(request))
			return -1;
		request->ended = request->left == 0;
		const size_t part = (size_t)MIN(request->left, bytes - used);
		if (fread(buffer + used, 1, part, request->in) != part)
			return -1;
		used += part;
		request->left -= part;
	}
	return (ssize_t)used;
}
