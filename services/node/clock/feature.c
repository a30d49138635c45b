#include "services/node/clock/feature.h"

#include <arpa/inet.h>

#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/host.h"
#include "src/syntax/values.h"

static bool is_timeserver(const struct place *place, const char *word)
{
	char name[HOST_BYTES];
	struct in_addr address;

	return inet_pton(AF_INET, word, &address) == 1 || value_host(place, word, name);
}

#define AT(member) offsetof(struct clock_settings, member)
static const struct key keys[] = {
	{"timeserver", "none", "NTP servers, by host name or IPv4 address", .at = AT(timeservers),
	 .each = is_timeserver},
	{0},
};
#undef AT

static const struct variable variables[] = {
	{"timeservers", OF_CLUSTER, FORM_WORDS, .at = offsetof(struct clock_settings, timeservers)},
	{0},
};

const struct feature clock_feature = {
	.keys[KEYS_TOP] = {keys, sizeof(struct clock_settings)},
	.variables = variables,
};
