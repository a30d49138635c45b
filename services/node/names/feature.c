#include "services/node/names/feature.h"

#include "src/clusterfile/sections.h"
#include "src/clusterfile/variables.h"
#include "src/syntax/values.h"

static bool is_nameserver(const struct place *place, const char *word)
{
	struct in_addr address;

	return value_ipv4(place, word, &address);
}

#define AT(member) offsetof(struct names_settings, member)
static const struct key keys[] = {
	{"nameserver", "none", "IPv4 addresses of up to three DNS servers", .at = AT(nameservers),
	 .each = is_nameserver, .most = NAMESERVERS_MAX},
	{0},
};
#undef AT

static const struct variable variables[] = {
	{"nameservers", OF_CLUSTER, FORM_WORDS, .at = offsetof(struct names_settings, nameservers)},
	{0},
};

static const struct worker workers[] = {
	{"nameserver", nameserver_worker},
	{0},
};

const struct feature names_feature = {
	.keys[KEYS_TOP] = {keys, sizeof(struct names_settings)},
	.variables = variables,
	.workers = workers,
};
