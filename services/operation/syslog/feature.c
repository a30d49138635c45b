#include "services/operation/syslog/feature.h"

#include <arpa/inet.h>
#include <string.h>

#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/host.h"
#include "src/syntax/values.h"

struct syslog_settings {
	struct words server; /* host and port */
	bool enabled;
};

static bool set_server(struct parser *parser, const struct place *place, const char *value)
{
	struct syslog_settings *settings =
		feature_settings(&syslog_feature, KEYS_TOP, parser->cluster->settings);
	const char *start = value + (strncmp(value, "tcp://", 6) == 0 ? 6 : 0);
	const size_t length = strcspn(start, ":");
	const char *host = arena_strndup(parser->arena, start, length);
	const char *port = start[length] ? start + length + 1 : "514";
	char name[HOST_BYTES];

	if (!host || !number_in(port, 1, UINT16_MAX, &(int64_t){0}))
		return place_expected(place, value, "HOST or HOST:PORT of a TCP server");
	const bool numeric = inet_pton(AF_INET, host, &(struct in_addr){0}) == 1;
	settings->enabled = true;
	return (numeric || value_host(place, host, name)) &&
	       cluster_add_word(parser, place, &settings->server, numeric ? host : name) &&
	       cluster_add_word(parser, place, &settings->server, port);
}

static const struct key top_keys[] = {
	{"syslog", "none",
	 "server that gets all logs by syslog over TCP, unencrypted: `HOST[:PORT]`",
	 .set = set_server},
	{0},
};

#define AT(member) offsetof(struct syslog_settings, member)
static const struct variable variables[] = {
	{"syslog", OF_CLUSTER, FORM_MAYBE, .at = AT(enabled), .text = "syslog"},
	{"syslog.server", OF_CLUSTER, FORM_WORDS, .at = AT(server)},
	{0},
};

static const struct worker workers[] = {
	{"syslog", syslog_worker},
	{0},
};

const struct feature syslog_feature = {
	.keys[KEYS_TOP] = {top_keys, sizeof(struct syslog_settings), NULL},
	.variables = variables,
	.workers = workers,
};
