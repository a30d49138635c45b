#include "services/node/hetzner/api.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "src/base/subprocess.h"

#define RESPONSE_BYTES (1 << 20)
#define UNEXPECTED     "%s: the response is not the expected JSON"
#define PAGES_MAX      40

/* On standard input, so that no command line has the token. */
#define CURL_SETTINGS                                                   \
	"silent\nconnect-timeout = 5\nmax-time = 10\nurl = \"%s/%s\"\n" \
	"header = \"Authorization: Bearer %s\"\n%s"                     \
	"write-out = \"\\n%%{response_code} %%{errormsg}\"\n"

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

/* The code and the message of its member "error". */
static const char *reason_of(json_t *owner)
{
	static char reason[160];
	const char *code = nullptr, *message = nullptr;

	if (json_unpack(owner, "{s:{s:s,s:s}}", "error", "code", &code, "message", &message) < 0)
		return "with no reason";
	snprintf(reason, sizeof(reason), "%s: %s", code, message);
	return reason;
}

/* `more`: lines for curl. The caller releases *json, which stays NULL if the response is no JSON. */
static bool request(struct hetzner_api *api, const char *path, const char *more, json_t **json)
{
	static char response[RESPONSE_BYTES];
	char settings[1024];

	snprintf(settings, sizeof(settings), CURL_SETTINGS, api->url, path, api->token, more);
	const struct subprocess curl = {.argv = (char *[]){"/usr/bin/curl", "-q", "-K", "-", NULL},
					.environment = (char *[]){NULL},
					.input = subprocess_input(settings, strlen(settings)),
					.flags = SUBPROCESS_TIED};
	*response = '\0';
	const bool whole = subprocess_capture(&curl, response, sizeof(response)) == 0;
	close(curl.input);
	char *last = strrchr(response, '\n');
	if (!last || strlen(response) + 1 == sizeof(response))
		return hetzner_fail(api, "%s: curl has failed, or the response is too large", path);
	*last = '\0';
	const long status = strtol(last + 1, &last, 10);
	if (!whole)
		return hetzner_fail(api, "%s:%s", path, last);
	*json = json_loads(response, 0, nullptr);
	return status / 100 == 2 ||
	       hetzner_fail(api, "%s: status %ld, %s", path, status, reason_of(*json));
}

/* Of a Floating IP, or of a server. */
static void take(json_t *item, struct hetzner_resource *resource, size_t count)
{
	const char *text = nullptr;
	struct in_addr address;

	if ((json_unpack(item, "{s:s}", "ip", &text) < 0 &&
	     json_unpack(item, "{s:{s:{s:s}}}", "public_net", "ipv4", "ip", &text) < 0) ||
	    inet_pton(AF_INET, text, &address) != 1)
		return;
	for (size_t i = 0; i < count; i++)
		if (resource[i].address.s_addr == address.s_addr) {
			resource[i].id = json_integer_value(json_object_get(item, "id"));
			resource[i].server = json_integer_value(json_object_get(item, "server"));
		}
}

/* The API cannot search by address. */
static bool find(struct hetzner_api *api, const char *list, struct hetzner_resource *resource,
		 size_t count)
{
	char path[64];

	for (int page = 1; page <= PAGES_MAX; page++) {
		json_auto_t *json = nullptr;
		json_int_t next = 0;

		snprintf(path, sizeof(path), "%s?per_page=50&page=%d", list, page);
		if (!request(api, path, "", &json))
			return false;
		const json_t *items = json_object_get(json, list);
		if (!json_is_array(items))
			return hetzner_fail(api, UNEXPECTED, path);
		for (size_t i = 0; i < json_array_size(items); i++)
			take(json_array_get(items, i), resource, count);
		if (json_unpack(json, "{s:{s:{s:I}}}", "meta", "pagination", "next_page", &next) <
		    0)
			return true;
	}
	return hetzner_fail(api, "%s: found more than %d pages", list, PAGES_MAX);
}

bool hetzner_find_floating_ip(struct hetzner_api *api, struct hetzner_resource *ip)
{
	return find(api, "floating_ips", ip, 1);
}

bool hetzner_find_servers(struct hetzner_api *api, struct hetzner_resource *server, size_t count)
{
	return find(api, "servers", server, count);
}

static bool request_action(struct hetzner_api *api, const char *path, const char *more,
			   struct hetzner_action *action)
{
	json_auto_t *json = nullptr;
	const char *status = nullptr;

	if (!request(api, path, more, &json))
		return false;
	if (json_unpack(json, "{s:{s:I,s:s}}", "action", "id", &action->id, "status", &status) < 0)
		return hetzner_fail(api, UNEXPECTED, path);
	action->running = strcmp(status, "running") == 0;
	return action->running || strcmp(status, "success") == 0 ||
	       hetzner_fail(api, "action %lld has failed: %s", action->id,
			    reason_of(json_object_get(json, "action")));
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
