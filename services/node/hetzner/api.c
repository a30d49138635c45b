#include "services/node/hetzner/api.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/subprocess.h"

#define RESPONSE_BYTES (1 << 20)
#define RESULT_BYTES   8192
#define PAGES_MAX      40

/* On standard input, so that no command line has the token. */
#define CURL_SETTINGS                                                   \
	"silent\nconnect-timeout = 5\nmax-time = 10\nurl = \"%s/%s\"\n" \
	"header = \"Authorization: Bearer %s\"\n%s"                     \
	"write-out = \"\\n%%{response_code} %%{errormsg}\"\n"

/* Filters for jq. A list is the number of the next page, then lines of ADDRESS ID [SERVER]. */
#define ERROR	     ".error | objects | \"\\(.code): \\(.message)\""
#define NEXT_PAGE    "(.meta.pagination.next_page // 0), "
#define FLOATING_IPS NEXT_PAGE "(.floating_ips[] | \"\\(.ip) \\(.id) \\(.server)\")"
#define SERVERS	     NEXT_PAGE "(.servers[] | \"\\(.public_net.ipv4.ip) \\(.id)\")"
#define ACTION	     ".action | \"\\(.id) \\(.status)\", (" ERROR ")"

bool hetzner_fail(struct hetzner_api *api, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(api->error, sizeof(api->error), format, arguments);
	va_end(arguments);
	/* The API's text goes into an alarm, where a newline would begin another message. */
	for (char *c = api->error; *c; c++)
		if (!isprint((unsigned char)*c))
			*c = c[1] ? ' ' : '\0';
	return false;
}

static bool run(char *const argv[], const char *input, char *output, size_t bytes)
{
	const struct subprocess program = {.argv = argv,
					   .environment = (char *[]){NULL},
					   .input = subprocess_input(input, strlen(input)),
					   .flags = SUBPROCESS_TIED};

	*output = '\0';
	const int code = subprocess_capture(&program, output, bytes);
	close(program.input);
	return code == 0;
}

static bool jq(const char *filter, const char *json, char result[RESULT_BYTES])
{
	return run((char *[]){"/usr/bin/jq", "-re", (char *)filter, NULL}, json, result,
		   RESULT_BYTES);
}

/* `more`: lines for curl. */
static bool request(struct hetzner_api *api, const char *path, const char *more, const char *filter,
		    char result[RESULT_BYTES])
{
	static char response[RESPONSE_BYTES];
	char settings[1024];

	snprintf(settings, sizeof(settings), CURL_SETTINGS, api->url, path, api->token, more);
	const bool whole = run((char *[]){"/usr/bin/curl", "-q", "-K", "-", NULL}, settings,
			       response, sizeof(response));
	char *last = strrchr(response, '\n');
	if (!last || strlen(response) + 1 == sizeof(response))
		return hetzner_fail(api, "%s: curl has failed, or the response is too large", path);
	*last = '\0';
	const long status = strtol(last + 1, &last, 10);
	if (!whole)
		return hetzner_fail(api, "%s:%s", path, last);
	if (status / 100 != 2)
		return hetzner_fail(api, "%s: status %ld, %s", path, status,
				    jq(ERROR, response, result) ? result : "with no reason");
	return jq(filter, response, result) ||
	       hetzner_fail(api, "%s: the response is not the expected JSON", path);
}

static void take_line(char *line, struct hetzner_resource *resource, size_t count)
{
	struct in_addr address;

	if (inet_pton(AF_INET, strsep(&line, " "), &address) != 1 || !line)
		return;
	for (size_t i = 0; i < count; i++)
		if (resource[i].address.s_addr == address.s_addr) {
			resource[i].id = strtoll(line, &line, 10);
			resource[i].server = strtoll(line, NULL, 10);
		}
}

/* The API cannot search by address. */
static bool find(struct hetzner_api *api, const char *list, const char *filter,
		 struct hetzner_resource *resource, size_t count)
{
	char path[64], result[RESULT_BYTES];

	for (int page = 1; page <= PAGES_MAX; page++) {
		snprintf(path, sizeof(path), "%s?per_page=50&page=%d", list, page);
		if (!request(api, path, "", filter, result))
			return false;
		char *rest = NULL;
		const bool is_last = strtol(result, &rest, 10) == 0;
		while (rest)
			take_line(strsep(&rest, "\n"), resource, count);
		if (is_last)
			return true;
	}
	return hetzner_fail(api, "%s: found more than %d pages", list, PAGES_MAX);
}

bool hetzner_find_floating_ip(struct hetzner_api *api, struct hetzner_resource *ip)
{
	return find(api, "floating_ips", FLOATING_IPS, ip, 1);
}

bool hetzner_find_servers(struct hetzner_api *api, struct hetzner_resource *server, size_t count)
{
	return find(api, "servers", SERVERS, server, count);
}

static bool request_action(struct hetzner_api *api, const char *path, const char *more,
			   struct hetzner_action *action)
{
	char result[RESULT_BYTES], *rest = NULL;

	if (!request(api, path, more, ACTION, result))
		return false;
	action->id = strtoll(result, &rest, 10);
	const char *status = strsep(&rest, "\n");
	action->running = strcmp(status, " running") == 0;
	return action->running || strcmp(status, " success") == 0 ||
	       hetzner_fail(api, "action %lld has failed: %s", action->id, rest ? rest : "");
}

bool hetzner_assign(struct hetzner_api *api, long long ip, long long server,
		    struct hetzner_action *action)
{
	char path[64], body[64];

	snprintf(path, sizeof(path), "floating_ips/%lld/actions/assign", ip);
	snprintf(body, sizeof(body), "json = {\"server\":%lld}\n", server);
	return request_action(api, path, body, action);
}

bool hetzner_poll(struct hetzner_api *api, struct hetzner_action *action)
{
	char path[64];

	snprintf(path, sizeof(path), "actions/%lld", action->id);
	return request_action(api, path, "", action);
}
